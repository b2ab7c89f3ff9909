import { keepsGpuPodsOff } from "#adapters/cluster/port.ts";
import {
  type AttentionEntry,
  createRuns,
  type EventStore,
  hourMs,
  type Incident,
  isRecovery,
  type LedgerEntry,
  type RunSummary,
} from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import type { Site } from "./invariants.ts";

/** What Lightsout shows people, read at one moment. */
export interface Shown {
  readonly runs: readonly RunSummary[];
  readonly ledger: ReadonlyMap<string, LedgerEntry>;
  readonly incidents: ReadonlyMap<string, Incident>;
  /** The names of the machines, pools and racks that are on hold. */
  readonly holds: ReadonlySet<string>;
  /** Why everything is frozen, if it is. */
  readonly freeze: { readonly reason: string; readonly since: string } | undefined;
  /** The list of what needs a person, without the next two groups. Those do not say that a machine is down now. */
  readonly attention: readonly AttentionEntry[];
  /** The workloads that have not recovered. */
  readonly workloads: readonly AttentionEntry[];
  /** Drift and past outages. */
  readonly drift: readonly AttentionEntry[];
  /** The machines whose problems may be news, according to `isQuietRepair`. */
  readonly quietRepairs?: ReadonlySet<string>;
  /** When the history began, on the wall clock. */
  readonly begunAt: number;
  /** Since when at least one process of Lightsout has run without a break. The list cannot change while none runs. */
  readonly attendedSince: number;
}

/** Whether a worker is truly out for repair with no pod stuck on it. A cordon alone explains an hour of downtime. */
export function isQuietRepair(
  { facts, isReady, name, node, pods }: FakeMachine,
  downMs: number,
  { observed }: Pick<Site, "observed">,
): boolean {
  const isCordoned = node.unschedulable && node.cordonedBy === undefined;
  const isOut = observed.holds.has(name) || (isCordoned ? downMs < hourMs + behindMs : keepsGpuPodsOff(node));
  const hasStuckPod =
    !isReady() && pods.some(({ daemonSet, evicted, owner }) => !daemonSet && (!evicted || owner?.startsWith("StatefulSet/")));
  return facts.role === "worker" && isOut && !hasStuckPod;
}

/** The entries that tell people about a machine. News counts only during a repair. */
export const entriesAbout = (machine: string, { attention, quietRepairs }: Pick<Shown, "attention" | "quietRepairs">): AttentionEntry[] =>
  attention.filter(
    ({ machines, outForRepair, severity }) =>
      machines.includes(machine) && (severity !== "news" || (outForRepair && quietRepairs?.has(machine))),
  );

/** Returns what the attention list says about a machine that went down at `since`, or `undefined` if it says nothing. */
export function askedAbout(machine: string, { begunAt, runs, ...shown }: Shown, since: number): string | undefined {
  // The entry of a lost control plane says that its recovery has begun, and asks for nothing. Those of readiness and of parts do
  // not say that it is down.
  const about = entriesAbout(machine, shown).filter(({ id }) => !/^(control-plane\/|hardware\/|unprotected\/|quorum$)/.test(id));
  // A question from before the machine went down is about something else. It counts only if the machine's recovery waits for it, or
  // if its run had taken the machine out of service already.
  const isAboutOutage = ({ event, obligations = [] }: RunSummary) => isRecovery(event.type) || obligations.length > 0;
  const keepsWaiting = (run: string) =>
    runs.some((one) => one.key === machine && (one.behind === run || (one.run === run && isAboutOutage(one))));
  return about.find(({ run, since: asked }) => run === undefined || keepsWaiting(run) || Date.parse(asked) - begunAt > since - clockErrorMs)
    ?.what;
}

/** How far the clock of a process may differ from the simulator's. */
export const clockErrorMs = 12 * 60_000;

/** How long the attention list may lag behind the world. */
const behindMs = 15 * 60_000;

/**
 * Compares the attention list with the world. While a process runs, a problem that needs a person must appear on the list within
 * `behindMs`, and a solved one must leave it as quickly.
 */
export function createListJudge(): (shown: Shown, site: Site) => string | undefined {
  let firstSeen: ReadonlyMap<string, number> = new Map();
  return (shown, site) => {
    const now = site.observed.now();
    const wrong = [...missing(shown, site), ...stale(shown, site)];
    firstSeen = new Map(wrong.map((what) => [what, firstSeen.get(what) ?? now]));
    return wrong.find((what) => now - Math.max(firstSeen.get(what) ?? now, shown.attendedSince) > behindMs);
  };
}

const waitsForPeople = ({ status }: RunSummary) => status === "asking" || status === "parked";

