import { fetch } from "undici";
import { type EventStore, explain, LightsoutError, patienceMs, type Round, renderProblem, runController, type Stop } from "#events";
import { createInternetAgent } from "../http-client.ts";
import type { Secret } from "../values.ts";
import type { Audience } from "./audience.ts";
import type { NotifierContext } from "./context.ts";
import { requestMs } from "./delivery.ts";
import { type Alert, createDirectMessages, type OpenMessages } from "./direct.ts";

/** Uptime Kuma expects a call each minute by default. */
const everyMs = 45_000;
/** A paused process could not ask the store. So time alone is not enough: this many rounds must also have found no update. */
const stalledRounds = 4;
/** A blocking problem must last for this many rounds, so that a restart of NATS notifies nobody. */
const blockedRounds = 3;
/** A failure is over after this many rounds without it. In the first round after a reload, the store may not be checked yet. */
const clearRounds = 2;

/** A process keeps its store across reloads, so a reload neither repeats nor forgets a message. */
const openByStore = new WeakMap<EventStore, OpenMessages>();

/** What the watchdog knows of the notifier. */
export interface UpdateStatus {
  /** When the matters were last compared with the store, on the monotonic clock. */
  updatedAt: number;
  /** Why that has failed since. */
  why?: string | undefined;
}

/**
 * Sends the heartbeat while Lightsout can notify people. If a blocking problem lasts or the notifier stalls, the heartbeat stops and everybody
 * of `urgent` is notified directly, because ordinary notifications need the store.
 */
export function startWatchdog(
  context: NotifierContext,
  audience: Audience,
  status: UpdateStatus,
  onHeartbeat: (why: string | undefined) => void,
): Stop {
  const { clock, log, store, worker } = context.runtime;
  const recipients = audience.recipients.filter(({ person }) => context.policy.urgent.includes(person));
  const open: OpenMessages = openByStore.get(store) ?? new Map();
  openByStore.set(store, open);
  const messages = createDirectMessages(recipients, open, log);
  const checkStall = createStallCheck(context, status);
  /** For how many rounds in a row there was a failure, or none. */
  let streak = { isFailing: false, rounds: 0, since: clock.mono() };

  async function reconcile(round: Round): Promise<number> {
    const began = clock.mono();
    const stall = checkStall();
    const alert = blockingAlert(context) ?? stall;
    const isFailing = alert !== undefined;
    streak = streak.isFailing === isFailing ? { ...streak, rounds: streak.rounds + 1 } : { isFailing, rounds: 1, since: began };
    if (!alert && open.size === 0 && !context.heartbeat) return everyMs;
    const signal = AbortSignal.any([round.signal, AbortSignal.timeout(requestMs)]);
    if (alert && (stall || open.size > 0 || streak.rounds >= blockedRounds))
      await messages.raise(`${worker()} ${streak.since}`, alert, signal);
    else if (open.size === 0 || streak.rounds >= clearRounds) await Promise.all([messages.resolve(signal), beat(signal)]);
    return Math.max(1000, everyMs - (clock.mono() - began));
  }

  async function beat(signal: AbortSignal): Promise<void> {
    if (context.allowsHeartbeat && !(await context.allowsHeartbeat(signal))) return;
    const canNotify = recipients.length === 0 || !recipients.every(audience.isUnreachable);
    if (canNotify) onHeartbeat(await context.heartbeat?.(signal).then(() => undefined, explain));
  }

  const stop = runController(context.runtime, { name: "watchdog", task: "watch its notifications", runsOn: "all", everyMs, reconcile });
  return async () => {
    await stop();
    // Another instance often leads when the store is back, and that one does not know these messages.
    if (open.size > 0 && (await isWritable(store).catch(() => false))) await messages.resolve(AbortSignal.timeout(requestMs));
  };
}

function blockingAlert({ operator, runtime }: NotifierContext): Alert | undefined {
  const problem = runtime.localProblems.all().find(({ blocking }) => blocking);
  if (!problem) return undefined;
  const { hands, help, what, why } = renderProblem(problem);
  return { text: `${operator.site}: ${what}`, lines: [why, hands].filter((line) => line !== undefined), help };
}

/** Returns a function for each round, which returns an alert if the notifier has not finished an update for a long time. */
function createStallCheck({ operator, runtime: { clock } }: NotifierContext, status: UpdateStatus): () => Alert | undefined {
  let last = { updatedAt: status.updatedAt, rounds: 0 };
  return () => {
    last = { updatedAt: status.updatedAt, rounds: last.updatedAt === status.updatedAt ? last.rounds + 1 : 0 };
    if (clock.mono() - status.updatedAt < patienceMs || last.rounds < stalledRounds) return undefined;
    return {
      text: `Lightsout at ${operator.site} cannot check for problems: ${status.why ?? "its store does not answer"}`,
      lines: [],
    };
  };
}

async function isWritable(store: EventStore): Promise<boolean> {
  if (!(await store.health()).ok) return false;
  await store.kv.list("messages");
  return (await store.space?.())?.is !== "full";
}

/** Calls a push URL of Uptime Kuma or healthchecks.io. Errors leave out its path, which is the secret. */
export const createHeartbeat = (url: Secret) => async (signal: AbortSignal) => {
  const fail = (why: string) =>
    new LightsoutError("LO_HEARTBEAT", `${URL.parse(url.reveal())?.host || "Its address, which is not a URL,"} ${why}`, {
      hint: "Check notify.heartbeat",
    });
  const dispatcher = createInternetAgent(signal);
  const response = await fetch(url.reveal(), { dispatcher, signal, redirect: "manual" }).catch(({ cause, name }: Error) => {
    throw fail(`does not answer (${(cause as NodeJS.ErrnoException | undefined)?.code ?? name})`);
  });
  await response.body?.cancel();
  if (!response.ok) throw fail(`responds with status ${response.status}`);
};
