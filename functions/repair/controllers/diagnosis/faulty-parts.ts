import {
  acceptableProblems,
  bucketCopy,
  type DescribeFaults,
  encodeToken,
  type Fault,
  type LedgerEntry,
  lightsout,
  listed,
  type PartKind,
  type Problem,
  partFaultsRecord,
  partKey,
  plural,
  type RuntimeContext,
  type TrackedFault,
} from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { nodesSeen } from "../../../shared/fleet/nodes-seen.ts";
import { readFacts } from "../../../shared/fleet/read-facts.ts";
import { partFaultText } from "../../../shared/rules/diagnosis/evidence.ts";
import { outForRepairOf } from "../../../shared/rules/out-for-repair.ts";

interface MachineFault extends Fault {
  readonly machine: string;
  readonly part: TrackedFault;
}

const nouns: Readonly<Record<PartKind, string>> = { supply: "power supply", fan: "fan", memory: "memory module", drive: "drive" };
const maxDescribed = 5;

/** The lasting faults that BMCs report: one problem for each kind of part, whatever the number of machines. */
export async function findFaultyParts(runtime: RuntimeContext, ports: Ports): Promise<Problem[]> {
  const { cluster, diagnoses, inventory } = ports;
  const ledger = await runtime.picture.records<LedgerEntry>("ledger");
  const records = partFaultsRecord
    .allIn(await bucketCopy(runtime.picture, "seen"))
    .filter(({ machine }) => inventory.has(machine) && inventory.machine(machine).bmc && !ledger.get(encodeToken(machine))?.value.removed)
    .toSorted((one, other) => (one.machine < other.machine ? -1 : 1));
  const faults = records.flatMap(({ faults: parts, machine }) =>
    // The key includes the part's worst state, so that accepting a degraded part does not also accept its later failure.
    parts.flatMap((part) => (part.isLasting ? { subject: part.kind, machine, key: `${part.worst} ${partKey(part)}`, part } : [])),
  );
  const diagnosed = faults.length > 0 ? await diagnoses.all() : undefined;
  const factsOf = diagnosed?.size ? await readFacts({ runtime, ports }, { nodes: nodesSeen(cluster) }) : undefined;
  // The outage of such a machine is news. If its part left this problem meanwhile, the next boot would alert people again.
  const isDownForRepair = (machine: string): boolean => {
    const facts = factsOf?.(inventory.machine(machine));
    return facts?.incident !== undefined && !facts.entry.quarantine && outForRepairOf(facts) !== undefined;
  };
  // A part that keeps its machine from serving is already reported in that machine's own problem.
  const isShown = ({ machine, subject }: MachineFault): boolean => {
    const { code, lasting, subject: cause } = diagnosed?.get(machine) ?? {};
    return !(lasting && (code === "part-failed" || code === "drive-failed") && cause === subject) || isDownForRepair(machine);
  };
  return acceptableProblems<MachineFault>(runtime, "hardware", faults, describe, isShown);
}

const describe: DescribeFaults<MachineFault> = (faults) => {
  const [{ machine, part }] = faults;
  const byMachine = Map.groupBy(faults, (fault) => fault.machine);
  const machines = [...byMachine.keys()];
  const noun = nouns[part.kind];
  const healths = new Set(faults.map((fault) => fault.part.health));
  const state = healths.size === 1 ? part.health : "failed or degraded";
  const described = [...byMachine]
    .slice(0, maxDescribed)
    .map(([name, own]) => `${name}: ${listed(own.map((one) => partFaultText(one.part)))}`);
  const more = machines.length > maxDescribed ? ["and more: lightsout machines --wide"] : [];
  const events = machines.length === 1 ? new Set(faults.flatMap((fault) => fault.part.alerts ?? [])) : [];
  const parts = machines.length === 1 && faults.length > 1 ? `${faults.length} ${state} parts (${noun})` : `a ${state} ${noun}`;
  return {
    severity: "normal",
    machines,
    parts: [part.kind],
    what: `${listed(machines)} ${plural(machines.length, "has", "have")} ${parts}`,
    why: [...described, ...more, ...[...events].map((message) => `its BMC sent: ${message}`)].join("; "),
    hands: `Check the ${noun}${part.kind === "supply" ? " and its cord" : ""}, and replace it if it is broken`,
    commands: [lightsout("log", machine), lightsout("identify", machine)],
    since: new Date(faults.reduce((oldest, fault) => Math.min(oldest, fault.part.since), part.since)).toISOString(),
  };
};
