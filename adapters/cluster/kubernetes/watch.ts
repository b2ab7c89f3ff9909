import { BusyError, backoffMs, type Clock, DeviceError, jsonOf } from "#events";
import type { KubeClient, ListOptions } from "./client.ts";
import { field, text } from "./json.ts";

/** Callbacks of `follow`. They are called one after the other. */
export interface FollowEvents {
  /** The whole collection, just read. This also means that the API can be read (again). */
  all(objects: readonly unknown[]): void;
  changed(object: unknown): void;
  gone(object: unknown): void;
  /** Neither list nor watch works. Called once for each outage; `all` is called when it is over. */
  lost?(error: unknown): void;
  /** Called for every list that fails, and for every watch that cannot be opened. */
  failed?(error: unknown): void;
}

export interface FollowOptions {
  readonly client: KubeClient;
  /** The collection, such as `/api/v1/nodes`. */
  readonly path: string;
  readonly list?: ListOptions;
  readonly clock: Clock;
  /** A watch that receives nothing for this long counts as dead, and the collection is listed again. */
  readonly idleMs: number;
  /** Longest pause between attempts. */
  readonly maxBackoffMs: number;
}

/** How a watch ended: it can be resumed from the last version, or not. */
type Ending = "resume" | "relist";

const FIRST_BACKOFF_MS = 500;
/**
 * A watch that ends sooner than this, without an event, counts as a failed attempt. Otherwise a server that closes at once would be asked
 * in a tight loop.
 */
const SHORT_MS = 1000;

/**
 * Lists a collection and then watches it until `signal` aborts. Continues after clean closes, resets, 410 Gone, 5xx, silence and invalid
 * data. (The stock informer stops at a reset or a 5xx.) Resolves when stopped; never rejects. Protocol:
 * https://kubernetes.io/docs/reference/using-api/api-concepts/#efficient-detection-of-changes
 */
export async function follow(options: FollowOptions, events: FollowEvents, signal: AbortSignal): Promise<void> {
  const { client, path, clock, maxBackoffMs } = options;
  let failures = 0;
  let version: string | undefined;
  let lost = false;

  const list = async () => {
    const listed = await client.list({ ...options.list, path, target: path, operation: "list", signal });
    if (listed.version === undefined) throw garbage(path, "a list without resourceVersion");
    version = listed.version;
    lost = false;
    events.all(listed.items);
  };

  const fails = (error: unknown) => {
    if (!lost && !signal.aborted) events.lost?.(error);
    lost = true;
    throw error;
  };

  while (!signal.aborted) {
    const opened = clock.mono();
    let progress = false;
    try {
      if (version === undefined) await list().catch(fails);
      const ending = await watchOnce(options, version ?? "", events, signal, (seen) => {
        version = seen;
        progress = true;
      });
      if (ending === "relist") version = undefined;
      failures = progress || clock.mono() - opened >= SHORT_MS ? 0 : failures + 1;
    } catch (error) {
      if (!signal.aborted) events.failed?.(error);
      // The list failed or the watch could not be opened. The next list decides whether the API is lost.
      version = undefined;
      failures += 1;
      if (error instanceof BusyError) await clock.sleep(error.retryAfterMs, signal).catch(() => undefined);
    }
    // The first retry comes without a pause: most failures are a connection that was closed while idle.
    if (failures > 1) {
      const pause = backoffMs(FIRST_BACKOFF_MS, failures - 2, maxBackoffMs);
      await clock.sleep(pause * (0.75 + Math.random() / 2), signal).catch(() => undefined);
    }
  }
}

/** Runs one watch until it ends. Throws only if the watch could not be opened. Otherwise returns how to continue. */
async function watchOnce(
  { client, path, clock, idleMs }: FollowOptions,
  version: string,
  events: FollowEvents,
  signal: AbortSignal,
  seen: (version: string) => void,
): Promise<Ending> {
  const query = new URLSearchParams({
    watch: "true",
    allowWatchBookmarks: "true",
    resourceVersion: version,
    timeoutSeconds: "290",
  });
  const silent = new AbortController();
  const lines = readLines(
    await client.stream(`${path}${path.includes("?") ? "&" : "?"}${query}`, AbortSignal.any([signal, silent.signal])),
  );
  let heard = clock.mono();
  const done = new AbortController();
  const watchdog = (async () => {
    for (let left = idleMs; left > 0; left = heard + idleMs - clock.mono()) await clock.sleep(left, done.signal);
    silent.abort();
  })().catch(() => undefined);
  try {
    for await (const line of lines) {
      heard = clock.mono();
      const ending = take(line, events, seen);
      if (ending) return ending;
    }
    return "resume";
  } catch {
    return silent.signal.aborted ? "relist" : "resume";
  } finally {
    done.abort();
    await watchdog;
    silent.abort();
  }
}

/** Handles one event of a watch. Returns an `Ending` only if the watch cannot continue. */
function take(line: string, events: FollowEvents, seen: (version: string) => void): Ending | undefined {
  const event = jsonOf(line);
  const object = field(event, "object");
  const type = field(event, "type");
  const version = text(field(object, "metadata", "resourceVersion"));
  if (type === "ERROR" || version === undefined) return "relist";
  if (type === "ADDED" || type === "MODIFIED") events.changed(object);
  else if (type === "DELETED") events.gone(object);
  else if (type !== "BOOKMARK") return "relist";
  seen(version);
  return undefined;
}

/** Longest line accepted, in characters: a Node has tens of thousands, and etcd refuses objects over 1.5 MB. */
const LONGEST_LINE = 4 * 1024 * 1024;

/** The lines of a stream, without empty ones. The pieces of a line are joined only once, at its end, because each may be a single byte. */
export async function* readLines(chunks: AsyncIterable<Buffer>): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let pieces: string[] = [];
  let length = 0;
  for await (const chunk of chunks) {
    const [end = "", ...others] = decoder.decode(chunk, { stream: true }).split("\n");
    pieces.push(end);
    length += end.length;
    if (length > LONGEST_LINE) throw new Error("a line of the watch is too long");
    for (const next of others) {
      const line = pieces.join("");
      pieces = [next];
      length = next.length;
      if (line.trim() !== "") yield line;
    }
  }
}

function garbage(path: string, what: string): DeviceError {
  return new DeviceError("LO_CLUSTER_PROTOCOL", { target: path, operation: "list", effect: "none" }, `the API answered with ${what}`);
}
