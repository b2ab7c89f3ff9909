import type { Link } from "#adapters/http/routes/session.ts";
import type { MachineProblems, NotChecked } from "#adapters/operator/port.ts";
import type { Drive, Recording, RecordingOptions } from "#adapters/power/port.ts";
import type { Clock } from "#events";
import type { Client } from "./client.ts";
import type { ConfigChoice, ConfigRequest } from "./config-hooks.ts";
import type { Exit } from "./failure.ts";
import type { Line } from "./layout.ts";
import type { LogLevel } from "./log-levels.ts";
import type { Replacement, ReplaceOptions } from "./replace-hooks.ts";
import type { ServiceOptions, ServiceResult } from "./service-hooks.ts";
import type { StoreHooks } from "./store-hooks.ts";
import type { SupportOptions, SupportResult } from "./support-hooks.ts";
import type { BmcTestOptions, BmcTestResult } from "./test-bmc-hooks.ts";
import type { AddedToken, TokenEntry } from "./token-hooks.ts";

/** What the command line needs from the program that runs it. */
export interface CliHooks {
  /** Runs Lightsout until it is told to stop. `accept` is the id of a file that is accepted although it lacks machines. */
  serve(options: { readonly config: string; readonly accept?: string; readonly logLevel?: LogLevel }): Promise<void>;
  /** Decides which configuration and store a command uses. `undefined` means the named file, or else `lightsout.yaml`. */
  chooseConfig?(request: ConfigRequest): Promise<ConfigChoice | undefined>;
  /** The process id of this host's service, if the service has only just been started. */
  startingService?(): Promise<number | undefined>;
  /** The JSON Schema of `lightsout.yaml`. */
  schema(): Promise<object>;
  /** Runs the demonstration and returns the exit code. */
  demo(options: DemoOptions): Promise<number>;
  /** Checks everything that a configuration names, and changes nothing. `machines`, `pool` and `rack` limit it to those machines. */
  doctor(options: {
    readonly config: string;
    readonly machines: readonly string[];
    readonly pool?: string;
    readonly rack?: string;
  }): Promise<readonly Check[]>;
  /** Checks a configuration without a server, a network or secrets. `machine` limits the machine configurations to that one. */
  checkFile?(asked: { readonly config: string; readonly machine?: string }): Promise<FileCheck>;
  /** Copies a configuration with its files and secrets into the folder of a service. */
  copyConfig?(asked: { readonly config: string; readonly folder: string }): Promise<ConfigCopy>;
  /** Sets up the systemd service, or updates it to this installation. */
  installService?(options: ServiceOptions): Promise<ServiceResult>;
  /** The manifests and examples of the package: the text of each, by its path in the package. */
  shippedFiles?(): Promise<ReadonlyMap<string, string>>;
  /** Links this installation into a functions folder. `linked` is false if npm has already installed it there. */
  linkFunctions?(folder: string): Promise<{ readonly linked: boolean }>;
  /** Saves what a machine's BMC answers to reads. */
  record?(options: RecordOptions): Promise<RecordResult>;
  /** Tests one BMC by its address. */
  testBmc?(options: BmcTestOptions): Promise<BmcTestResult>;
  /** Creates a first configuration from what BMCs report. */
  init(asked: InitOptions): Promise<InitResult>;
  /** Reads the identity of a new mainboard, and prepares the change of the inventory. */
  replace?(options: ReplaceOptions): Promise<Replacement>;
  /** Gets a one-time link for a person from the Lightsout that runs on this host. */
  personLink?(asked: { readonly config: string; readonly person: string }): Promise<Link>;
  /** Writes a bundle for a bug report. */
  support?(options: SupportOptions): Promise<SupportResult>;
  /** Adds a token to a configuration file. */
  addToken?(file: string, entry: TokenEntry): Promise<AddedToken>;
  /** Writes a function and its test. */
  newFunction?(asked: NewFunctionOptions): Promise<NewFunction>;
  /** Backs up and restores stores. */
  readonly store?: StoreHooks;
  /** Prints a line to the standard output, as `createPrinter` does. */
  out(line: string): void;
  /** Prints a line to the standard error, as `createPrinter` does. */
  err(line: string): void;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Where to ask questions. Default: the process's terminal, if it has one. */
  readonly terminal?: Terminal | undefined;
  readonly clock?: Clock;
  /** How requests reach the API. Default: over the network. */
  readonly fetch?: typeof fetch;
  /** The maximum width of a line. Default: the width of the process's terminal, else `COLUMNS`, else unlimited. */
  readonly columns?: number;
}

