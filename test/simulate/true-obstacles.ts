// What really stands in the way of a recovery in a settled site. Nothing here reads Lightsout's store or asks its guards.
import type { Readiness } from "#adapters/operator/port.ts";
import { dayMs, hourMs, minuteMs, switchesOn } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { isMeantToServe } from "./causes.ts";
import { hasOtherBmcFirmware } from "./firmware-site.ts";
import { takesAway } from "./invariants.ts";
import { controlPlanesIn } from "./maintenance.ts";
import type { SeenRun } from "./observed.ts";
import { hasMark } from "./others-work.ts";
import { fed } from "./outlets.ts";
import type { Scene } from "./scene.ts";

export const readinessIsTrue = "in a settled site, a machine's readiness follows from what is true in the world";

type Site = Pick<Scene, "bmcs" | "observed" | "world">;

interface Obstacle {
  readonly what: string;
  /** The states of readiness that it explains, with their codes. */
  readonly explains: Partial<Record<Readiness["state"], readonly string[]>>;
  /** It rules out an automatic recovery. Otherwise, that depends on what Lightsout has seen of it. */
  readonly isCertain?: true;
  /** It also explains why no pod is evicted early. */
  readonly stopsEviction?: true;
  exists(box: FakeMachine, site: Site): boolean;
}

/** `guards.storm.window`, and the time in which Lightsout notices a failure. */
const togetherMs = 12 * minuteMs;

const runsOn = ({ name }: FakeMachine, { observed }: Site): SeenRun[] =>
  [...observed.runs.values()].filter(({ machine }) => machine === name);

const isControlPlane = ({ facts }: FakeMachine): boolean => facts.role === "control-plane";

function isNeededForQuorum(box: FakeMachine, { world }: Site): boolean {
  const all = controlPlanesIn(world);
  return isControlPlane(box) && 2 * all.filter((other) => other !== box && other.up()).length <= all.length;
}

function hasSpentBudget({ name }: FakeMachine, { observed }: Site): boolean {
  const restarts = observed.sent.filter(({ verb }) => takesAway.has(verb) || verb === "service-restart");
  const unrequested = restarts.filter(({ run }) => !observed.runs.get(run)?.isOrdered || observed.runs.get(run)?.isOfSite);
  // A revival uses the budget even on request, once for its shutdown and all its outlets.
  const revivals = new Map(restarts.filter((one) => one.function === "revive").map((one) => [one.run, one]));
  const counted = [...new Set([...unrequested, ...revivals.values()])];
  const own = counted.filter(({ machine }) => machine === name);
  const within = (windowMs: number, sent = own): number => sent.filter(({ at }) => observed.now() - at < windowMs).length;
  return within(6 * hourMs) >= 2 || within(dayMs) >= 3 || within(7 * dayMs) >= 5 || within(dayMs, counted) >= observed.fleetBudget;
}

/** Whether machines that have power are still silent, and two of them failed together or one within the last hour. */
function hasMassFailure(_: FakeMachine, site: Site): boolean {
  const down = site.world.machines().filter((box) => box.power() === "on" && !box.reports() && isMeantToServe(box, site));
  const times = down.map((box) => box.lastReport()).toSorted((one, other) => one - other);
  return times.some((at, index) => site.observed.now() - at < hourMs || (index > 0 && at - (times[index - 1] ?? 0) < togetherMs));
}