function missing({ attention, ledger, runs }: Shown, { hypervisors, observed, world }: Site): string[] {
  const named = new Set(attention.flatMap(({ kind, machines }) => (kind === "hardware" ? [] : machines)));
  const asking = runs.filter((run) => waitsForPeople(run) && !attention.some((entry) => entry.run === run.run));
  const left = [...ledger.values()].filter(({ machine, quarantine }) => quarantine && !named.has(machine));
  // A VM that HA wants to start never reads Off, so only its Node shows that it is down.
  const isUnseen = (name: string) => observed.except("api-down", !world.api.reachable && hypervisors?.vm(name)?.ha === "started");
  const off = world.machines().filter(({ bmc, facts, name, power }) => {
    const known =
      ledger.get(name)?.want === "off" || observed.attested.has(name) || runs.some((run) => run.key === name && run.status !== "finished");
    return facts.bmc && power() === "off" && !bmc.silent && !known && !named.has(name) && !isUnseen(name);
  });
  return [
    ...asking.map(({ function: name, key, status }) => `${name} of ${key} is ${status}, and the list does not say so`),
    ...left.map(({ machine }) => `${machine} is quarantined, and the list does not say so`),
    ...off.map(({ name }) => `${name} is off without a reason, and the list does not say so`),
  ];
}

const mayBeOff = ({ bmc, outlets, power }: FakeMachine) =>
  power() === "off" || bmc.silent || outlets.some((outlet) => outlet.silent || !outlet.isOn());

/** With only Wake-on-LAN, a machine that is down looks the same as one that is off. The list then says "unresponsive or off". */
const seemsOff = ({ facts, up }: FakeMachine) => facts.bmc?.kind === "wol" && !up();

function stale({ attention, freeze, holds, ledger, runs }: Shown, { hypervisors, observed, world }: Site): string[] {
  const isBlind = () => observed.except("api-down", !world.api.reachable);
  const some = (machines: readonly string[], still: (machine: ReturnType<typeof world.machine>) => boolean) =>
    machines.some((name) => still(world.machine(name)));
  const hasBrokenRoute = (name: string) => hypervisors?.hasBrokenRoute(name) ?? false;
  const stillApplies: Readonly<Record<string, (entry: AttentionEntry) => boolean>> = {
    question: ({ run }) => runs.some((one) => one.run === run && one.status === "asking"),
    parked: ({ run }) => runs.some((one) => one.run === run && one.status === "parked"),
    quarantine: ({ machines }) => machines.some((name) => ledger.get(name)?.quarantine !== undefined),
    held: ({ id, machines }) =>
      runs.some(({ key, run, status }) =>
        id === `held/rollout/${run}` ? status === "waiting" : machines.includes(key) && status !== "finished",
      ),
    off: ({ machines, what }) =>
      some(machines, mayBeOff) || observed.except("hung-or-off", what.includes("unresponsive or off") && some(machines, seemsOff)),
    cut: ({ machines }) => some(machines, mayBeOff),
    outlets: ({ machines }) => some(machines, ({ outlets }) => outlets.some(({ silent }) => silent)),
    "bmc-hands": ({ machines }) => some(machines, ({ bmc, bmcRuns }) => bmc.silent || !bmcRuns()),
    lost: ({ machines }) => isBlind() || some(machines, ({ node, reports }) => !reports() || !node.exists),
    bmc: ({ machines }) => some(machines, ({ bmc, bmcRuns, name }) => bmc.silent || bmc.answerMs > 0 || !bmcRuns() || hasBrokenRoute(name)),
    cordon: ({ machines }) => isBlind() || some(machines, ({ node }) => node.unschedulable),
    "cordoned-down": ({ machines }) => isBlind() || some(machines, ({ isReady, node }) => node.unschedulable && !isReady()),
    taint: ({ machines }) => isBlind() || some(machines, ({ node }) => node.taintedAt !== undefined),
    running: ({ machines }) => isBlind() || some(machines, ({ up }) => up()),
    "host-down": ({ machines }) => some(machines, ({ bmc }) => bmc.silent) || machines.some(hasBrokenRoute),
    cluster: () => !world.api.reachable,
    node: ({ machines }) => isBlind() || some(machines, ({ node }) => !node.exists),
    freeze: () => freeze !== undefined,
    hold: ({ id }) => holds.has(id.split("/")[2] ?? ""),
  };
  return attention
    .filter((entry) => stillApplies[entry.id.split("/", 1)[0] ?? ""]?.(entry) === false)
    .map(({ id }) => `${id} stays on the list, and its cause is over`);
}

/** Returns a function that lists all runs, the newest first. It reads them again only after the index has changed. */
export function runsIn(store: EventStore): () => Promise<Shown["runs"]> {
  let known: { readonly version: string; readonly runs: Shown["runs"] } | undefined;
  return async () => {
    const version = `${await store.log.position("runs")} ${(await store.kv.list("runs")).map(({ revision }) => revision)}`;
    if (known?.version !== version) known = { version, runs: await Array.fromAsync(createRuns(store).newest()) };
    return known.runs;
  };
}
