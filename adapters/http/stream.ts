import { z } from "zod";
import type { Clock, Entry, Stop } from "#events";
import type { Caller } from "./auth.ts";
import { ProblemError } from "./problem.ts";

/** How a run's journal can be followed. */
type Follow = (onEntry: (entry: Entry, seq: number) => void) => Promise<Stop>;

/** Writes server-sent events until it is stopped, or calls `end`. */
type Source = (write: (event: string) => void, end: () => void) => Promise<Stop>;

/** Streams server-sent events. */
export interface Streams {
  /**
   * A live journal as `text/event-stream`, starting after position `after`. The stream ends after the `finished` entry, or when the
   * reader's token expires.
   */
  open(follow: Follow, after: number, reader: Caller): Promise<Response>;
  /** Like `open`, for events of any kind. */
  send(source: Source, reader: Caller): Promise<Response>;
}

/** The streams of one app. */
interface AllStreams {
  /** The streams of a request that arrives now. */
  forRequest(): Streams;
  /** Ends all streams, also those that a request under way is yet to open, because the server stops or has a new configuration. */
  end(): void;
}

const lastId = z.string().regex(/^\d{1,15}$/);

/** The headers of a stream that can be resumed. */
export const resumeHeaders = z.strictObject({ "Last-Event-ID": lastId.optional() });

/** The position after which a reader resumes, if it names one. */
export function lastEventId(headers: Headers): number | undefined {
  const last = headers.get("last-event-id");
  if (last === null) return undefined;
  if (lastId.safeParse(last).success) return Number(last);
  throw new ProblemError(400, "LO_HTTP_LAST_EVENT_ID", `Last-Event-ID is "${last}"`, { hint: "Send the id of the last event received" });
}

/** No further stream opens when so many are open. The limit for viewers is lower, so that operators can still connect. */
const maxStreams = { viewer: 150, operator: 200, admin: 200 };
const maxBuffered = 1024 * 1024;

/**
 * @param options.heartbeatMs how often an idle stream sends a heartbeat
 */
export function createStreams(options: { clock: Clock; heartbeatMs: number }): AllStreams {
  const open = new Set<AbortController>();
  let ends = 0;
  const start: Streams["send"] = async (source, { expires = Number.POSITIVE_INFINITY, role }) => {
    if (open.size >= maxStreams[role]) {
      throw new ProblemError(503, "LO_HTTP_STREAMS", `${open.size} streams are open already`, { hint: "Close some, and try again" });
    }
    const over = new AbortController();
    open.add(over);
    over.signal.addEventListener("abort", () => open.delete(over), { once: true });
    const { body, pipe } = createPipe(over);
    try {
      const stop = await source(pipe, () => over.abort());
      if (over.signal.aborted) void stop();
      else over.signal.addEventListener("abort", () => void stop(), { once: true });
    } catch (error) {
      over.abort();
      throw error;
    }
    const { clock, heartbeatMs } = options;
    void sendHeartbeats(
      clock,
      () => Math.min(heartbeatMs, expires - clock.now()),
      over.signal,
      () => {
        if (clock.now() < expires) pipe(": still here\n\n");
        else over.abort();
      },
    );
    return new Response(body, {
      headers: { "content-type": "text/event-stream", "cache-control": "no-store, no-transform", "x-accel-buffering": "no" },
    });
  };
  return {
    forRequest() {
      const before = ends;
      const send: Streams["send"] = (source, reader) => start(ends === before ? source : nothing, reader);
      return { send, open: (follow, after, reader) => send(journalAfter(follow, after), reader) };
    },
    end() {
      ends += 1;
      for (const stream of open) stream.abort();
    },
  };
}

const nothing: Source = async (_, end) => {
  end();
  return async () => undefined;
};

const journalAfter =
  (follow: Follow, after: number): Source =>
  (write, end) =>
    follow((entry, seq) => {
      if (seq > after) write(`id: ${seq}\nevent: ${entry.is}\ndata: ${JSON.stringify(entry)}\n\n`);
      if (entry.is === "finished") end();
    });

/** A text stream that closes when `over` aborts. It aborts `over` when the reader disconnects or reads too slowly. */
function createPipe(over: AbortController): { body: ReadableStream<Uint8Array>; pipe: (text: string) => void } {
  const encoder = new TextEncoder();
  let pipe = (_: string) => {};
  const body = new ReadableStream<Uint8Array>(
    {
      start(controller) {
        pipe = (text) => {
          if (over.signal.aborted) return;
          controller.enqueue(encoder.encode(text));
          // A reader that is too slow is disconnected and can continue with Last-Event-ID. Its backlog would otherwise fill our memory.
          if ((controller.desiredSize ?? 0) <= 0) over.abort();
        };
        over.signal.addEventListener("abort", () => closeQuietly(controller), { once: true });
      },
      cancel: () => over.abort(),
    },
    { highWaterMark: maxBuffered, size: (chunk) => chunk.byteLength },
  );
  return { body, pipe: (text) => pipe(text) };
}

function closeQuietly(controller: ReadableStreamDefaultController): void {
  try {
    controller.close();
  } catch {
    // The reader has cancelled the stream, so it is closed already.
  }
}

async function sendHeartbeats(clock: Clock, pauseMs: () => number, signal: AbortSignal, send: () => void): Promise<void> {
  while (!signal.aborted) {
    await clock.sleep(pauseMs(), signal).then(send, () => undefined);
  }
}