const obstacles: readonly Obstacle[] = [
  {
    what: "someone has frozen the site",
    explains: { blocked: ["freeze"] },
    isCertain: true,
    stopsEviction: true,
    exists: (_, { observed }) => (observed.frozen ?? observed.stopped) !== undefined,
  },
  {
    what: "someone has set its trust to ask",
    explains: { ask: ["trust"] },
    isCertain: true,
    stopsEviction: true,
    exists: ({ name }, { observed }) => observed.trust.get(name) === "ask",
  },
  {
    what: "it is a pet, or runs one",
    explains: { ask: ["pet"] },
    isCertain: true,
    stopsEviction: true,
    exists: ({ facts, pods }) => facts.pet || pods.some(({ irreplaceable }) => irreplaceable === "pet"),
  },
  {
    what: "another controller has marked its Node",
    explains: { ask: ["maintenance"], blocked: ["maintenance"] },
    isCertain: true,
    stopsEviction: true,
    exists: hasMark,
  },
  {
    what: "nothing can cut its power",
    explains: { blocked: ["no-bmc", "wake-only"] },
    isCertain: true,
    exists: ({ facts }) => !facts.mains && facts.bmc?.kind !== "redfish",
  },
  {
    what: "its outlets were never proven, or were used since",
    explains: { ask: ["mains", "undrilled", "drill-lapsed"] },
    exists: ({ facts, name, writes }) => !facts.bmc && facts.mains !== undefined && (!fed[name]?.drilled || writes.length > 0),
  },
  {
    what: "a drill or a firmware update has not succeeded",
    explains: { ask: ["drill-lapsed", "firmware"] },
    exists: (box, site) => runsOn(box, site).some((run) => ["drill", "firmware-update"].includes(run.function) && !run.ok),
  },
  { what: "its BMC's firmware has changed", explains: { ask: ["drill-lapsed"] }, exists: hasOtherBmcFirmware },
  {
    what: "its BMC has reported a false Off",
    explains: { blocked: ["bmc-disproved"] },
    exists: ({ name }, { observed }) => observed.liedAt.has(name),
  },
  {
    what: "its BMC misses calls",
    explains: { unknown: ["bmc-activity", "bmc-unreachable"] },
    exists: ({ name }, { bmcs }) => bmcs.missedBy(name) > 0,
  },
  {
    what: "its BMC misses calls, and its outlets need approval",
    explains: { ask: ["bmc-unreachable"] },
    exists: ({ facts, name }, { bmcs }) => facts.mains !== undefined && bmcs.missedBy(name) > 0,
  },
  {
    what: "etcd needs it for its quorum",
    explains: { ask: ["quorum", "few-control-planes"] },
    exists: isNeededForQuorum,
  },
  {
    what: "a run works on another control plane",
    explains: { blocked: ["quorum"] },
    exists: (box, site) =>
      isControlPlane(box) && controlPlanesIn(site.world).some((other) => other !== box && runsOn(other, site).some(({ ended }) => !ended)),
  },
  {
    what: "a run on it is unfinished, or its last one has not succeeded",
    explains: { blocked: ["parked", "quarantined", "half-installed"] },
    stopsEviction: true,
    exists(box, site) {
      const runs = runsOn(box, site);
      return runs.some(({ ended }) => !ended) || runs.findLast(({ acts }) => acts.size > 0)?.ok === false;
    },
  },
  {
    what: "a repair has power-cycled it lately",
    explains: { ask: ["again"] },
    exists: ({ name }, { observed }) =>
      observed.sent.some(
        ({ at, function: by, machine, verb }) =>
          machine === name && by.startsWith("repair") && switchesOn(verb) && observed.now() - at < dayMs / 2,
      ),
  },
  { what: "a restart budget is used up", explains: { blocked: ["budget"] }, exists: hasSpentBudget },
  { what: "other machines have failed together", explains: { blocked: ["storm", "burst"] }, stopsEviction: true, exists: hasMassFailure },
  { what: "a run has frozen the site", explains: { blocked: ["freeze"] }, exists: (_, { observed }) => observed.isFrozenByRun === true },
  {
    what: "it has failed three times in a day",
    explains: {},
    stopsEviction: true,
    exists: ({ name }, { observed }) =>
      observed.failures.filter(({ at, machine }) => machine === name && observed.now() - at < dayMs).length >= 3,
  },
];

/** Describes a readiness that blames something that does not exist, or that overlooks a certain obstacle. */
export function findUntrueReadiness(box: FakeMachine, { code = "", reason, state }: Readiness, site: Site): string | undefined {
  const present = obstacles.filter(({ exists }) => exists(box, site));
  if (state === "recover") {
    const overlooked = present.find(({ isCertain }) => isCertain);
    return overlooked && `${box.name} is predicted as recover, although ${overlooked.what}`;
  }
  if (present.some(({ explains }) => explains[state]?.includes(code))) return undefined;
  const truth = present.map(({ what }) => what).join("; ") || "nothing stands in the way";
  return `${box.name} is predicted as ${state} (${code}: ${reason}), but in the world ${truth}`;
}

export const mayStopEviction = (box: FakeMachine, site: Site): boolean =>
  obstacles.some(({ exists, stopsEviction }) => stopsEviction && exists(box, site));
