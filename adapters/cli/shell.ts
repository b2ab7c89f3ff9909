import type { Clock } from "#events";
import type { Client } from "./client.ts";
import type { Exit } from "./failure.ts";

/** What the command line needs from the program that runs it. */
export interface CliHooks {
  /** Runs Lightsout until it is told to stop. `accept` is the id of a file that is accepted although it lacks machines. */
  serve(options: { readonly config: string; readonly accept?: string }): Promise<void>;
  /** The JSON Schema of `lightsout.yaml`. */
  schema(): Promise<object>;
  /** Runs the demonstration and returns the exit code. */
  demo(options: DemoAsked): Promise<number>;
  /** Checks everything that a configuration names, and changes nothing. With `machines`, the other machines are left out. */
  doctor(options: { readonly config: string; readonly machines: readonly string[] }): Promise<readonly Check[]>;
  /** Creates a first configuration from what BMCs report. */
  init(asked: InitAsked): Promise<InitMade>;
  /** Prints a line to the standard output, as `createPrinter` does. */
  out(line: string): void;
  /** Prints a line to the standard error, as `createPrinter` does. */
  err(line: string): void;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Where to ask questions. Default: the process's terminal, if it has one. */
  readonly terminal?: Terminal | undefined;
  readonly clock?: Clock;
  /** The maximum width of a line. Default: the width of the process's terminal, or unlimited if the output is not a terminal. */
  readonly columns?: number;
}

/** Asks a person questions. */
export interface Terminal {
  ask(question: string): Promise<string>;
  /** Like `ask`, but does not show what is typed. */
  askSecret(question: string): Promise<string>;
}

/** The result of one check. */
export interface Check {
  /** What was checked: a machine, or a part such as `store`. */
  readonly subject: string;
  readonly name: string;
  readonly result: "ok" | "warning" | "failure";
  readonly seen: string;
  /** The next thing to do. */
  readonly todo?: string;
}

/** The input for a first configuration. Missing values are asked for at the terminal, if there is one. */
export interface InitAsked {
  /** Addresses of BMCs. If empty, one is asked for. */
  readonly addresses: readonly string[];
  readonly out: string;
  /** Adds to the existing file. */
  readonly add: boolean;
  /** A `bmc.kind` of `lightsout.yaml`, for a BMC that speaks several protocols. */
  readonly kind?: string;
  readonly port?: number;
  readonly user?: string;
  /** The environment variable that holds the password. */
  readonly passwordEnv?: string;
  readonly name?: string;
  /** The SHA-256 fingerprint that the BMC's certificate must have. */
  readonly pin?: string;
  /** Accept TLS 1.0, as old BMCs need. */
  readonly legacy: boolean;
  readonly terminal: Terminal | undefined;
  /** Prints what was found. */
  say(line: string): void;
}

/** A machine as written to the configuration. */
export interface InitMachine {
  readonly name: string;
  readonly kind: string;
  readonly address: string;
  readonly fingerprint?: string;
  readonly uuid?: string;
  readonly serial?: string;
  readonly manufacturer?: string;
  readonly model?: string;
  readonly power?: string;
  readonly macs: readonly string[];
  /** What a person should know about the machine. */
  readonly notes: readonly string[];
}

/** The file that was written. */
export interface InitMade {
  readonly file: string;
  /** The CSV file that was written instead, because `file` names it for its machines. */
  readonly csv?: string;
  readonly machines: readonly InitMachine[];
  /** The environment variables that have to be set. */
  readonly variables: readonly string[];
}

/** What commands share. */
export interface Shell {
  readonly hooks: CliHooks;
  readonly clock: Clock;
  readonly terminal: Terminal | undefined;
  readonly columns: number;
  /** `--json`: one JSON document is printed instead of lines. */
  readonly json: boolean;
  readonly client: Client;
  /** The global options that choose the server and the token, as typed. */
  readonly globals: { readonly url?: string; readonly token?: string; readonly site?: string };
  /** Prints lines for a person; prints nothing with `--json`. */
  say(...lines: readonly string[]): void;
  /** Prints the command's result: a document with `--json`, else these lines. */
  show(document: unknown, lines: () => readonly string[]): void;
  /** Creates a commander action from a function that may return an exit code. */
  action<Given extends readonly unknown[]>(
    work: (...given: Given) => Promise<Exit | number | undefined>,
  ): (...given: Given) => Promise<void>;
}

/** The options of the demonstration. Without `story` it shows a recovery. */
export interface DemoAsked {
  readonly json: boolean;
  /** Ends after the story. Otherwise the lab stays up for a person to look around. */
  readonly once: boolean;
  readonly store?: string;
  readonly story?: "upgrade" | "rebuild" | "bootstrap" | "scale" | "people";
  readonly fault?: "rollback" | "boot";
}
