import type { Load, Template } from "#adapters/scheduling/port.ts";
import {
  type Bucket,
  createControl,
  explain,
  forEachConcurrently,
  listed,
  type RuntimeContext,
  type Stop,
  scaleUpRequested,
  sleepRequested,
  stableId,
  workersOf,
} from "#events";
import type { Ports } from "../define.ts";
import { createAges, createDemandKeeper } from "./demands.ts";
import { createIdleJudge, sleepsLeft, type Verdict } from "./down.ts";
import { type Fleet, isSleepUnfinished, isSwitchedOn, type Member, waitsForPerson } from "./fleet.ts";
import { createScaleRecords, dayMs, type Learned, withTemplate } from "./records.ts";
import { planWakes } from "./up.ts";

type Scaling = Pick<Ports, "capacity" | "inventory" | "policy" | "scheduling" | "storage">;

/** The time between two rounds if nothing changes while machines are wanted. */
const busyMs = 10_000;
/** The shortest pause after a round, because many changes come at once. */
const gatherMs = 100;
/** The same event is not published again for this long, so that its run has time to begin. */
const againMs = 20_000;
/** DaemonSets and labels arrive one by one after a boot, so a template counts when it has not changed for this long. */
const steadyMs = 5 * 60_000;
const watched: readonly Bucket[] = ["capacity", "ledger", "runs", "settings"];

/**
 * Watches pods and Nodes, and publishes `scale-up-requested` when machines are needed and `sleep-requested` when one is idle. Every worker
 * watches, because any of them may plan. Only the one whose lease comes first publishes. Nothing is watched unless a pool scales or a
 * machine has not served since it fell asleep.
 *
 * @param quietMs the time between two rounds if nothing changes and no machine is wanted
 */
export async function startScaler(runtime: RuntimeContext, ports: Scaling, quietMs = 60_000): Promise<Stop | undefined> {
  const { clock, log, picture, store } = runtime;
  const anySleeps = async () =>
    (await picture.records<Learned>("capacity")).values().some(({ value }) => value.sleep && ports.inventory.has(value.machine));
  if (ports.policy.scale.size === 0 && !(await anySleeps())) return undefined;
  const control = createControl(clock);
  let round: ReturnType<typeof createRound> | undefined;
  const stopListening = picture.onChange((bucket) => round && watched.includes(bucket) && control.wake());
  const unwatch = await ports.scheduling.watch(control.wake);
  let trouble: string | undefined;
  let lastAt = clock.mono();

  const look = async (): Promise<number> => {
    const leads = (await workersOf(store)).toSorted()[0] === runtime.worker();
    const fleet = leads ? await ports.capacity.fleet() : undefined;
    // A machine may have been busy while this process did not look, so all times count from the start again.
    if (!fleet?.load || clock.mono() - lastAt > 3 * quietMs) round = undefined;
    lastAt = clock.mono();
    if (!fleet?.load) return ports.scheduling.seen()?.pending.length ? busyMs : quietMs;
    round ??= createRound(runtime, ports, quietMs);
    const nextMs = await round(fleet, fleet.load);
    trouble = undefined;
    return nextMs;
  };
  const scaling = (async () => {
    while (!control.ended) {
      const began = clock.mono();
      const nextMs = await look().catch((error: unknown) => {
        if (trouble !== explain(error)) log.note("warn", `cannot decide which machines wake or sleep: ${explain(error)}`);
        trouble = explain(error);
        return busyMs;
      });
      // In a large and busy cluster, the scaler takes a tenth of the time.
      const pauseMs = Math.min(busyMs, Math.max(gatherMs, 9 * (clock.mono() - began)));
      await clock.sleep(pauseMs, control.signal).catch(() => undefined);
      await control.wait(nextMs - pauseMs);
    }
  })();
  return async () => {
    control.end({ kind: "stopped" });
    control.abort.abort();
    stopListening();
    await Promise.all([scaling, unwatch()]);
  };
}

