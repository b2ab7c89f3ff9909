import { type Duration, type Fact, functionsIn, milliseconds, orderedBy, type RunName, runOfSource } from "#events";
import { overtaken } from "#events/runtime/run/approve.ts";
import type { FakeUps, FakeWorld } from "#functions/testing/mod.ts";
import { createExceptionCounter, type ExceptionCounter, type ExceptionName } from "./exceptions.ts";
import type { GpuFailed } from "./gpus.ts";
import { createObservedPool, type ObservedPool } from "./observed-pool.ts";
import { ownFunctions } from "./own-functions.ts";

/** A request that reached a machine, and the machine's state at that time. */
export interface Sent {
  readonly at: number;
  readonly machine: string;
  readonly verb: string;
  readonly run: string;
  readonly function: string;
  /** The number of the machine's current boot. */
  readonly boot: number;
  /** How often the machine has been powered off so far. */
  readonly offs: number;
  /** Its Node was Ready. */
  readonly served: boolean;
}

/** The state of a machine that is out of service. */
export interface Down {
  readonly machine: string;
  /** When it went down. */
  readonly since: number;
  /** When Lightsout last had a valid reason not to recover it: no running process, a freeze, a hold or a person's order. */
  readonly excusedAt: number;
  /** When Lightsout was last unable to detect losses, because the cluster's API was unreachable or no process ran. */
  readonly unseenAt: number;
  /** When the attention list last named it. */
  readonly listedAt: number;
  /** When a run last worked on it. */
  readonly handledAt: number;
}

/** The facts about a run that the invariants need. */
export interface SeenRun {
  readonly function: string;
  readonly machine: string;
  /** It is one of the site's own functions, or its event has passed through one. */
  readonly isOfSite: boolean;
  /** When its order was accepted, or else when it began. `boot` is the machine's boot number at that time. */
  readonly asked: number;
  readonly boot: number;
  /** Whether a person requested it, or approved its rollout. */
  readonly isOrdered: boolean;
  /** Whether it was ordered with `--hard`. */
  readonly hard: boolean;
  /** When a person last approved or resumed it; 0 if nobody has. */
  agreed: number;
  /** When its first intent was journaled; `undefined` if it has none yet. */
  acted: number | undefined;
  /** Acts that were done, or may have been. */
  readonly acts: Set<string>;
  cancelled: number | undefined;
  /** When it ended. */
  ended: number | undefined;
  /** How often its machine had been powered off by then. */
  offsAtEnd?: number;
  failed: boolean;
  ok: boolean;
  isRefused?: boolean;
  /** It found its BMC silent, and that BMC came back by itself before the run could act. */
  hasBmcReturned?: boolean;
  /** Why it ended as it did. */
  reason?: string | undefined;
  /** The reason of a wake or a sleep that Lightsout has decided itself. */
  readonly planned: string | undefined;
  /** The pending pod for which it makes room. */
  readonly movesFor: string | undefined;
  /** The cause that an operator has told it to try again. */
  readonly retries: string | undefined;
  /** Until when it requests machines of a pool. */
  readonly requestsUntil: number;
  /** The questions that people have approved. */
  readonly yes: string[];
  /** What it has done to the disks of its machine. */
  readonly wrote: Set<string>;
  /** How many workers have begun to make it safe. Each does that from the top. */
  interruptions: number;
}

/** The power state that a person has ordered for a machine. */
interface Wanted {
  readonly is: "on" | "off";
  readonly at: number;
  readonly run: string;
  readonly before: Wanted | undefined;
}

/** Records that a person ended a recovery. */
interface Ended {
  readonly at: number;
  /** The machine had restarted by itself since the recovery began. If it is down now, that is a new loss. */
  readonly wasBack: boolean;
}

/**
 * Records a history from the outside: faults of machines, accepted orders of people, and requests that reached machines. Invariants rely on
 * this and on the world, so that they need not trust Lightsout's own view of the machines.
 */
export interface Observed extends ExceptionCounter {
  now(): number;
  readonly sent: readonly Sent[];
  readonly pool: ObservedPool;
  readonly runs: ReadonlyMap<string, SeenRun>;
  /** When each machine last had a fault that Lightsout did not cause. */
  readonly lastFaultAt: ReadonlyMap<string, number>;
  /** When the configuration of each machine last became one that Talos refuses. */
  readonly mistakenAt: Map<string, number>;
  /** When the BMC of each machine last began to report a false Off. */
  readonly liedAt: Map<string, number>;
  /** All faults of machines, oldest first. */
  readonly failures: readonly { readonly machine: string; readonly at: number }[];
  readonly gpuFailures: GpuFailed[];
  /** When each machine last got an order, such as a power cycle or an upgrade. */
  readonly ordered: ReadonlyMap<string, number>;
  readonly wanted: ReadonlyMap<string, Wanted>;
  readonly holds: ReadonlyMap<string, number>;
  /** The trust that a person has last set for each machine. */
  readonly trust: Map<string, string>;
  readonly retired: ReadonlyMap<string, number>;
  /** The boot id with which a person last shut each machine down from its console. */
  readonly shutDownByHand: Map<string, string>;
  /** Machines that a person has attested to be off. */
  readonly attested: Set<string>;
  /** How many recoveries the configuration allows the fleet in a day. */
  fleetBudget: number;
  frozen: number | undefined;
  /** A run has frozen the site, because another machine fell silent at its cut. */
  isFrozenByRun?: boolean;
  /** Since when the STOP file has been there. */
  stopped: number | undefined;
  /** Machines that run and have lost their network, which no power cycle helps. */
  readonly cutOff: Set<string>;
  /** Machines whose Node a person has cordoned. */
  readonly cordoned: Set<string>;
  /** Machines whose recovery a person has ended. This covers only faults before that time. */
  readonly endedBy: ReadonlyMap<string, Ended>;
  failed(machine: string): void;
  reached(sent: { readonly machine: string; readonly verb: string; readonly run: string }): Sent;
  fact(run: RunName, fact: Fact): void;
  /** Records that Lightsout accepted a person's event and started these runs for it. */
  accepted(type: string, data: Readonly<Record<string, unknown>>, runs: readonly string[]): void;
}

