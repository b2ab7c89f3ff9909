import { keepsGpuPodsOffForUs, noGpuPods } from "#adapters/cluster/port.ts";
import type { Amounts, SavedNode, Template } from "#adapters/scheduling/port.ts";
import { createRecords, dayMs, type EventStore, encodeToken, isSameJson, stableId } from "#events";
import { defaultWakesPerDay, type Scale } from "../rules/policy.ts";
import type { MoveAttempt } from "./moves.ts";

// All times in these records are milliseconds since the epoch.

/** What Lightsout has learned about a machine of a pool that scales. */
export type Learned = {
  readonly machine: string;
  /** What the machine's Node offered when it last served, and when that last changed by more than the usual variation between boots. */
  readonly template?: Template;
  readonly templateAt?: number;
  /** The time from the power-on until the machine served, at its last wake. */
  readonly bootMs?: number;
  /** The machine's draw while it was idle, before its last sleep. */
  readonly idleWatts?: number | undefined;
  /** Set from just before the machine's shutdown until it serves again. */
  readonly sleep?: Sleep | undefined;
  /** Totals over all sleeps that have ended: the number of wakes, and the energy saved. */
  readonly wakes?: number;
  readonly savedWh?: number;
  /** The machine's wakes in the last day. */
  readonly lately?: readonly { readonly at: number; readonly causes: readonly string[] }[];
  /** The workloads that caused the machine's last wake because the scheduler did not use the room that they seemed to have elsewhere. */
  readonly refusedElsewhere?: readonly string[] | undefined;
  /** The machine is not put to sleep automatically before this time. */
  readonly keptAwake?: Until | undefined;
  /** The machine's last wake or sleep did not succeed, so the next attempt does not start automatically before this time. */
  readonly backoff?: Backoff | undefined;
  /** The scaler's last verdict on an awake machine: why it stays awake, or when it falls asleep. */
  readonly stays?: string | undefined;
  readonly sleepsAt?: number | undefined;
  /** With trust `observe`: the periods in which the machine would have slept. The last period may have no end yet. */
  readonly wouldSleep?: readonly WouldSleep[] | undefined;
};

type Until = { readonly until: number; readonly why: string };

/** `times` counts how many wakes or sleeps in a row did not succeed; `run` is the last of them. */
export type Backoff = Until & { readonly of: "wake" | "sleep"; readonly run?: string; readonly times?: number };

/** Whether a backoff is still in effect, or the attempt that follows it may still be in progress. */
export const isRecent = ({ until }: Backoff, now: number): boolean => now < until + 3_600_000;

/** The backoff that currently delays the next wake or the next sleep, if any. */
export const backoffOf = ({ backoff }: Learned, of: Backoff["of"], now: number): Backoff | undefined =>
  backoff?.of === of && backoff.until > now ? backoff : undefined;

export type Sleep = {
  readonly run: string;
  readonly at: number;
  readonly node: SavedNode;
  readonly bootId: string;
  readonly osImage: string;
  readonly kubelet: string;
  /** How many GPUs its device plugin offered. */
  readonly gpus: number;
  /** What Talos ran; `null` if Lightsout cannot ask Talos. */
  readonly system: { readonly version: string; readonly schematic: string | null } | null;
  /** The Node is not deleted, because the storage system would lose a setting together with the Node. */
  readonly keepsNode?: true;
  /**
   * When the machine was seen off, and the BMC's log entries up to then about power loss, buttons and chassis intrusion. `log` is `null` if
   * the log could not be read.
   */
  readonly off?: { readonly at: number; readonly log: readonly string[] | null };
  /** An observed change of the machine's power state that Lightsout did not cause. */
  readonly disturbed?: string;
  /** The disturbances that a person has accepted, or that Lightsout caused itself. */
  readonly excused?: readonly string[];
};

/** `waits` has the pods that would have waited for the machine to boot. */
export type WouldSleep = {
  readonly from: number;
  readonly to?: number;
  readonly watts?: number | undefined;
  readonly waits?: readonly { readonly pod: string; readonly waitMs: number }[];
};

