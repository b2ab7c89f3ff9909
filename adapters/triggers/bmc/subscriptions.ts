import {
  bucketCopy,
  type Controller,
  effectOf,
  explain,
  jittered,
  LightsoutError,
  powerRecord,
  type Round,
  type RuntimeContext,
  raceAbort,
  shareOf,
  stableId,
  UnsupportedError,
} from "#events";
import { withLowPriority } from "../../power/governor.ts";
import type { BmcEvents, Powers, Subscription } from "../../power/port.ts";
import { type Destinations, withoutTokens } from "./destinations.ts";
import { allSubscribed, type Subscribed, subscribedRecord } from "./records.ts";

export interface KeeperOptions {
  readonly runtime: Pick<RuntimeContext, "clock" | "log" | "picture" | "store" | "worker">;
  readonly power: Powers;
  readonly destinations: Destinations;
  /** Whether the receiver's certificate is one that no BMC can verify. */
  readonly selfSigned: boolean;
  /** While this is true, nothing is written to the machine's BMC. */
  isLeftAlone(machine: string): Promise<boolean>;
}

const roundMs = 15_000;
/** The time until a BMC is checked again, and that after a failure. */
const [againMs, retryMs] = [15 * 60_000, 3 * 60_000];
/** The longest check of one BMC, in real milliseconds. */
const withinMs = 120_000;
const atOnce = 32;
/** A BMC that does not list what it creates would get one more subscription at each check. */
const maxUnlisted = 2;

/**
 * Keeps one subscription on each BMC that should have one, and none on the others. The worker that reads a machine's power does this. It
 * checks at once when that BMC was silent, because a restart makes some BMCs forget their subscriptions.
 */
export function subscriptionsController(options: KeeperOptions): Controller {
  const { destinations, power, runtime } = options;
  const { clock, log, picture, store } = runtime;
  const able = new Map(destinations.machines.map((machine) => [machine, power.of(machine).events]));
  const dueAt = new Map<string, number>();

  const reconcile = async ({ each, signal }: Round): Promise<void> => {
    const [seen, { isAgreed, isMine }] = await Promise.all([bucketCopy(picture, "seen"), shareOf(runtime.worker(), store)]);
    for (const { machine } of await allSubscribed(runtime)) {
      if (able.get(machine) || !isAgreed || !isMine(machine)) continue;
      await recordOf(machine, runtime).remove();
      log.note("warn", `${machine} or its BMC was removed from the inventory. Delete its event subscription on the BMC`);
    }
    const look = async ([machine, events]: [string, BmcEvents | undefined]) => {
      const read = powerRecord.in(seen, machine);
      if (!events || !read || read.silent || !isMine(machine)) return void dueAt.delete(machine);
      if (clock.mono() < (dueAt.get(machine) ?? 0)) return;
      const isConcerned = subscribedRecord.in(seen, machine) !== undefined || destinations.of(machine) !== undefined;
      const isDone = !isConcerned || (await check(machine, events, options, signal));
      dueAt.set(machine, clock.mono() + jittered(isDone ? againMs : retryMs)(0));
    };
    await each([...able], atOnce, look);
  };
  return {
    name: "bmc-events",
    task: "maintain the event subscriptions of BMCs",
    runsOn: "share",
    everyMs: roundMs,
    isJittered: true,
    reconcile,
  };
}

function recordOf(machine: string, { store }: Pick<RuntimeContext, "store">) {
  return {
    get: () => subscribedRecord.get(store, machine),
    /** Writes only if something changes. */
    set: (part: Partial<Subscribed>) =>
      subscribedRecord.change(store, machine, (now) => {
        const next = { machine, ...now, ...part };
        return JSON.stringify(next) === JSON.stringify(now) ? undefined : next;
      }),
    remove: () => subscribedRecord.change(store, machine, () => null),
  };
}

