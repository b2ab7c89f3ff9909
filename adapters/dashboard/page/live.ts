import { batch, computed, signal } from "@preact/signals";
import type { Board } from "../../operator/port.ts";
import type { InitialState, ListChange, Message } from "../message.ts";
import { call, findSession, me, problemIn } from "./api.ts";

/** What the server last said; `undefined` before its first event. */
export const board = signal<Board>();
/** When the board was read. All ages count from this, so the clock of a phone does not matter. */
export const now = signal(0);
/** Why the server cannot read a newer board. */
export const stale = signal<string>();
/** Who has a page open. */
export const people = signal<readonly string[]>([]);
/** For how long the server has been silent, once a new connection has failed too. */
export const silentMs = signal<number>();
/** Changes about every ten seconds, and after a new connection. Details that the stream does not carry are read again then. */
export const refreshCount = signal(0);
/** Why the server has refused the stream, if it has. */
export const refusal = signal<string>();
const connected = signal(false);

/** Whether the board is current. Answers and orders are off while it is not. */
export const isLive = computed(() => connected.value && (stale.value ?? silentMs.value) === undefined);
/** Whether the person's role allows answers and orders. */
export const mayAct = computed(() => me.value?.role === "operator" || me.value?.role === "admin");
/** The machines by name. */
export const tiles = computed(() => new Map(board.value?.machines.map((tile) => [tile.id, tile])));

/** The server sends an event at least every ten seconds. */
const timeoutMs = 15_000;
let receivedAt = Date.now();

/** Shows the board that `index.html` has asked for, unless the stream was faster. If this fails, the stream says why. */
export async function loadInitialState(): Promise<void> {
  const first = await call<InitialState>(["GET", "screen/first"]).catch(() => undefined);
  if (!first || board.value) return;
  me.value = first.me;
  apply({ ...first, people: [] }, false);
}

/** Follows the server's stream, and connects again whenever it ends. Returns a function that stops this. */
export function follow(): () => void {
  const stop = new AbortController();
  // A phone that wakes up must not show last night's board as current.
  if (board.peek() && Date.now() - receivedAt > timeoutMs) silentMs.value = Date.now() - receivedAt;
  const keepFollowing = async () => {
    for (let failures = 0; !stop.signal.aborted; ) {
      const before = receivedAt;
      await listen(stop.signal).catch(() => undefined);
      if (stop.signal.aborted) return;
      connected.value = false;
      failures = receivedAt === before ? failures + 1 : 0;
      if (failures > 0 || Date.now() - receivedAt >= timeoutMs) silentMs.value = Date.now() - receivedAt;
      await new Promise((resolve) => setTimeout(resolve, Math.min(250 * 2 ** failures, 3000)));
    }
  };
  void keepFollowing();
  return () => {
    stop.abort();
    connected.value = false;
  };
}

/** Uses `fetch`, because `EventSource` does not say why it has failed. */
async function listen(stop: AbortSignal): Promise<void> {
  const over = new AbortController();
  const began = Date.now();
  const watch = setInterval(() => Date.now() - Math.max(began, receivedAt) > timeoutMs && over.abort(), 1000);
  try {
    const signal = AbortSignal.any([stop, over.signal]);
    // A new configuration ends the stream, and may have changed the person's role.
    const [response] = await Promise.all([fetch("screen/events", { signal }), findSession()]);
    refusal.value = response.ok ? undefined : await problemIn(response);
    if (!response.ok || !response.body || !me.value) return;
    if (!import.meta.url.includes(response.headers.get("lightsout-page") ?? "")) return location.reload();
    let count = 0;
    for await (const message of messagesOf(response.body)) {
      signal.throwIfAborted();
      receivedAt = Date.now();
      batch(() => apply(message, count % 10 === 0));
      count += 1;
    }
  } finally {
    clearInterval(watch);
    over.abort();
  }
}

async function* messagesOf(body: NonNullable<Response["body"]>): AsyncGenerator<Message> {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = "", read = await reader.read(); !read.done; read = await reader.read()) {
    const events = (rest + read.value).split("\n\n");
    rest = events.pop() ?? "";
    for (const event of events) {
      const [, gzipped, data] = /^(event: gzip\n)?data: (.*)/s.exec(event) ?? [];
      if (data) yield gzipped ? await unpack(data) : JSON.parse(data);
    }
  }
}

function unpack(base64: string): Promise<Message> {
  const bytes = Uint8Array.from(atob(base64), (char) => char.charCodeAt(0));
  return new Response(new Response(bytes).body?.pipeThrough(new DecompressionStream("gzip"))).json();
}

function apply(message: Message, isRefreshDue: boolean): void {
  const { lists, parts } = message;
  const before = board.value;
  if (message.board) board.value = message.board;
  else if (before && (lists ?? parts)) {
    board.value = {
      ...before,
      ...parts,
      machines: changed(before.machines, lists?.machines),
      runs: changed(before.runs, lists?.runs),
      questions: changed(before.questions, lists?.questions),
    };
  }
  if (message.board || message.stale === undefined) now.value = message.now;
  if (isRefreshDue) refreshCount.value += 1;
  stale.value = message.stale;
  people.value = message.people;
  connected.value = true;
  silentMs.value = undefined;
}

function changed<Item extends { readonly id: string }>(items: readonly Item[], change: ListChange<Item> | undefined): readonly Item[] {
  if (!change) return items;
  const byId = new Map([...items, ...change.changed].map((item) => [item.id, item]));
  return change.order?.flatMap((id) => byId.get(id) ?? []) ?? [...byId.values()];
}