/** One cause to wake machines. */
export type Demand = {
  /** A workload (`namespace/Kind/name`), `minimum:<pool>`, `airing`, or `request:<pool or machine>@<sender>`. */
  readonly cause: string;
  readonly since: number;
  /** What a person or a program has asked for: a machine, or so many awake machines in a pool. */
  readonly request?: {
    readonly run: string;
    readonly until: number;
    /** For a timed wake: the requested time, and when the machine is started to meet it. The request has no effect before `from`. */
    readonly at?: number;
    readonly from?: number;
    /** When Lightsout found that the machine had slept through the whole period. The request is then kept only to report that. */
    readonly missedAt?: number;
    readonly machine?: string;
    readonly pool?: string;
    readonly awake?: number;
    /** How many machines were awake at the first request for more, so that a repeated request does not add more each time. */
    readonly before?: number;
  };
  /** The scheduler does not place the demand's pods on awake machines that have room for them, so a sleeping machine is tried. */
  readonly refused?: true | undefined;
  /** The wakes for this demand that have failed in a row. */
  readonly failed?: readonly { readonly machine: string; readonly run: string }[] | undefined;
  /** The kinds of machine that were woken for this demand and received none of its pods. */
  readonly tried?: readonly Tried[] | undefined;
  readonly moves?: readonly MoveAttempt[] | undefined;
  /** The demand has no pods, and is kept only to remember `tried`. */
  readonly dormant?: true | undefined;
  /**
   * Set while the demand wakes no more machines. `shapes` are the shapes of its pods at the time when waking `machine` did not help them.
   */
  readonly stopped?:
    | { readonly at: number; readonly why: string; readonly shapes?: readonly string[]; readonly machine?: string }
    | undefined;
};

/** A wake that did not help the pods with these `shapes`. */
export type Tried = {
  readonly machine: string;
  readonly at: number;
  readonly why: string;
  readonly shapes: readonly string[];
  /**
   * The machine's properties that matter to the pods, as a digest, and its free resources. Absent if the reason applies only to this
   * machine.
   */
  readonly kind?: { readonly digest: string; readonly amounts: Amounts };
};

/** For a timed wake: the requested time, when the machine is started to meet it, and until when the machine stays awake. */
export type Times = { readonly at: number; readonly from: number; readonly until: number };

/** The requests that have not expired, and have begun or will within `aheadMs`; each with its cause. */
export const openRequests = (demands: ReadonlyMap<string, Demand>, now: number, aheadMs = 0) =>
  [...demands.values()].flatMap(({ cause, request }) =>
    request && request.until > now && (request.from ?? now) <= now + aheadMs ? { cause, ...request } : [],
  );

/** A wake that a planner has reserved. It is kept until the scheduler has had time to use the machine. */
export type PlannedWake = {
  readonly planner: string;
  readonly run: string;
  readonly at: number;
  readonly causes: readonly string[];
  readonly why: string;
  readonly servesSince?: number;
};

/** All planned wakes by machine, in one record, so that two planners cannot both wake machines for the same pods. */
export type PlannedWakes = Readonly<Record<string, PlannedWake>>;

export const learnedKey = (machine: string): string => `machine.${encodeToken(machine)}`;
const isDemandKey = (key: string): boolean => key.startsWith("demand.");
/** The demands among the records of the bucket `capacity`, by cause. */
export function demandsIn(records: Iterable<{ readonly key: string; readonly value: unknown }>): Map<string, Demand> {
  const demands = new Map<string, Demand>();
  for (const { key, value } of records) if (isDemandKey(key)) demands.set((value as Demand).cause, value as Demand);
  return demands;
}
const demandKey = (cause: string): string => `demand.${stableId(cause)}`;
/** A system on a hardware profile. */
export type SystemOn = { readonly profile: string; readonly version: string; readonly schematic: string | null };
export const provenKey = ({ profile, schematic, version }: SystemOn): string => `proven.${stableId(profile, version, schematic ?? "")}`;
export const wakesKey = "wakes";

