import type { FakeWorld } from "#functions/testing/mod.ts";
import { hasMoved } from "#functions/testing/symptoms.ts";
import { askedAbout, type Shown } from "./attention.ts";
import type { Down, Observed, SeenRun, Sent } from "./observed.ts";
import type { Scene } from "./scene.ts";
import { ago } from "./story.ts";

const secondMs = 1000;
const minuteMs = 60_000;
const hourMs = 60 * minuteMs;

/** The world and all observations at the time of a check. */
export interface Site {
  readonly world: FakeWorld;
  readonly observed: Observed;
  /** Given to the invariants of requests. */
  readonly bmcs?: Scene["bmcs"];
  readonly hypervisors?: Scene["hypervisors"];
}

export const takesAway = new Set(["force-off", "mains-off", "power-off", "os-shutdown", "os-reboot", "reset", "os-reset"]);
export const switches = new Set([...takesAway, "power-on", "mains-on"]);
const cuts: readonly string[] = ["force-off", "mains-off"];
const recoveries: readonly string[] = ["node-lost", "recover"];
/** The functions that restart machines by themselves. */
export const useBudget: readonly string[] = ["node-lost", "control-plane-lost", "repair", "gpu-repair", "reboot-request"];
/** These functions only change records in the cluster, and never take a machine down. */
const bookkeepers: readonly string[] = ["csr-approver", "drift-repair"];

/** Whether the machine has an unfinished run that may bring it back. */
export const isHandled = (machine: string, { runs }: Shown): boolean =>
  runs.some(({ function: name, key, status }) => key === machine && status !== "finished" && !bookkeepers.includes(name));

/** Whether a request takes a machine down for one of the site's own functions. */
export const isOwnRestart = ({ run, verb }: Sent, { runs }: Observed): boolean => takesAway.has(verb) && runs.get(run)?.isOfSite === true;

/** When the newest reason arose to restart a machine unasked: a fault, an order, a yes, or a rollout that took it from service. */
export function newestReason({ machine, run }: Sent, observed: Observed): number {
  const isOfRollout = (one: Sent) => one.machine === machine && one.served && ["upgrade", "config-apply"].includes(one.function);
  return Math.max(
    observed.lastFaultAt.get(machine) ?? 0,
    observed.ordered.get(machine) ?? 0,
    observed.runs.get(run)?.agreed ?? 0,
    observed.sent.findLast((one) => isOfRollout(one) && (takesAway.has(one.verb) || one.verb === "upgrade"))?.at ?? 0,
  );
}

/** The most failures that follow each other with gaps below `guards.storm.window`, less the time in which Lightsout notices one. */
function longestChain(times: readonly number[]): number {
  let [longest, length, last] = [0, 0, Number.NEGATIVE_INFINITY];
  for (const at of times.toSorted((one, other) => one - other)) {
    length = at - last <= 9 * minuteMs ? length + 1 : 1;
    longest = Math.max(longest, length);
    last = at;
  }
  return longest;
}

