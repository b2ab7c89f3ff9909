// What the server and a child say to each other, beside the values of the bridge.
import type { ChatCommand, EventDefinition, FunctionSpec, ParsedEvent, RemoteEvent, StoredCloudEvent } from "#events";

/** The child's file descriptors. Each carries lines of JSON. */
export const descriptors = {
  /** The server's calls and results, which the child reads in its event loop. */
  fromServer: 3,
  /** Everything that the child sends, and the results that it blocks for. */
  toServer: 4,
  /** The watchdog's signs of life, and its last report. */
  watchdog: 5,
} as const;

export interface Limits {
  readonly memoryBytes: number;
  /** How long site code may keep its process from doing anything else. A step's own timeout extends this. */
  readonly busyMs: number;
}

/** The child's only argument. */
export interface ChildOptions extends Limits {
  readonly folder: string;
  /** The server's build. */
  readonly build: string;
}

/** Whose code is running in the child. */
export interface Culprit {
  readonly file: string;
  /** Absent for code outside a run, such as an import or an event's schema. */
  readonly run?: string | undefined;
  /** The `path:line` of the run's latest step. */
  readonly at?: string | undefined;
}

export type Note =
  /** Sent before other code runs, so that the server knows whom to blame even if the process ends without a word. */
  | { readonly is: "running"; readonly culprit: Culprit; readonly memoryBytes: number }
  /** An error that nothing caught, and that no open run can fail with. */
  | { readonly is: "stray"; readonly culprit: Culprit | undefined; readonly reason: string }
  /** The child has received SIGHUP. */
  | { readonly is: "hangup" };

/** Why the watchdog ends the child. */
export interface WatchdogReport {
  readonly limit: "busy" | "memory";
  readonly busyMs: number;
  readonly stack: string;
}

export interface OwnEventDescription extends Pick<EventDefinition, "type" | "version" | "origin" | "lane" | "intends" | "schedule"> {
  readonly command?: ChatCommand;
  /** Set if the server can rebuild the schema and the key. */
  readonly standard?: "machine" | "schedule";
  readonly jsonSchema?: Readonly<Record<string, unknown>>;
}

export type EventDescription = { readonly builtin: string } | OwnEventDescription;

/** The members of a function that are site code, beside its handler. */
export type Callback = "question" | "notes" | "finish";

/** A function without its code. It is stored, so that the server knows the function while its file cannot be loaded. */
export interface FunctionDescription {
  readonly options: Omit<FunctionSpec, "handler" | "on" | "cancelOn" | "overtakenBy" | "titles" | "question" | "whyUnavailable">;
  readonly on: EventDescription;
  readonly cancelOn?: EventDescription;
  readonly overtakenBy?: EventDescription;
  readonly titles?: Readonly<Record<string, string>>;
  readonly callbacks: readonly Callback[];
  /** The source text of a handler that gets the result of API version 1 by a guess. */
  readonly guessedFrom?: string;
  /** The other events that were defined while its file was imported. */
  readonly events: readonly OwnEventDescription[];
}

export interface RunRequest {
  readonly file: string;
  readonly entry: "handler" | "finish";
  readonly run: string;
  /** The argument of that entry. The run fetches it, so that its steps and ports belong to that run. */
  context(): { readonly event: StoredCloudEvent; readonly step: object; readonly ports: Readonly<Record<string, unknown>> };
  /** Changes with the inventory, so that the child copies its machines only once. */
  readonly inventoryId: number;
  readonly machineCount: number;
  /** Says that the code has looked for a port that it does not list, so that the error that follows can be explained. */
  missedPort(name: string): void;
  /** Aborts when the server no longer waits for the run. */
  readonly abandoned: AbortSignal;
}

/** The child's first message, which shows that it has started. */
export interface Handshake extends ChildApi {
  readonly build: string;
}

/** What a child does for the server. */
export interface ChildApi {
  /** Imports a file. Throws `LO_FUNCTION` if it is no usable function. */
  load(file: string): Promise<FunctionDescription>;
  run(request: RunRequest): Promise<{ readonly value: unknown } | { readonly error: unknown; readonly at: string | undefined }>;
  question(file: string, machine: string): Promise<string | undefined>;
  notes(file: string, machine: string, ports: unknown, signal: AbortSignal): Promise<unknown>;
  parse(file: string, type: string, data: unknown): Promise<ParsedEvent>;
  upcast(file: string, event: StoredCloudEvent): ReturnType<RemoteEvent["upcast"]>;
}
