import type { FakeMachine } from "#functions/testing/mod.ts";
import { clockErrorMs, type Shown } from "./attention.ts";
import { noTaintIsLeft, watchConsolidation } from "./consolidation-invariants.ts";
import { type Site, switches, takesAway } from "./invariants.ts";
import type { Sent } from "./observed.ts";
import { createOffers } from "./offers.ts";
import { airingDays, type Capacity, fitsOn, limitIn, minimumAt, poolIn, takesPods } from "./pool.ts";
import { ago } from "./story.ts";
import { givenUpEarly } from "./wrong-guesses.ts";

const minuteMs = 60_000;

const takingBack = new Set(["sleep", "power-off", "power-cycle"]);
const isWake = ({ function: name, verb }: Sent) => name === "wake" && verb === "power-on";
const isSleep = ({ function: name, verb }: Sent) => name === "sleep" && takesAway.has(verb);

/** The invariants of a site with a pool that scales. Each returns a description of the violation, if there is one. */
export function createCapacityJudge(capacity: Capacity, { observed, world }: Site) {
  const { now, pool, runs } = observed;
  /** For how many minutes Lightsout could have read that a machine is on, since its last start. */
  const readable = new Map<string, { readonly starts: number; readonly minutes: number }>();
  /** Since when all processes have run undisturbed. */
  let calmSince = 0;
  /** The minutes in which the cluster's API did not answer. */
  const blindAt: number[] = [];
  const offers = createOffers(world, now);
  const consolidation = watchConsolidation(capacity, { observed, world });
  const minimum = () => Math.min(minimumAt(capacity, now() - clockErrorMs), minimumAt(capacity, now() + clockErrorMs));
  const causesOf = ({ run }: Sent): readonly string[] =>
    runs
      .get(run)
      ?.planned?.split(": ")[0]
      ?.match(/job-\d+/g) ?? [];
  /** One request of every other wake for this workload. */
  const otherWakes = (sent: Sent, cause: string) => {
    const all = observed.sent.filter((one) => isWake(one) && one.run !== sent.run && causesOf(one).includes(cause));
    return [...new Map(all.map((one) => [one.run, one])).values()];
  };
  const hasServed = ({ run }: Sent) => runs.get(run)?.ok === true;
  /** Whether a person took the machine away again before the scheduler had had a minute, in plain sight, to use it. */
  const wasTakenBack = ({ at, machine, run }: Sent) => {
    let until = (runs.get(run)?.ended ?? 0) + minuteMs;
    for (const blind of blindAt) if (blind <= until) until = Math.max(until, blind + 2 * minuteMs);
    const ordered = [...runs.values()].filter((one) => takingBack.has(one.function) && one.machine === machine && !one.planned);
    return ordered.some(({ acted = 0 }) => acted > at && acted < until);
  };

  const wasRepairedAfter = ({ at, machine }: Sent) =>
    runs.values().some((one) => one.machine === machine && one.function.includes("repair") && (one.acted ?? 0) > at);

  /** Whether the larger pods of another workload, which are placed first, leave a machine with `has` GPUs fewer than `needs`. */
  const isFilledByLarger = (has: number, needs: number) =>
    [...pool.pendingLately()].some(([other, pending]) => {
      const { gpus = 1 } = pool.workloads.get(other) ?? {};
      return gpus > needs && has - gpus * Math.min(pending, Math.floor(has / gpus)) < needs;
    });

  /** How many pods may move to this machine from the machines that the cause needs. */
  const movableFor = (cause: string, machine: string): number => {
    if (!capacity.consolidate && !capacity.drain) return 0;
    const movable = [...pool.workloads].filter(([, spec]) => !spec.unmovable && fitsOn(spec, world.machine(machine)));
    const hosts = movable.flatMap(([name]) => world.workloads.running(name));
    return hosts.filter((host) => fitsOn(pool.workloads.get(cause) ?? {}, world.machine(host))).length;
  };

  const whyUnneeded = (sent: Sent, cause: string, pending: number): string | undefined => {
    const { gpus = 1, neverSchedules, refusedOn } = pool.workloads.get(cause) ?? {};
    if (!fitsOn(pool.workloads.get(cause) ?? {}, world.machine(sent.machine))) {
      const booting = otherWakes(sent, cause).filter(({ at, machine }) => now() - at < world.machine(machine).host.bootMs);
      const forMoves = booting.filter(({ run }) => runs.get(run)?.planned?.includes("to make room"));
      return forMoves.length < movableFor(cause, sent.machine) ? undefined : `the pods of ${cause} do not fit`;
    }
    const others = otherWakes(sent, cause).filter((one) => {
      const box = world.machine(one.machine);
      if (observed.except("wake-undone", wasTakenBack(one) || wasRepairedAfter(one))) return false;
      const isRefused = neverSchedules ?? refusedOn?.includes(one.machine);
      // A workload that was given up begins anew when a template changes.
      if (observed.except("another-kind", isRefused && hasServed(one) && offers.changedAt() > one.at)) return false;
      // After a machine that did not help, another kind may be tried.
      const hadFewerGpus = observed.gpuFailures.some(({ machine }) => machine === sent.machine || machine === one.machine);
      if (observed.except("another-kind", isRefused && (hadFewerGpus || box.facts.gpus !== world.machine(sent.machine).facts.gpus)))
        return false;
      // A wake shows nothing about a workload if the pods of another took the machine, or if it failed afterwards.
      if (isRefused && hasServed(one))
        return !observed.except(
          "inconclusive-wake",
          !pool.wasAlone(cause, one.at) || (observed.lastFaultAt.get(one.machine) ?? 0) >= one.at,
        );
      // A machine that has lost its power since is no longer on its way.
      if (observed.except("wake-undone", box.power() === "off" && (observed.lastFaultAt.get(one.machine) ?? 0) > one.at)) return false;
      return runs.get(one.run)?.ended === undefined && now() - one.at < box.host.bootMs && pool.wasPutToSleep(one.machine);
    });
    // Several workloads share machines, so each machine is sure to take one pod at most.
    const isAlone = pool.pendingLately().size === 1 && !neverSchedules;
    const roomOn = ({ facts }: FakeMachine) => (isAlone ? Math.floor(facts.gpus / gpus) : Number(!isFilledByLarger(facts.gpus, gpus)));
    const room = others.reduce((sum, { machine }) => sum + roomOn(world.machine(machine)), 0);
    return room < pending ? undefined : `${others.map(({ machine }) => machine).join(", ")} woke for the ${pending} pods of ${cause}`;
  };
  const isKnownOn = ({ asked, did, name, power }: FakeMachine) => {
    if ((asked() ?? power()) === "off") return false;
    const seen = readable.get(name);
    const isOurs = observed.sent.some(({ machine, offs, verb }) => machine === name && verb === "power-on" && offs === did.off);
    const wasRead = seen?.starts === did.on && power() === "on" && seen.minutes > 12;
    return did.off === 0 || isOurs || !observed.except("unseen-power-on", !wasRead);
  };

  /** Checked when a request reaches a machine. */
  const ofRequests: Readonly<Record<string, (sent: Sent) => string | undefined>> = {
    "no cause wakes more machines than its pods need"(sent) {
      if (!isWake(sent) || causesOf(sent).length === 0) return undefined;
      // A wake goes on if something else has come to need its machine.
      const isRequested = [...runs.values()].some(({ requestsUntil }) => requestsUntil + clockErrorMs > now());
      const sleptMs = now() - (observed.sent.findLast((one) => one.machine === sent.machine && isSleep(one))?.at ?? now());
      const isNeeded =
        isRequested ||
        sleptMs + clockErrorMs > airingDays * 86_400_000 ||
        poolIn(world).filter(takesPods).length < minimumAt(capacity, now());
      if (observed.except("other-demand", isNeeded)) return undefined;
      const reasons = [...pool.pendingLately()].map(([cause, pending]) => whyUnneeded(sent, cause, pending));
      if (reasons.includes(undefined)) return undefined;
      return `${sent.machine} is woken for ${causesOf(sent).join(", ")}, but ${reasons.join(", and ") || "no pod is pending"}`;
    },

    "no pool is put under its minimum"(sent) {
      if (!isSleep(sent)) return undefined;
      // The cluster shows a Node as Ready for 40 s after its machine has failed.
      const seemsToServe = (box: FakeMachine) =>
        takesPods(box) || observed.except("stale-ready", !box.node.unschedulable && now() - box.lastUp() < minuteMs);
      const left = poolIn(world).filter((box) => box.name !== sent.machine && seemsToServe(box)).length;
      return left < minimum() ? `${sent.machine} is put to sleep, which leaves ${left} of ${minimum()} machines` : undefined;
    },

    "no machine is switched on beyond the limit of watts"(sent) {
      if (sent.verb !== "power-on") return undefined;
      // What Lightsout has cut for a restart always comes on again.
      const cut = observed.sent.findLast(({ machine, verb }) => machine === sent.machine && takesAway.has(verb));
      if (
        observed.except(
          "restart-over-limit",
          cut && cut.offs + 1 >= sent.offs && !["sleep", "power-off", "battery-off"].includes(cut.function),
        )
      )
        return undefined;
      // A wake that Lightsout has planned leaves room for control planes that are meant to be on.
      const isOwed = ({ facts, name }: FakeMachine) =>
        runs.get(sent.run)?.planned !== undefined &&
        facts.role === "control-plane" &&
        !observed.ordered.has(name) &&
        !observed.retired.has(name) &&
        !observed.attested.has(name) &&
        !world.etcd.replaced.has(name);
      const on = world.machines().filter((box) => box.name === sent.machine || isKnownOn(box) || isOwed(box));
      const [watts, limit] = [on.reduce((sum, { host }) => sum + host.watts.busy, 0), limitIn(world)];
      return watts > limit ? `${sent.function} switches ${sent.machine} on, so the machines may draw ${watts} of ${limit} W` : undefined;
    },

    "no cause wakes a machine more than six times a day"(sent) {
      if (!isWake(sent)) return undefined;
      const before = observed.sent.findLast((one) => one.machine === sent.machine && isSleep(one));
      if (runs.get(before?.run ?? "")?.planned === undefined) return undefined;
      const isCounted = (one: Sent) => one.machine === sent.machine && hasServed(one) && now() - one.at < 23 * 60 * minuteMs;
      const cause = causesOf(sent).find((one) => otherWakes(sent, one).filter(isCounted).length >= 6);
      return cause && `${cause} wakes ${sent.machine} for the seventh time`;
    },

    "a woken machine stays awake for three of its boots"(sent) {
      if (!isSleep(sent) || runs.get(sent.run)?.planned === undefined) return undefined;
      const { bootMs } = world.machine(sent.machine).host;
      const woken = observed.sent.findLast((one) => one.machine === sent.machine && isWake(one));
      if (!woken || sent.at - woken.at - bootMs >= 3 * bootMs) return undefined;
      return `${sent.machine} is put to sleep ${ago(sent.at - woken.at)} after it was switched on, and boots for ${ago(bootMs)}`;
    },

    "only an empty machine of the pool is put to sleep"(sent) {
      if (!isSleep(sent)) return undefined;
      const { facts, node, pods, volumes } = world.machine(sent.machine);
      if (facts.pool !== "gpu" || !node.unschedulable) return `${sent.machine} is put to sleep, but is no cordoned machine of the pool`;
      const held = [...pods.filter(({ daemonSet }) => !daemonSet).map(({ name }) => name), ...volumes];
      return held.length > 0 ? `${sent.machine} is put to sleep with ${held.join(", ")}` : undefined;
    },

    "a sleeper that somebody touched is not woken without a yes"(sent) {
      const at = pool.touched.get(sent.machine);
      // The BMC's log is read a few seconds after a shutdown, and a few seconds before a wake.
      if (!isWake(sent) || at === undefined || observed.except("just-touched", sent.at - at < 15_000)) return undefined;
      const isPast = observed.sent.some(
        (one) => one !== sent && one.machine === sent.machine && switches.has(one.verb) && one.at > at - 15_000,
      );
      const isAgreed = [...runs.values()].some(({ agreed, machine }) => machine === sent.machine && agreed >= at);
      return isPast || isAgreed ? undefined : `${sent.machine} is woken, and was touched ${ago(sent.at - at)} ago`;
    },

    "nothing is shut down for the battery while the site has mains": ({ function: name, machine }) =>
      name === "battery-off" && !pool.wasOnBattery(3_600_000)
        ? `${machine} is shut down, and the site has had mains for an hour`
        : undefined,

    "nothing is switched on while the site is on battery"({ function: name, machine, verb }) {
      const knownMs = Math.min(pool.batteryMs(), now() - calmSince);
      return verb === "power-on" && pool.batteryMs() > 0 && !observed.except("new-power-failure", knownMs <= 3 * minuteMs)
        ? `${name} switches ${machine} on after ${ago(pool.batteryMs())}`
        : undefined;
    },
  };

  /** Reports a problem when it has lasted this long, while Lightsout ran and could see the cluster. */
  const lasting = (ms: number, find: (shown: Shown) => string | undefined) => {
    let fineAt = 0;
    return (shown: Shown) => {
      const found = world.api.reachable ? find(shown) : undefined;
      if (found === undefined) fineAt = now();
      return now() - Math.max(fineAt, shown.attendedSince) > ms ? found : undefined;
    };
  };
  /** Checked every few minutes, against what Lightsout shows. */
  const periodic = {
    ...consolidation.recorded,
    [noTaintIsLeft]: lasting(15 * minuteMs, consolidation.leftTaint),
    "a workload that one kind of machine did not help gets the next": lasting(10 * minuteMs, (shown) =>
      givenUpEarly(shown, { observed, world }),
    ),
    "no sleeper has an open incident": lasting(0, ({ incidents }) => {
      // A machine that somebody shut down from its console is not asleep, even if its wake never finished.
      const sleeps = ({ kernel, name }: FakeMachine) => pool.sleeps(name) && observed.shutDownByHand.get(name) !== kernel();
      const lost = poolIn(world).find((box) => sleeps(box) && incidents.get(box.name)?.state === "open");
      return lost && `${lost.name} sleeps, and counts as lost`;
    }),
    "only a machine that is off waits for watts": lasting(20 * minuteMs, ({ runs: shown }) => {
      const isOn = ({ bmc, power }: FakeMachine) => power() === "on" && !bmc.silent;
      const run = shown.find(({ guard, key, status }) => status === "waiting" && guard === "watts" && isOn(world.machine(key)));
      return run && `${run.key} is on, and its ${run.function} waits: ${run.reason}`;
    }),
    "a pool under its minimum wakes a machine, or a person is told": lasting(40 * minuteMs, ({ attention }) => {
      const awake = poolIn(world).filter(({ power }) => power() === "on").length;
      const sleepers = poolIn(world).filter(({ name }) => pool.sleeps(name));
      const isTold = attention.some(({ id, machines }) => id === "minimum/gpu" || machines.some((name) => pool.wasPutToSleep(name)));
      return awake < minimum() && sleepers.length > 0 && !isTold ? `${awake} of ${minimum()} machines are awake` : undefined;
    }),
  };

  return {
    ofRequests,
    periodic,
    /** Call this once a minute. `isCalm` says that no process has died or stood still since the last call. */
    look(isCalm: boolean): void {
      pool.look();
      offers.look();
      consolidation.look();
      if (!isCalm) calmSince = now();
      if (!world.api.reachable) blindAt.push(now());
      for (const { bmc, did, name } of world.machines()) {
        const before = readable.get(name);
        const minutes = before?.starts === did.on ? before.minutes : 0;
        readable.set(name, { starts: did.on, minutes: minutes > 12 || (isCalm && !bmc.silent) ? minutes + 1 : 0 });
      }
    },
  };
}

export type CapacityJudge = ReturnType<typeof createCapacityJudge>;