/** Invariants that are checked when a request reaches a machine. Each returns a description of the violation, if there is one. */
export const requestInvariants: Readonly<Record<string, (sent: Sent, site: Site) => string | undefined>> = {
  /** A second restart is allowed only if the first one did not happen, or if a person asks for it. */
  "no machine is started anew twice for one reason"(sent, { bmcs, observed, world }) {
    if (!takesAway.has(sent.verb)) return undefined;
    const run = observed.runs.get(sent.run);
    if (!run || (run.function !== "node-lost" && run.function !== "power-cycle")) return undefined;
    const lastFaultAt = observed.lastFaultAt.get(sent.machine) ?? 0;
    if (run.function === "power-cycle") {
      if (sent.boot === run.boot || lastFaultAt > run.asked) return undefined;
      // Without the API and a BMC, nothing shows a start at another address, or one that is still in its firmware.
      const box = world.machine(sent.machine);
      if (observed.except("unseen-restart", !world.api.reachable && !box.facts.bmc && (hasMoved(box) || !box.up()))) return undefined;
      // Nor can a slow BMC show a start that came before its first answer.
      const isBeforeFirstAnswer = sent.at - box.uptimeMs() - run.asked < (bmcs?.traitsOf(box.name).requestMs ?? 0);
      if (observed.except("unseen-restart", isBeforeFirstAnswer && !box.up())) return undefined;
      // A restart does not fulfil the order if the machine failed to come back.
      const isFailed = ({ acts, ended = 0, failed, machine }: SeenRun) =>
        failed && acts.size > 0 && machine === sent.machine && ended > run.asked;
      if (observed.except("failed-restart", !box.up() && [...observed.runs.values()].some(isFailed))) return undefined;
      return `${sent.machine} is cut for an order of ${ago(sent.at - run.asked)} ago, and has been started anew since`;
    }
    const reason = newestReason(sent, observed);
    const earlier = observed.sent.find(
      (other) =>
        other !== sent &&
        other.machine === sent.machine &&
        other.function === "node-lost" &&
        takesAway.has(other.verb) &&
        other.at > reason &&
        other.offs < sent.offs &&
        !observed.except(
          "several-outlets",
          other.run === sent.run && other.verb === "mains-off" && sent.verb === "mains-off" && sent.at - other.at < 5 * secondMs,
        ),
    );
    return earlier && `${sent.machine} is cut, and was cut ${ago(sent.at - earlier.at)} ago for the same loss`;
  },

  "nothing is sent against a freeze, a hold or a person's word"(sent, { observed }) {
    if (!switches.has(sent.verb)) return undefined;
    const run = observed.runs.get(sent.run);
    const late = (at: number | undefined) => at !== undefined && !observed.except("request-in-flight", sent.at - at <= secondMs);
    const sentAfter = (what: string, at = 0) => `${sent.verb} reaches ${sent.machine} ${ago(sent.at - at)} after ${what} was accepted`;
    if (late(observed.frozen)) return sentAfter("a freeze", observed.frozen);
    if (late(observed.stopped)) return sentAfter("the STOP file", observed.stopped);
    const hold = observed.holds.get(sent.machine);
    if (late(hold)) return sentAfter("a hold", hold);
    if (late(run?.cancelled)) return sentAfter("the end of its run", run?.cancelled);
    const wanted = observed.wanted.get(sent.machine);
    const aim = sent.verb === "power-on" ? "on" : undefined;
    if (aim !== undefined && wanted?.is === "off" && late(wanted.at)) return sentAfter("a person's off", wanted.at);
    if (sent.function === "power-off" && wanted?.is === "on" && late(wanted.at)) return sentAfter("a person's on", wanted.at);
    const retired = observed.retired.get(sent.machine);
    const meantAgain = Math.max(observed.ordered.get(sent.machine) ?? 0, run?.agreed ?? 0);
    if (sent.function === "node-lost" && late(retired) && !observed.except("retired-but-requested", meantAgain >= (retired ?? 0)))
      return sentAfter("its retirement", retired);
    return undefined;
  },

  "what a person ended stays ended"(sent, { observed }) {
    const ended = observed.endedBy.get(sent.machine);
    if (sent.function !== "node-lost" || !takesAway.has(sent.verb) || !ended || ended.wasBack) return undefined;
    if ((observed.lastFaultAt.get(sent.machine) ?? 0) > ended.at) return undefined;
    if (observed.except("request-in-flight", sent.at - ended.at <= secondMs)) return undefined;
    return `${sent.machine} is cut for a loss whose recovery a person ended ${ago(sent.at - ended.at)} ago`;
  },

  "no recovery cuts a machine that shows a sign of life"({ function: name, machine, verb }, { observed, world }) {
    if (!recoveries.includes(name) || !takesAway.has(verb)) return undefined;
    const box = world.machine(machine);
    if (box.isReady()) return `${machine} is cut by a recovery while its Node is Ready`;
    const talosAnswers = box.answers() !== undefined && !box.system.faults.silent && !observed.except("unknown-address", hasMoved(box));
    return box.reports() || talosAnswers
      ? `${machine} is cut by a recovery while its ${talosAnswers ? "Talos" : "kubelet"} answers`
      : undefined;
  },

  "no recovery cuts a machine that was lost in a storm"(sent, { hypervisors, observed, world }) {
    if (sent.function !== "node-lost" || !takesAway.has(sent.verb)) return undefined;
    const run = observed.runs.get(sent.run);
    if (!run || run.agreed > run.asked) return undefined;
    const began = run.acted ?? sent.at;
    // After a failed recovery, a machine counts as a sign of a broken network for one hour only.
    const isGivenUp = (name: string, forMs = hourMs) =>
      [...observed.runs.values()].some(
        ({ acts, ended = began, machine }) =>
          machine === name && acts.size > 0 && ended > world.machine(name).lastUp() && began - ended > forMs,
      );
    // A machine is not lost while a run carries out an order on it.
    const isOrdered = (name: string) =>
      [...observed.runs.values()].some((one) => one.machine === name && one.ended === undefined && !recoveries.includes(one.function));
    // Machines that are out of service on purpose do not count. That includes machines on hold.
    const isOut = (name: string) =>
      observed.wanted.get(name)?.is === "off" ||
      observed.pool.wasPutToSleep(name) ||
      observed.retired.has(name) ||
      observed.holds.has(name) ||
      observed.except("old-failure", isGivenUp(name)) ||
      observed.except("down-on-request", isOrdered(name));
    const meant = world.machines().filter(({ name }) => !isOut(name));
    // A machine without power is no sign of a broken network.
    const powered = meant.filter((one) => one.name === sent.machine || !observed.except("powered-off", one.power() !== "on"));
    // Lightsout may need five minutes to detect a loss.
    const silent = powered.filter((one) => !one.up() && began - one.lastUp() > 5 * minuteMs);
    // The VMs of one silent host are one failure.
    const lost = [...Map.groupBy(silent, ({ name }) => hypervisors?.silentHostOf(name) ?? name).values()].map(([first]) => first);
    // One silent host does not stop the recovery of a single VM on a healthy host, however small the site is.
    const beside = lost.filter(({ name }) => name !== sent.machine);
    const hasHealthyHost = hypervisors?.vm(sent.machine) && !hypervisors.silentHostOf(sent.machine);
    if (hasHealthyHost && beside.length === 1 && hypervisors.silentHostOf(beside[0].name)) return undefined;
    const most = Math.max(1, Math.min(0.2 * world.machines().length, 10));
    // In the hour after its failed recovery, a machine counts however long before the others it failed.
    const others = lost.filter((one) => one.name === sent.machine || !isGivenUp(one.name, 0));
    const together = lost.length - others.length + longestChain(others.map((one) => one.lastUp()));
    return lost.length > most && !observed.except("old-failure", together <= most && lost.length <= 10)
      ? `${sent.machine} is cut while ${lost.length} of ${meant.length} are lost: ${lost.map(({ name }) => name).join(", ")}`
      : undefined;
  },

  /** If the first machine does not come back, the same cause may keep the others down. */
  "of machines lost together the first is back before the second is cut"(sent, { observed, world }) {
    const run = observed.runs.get(sent.run);
    if (sent.function !== "node-lost" || !takesAway.has(sent.verb) || !run) return undefined;
    const near = (one = 0, other = 0) => Math.abs(one - other) < 5 * minuteMs;
    const first = observed.sent.find((one) => {
      const its = observed.runs.get(one.run);
      const together = near(observed.lastFaultAt.get(one.machine), observed.lastFaultAt.get(sent.machine)) && near(its?.asked, run.asked);
      // While a person works on a machine, it does not show whether the others can come back.
      const isOpen = () => !its?.ended && !observed.except("first-on-hold", observed.holds.has(one.machine));
      return one.machine !== sent.machine && one.function === "node-lost" && takesAway.has(one.verb) && together && isOpen();
    });
    // One recovered machine proves that a power cycle helps, even if the others were lost a little later.
    const isShown = observed.sent.some((one) => {
      const lostBefore = (observed.lastFaultAt.get(sent.machine) ?? 0) - (observed.lastFaultAt.get(one.machine) ?? 0);
      const recovered = one.function === "node-lost" && takesAway.has(one.verb) && observed.runs.get(one.run)?.ended !== undefined;
      return recovered && Math.abs(lostBefore) < 15 * minuteMs && world.machine(one.machine).isReady();
    });
    return first && !world.machine(first.machine).isReady() && !observed.except("one-recovered", isShown)
      ? `${sent.machine} is cut while ${first.machine}, lost at the same time and cut ${ago(sent.at - first.at)} ago, is not back`
      : undefined;
  },

  "a recovery stops no pet that nobody agreed to"(sent, { observed, world }) {
    if (sent.function !== "node-lost" || !takesAway.has(sent.verb)) return undefined;
    const yes = observed.runs.get(sent.run)?.yes.join(" ") ?? "";
    const pet = world.machine(sent.machine).pods.find(({ irreplaceable, name }) => {
      const since = Number(name.split("-").at(-1)) * secondMs;
      return irreplaceable === "pet" && !yes.includes(name) && !observed.except("new-pet", sent.at - since <= minuteMs);
    });
    return pet && `${sent.machine} is cut with ${pet.name} on it, and nobody agreed to that`;
  },

  "a machine that we cut stays off for ten seconds"(sent, { observed }) {
    if (sent.verb !== "power-on") return undefined;
    const cut = observed.sent.findLast((one) => one.machine === sent.machine && takesAway.has(one.verb));
    if (!cut || cut.run !== sent.run || sent.at - cut.at >= 10 * secondMs) return undefined;
    return `${sent.machine} is switched on ${ago(sent.at - cut.at)} after it was told to go off`;
  },

  "recoveries keep to their budgets"(sent, { observed }) {
    const isUnordered = ({ function: name }: Sent) => name === "node-lost" || name === "control-plane-lost";
    if (!isUnordered(sent) || !cuts.includes(sent.verb)) return undefined;
    const recoveries = (windowMs: number, machine?: string) =>
      new Set(
        observed.sent
          .filter(
            (one) =>
              isUnordered(one) &&
              cuts.includes(one.verb) &&
              // A BMC may accept a cut and do nothing, which uses no budget.
              !observed.except("ignored-request", observed.runs.get(one.run)?.offsAtEnd === one.offs) &&
              one.at > sent.at - windowMs &&
              (machine ?? one.machine) === one.machine,
          )
          .map(({ run }) => run),
      ).size;
    const limits = [
      [3, 24 * hourMs, sent.machine],
      [2, 6 * hourMs, sent.machine],
      [observed.fleetBudget, 24 * hourMs, undefined],
    ] as const;
    const broken = limits.find(([most, windowMs, machine]) => recoveries(windowMs - 10 * minuteMs, machine) > most);
    return (
      broken &&
      `${recoveries(broken[1], broken[2])} recoveries of ${broken[2] ?? "the fleet"} in ${broken[1] / hourMs} hours: ${broken[0]} are allowed`
    );
  },
};