/** Corrects the subscriptions of one BMC, and records the result. Returns whether nothing is left to do. */
async function check(machine: string, events: BmcEvents, options: KeeperOptions, stopped: AbortSignal): Promise<boolean> {
  const record = recordOf(machine, options.runtime);
  const signal = AbortSignal.any([stopped, AbortSignal.timeout(withinMs)]);
  try {
    const kept = await raceAbort(
      withLowPriority(() => correct(machine, events, options, signal)),
      signal,
    );
    if (kept === "later") return false;
    await (kept ? record.set({ unlisted: undefined, trouble: undeliverable(machine, kept, options.selfSigned) }) : record.remove());
    return true;
  } catch (error) {
    // A BMC without events is not a problem: it is read every minute like all others.
    if (error instanceof UnsupportedError) await record.remove();
    else if (!stopped.aborted) await record.set({ trouble: withoutTokens(explain(error)) });
    return error instanceof UnsupportedError;
  }
}

/** Why no event will arrive although the subscription exists. */
export const undeliverable = (machine: string, { verifies }: Subscription, selfSigned: boolean): string | undefined =>
  verifies && selfSigned
    ? `the BMC of ${machine} verifies the receiver's certificate, so set bmcEvents.tls to a certificate that it trusts`
    : undefined;

const failure = (message: string, hint: string) => new LightsoutError("LO_BMC_EVENTS", message, { hint });

/** Removes before it creates, and reads both back. Returns the subscription that is left. */
async function correct(machine: string, events: BmcEvents, options: KeeperOptions, signal: AbortSignal) {
  const { destinations, isLeftAlone, runtime } = options;
  const destination = destinations.of(machine);
  const list = async () => {
    const { subscriptions, off } = await events.subscriptions(signal);
    if (off !== undefined && destination) throw failure(`events are turned off at the BMC of ${machine}`, off);
    return destinations.sort(machine, subscriptions);
  };
  let { kept, surplus } = await list();
  // A subscription from an earlier version or certificate is replaced once, because the BMC may insist on verifying.
  if (kept?.verifies && options.selfSigned && !(await recordOf(machine, runtime).get())?.askedNotToVerify) {
    surplus = [...surplus, kept];
    kept = undefined;
  }
  for (const { active, id } of surplus) {
    if (await isLeftAlone(machine)) return "later";
    await events.unsubscribe(id, signal);
    if (active) runtime.log.note("info", `removed an event subscription of ${machine}`);
    else runtime.log.note("warn", `the BMC of ${machine} had stopped sending events: check that it can reach bmcEvents.url`);
  }
  if (surplus.length > 0 && (await list()).surplus.length > 0)
    throw failure(`the BMC of ${machine} still lists a subscription that it has deleted`, "Restart the BMC");
  if (kept || !destination) return kept;
  if (await isLeftAlone(machine)) return "later";
  await subscribe(machine, events, destination, options, signal);
  const made = (await list()).kept;
  if (!made) throw notListed(machine);
  runtime.log.note("info", `subscribed to the events of ${machine}`);
  return made;
}

const notListed = (machine: string) =>
  failure(
    `the BMC of ${machine} does not list the requested subscription`,
    "Check the BMC's subscriptions and update its firmware. Lightsout tries twice, and again when bmcEvents.key changes",
  );

/** Counts the request before it is sent, so that the limit also holds over crashes and lost answers. */
async function subscribe(
  machine: string,
  events: BmcEvents,
  destination: string,
  { runtime, selfSigned }: KeeperOptions,
  signal: AbortSignal,
) {
  const [record, digest] = [recordOf(machine, runtime), stableId(destination)];
  const { unlisted } = (await record.get()) ?? {};
  const count = unlisted?.digest === digest ? unlisted.count : 0;
  if (count >= maxUnlisted) throw notListed(machine);
  await record.set({ unlisted: { digest, count: count + 1 }, askedNotToVerify: selfSigned });
  await events.subscribe(destination, signal, { selfSigned }).catch(async (error: unknown) => {
    if (effectOf(error) === "none" || (error instanceof LightsoutError && error.code === "LO_BMC_BUSY")) await record.set({ unlisted });
    throw error;
  });
}