/** Returns the work of one round, which returns how soon the next one is due. */
function createRound({ bus, clock, site, store, worker }: RuntimeContext, ports: Scaling, quietMs: number) {
  const records = createScaleRecords(store);
  const keepDemands = createDemandKeeper(records, clock, ports.scheduling);
  const judgeIdle = createIdleJudge(ports, clock, ports.capacity.needsDrills);
  const templates = createAges<Template | undefined>(clock);
  const remembered = new WeakSet<Template>();
  /** The sleeps whose labels and taints were given back to a machine that started although it is meant to be off. */
  const restored = new Set<string>();
  const published = new Map<string, number>();
  const once = async (what: string, publish: (about: { id: string; source: string }) => Promise<unknown>) => {
    for (const [earlier, at] of published) if (clock.mono() - at >= againMs) published.delete(earlier);
    if (published.has(what)) return;
    await publish({ id: stableId(what, worker(), clock.now()), source: `lightsout/${site}/scaler` });
    published.set(what, clock.mono());
  };

  const learn = async (member: Member, verdict: Verdict | undefined, steadyFor: number, now: number) => {
    const { entry, learned, name, node, run, state } = member;
    const disturbed = state === "asleep" && !run && isSwitchedOn(member) && `it was found on at ${member.power?.since}`;
    if (disturbed && disturbed !== learned.sleep?.disturbed) {
      await records.learn(name, ({ sleep }) => (sleep && sleep.run === learned.sleep?.run ? { sleep: { ...sleep, disturbed } } : {}));
    }
    if (learned.sleep && entry.want !== "off" && node?.ready && !run) await ports.capacity.adopt(name);
    const isStray = entry.want === "off" && !entry.asleep && node?.ready && !run && isSwitchedOn(member);
    if (isStray && learned.sleep && !restored.has(learned.sleep.run)) {
      await ports.scheduling.restoreNode(name, learned.sleep.node);
      restored.add(learned.sleep.run);
    }
    if (state === "serving" && node && !remembered.has(node.template) && (!learned.template || steadyFor >= steadyMs)) {
      await records.learn(name, (stored) => withTemplate(stored, node.template, now));
      remembered.add(node.template);
    }
    const { sleepsAt, stays, wouldSleep } = learned;
    const next = shown(member, verdict, now);
    if (next.stays !== stays || next.sleepsAt !== sleepsAt || next.wouldSleep !== wouldSleep) await records.learn(name, () => next);
  };

  return async (fleet: Fleet, load: Load): Promise<number> => {
    const plan = planWakes(fleet, load, ports);
    if (plan.wakes.length > 0) {
      const causes = [...new Set(plan.wakes.flatMap(({ causes, machine }) => (causes.length > 0 ? causes : machine)))];
      const reason = listed(causes).slice(0, 500);
      await once(stableId(...plan.wakes.map(({ machine }) => machine)), (about) => bus.publish(scaleUpRequested, { reason }, about));
    }
    const settlesInMs = await keepDemands(fleet, load, plan);

    const verdicts = judgeIdle(fleet, load);
    const idle = [...verdicts].flatMap(([machine, verdict]) => ("inMs" in verdict ? { machine, ...verdict } : []));
    const due = idle.filter(({ inMs, machine }) => inMs === 0 && !fleet.members.get(machine)?.observed);
    for (const { drain, machine, why } of due.slice(0, sleepsLeft(fleet))) {
      await once(`sleep ${machine}`, (about) => bus.publish(sleepRequested, { machine, drain, reason: why, planned: true }, about));
    }

    const members = [...fleet.members.values()].filter(({ learned, scale }) => scale ?? learned.sleep);
    for (const { learned, name: machine, run, state } of members.filter(isSleepUnfinished)) {
      if (run || state !== "asleep" || (learned.backoff?.of === "sleep" && learned.backoff.until > fleet.now)) continue;
      const data = { machine, drain: false, reason: "its sleep is not complete", planned: true } as const;
      await once(`sleep ${machine}`, (about) => bus.publish(sleepRequested, data, about));
    }
    const steadyFor = templates(members.map(({ node }) => node?.template));
    await forEachConcurrently(members, 16, (one) => learn(one, verdicts.get(one.name), steadyFor(one.node?.template), fleet.now));
    // A question may be open for a day, and its answer starts a round.
    const isWaking = Object.keys(fleet.wakes).some((machine) => !waitsForPerson(fleet.members.get(machine)?.run));
    // Nothing announces that the STOP file is gone, or that a hold has expired.
    const calmMs = load.pending.length > 0 ? 4 * busyMs : quietMs;
    const isBusy = plan.wakes.length > 0 || plan.onServing.size > 0 || isWaking;
    return idle.reduce((soonest, { inMs }) => Math.min(soonest, inMs || quietMs), Math.min(isBusy ? busyMs : calmMs, settlesInMs));
  };
}

/** `lightsout shadow` shows two weeks by default. A machine sleeps about six times a day at most. */
const shadowMs = 30 * dayMs;
const mostShadows = 300;

/** What people are shown of a verdict. What has not changed is the same value as before. */
function shown(member: Member, verdict: Verdict | undefined, now: number): Pick<Learned, "sleepsAt" | "stays" | "wouldSleep"> {
  const { learned, node, observed, watts } = member;
  const inMs = verdict && "inMs" in verdict ? verdict.inMs : undefined;
  const isKnown = inMs !== undefined && learned.sleepsAt !== undefined && Math.abs(Math.max(0, learned.sleepsAt - now) - inMs) < busyMs;
  const spans = learned.wouldSleep ?? [];
  const last = spans.at(-1);
  let { wouldSleep } = learned;
  if (last && last.to === undefined) {
    if (!observed || inMs === undefined) wouldSleep = spans.with(-1, { ...last, to: now, pod: node?.pods[0]?.name });
  } else if (observed && inMs === 0) {
    wouldSleep = [...spans.filter(({ to = now }) => now - to < shadowMs), { from: now, watts: watts?.now }].slice(-mostShadows);
  }
  return {
    stays: verdict && "stays" in verdict ? verdict.stays : undefined,
    sleepsAt: isKnown ? learned.sleepsAt : inMs === undefined ? undefined : Math.round(now + inMs),
    wouldSleep,
  };
}