export const airingCause = "airing";
/** Whether the cause is a workload, `namespace/Kind/name`. */
export const isWorkloadCause = (cause: string): boolean => /^[^:/]+\/[^/]+\/./.test(cause);
/** The cause of a request. It names the sender, so that a program without a token cannot replace a person's request. */
export const requestCause = (target: string, name: string | undefined, actor: string | undefined): string =>
  `request:${target}${name === undefined ? "" : `:${encodeURIComponent(name)}`}${actor === undefined ? "" : `@${actor}`}`;
/** Whether the cause of a request names no operator. */
export const isAnonymous = (cause: string): boolean => !cause.includes("@");
export const minimumCause = (pool: string): string => `minimum:${pool}`;

/** The records of scaling in the store. A change that changes nothing is not written. */
export function createScaleRecords({ kv }: Pick<EventStore, "kv">) {
  const machines = createRecords<Learned>(kv, "capacity");
  const demands = createRecords<Demand>(kv, "capacity");
  const wakes = createRecords<PlannedWakes>(kv, "capacity");
  return {
    learned: async (machine: string): Promise<Learned> => (await machines.get(learnedKey(machine)))?.value ?? { machine },
    async learn(machine: string, change: (now: Learned) => Partial<Learned>): Promise<void> {
      await machines.change(learnedKey(machine), (now = { machine }) => ifNew(now, { ...now, ...change(now) }));
    },
    demand: async (cause: string) => (await demands.get(demandKey(cause)))?.value,
    /** `change` returns `undefined` to remove the demand. */
    async changeDemand(cause: string, change: (now: Demand | undefined) => Demand | undefined): Promise<void> {
      await demands.change(demandKey(cause), (now) => ifNew(now, change(now) ?? null));
    },
    wakes: async () => (await wakes.get(wakesKey)) ?? { value: {} as PlannedWakes, revision: 0 },
    /** Returns false if another writer was first. */
    replaceWakes: async (next: PlannedWakes, revision: number) => (await kv.put("capacity", wakesKey, next, revision)) !== undefined,
    /** Changes the planned wake if it is still that of `run`. `change` returns `undefined` to remove it. */
    async changeWake(machine: string, run: string, change: (now: PlannedWake) => PlannedWake | undefined): Promise<void> {
      await wakes.change(wakesKey, ({ [machine]: now, ...others } = {}) => {
        if (now?.run !== run) return undefined;
        const next = change(now);
        return next ? { ...others, [machine]: next } : others;
      });
    },
  };
}

export type ScaleRecords = ReturnType<typeof createScaleRecords>;

const ifNew = <Value>(now: unknown, next: Value): Value | undefined => (isSameJson(now, next) ? undefined : next);

/** A template without the labels that change at every boot, such as `nvidia.com/gfd.timestamp`. */
const lasting = (template: Template) => ({
  ...template,
  labels: Object.fromEntries(Object.entries(template.labels).filter(([key]) => !key.endsWith("timestamp"))),
});

/** Whether two Nodes have the same room, within 2 %. The kernel reserves a little more or less memory at each boot. */
export const isSameSize = ({ room: a }: Template, { room: b }: Template): boolean =>
  a.devices.length === b.devices.length && isAboutAsMuch(a.amounts, b.amounts);

/** Whether a Node offers fewer devices than before, through DRA or a device plugin. A device plugin's resource names contain a domain. */
const lacksDevicesOf = (known: Template, seen: Template): boolean =>
  seen.room.devices.length < known.room.devices.length ||
  Object.entries(known.allocatable).some(([name, had = 0]) => name.includes("/") && (seen.allocatable[name] ?? 0) < had);

/** DaemonSets and labels arrive one by one after a boot, so a template counts when it has not changed for this long. */
export const steadyMs = 5 * 60_000;

