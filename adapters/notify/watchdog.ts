import { explain, LightsoutError, patienceMs, type Stop, stableId, startPolling } from "#events";
import type { Secret } from "../values.ts";
import type { Audience } from "./audience.ts";
import type { NotifierContext } from "./context.ts";
import { requestMs } from "./delivery.ts";
import { plainMessage } from "./wording.ts";

/** Uptime Kuma expects a call each minute by default. */
const everyMs = 45_000;
/** A paused process could not ask the store. So time alone is not enough: this many rounds must also have found no update. */
const minRounds = 4;

/** What the watchdog knows of the notifier. */
export interface UpdateStatus {
  /** When the matters were last compared with the store, on the monotonic clock. */
  updatedAt: number;
  /** Why that has failed since. */
  why?: string | undefined;
}

/**
 * Tells people when the notifier itself cannot work. The heartbeat stops if the store does not answer or nobody of `urgent` can be reached.
 * If the store stays down, people are also told directly, because the attention list is in that store.
 */
export function startWatchdog(
  context: NotifierContext,
  audience: Audience,
  status: UpdateStatus,
  onHeartbeat: (why: string | undefined) => void,
): Stop {
  const { clock, log, store } = context.runtime;
  const recipients = audience.recipients.filter(({ person }) => context.policy.urgent.includes(person));
  const told = new Map<string, { readonly id: string; readonly reference: string }>();

  const tell = async ({ chat, name, person }: (typeof recipients)[number], isStalled: boolean, signal: AbortSignal) => {
    const before = told.get(name);
    const text = `Lightsout of ${context.operator.site} cannot see what needs a person: ${status.why ?? "its store does not answer"}`;
    if (!before) {
      const id = stableId(context.runtime.worker(), status.updatedAt, name);
      if (isStalled) told.set(name, { id, reference: await chat.send(person, plainMessage(id, "urgent", text), signal) });
    } else if (!isStalled) {
      await chat.edit(person, before.reference, { ...plainMessage(before.id, "urgent", "Lightsout works again."), over: true }, signal);
      told.delete(name);
    } else if (chat.repeatMs) await chat.edit(person, before.reference, plainMessage(before.id, "urgent", text), signal);
  };

  const tellAll = (isStalled: boolean, signal: AbortSignal) =>
    Promise.all(
      recipients.map((one) =>
        tell(one, isStalled, signal).catch((error: unknown) => log.note("warn", `cannot tell ${one.name}: ${explain(error)}`)),
      ),
    );

  let last = { updatedAt: status.updatedAt, rounds: 0 };
  const round = async (stop: AbortSignal) => {
    last = { updatedAt: status.updatedAt, rounds: last.updatedAt === status.updatedAt ? last.rounds + 1 : 0 };
    const isStalled = clock.mono() - status.updatedAt >= patienceMs && last.rounds >= minRounds;
    if (!isStalled && told.size === 0 && !context.heartbeat) return;
    const signal = AbortSignal.any([stop, AbortSignal.timeout(requestMs)]);
    const telling = tellAll(isStalled, signal);
    const canTell = !isStalled && (recipients.length === 0 || !recipients.every(audience.isUnreachable));
    if (canTell) onHeartbeat(await context.heartbeat?.(signal).then(() => undefined, explain));
    await telling;
  };
  const stop = startPolling(clock, round, (tookMs) => Math.max(1000, everyMs - tookMs));
  return async () => {
    await stop();
    // Another worker often leads when the store is back, and that one does not know these messages.
    if (told.size > 0 && (await store.kv.list("messages").catch(() => undefined))) await tellAll(false, AbortSignal.timeout(requestMs));
  };
}

/** Calls a push URL of Uptime Kuma or healthchecks.io. Errors leave out its path, which is the secret. */
export const createHeartbeat = (url: Secret) => async (signal: AbortSignal) => {
  const fail = (why: string) =>
    new LightsoutError("LO_HEARTBEAT", `${URL.parse(url.reveal())?.host || "Its address, which is not a URL,"} ${why}`, {
      hint: "Check notify.heartbeat",
    });
  const response = await fetch(url.reveal(), { signal, redirect: "manual" }).catch(({ cause, name }: Error) => {
    throw fail(`does not answer (${(cause as NodeJS.ErrnoException | undefined)?.code ?? name})`);
  });
  await response.body?.cancel();
  if (!response.ok) throw fail(`answers with the status ${response.status}`);
};