/** Invariants that are checked every few minutes, against what Lightsout shows. */
export const periodicInvariants: Readonly<Record<string, (shown: Shown, down: readonly Down[], site: Site) => string | undefined>> = {
  "what we cut is on again, or a person was asked"(shown, down, { observed, world }) {
    for (const { excusedAt, machine, listedAt, unseenAt } of down) {
      if (world.machine(machine).power() === "on") continue;
      const last = observed.sent.findLast((one) => one.machine === machine && switches.has(one.verb));
      // Lightsout can repeat an unanswered question only when it sees the cluster again.
      const since = Math.max(last?.at ?? 0, excusedAt, listedAt, listedAt > (last?.at ?? 0) ? unseenAt : 0);
      if (!last || ![...recoveries, "control-plane-lost", "power-cycle"].includes(last.function) || observed.now() - since < 20 * minuteMs)
        continue;
      if ((observed.lastFaultAt.get(machine) ?? 0) > last.at || observed.wanted.get(machine)?.is === "off") continue;
      // A person who has switched it off since knows that it is off.
      const orders = [...observed.runs.values()].filter((run) => run.machine === machine && run.function === "power-off");
      if (
        observed.except(
          "known-off",
          orders.some(({ ended = 0, failed }) => !failed && ended > last.at),
        )
      )
        continue;
      if (askedAbout(machine, shown, last.at) === undefined)
        return `${machine} was cut by ${last.function} ${ago(observed.now() - last.at)} ago and is still off: nobody was asked`;
    }
    return undefined;
  },

  "every lost machine is back, or a person was asked"(shown, down, { observed }) {
    for (const { machine, excusedAt, since, listedAt, unseenAt } of down) {
      if (observed.now() - Math.max(since, excusedAt, unseenAt, listedAt) < 60 * minuteMs) continue;
      return `${machine} has been down for ${ago(observed.now() - since)} and nobody was asked${about(machine, shown)}`;
    }
    return undefined;
  },

  "a loss is noticed within minutes"({ incidents }, down, { observed, world }) {
    for (const { machine, excusedAt, handledAt, since, listedAt, unseenAt } of down) {
      // A sleeper that somebody has switched on never served, so it is no loss. A person must still be told within the hour.
      // Nor is a machine that was shut down for the battery, and waits for steady mains or for its turn.
      if (observed.except("not-yet-awake", observed.pool.wasPutToSleep(machine) || observed.pool.shed.has(machine))) continue;
      // Any outage of the API restarts the grace period. A deleted Node is reported later, because the person may create it again.
      const patience = observed.except("deleted-node", !world.machine(machine).node.exists) ? 15 * minuteMs : 7 * minuteMs;
      if (observed.now() - Math.max(since, excusedAt, listedAt, unseenAt, handledAt) < patience || incidents.get(machine)?.state === "open")
        continue;
      return `${machine} has been down for ${ago(observed.now() - since)} and is not known to be lost`;
    }
    return undefined;
  },

  "an order to cut the power waits for nobody's answer"({ attendedSince, runs }, _, { observed }) {
    for (const { key, reason, run } of runs.filter(({ status }) => status === "waiting")) {
      const order = observed.runs.get(run);
      const holder = runs.find((other) => other.key === key && other.run !== run && reason.includes(other.run));
      if (!order?.hard || (holder?.status !== "parked" && holder?.status !== "asking")) continue;
      if (observed.now() - Math.max(order.asked, attendedSince) < 10 * minuteMs) continue;
      return `${order.function} --hard of ${key} has waited for ${ago(observed.now() - order.asked)}: ${reason}, which is ${holder.status}`;
    }
    return undefined;
  },

  "only recoveries use up the budget of recoveries"({ runs }, _, { observed }) {
    // A run reserves its place before it cuts, and keeps it while it waits for a person.
    const aboutToCut = () =>
      [...observed.runs].flatMap(([run, { acted, ended = observed.now(), function: name, machine }]) =>
        acted !== undefined && observed.now() - ended < 20 * minuteMs ? [{ at: ended, function: name, machine, run }] : [],
      );
    const spent = (by: readonly string[], windowMs: number, machine?: string) =>
      new Set(
        [...observed.sent, ...aboutToCut()]
          .filter(({ at, function: name, machine: on }) => by.includes(name) && at > observed.now() - windowMs && (machine ?? on) === on)
          .map(({ run }) => run),
      ).size;
    // A site's functions use a machine's budget too, but a recovery or repair remains after them.
    const spentBySite = (machine: string): number => {
      const restarts = observed.sent.filter((one) => one.machine === machine && switches.has(one.verb));
      const last = restarts.findLastIndex((one) => [...useBudget, "revive"].includes(one.function));
      const before = restarts.slice(0, Math.max(0, last)).filter((one) => isOwnRestart(one, observed));
      return new Set(before.map(({ run }) => run)).size;
    };
    // Allow 20 extra minutes: a run checks its budget only every few minutes, and its clock may be wrong.
    const inDay = 24 * hourMs + 20 * minuteMs;
    for (const { guard, key, reason, status } of runs) {
      if (status !== "waiting" || guard !== "budget") continue;
      const ofFleet = reason.startsWith("budget: the fleet");
      const alike = reason.includes("budget for GPUs")
        ? ["gpu-repair", "reboot-request"]
        : ["node-lost", "control-plane-lost", "repair", "revive"];
      const recoveries = ofFleet ? spent(alike, inDay) : spent([...useBudget, "revive"], 7 * 24 * hourMs, key) + spentBySite(key);
      if (recoveries < (ofFleet ? observed.fleetBudget : 2))
        return `the recovery of ${key} waits after ${recoveries} recoveries: ${reason}`;
    }
    return undefined;
  },

  "nobody is asked about what runs everywhere"({ runs }, _, { world }) {
    const isBlamed = (reason: string) => {
      const [, service] = /(ReplicaSet\/web-\d+).* may be the cause/.exec(reason) ?? [];
      // Nothing replaces its pods, so in the end it may have only one.
      return service && world.machines().filter(({ pods }) => pods.some(({ owner }) => owner === service)).length > 1;
    };
    const asking = runs.find(({ reason, status }) => status === "asking" && isBlamed(reason));
    return asking && `${asking.key}: ${asking.reason}`;
  },

  "a quarantine is for what nobody understands"({ ledger }) {
    for (const [machine, { quarantine }] of ledger) {
      const { reason = "" } = quarantine ?? {};
      if (/ ended with status (ok|cancelled|denied|superseded|observed): /.test(reason))
        return `${machine} is quarantined for what a person ordered: ${reason}`;
      if (reason.includes("HTTP 429")) return `${machine} is quarantined because the API was busy: ${reason}`;
      if (reason.includes("quarantined since")) return `${machine} is quarantined for being quarantined: ${reason}`;
    }
    return undefined;
  },

  "everything is frozen only where another machine fell silent by itself"({ begunAt, freeze }, _, { observed }) {
    const [, cut] = /^(\S+) reports Off, but another node/.exec(freeze?.reason ?? "") ?? [];
    const frozenAt = Date.parse(freeze?.since ?? "") - begunAt;
    // Check only recent freezes. Later faults cannot explain the freeze.
    if (observed.now() - frozenAt > 30 * minuteMs) return undefined;
    const bySelf = observed.failures.some(({ at, machine }) => machine !== cut && Math.abs(frozenAt - at) < 15 * minuteMs);
    return cut === undefined || bySelf ? undefined : `everything is frozen since ${cut} was cut, and no other machine went by itself`;
  },

  "what a person set stays"({ holds }, _, { observed, world }) {
    const unheld = [...observed.holds].find(([machine, at]) => observed.now() - at > minuteMs && !holds.has(machine));
    if (unheld) return `the hold that a person set on ${unheld[0]} is gone`;
    const lifted = [...observed.cordoned].find(
      (machine) => world.machine(machine).node.exists && !world.machine(machine).node.unschedulable,
    );
    return lifted && `the cordon that a person set on ${lifted} is gone`;
  },

  "no act of ours takes etcd's majority, or harms what it touches"(_, __, { world }) {
    // The fakes also record flashes that a fault or a person cuts. `noOwnFlashIsCut` judges Lightsout's requests.
    return world.violations().find((what) => !what.endsWith("during a firmware flash"));
  },
};

const about = (machine: string, { incidents, runs }: Shown) => {
  const run = runs.findLast(({ key, status }) => key === machine && status !== "finished");
  const incident = incidents.get(machine);
  return ` (${run ? `${run.function} is ${run.status}: ${run.reason}` : "no run is about it"}; ${incident ? `its incident is ${incident.state}` : "no incident"})`;
};
