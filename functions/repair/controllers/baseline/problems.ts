import { bucketCopy, commonParts, groupByPlace, lightsout, listed, type PartKind, type Problem, type RuntimeContext } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { nodesSeen } from "../../../shared/fleet/nodes-seen.ts";
import { readFacts } from "../../../shared/fleet/read-facts.ts";
import { type MachineFacts, shouldServe } from "../../../shared/fleet/status.ts";
import { baselineRecord } from "../../../shared/records/baseline.ts";
import type { Expected } from "../../../shared/rules/baseline/baseline.ts";
import { lossText, unreadText } from "../../rules/baseline/kinds.ts";

const unreadAfterMs = 30 * 60_000;
const maxDescribed = 5;

/** Missing GPUs are not reported here. They have the diagnosis `gpus-missing`, which can lead to a repair. */
const isReported = ({ kind, loss }: Expected): boolean => loss?.isConfirmed === true && kind !== "gpus";
const isPort = ({ kind }: Expected): boolean => kind === "links" || kind === "rdma";

/** For each kind of baseline item, the hardware part whose failure would explain its loss. */
const partOf: Readonly<Partial<Record<Expected["kind"], PartKind>>> = {
  memory: "memory",
  disks: "drive",
  longhorn: "drive",
  ceph: "drive",
};

const groups = [
  {
    kind: "links-lost",
    domain: "switch:",
    includes: isPort,
    what: "missing network links or link speed",
    hands: "Check the switch, the cables and the network cards, or accept the change if it is intended",
  },
  {
    kind: "baseline",
    domain: "rack",
    includes: (item: Expected): boolean => !isPort(item),
    what: "missing devices or capacity",
    hands: "Check the missing hardware and its driver, device plugin or storage pod, or accept the change if it is intended",
  },
] as const;

/** Reports confirmed losses, and comparisons that keep failing. Removes the machines that have neither from `suspects`. */
export async function findBaselineProblems(suspects: Set<string>, runtime: RuntimeContext, ports: Ports): Promise<Problem[] | undefined> {
  if (!ports.cluster.seen()?.reachable) return undefined;
  const seen = await bucketCopy(runtime.picture, "seen");
  const affected: string[] = [];
  for (const machine of suspects) {
    const baseline = baselineRecord.in(seen, machine);
    if (baseline && ports.inventory.has(baseline.machine) && (baseline.unread || baseline.items.some(isReported)))
      affected.push(baseline.machine);
    else suspects.delete(machine);
  }
  if (affected.length === 0) return [];
  const factsOf = await readFacts({ runtime, ports }, { nodes: nodesSeen(ports.cluster) });
  // Sleeping machines are included, because the devices will still be missing when they wake.
  const inUse = affected
    .sort()
    .map((name) => factsOf(ports.inventory.machine(name)))
    .filter((facts) => !facts.hold && (shouldServe(facts) || facts.entry.asleep));
  return [...groups.flatMap((group) => lossProblems(group, inUse, ports)), ...unreadProblems(inUse)];
}

function lossProblems(group: (typeof groups)[number], all: readonly MachineFacts[], { inventory }: Ports): Problem[] {
  const found = all.flatMap(({ baseline, machine, now }) => {
    const lost = baseline?.items.filter(isReported).filter(group.includes) ?? [];
    if (lost.length === 0) return [];
    const since = new Date(Math.min(...lost.map(({ loss }) => loss?.since ?? now))).toISOString();
    return { machine: machine.name, since, text: listed(lost.map(lossText)), parts: lost.map(({ kind }) => partOf[kind]) };
  });
  const texts = new Map(found.map(({ machine, text }) => [machine, text]));
  const parts = new Map(found.map((one) => [one.machine, one.parts]));
  return groupByPlace(group.kind, group.domain, found, (name) => inventory.machine(name)).map(({ first, who, ...shared }) => {
    const described = [...Map.groupBy(shared.machines, (name) => texts.get(name))].map(([text, names]) => `${listed(names)}: ${text}`);
    const more = described.length > maxDescribed ? "; and more" : "";
    return {
      ...shared,
      parts: commonParts(shared.machines.flatMap((name) => parts.get(name) ?? [])),
      severity: "normal",
      what: `${who} ${group.what}`,
      why: shared.machines.length === 1 ? first.text : `${described.slice(0, maxDescribed).join("; ")}${more}`,
      hands: group.hands,
      commands: [lightsout("baseline show", first.machine), lightsout("baseline accept", first.machine)],
    };
  });
}

function unreadProblems(all: readonly MachineFacts[]): Problem[] {
  const found = all.flatMap(({ baseline, health, machine, node, now, outOfReach }) => {
    // A machine that is not Ready, unhealthy or out of reach is already reported as another problem.
    if (node?.ready !== "true" || health?.trouble?.downSince !== undefined || outOfReach) return [];
    const unread = baseline?.unread?.filter(({ boot, since }) => boot === node.bootID && now - since >= unreadAfterMs) ?? [];
    return unread.length > 0 ? { machine: machine.name, unread } : [];
  });
  const [first] = found;
  if (!first) return [];
  const machines = found.map(({ machine }) => machine);
  return [
    {
      kind: "baseline-unread",
      severity: "normal",
      machines,
      what: `Lightsout cannot check ${listed(machines)} for missing devices`,
      why: `${first.machine}: ${unreadText(first.unread)}`,
      commands: [lightsout("baseline show", first.machine), lightsout("doctor")],
    },
  ];
}
