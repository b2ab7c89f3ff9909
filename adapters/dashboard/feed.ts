import { gzipSync } from "node:zlib";
import { type Clock, explain, humanDuration, type Stop } from "#events";
import { ProblemError } from "../http/problem.ts";
import { withHttpTimeout } from "../http/time.ts";
import type { Board, ScreenApi } from "../operator/port.ts";
import { createChanges } from "./changes.ts";
import type { Message } from "./message.ts";

/** Adds a page of this person. `send` gets whole server-sent events. */
export type Feed = (person: string, send: (event: string) => void) => Stop;

const everyMs = 1000;
const timeoutMs = 5000;
const gzipFromLength = 8192;

/** Long events are compressed one by one. Compressing the response instead would repeat the work for every page. */
function eventOf(message: Message): string {
  const text = JSON.stringify(message);
  return text.length < gzipFromLength ? `data: ${text}\n\n` : `event: gzip\ndata: ${gzipSync(text, { level: 3 }).toString("base64")}\n\n`;
}

/**
 * Reads the board once for all pages, and only while one is open. A page gets the whole board first, then what changes.
 *
 * @param allPages the open pages of all feeds, whose people every page shows
 */
export function createFeed(
  screen: Pick<ScreenApi, "board" | "now">,
  clock: Clock,
  allPages = new Set<{ readonly person: string }>(),
): Feed {
  const pages = new Set<{ readonly person: string; readonly send: (event: string) => void }>();
  const read = createReader(screen, clock);
  /** The first event of a page that joins now. Absent until this series of rounds has read a board. */
  let whole: (() => string) | undefined;
  let running = false;

  async function run(): Promise<void> {
    running = true;
    const changes = createChanges();
    for (let sent: Board | undefined; pages.size > 0; ) {
      const began = clock.mono();
      const { board, ...state } = await read();
      const change = board && board !== sent ? await changes(board) : {};
      const about = { ...state, people: [...new Set([...allPages].map(({ person }) => person))] };
      let first: string | undefined;
      whole = () => (first ??= eventOf({ ...about, board }));
      const event: string = sent ? eventOf({ ...about, ...change }) : whole();
      sent = board;
      for (const { send } of pages) send(event);
      // A large fleet is read less often, so that open pages take about a twentieth of the time at most.
      await clock.sleep(Math.min(timeoutMs, Math.max(everyMs, 20 * (clock.mono() - began))));
    }
    [running, whole] = [false, undefined];
  }

  return (person, send) => {
    const page = { person, send };
    pages.add(page);
    allPages.add(page);
    if (whole) send(whole());
    if (!running) void run();
    return async () => {
      pages.delete(page);
      allPages.delete(page);
    };
  };
}

/** Returns a function that reads the board. If that fails or takes too long, it returns the last board with the reason. */
function createReader(screen: Pick<ScreenApi, "board" | "now">, clock: Clock): () => Promise<Pick<Message, "board" | "now" | "stale">> {
  let last: { readonly board: Board; readonly now: number } | undefined;
  let reading: Promise<Board> | undefined;
  const keep = (board: Board) => (last = { board, now: screen.now() });
  return async () => {
    // A store that hangs is not asked again until it has answered.
    reading ??= screen.board().finally(() => {
      reading = undefined;
    });
    try {
      // A late board is kept too, or a store that is always slow would never show one.
      return keep(await withHttpTimeout(clock, timeoutMs, reading, keep));
    } catch (error) {
      return {
        now: screen.now(),
        ...last,
        stale: error instanceof ProblemError ? `no answer in ${humanDuration(timeoutMs)}` : explain(error),
      };
    }
  };
}