/** Asks a person questions. Rejects with `LO_CLI_INTERRUPTED` after Ctrl+C. */
export interface Terminal {
  ask(question: string): Promise<string>;
  /** Like `ask`, but does not show what is typed. */
  askSecret(question: string): Promise<string>;
  /** Passes every key to `onKeys` without showing it, Ctrl+C too, until `restore` is called. */
  raw?(onKeys: (keys: Uint8Array) => void): RawTerminal;
}

export interface RawTerminal {
  /** Writes the text as it is, so the caller must make it safe. */
  write(text: string): void;
  restore(): void;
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

/** What a configuration file shows by itself. */
export interface FileCheck {
  /** No error was found. */
  readonly ok: boolean;
  readonly file: string;
  /** Why Lightsout would not use the file. */
  readonly problems: readonly {
    readonly file: string;
    readonly line: number;
    readonly column: number;
    readonly path: string;
    readonly message: string;
    readonly fix: string;
  }[];
  /** Values that Lightsout accepts, and does not use as they are written. */
  readonly warnings?: readonly { readonly message: string; readonly fix: string }[];
  /** The machines whose configuration was checked as a whole, and all others that have a problem. */
  readonly machines: readonly MachineProblems[];
  readonly notChecked: readonly NotChecked[];
}

export interface ConfigCopy {
  /** The files and folders that were written. */
  readonly files: readonly string[];
  /** A store that exists beside the original, and was not copied. */
  readonly store?: string;
  /** What the functions use and the service will lack. */
  readonly warnings?: readonly string[];
}

export interface RecordOptions extends Pick<RecordingOptions, "onProgress"> {
  readonly config: string;
  readonly machine: string;
  /** Must not exist. It is gzipped if its name ends in `.gz`. */
  readonly file: string;
}

export interface RecordResult extends Pick<Recording, "cutOff" | "unread"> {
  readonly machine: string;
  readonly file: string;
  /** How many the file holds. */
  readonly resources: number;
}

/** The input for a first configuration. Missing values are asked for at the terminal, if there is one. */
export interface InitOptions {
  /** Addresses of BMCs, plugs and PDUs. Without any and without `scan`, the machines of the file are completed, or an address is asked for. */
  readonly addresses: readonly string[];
  /** Takes the machines from a running cluster. Devices are only matched to its Nodes, and an existing file is added to. */
  readonly cluster?: boolean;
  /** With `cluster`: the logins, if not those that kubectl and talosctl would use. */
  readonly kubeconfig?: string;
  readonly context?: string;
  readonly talosconfig?: string;
  readonly talosContext?: string;
  /** With `cluster`: saves the machine configurations without a prompt, and sets `talos.follow`. */
  readonly follow?: boolean;
  /** A subnet to look through, such as `10.0.10.0/24`. */
  readonly scan?: string;
  /** Scans without asking first. It accepts no device. */
  readonly yes?: boolean;
  /** Addresses of devices that are added if they are found, or `all`. */
  readonly accept?: readonly string[];
  readonly out: string;
  /** Adds to the existing file. */
  readonly add: boolean;
  /** A `bmc.kind` or `mains.kind` of `lightsout.yaml`. */
  readonly kind?: string;
  readonly port?: number;
  readonly user?: string;
  /** The environment variable or the file that holds the password. Without either, the password is saved in a new file. */
  readonly passwordEnv?: string;
  readonly passwordFile?: string;
  readonly name?: string;
  /** The SHA-256 fingerprint that the BMC's certificate must have. */
  readonly pin?: string;
  /** Accept TLS 1.0, as old BMCs need. */
  readonly legacy: boolean;
  /** Accept a device that could use TLS, but answers only without. */
  readonly plain?: boolean;
  /** The numbers or names of VMs. */
  readonly vm?: readonly string[];
  /** One of several systems behind a Redfish service. */
  readonly system?: string;
  /** The number of an outlet, or its entity in Home Assistant. */
  readonly outlet?: string;
  /** The machine of the file that the outlet feeds. */
  readonly feeds?: string;
  /** The machine of the file whose settings the new one gets. */
  readonly like?: string;
  /** The machine's own address, and those of its further networks, with commas between them. */
  readonly address?: string;
  /** The serial or WWID of the disk for Talos. */
  readonly disk?: string;
  /** Writes nothing. */
  readonly plan?: boolean;
  readonly terminal: Terminal | undefined;
  /** Prints what was found. */
  say(line: string): void;
}

/** What a device has reported about a machine. */
export interface InitMachine {
  readonly name: string;
  /** A `bmc.kind`, a `mains.kind`, `talos` or `kubernetes`. */
  readonly kind: string;
  readonly address: string;
  /** The keys that were added to a machine in the file. Absent for a new machine. */
  readonly completed?: readonly string[];
  /** The outlet that feeds it, and what that reads. */
  readonly mains?: string;
  readonly fingerprint?: string;
  readonly uuid?: string;
  readonly serial?: string;
  readonly manufacturer?: string;
  readonly model?: string;
  readonly power?: string;
  readonly macs: readonly string[];
  /** Only read for a machine that is prepared for its installation. */
  readonly drives?: readonly Drive[];
  /** What a person should know about the machine. */
  readonly notes: readonly string[];
}

/** A device that was not added. */
export interface SkippedDevice {
  readonly address: string;
  readonly kind: string;
  readonly fingerprint?: string;
  /** Why it could not be added. Absent if nobody has accepted it. */
  readonly error?: string;
  /** What to do to add it. */
  readonly todo: string;
}

/** What `init` has done. */
export interface InitResult {
  readonly file: string;
  /** The CSV file that was written instead, because `file` names it for its machines. */
  readonly csv?: string;
  readonly machines: readonly InitMachine[];
  readonly left: readonly SkippedDevice[];
  /** The file existed before. */
  readonly existed?: true;
  /** The new files with passwords or tokens. */
  readonly secretFiles?: readonly string[];
  /** Whether the file gives all machines the trust `observe`. `lightsout trust` overrides that. */
  readonly observes: boolean;
  /** The environment variables that have to be set. */
  readonly variables: readonly string[];
  readonly cluster?: InitCluster;
  readonly install?: InitInstall;
  /** Nothing was written, because of `--plan`. */
  readonly planned?: true;
}

/** How `init` has prepared a machine for its installation. */
export interface InitInstall {
  readonly machine: string;
  /** The keys that it got, such as `talos.disk`. */
  readonly set: Readonly<Record<string, unknown>>;
  /** Its own base and patches that were written. */
  readonly files: readonly string[];
  readonly missing: readonly { readonly key: string; readonly fix: string }[];
  /** The disks to choose from, while none is chosen. */
  readonly disks: readonly InitDisk[];
  /** As the file sets it. */
  readonly trust: string;
}

export interface InitDisk {
  /** Its serial, or else its WWID. */
  readonly id: string;
  readonly description: string;
}

/** What `init --cluster` has found and done besides. */
export interface InitCluster {
  readonly context: string;
  readonly server: string;
  /** The names of all machines of the file, by pool. */
  readonly pools: Readonly<Record<string, readonly string[]>>;
  /** The machines that have neither a BMC nor an outlet. */
  readonly unswitched: readonly string[];
  readonly account: "made" | "kept" | "declined" | "failed";
  /** The findings of `doctor` for the file as it is now. */
  readonly checks: readonly Check[];
  /** The command to type next. */
  readonly next: string;
}

/** What commands share. */
export interface Shell {
  readonly hooks: CliHooks;
  readonly clock: Clock;
  readonly terminal: Terminal | undefined;
  /** `--json`: one JSON document is printed instead of lines. */
  readonly json: boolean;
  readonly client: Client;
  /** The global options that choose the server and the token, as typed. */
  readonly globals: { readonly url?: string; readonly token?: string; readonly site?: string };
  /** Prints lines for a person; prints nothing with `--json`. */
  say(...lines: readonly Line[]): void;
  /** Prints the command's result: a document with `--json`, else these lines. */
  show(document: unknown, lines: () => readonly Line[]): void;
  /** Creates a commander action from a function that may return an exit code. */
  action<Options extends readonly unknown[]>(
    work: (...given: Options) => Promise<Exit | number | undefined>,
  ): (...given: Options) => Promise<void>;
}

/** The options of the demonstration. Without `story` it shows a recovery. */
export interface DemoOptions {
  /** Also prints bookkeeping steps. */
  readonly all?: boolean;
  readonly json: boolean;
  /** Ends after the story. Otherwise the lab stays up for a person to look around. */
  readonly once: boolean;
  readonly store?: string;
  /** The URL of the NATS server for events and their results, or `true` to start one. */
  readonly nats?: string | true;
  readonly story?: "closet" | "upgrade" | "rebuild" | "bootstrap" | "scale" | "people" | "gpu" | "functions" | "lifecycle";
  /** A folder with functions that the lab loads. */
  readonly functions?: string;
  /** The lab's `alertmanager.alerts`: events by alert name. */
  readonly alerts?: Readonly<Record<string, string>>;
  readonly fault?: "rollback" | "boot" | "lemon" | "deaf";
}

/** What `functions new` is asked to write. */
export interface NewFunctionOptions {
  readonly folder: string;
  readonly name: string;
  /** Default `restart`. */
  readonly template?: "restart" | "nightly" | "canary" | "rebuild";
}

/** The paths that `functions new` has written. */
export interface NewFunction {
  readonly file: string;
  readonly test: string;
}
