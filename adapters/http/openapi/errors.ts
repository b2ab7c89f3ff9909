/** Error codes by status; `*` stands for any ending. */
export type Codes = Readonly<Record<number, readonly string[]>>;

/** Errors that a request can get because of what it does, in addition to those that any request can get. */
export const errorGroups = {
  /** It names a machine. */
  machine: { 404: ["LO_UNKNOWN_MACHINE"] },
  /** It names one of the people. */
  person: { 404: ["LO_UNKNOWN_PERSON"] },
  /** It names a pool that scales. */
  pool: { 404: ["LO_UNKNOWN_POOL"] },
  /** It names a pod. */
  pod: { 404: ["LO_UNKNOWN_POD"] },
  /** It names a kind of problem. */
  problemKind: { 404: ["LO_HTTP_PATH"] },
  /** It names a problem that can be accepted. */
  problem: { 404: ["LO_PROBLEM_UNKNOWN"] },
  /** It names a run, or the beginning of its id. */
  run: { 404: ["LO_UNKNOWN_RUN"], 409: ["LO_RUN_AMBIGUOUS"] },
  /** It changes a run, which must not have ended and must be at the step that the request names. */
  unfinished: { 403: ["LO_APPROVAL_OWN"], 409: ["LO_RUN_FINISHED", "LO_RUN_NOT_PARKED", "LO_QUESTION_CLOSED"] },
  /** It sends an event. */
  event: {
    403: ["LO_EVENT_FORBIDDEN"],
    404: ["LO_EVENT_UNKNOWN", "LO_UNKNOWN_MACHINE"],
    409: ["LO_HALF_INSTALLED"],
    413: ["LO_STORE_TOO_BIG"],
    422: ["LO_EVENT_INVALID", "LO_HTTP_INVALID"],
    507: ["LO_STORE_FULL"],
  },
  /** It passes on what another program reports. */
  trigger: { 409: ["LO_NOT_CONFIGURED"], 507: ["LO_STORE_FULL"] },
  /** It has a signed body. */
  signed: { 400: ["LO_HTTP_JSON", "LO_HTTP_BODY"], 403: ["LO_WEBHOOK_FORBIDDEN"], 413: ["LO_HTTP_TOO_LARGE"] },
  /** It sends a dead letter's event again. */
  letter: { 404: ["LO_DEAD_UNKNOWN"], 409: ["LO_DEAD_UNUSABLE"] },
  /** It accepts a changed machine list. */
  inventory: { 404: ["LO_INVENTORY_UNKNOWN"] },
  /** It needs a part of the configuration that may be missing. */
  declared: { 409: ["LO_NOT_CONFIGURED", "LO_NOT_DECLARED", "LO_MACHINE_CONFIG", "LO_CONFIG_PATCH", "LO_DNSMASQ"] },
  /** It asks the cluster. */
  cluster: { 502: ["LO_CLUSTER_*"] },
  /** It asks a machine's Talos. */
  talos: { 502: ["LO_TALOS_*"], 504: ["LO_TALOS_TIMEOUT"] },
  /** It asks a machine's BMC. */
  bmc: { 409: ["LO_UNSUPPORTED"], 502: ["LO_BMC_*"], 504: ["LO_BMC_TIMEOUT"] },
  /** It uses a serial console. */
  console: { 403: ["LO_HTTP_FORBIDDEN"], 404: ["LO_CONSOLE_UNKNOWN"], 409: ["LO_REFUSED"] },
  /** It ends a transcript. */
  transcript: { 404: ["LO_TRANSCRIPT_UNKNOWN"], 409: ["LO_UNSUPPORTED"], 500: ["LO_TRANSCRIPT_PRIVATE"] },
  /** It asks the storage for snapshots. */
  snapshots: { 409: ["LO_NOT_CONFIGURED"], 502: ["LO_SNAPSHOT"] },
  /** It reads the whole store. */
  backup: { 409: ["LO_UNSUPPORTED"] },
  /** It reloads the configuration. */
  reload: { 409: ["LO_RELOAD", "LO_RELOAD_LATER", "LO_UNSUPPORTED"] },
  /** It logs a browser in. */
  login: { 401: ["LO_HTTP_UNAUTHORIZED", "LO_HTTP_EXPIRED"], 403: ["LO_HTTP_FORBIDDEN"], 507: ["LO_STORE_FULL"] },
  /** It makes a one-time link. */
  link: { 403: ["LO_HTTP_FORBIDDEN"], 404: ["LO_UNKNOWN_PERSON"], 507: ["LO_STORE_FULL"] },
  /** It names a period of time. */
  period: { 422: ["LO_HTTP_INVALID"] },
  /** It reads the event feed. */
  feed: { 404: ["LO_EVENT_UNKNOWN", "LO_UNKNOWN_MACHINE"], 409: ["LO_UNSUPPORTED"] },
  /** It opens a stream. */
  stream: { 400: ["LO_HTTP_LAST_EVENT_ID"], 503: ["LO_HTTP_STREAMS"] },
} as const satisfies Record<string, Codes>;

export type ErrorGroup = keyof typeof errorGroups;

/** Merges error codes by status, without duplicates. */
export function codesOf(all: readonly Codes[]): Codes {
  const found: Record<number, string[]> = {};
  for (const [status, codes] of all.flatMap((one) => Object.entries(one))) {
    const known = found[Number(status)] ?? [];
    found[Number(status)] = [...known, ...codes.filter((code) => !known.includes(code))];
  }
  return found;
}