/**
 * Whether a Node was observed too early after a boot, before all its devices, labels and taints were back. Plugins offer their devices
 * after the Node is Ready, and the watch may not yet show the labels and taints that a wake has just restored. A permanent loss is learned
 * later, while the machine serves.
 */
export function isSeenEarly({ lately, template: known }: Learned, seen: Template | undefined, now: number): boolean {
  if (!known || !seen) return false;
  const lacksMarks =
    Object.keys(known.labels).some((key) => !Object.hasOwn(seen.labels, key)) ||
    known.taints.some(({ key }) => !seen.taints.some((taint) => taint.key === key));
  return lacksDevicesOf(known, seen) || (lacksMarks && now - (lately?.at(-1)?.at ?? Number.NEGATIVE_INFINITY) < steadyMs);
}

/** Whether all amounts are the same, within 2 %. */
export const isAboutAsMuch = (a: Amounts, b: Amounts): boolean =>
  Object.keys({ ...a, ...b }).every((name) => Math.abs((a[name] ?? 0) - (b[name] ?? 0)) <= 0.02 * (a[name] ?? 0));

/** Whether two templates of one machine differ by no more than a boot changes. */
export const isAlike = (a: Template, b: Template): boolean =>
  isSameSize(a, b) && isSameJson([lasting(a).labels, a.taints, a.room.devices], [lasting(b).labels, b.taints, b.room.devices]);

function withGpuPods({ labels: { [noGpuPods]: _, ...labels }, taints, ...rest }: Template): Template {
  return { ...rest, labels, taints: taints.filter(({ key }) => key !== noGpuPods) };
}

/** The update of `Learned` that stores a template; empty if that template is already stored. */
export function withTemplate({ template: known }: Learned, seen: Template | undefined, at: number): Partial<Learned> {
  // A faulty GPU may be replaced while the machine sleeps, so store what the machine offers without that fault.
  if (known && keepsGpuPodsOffForUs(seen)) return {};
  const template = seen && keepsGpuPodsOffForUs(seen) ? withGpuPods(seen) : seen;
  if (!template || (known && isSameJson(lasting(known), lasting(template)))) return {};
  return known && isAlike(known, template) ? { template } : { template, templateAt: at };
}

/** The update of `Learned` that keeps a machine awake; empty if the machine is already kept awake for longer. */
export const withKeptAwake = (now: Learned, keptAwake: Until): Partial<Learned> =>
  keptAwake.until > (now.keptAwake?.until ?? 0) ? { keptAwake } : {};

/** The watt-hours that the current sleep has saved so far, compared with the machine's idle draw. `undefined` if that draw is unknown. */
export const savingOf = ({ idleWatts, sleep }: Learned, standbyWatts: number | undefined, now: number): number | undefined =>
  idleWatts === undefined || !sleep?.off
    ? undefined
    : (Math.max(0, idleWatts - (standbyWatts ?? 0)) * Math.max(0, now - sleep.off.at)) / 3_600_000;

/**
 * Returns a reason if the machine was woken too often within a day. Each start wears disks and power supplies, so the machine then stays
 * awake for a day.
 */
export function wornBy({ lately = [] }: Learned, scale: Scale | undefined, now: number): string | undefined {
  const last = lately.at(-1);
  if (!last || now - last.at >= dayMs) return undefined;
  const most = scale?.wakesPerDay ?? defaultWakesPerDay;
  const timesBy = (cause: string) => lately.filter(({ causes }) => causes.includes(cause)).length;
  const inADay = (times: number) => `${times === 1 ? "once" : `${times} times`} in a day (scale.wakesPerDay is ${most})`;
  const cause = last.causes.find((one) => timesBy(one) >= most);
  if (cause) return `${cause} woke it ${inADay(timesBy(cause))}`;
  // Each bare pod, and each Job with a new name, is another cause.
  const { length } = lately.filter(({ causes }) => causes.length > 0);
  return length >= 2 * most ? `it was woken ${inADay(length)}` : undefined;
}