/** Removes the order of one run from a chain of orders. */
function without(order: Wanted | undefined, run: string): Wanted | undefined {
  if (!order) return undefined;
  const before = without(order.before, run);
  return order.run === run ? before : { ...order, before };
}

const bootOf = (world: FakeWorld, machine: string) => Number(world.machine(machine).kernel().split("-boot-").at(-1));

/** @param world returns the world, which is created after this observer because it reports to it */
export function createObserved(now: () => number, world: () => FakeWorld, ups?: FakeUps, disabled?: ExceptionName): Observed {
  const sent: Sent[] = [];
  const runs = new Map<string, SeenRun>();
  const lastFaultAt = new Map<string, number>();
  const failures: { readonly machine: string; readonly at: number }[] = [];
  const ordered = new Map<string, number>();
  const wanted = new Map<string, Wanted>();
  const holds = new Map<string, number>();
  const retired = new Map<string, number>();
  const endedBy = new Map<string, Ended>();
  /** The text of each question, by run and digest. */
  const questions = new Map<string, string>();
  /** The time of each accepted order and the machine's boot number at that time, by the id of the order's run. */
  const asked = new Map<string, { readonly at: number; readonly boot: number }>();
  const agree = (run: string) => {
    const one = runs.get(run);
    if (one) one.agreed = now();
  };
  const end = (run: string) => {
    const one = runs.get(run);
    if (!one || one.ended) return;
    one.cancelled ??= now();
    if (!["node-lost", "recover", "control-plane-lost"].includes(one.function)) return;
    const wasBack = bootOf(world(), one.machine) !== one.boot && !sent.some(({ run: by }) => by === run);
    endedBy.set(one.machine, { at: now(), wasBack });
  };
  const handlers: Readonly<Record<string, (data: Readonly<Record<string, string>>, runs: readonly string[]) => void>> = {
    "freeze-requested": () => {
      observed.frozen ??= now();
    },
    "freeze-released": () => {
      observed.frozen = undefined;
      observed.isFrozenByRun = false;
    },
    "hold-requested": ({ name = "" }) => {
      if (!holds.has(name)) holds.set(name, now());
    },
    "hold-released": ({ name = "" }) => {
      holds.delete(name);
      endedBy.delete(name);
    },
    "trust-changed": ({ name = "", trust = "" }) => void observed.trust.set(name, trust),
    "node-retired": ({ machine = "" }) => void retired.set(machine, now()),
    "off-attested": ({ machine = "" }) => void observed.attested.add(machine),
    "approval-decided": ({ approve, run = "" }) => (approve ? agree(run) : end(run)),
    "run-resume-requested": ({ run = "", word }) => (word === "abandon" ? end(run) : agree(run)),
    "run-cancel-requested": ({ run = "" }) => end(run),
  };
  const orders: Readonly<Record<string, "on" | "off" | undefined>> = {
    "power-cycle": "on",
    "power-on-requested": "on",
    "drill-requested": "on",
    "rebuild-requested": "on",
    "install-requested": "on",
    "power-off-requested": "off",
    "removal-requested": "off",
    "upgrade-requested": undefined,
    "recovery-requested": undefined,
    "revive-requested": undefined,
    "repair-requested": undefined,
  };

  const observed: Observed = {
    ...createExceptionCounter(disabled),
    now,
    mistakenAt: new Map(),
    trust: new Map(),
    liedAt: new Map(),
    gpuFailures: [],
    ...{ sent, runs, lastFaultAt, failures, ordered, wanted, holds, retired, endedBy },
    pool: createObservedPool(() => observed, world, ups),
    cordoned: new Set(),
    cutOff: new Set(),
    attested: new Set(),
    shutDownByHand: new Map(),
    fleetBudget: 4,
    frozen: undefined,
    stopped: undefined,
    failed(machine) {
      lastFaultAt.set(machine, now());
      failures.push({ machine, at: now() });
    },
    reached({ machine, verb, run }) {
      const one = {
        at: now(),
        machine,
        verb,
        run,
        function: runs.get(run)?.function ?? "?",
        boot: bootOf(world(), machine),
        offs: world().machine(machine).did.off,
        served: world().machine(machine).isReady() && world().machine(machine).node.exists,
      };
      sent.push(one);
      observed.pool.reached(one);
      return one;
    },
    fact({ run, function: name, key }, fact) {
      if (fact.is === "started") {
        const { hard = false, ...data } = fact.event.data as { hard?: boolean; planned?: true; reason?: string; for?: Duration };
        const machine = world().ports.inventory.has(key) ? key : "";
        const { at, boot } = asked.get(run) ?? { at: now(), boot: machine === "" ? 0 : bootOf(world(), machine) };
        // One approval covers the power cycles of all control planes.
        const parent = runs.get(runOfSource(world().ports.inventory.site, fact.event.source) ?? "");
        const { agreed = 0, yes = [] } = parent?.function === "quorum-lost" ? parent : {};
        runs.set(run, {
          function: name,
          machine,
          isOfSite: [name, ...functionsIn(fact.event)].some((id) => ownFunctions.some((spec) => spec.id === id)),
          asked: at,
          boot,
          isOrdered: orderedBy(fact.event) !== undefined || fact.event.lsapproved !== undefined,
          hard,
          agreed,
          acted: undefined,
          acts: new Set(),
          cancelled: undefined,
          ended: undefined,
          failed: false,
          ok: false,
          planned: data.planned && data.reason,
          movesFor: name === "make-room" ? fact.event.data.pod : undefined,
          retries: name === "scale-up" ? fact.event.data.cause : undefined,
          requestsUntil: name === "scale-up" && data.for ? now() + milliseconds(data.for) : Number.NEGATIVE_INFINITY,
          yes: [...yes],
          wrote: new Set(),
          interruptions: 0,
        });
      }
      const one = runs.get(run);
      if ("step" in fact && fact.step?.endsWith("freeze everything")) observed.isFrozenByRun = true;
      if (one && fact.is === "intent") {
        one.acted ??= now();
        one.acts.add(`${fact.attempt} ${fact.step}`);
      }
      if (one && fact.is === "outcome" && fact.result === "not-done") one.acts.delete(`${fact.attempt} ${fact.step}`);
      // A person's word may follow.
      if (one && fact.is === "outcome" && fact.result === "done") one.acts.add(`${fact.attempt} ${fact.step}`);
      if (one && (fact.is === "interrupted" || (fact.is === "fenced" && one.interruptions > 0))) one.interruptions += 1;
      if (one && fact.is === "asked") questions.set(`${run} ${fact.digest}`, fact.ask);
      if (one && fact.is === "decided" && fact.approved) one.yes.push(questions.get(`${run} ${fact.digest}`) ?? "");
      // A run that has begun anew asks about its disks again.
      if (fact.is === "decided" && fact.approved && one?.yes.at(-1)?.includes("serial ")) one.wrote.clear();
      // A rebuild that begins anew asks again.
      if (fact.is === "decided" && fact.approved && fact.step === "wipe it") one?.wrote.clear();
      if (one && fact.is === "outcome" && fact.code === "bmc-responds") one.hasBmcReturned = true;
      // The BMC may also return while the run waits for approval.
      if (one?.function === "revive" && fact.is === "decided" && fact.who === overtaken) {
        const { hung, silent } = world().machine(one.machine).bmc;
        one.hasBmcReturned = !silent && !hung;
      }
      if (!one || fact.is !== "finished") return;
      one.ended = now();
      if (one.machine !== "") one.offsAtEnd = world().machine(one.machine).did.off;
      one.failed = fact.status === "failed";
      one.ok = fact.status === "ok";
      one.isRefused = fact.status === "refused";
      one.reason = fact.reason;
      observed.pool.finished(one);
      // If the order was never carried out, the previous order applies again. A successful run keeps its order even without an act. A
      // person who ends a run that has only cordoned its machine withdraws the order.
      const isTakenBack = ["cancelled", "denied"].includes(fact.status) && [...one.acts].every((act) => act.endsWith(" cordon"));
      // An order to switch on that found the machine on is carried out, whether or not it then boots.
      if ((one.acts.size > 0 && !isTakenBack) || fact.status === "ok" || fact.code === "not-booted") return;
      const order = without(wanted.get(one.machine), run);
      if (order) wanted.set(one.machine, order);
      else wanted.delete(one.machine);
    },
    accepted(type, data, begun) {
      handlers[type]?.(data as Readonly<Record<string, string>>, begun);
      if (!(type in orders)) return;
      const machine = String(data.machine);
      ordered.set(machine, now());
      // An upgrade or a power-off does not ask for a lost machine to be brought back.
      if (orders[type] === "on" || type === "recovery-requested") endedBy.delete(machine);
      for (const run of begun) asked.set(run, { at: now(), boot: bootOf(world(), machine) });
      const is = orders[type];
      if (is !== undefined) wanted.set(machine, { is, at: now(), run: begun[0] ?? "", before: wanted.get(machine) });
    },
  };
  return observed;
}
