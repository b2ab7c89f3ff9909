import type { Inventory } from "#adapters/inventory/port.ts";
import {
  acceptableProblems,
  type Displaced,
  type DisplacedWorkload,
  type Fault,
  lightsout,
  listed,
  type Problem,
  program,
  type RuntimeContext,
} from "#events";
import { namespaceOf } from "../../probes/displaced.ts";

interface Stuck extends Fault, DisplacedWorkload {
  readonly machine: string;
}

const maxReasons = 3;
const unique = (values: readonly string[]): string[] => [...new Set(values)];
const reasonsOf = (workloads: readonly DisplacedWorkload[]): string =>
  unique(workloads.flatMap(({ why }) => why ?? []))
    .slice(0, maxReasons)
    .join(" · ");

/** Stuck workloads are grouped by namespace, because one storage outage can hold up hundreds. */
export async function findWorkloadProblems(
  records: readonly Displaced[],
  runtime: RuntimeContext,
  inventory: Inventory,
): Promise<Problem[]> {
  const stuck = records.flatMap(({ machine, workloads }) =>
    workloads.flatMap((one): Stuck[] =>
      one.problem === "stuck" ? [{ ...one, machine, subject: namespaceOf(one.workload), key: one.workload }] : [],
    ),
  );
  return [
    ...records.filter(({ isSafe, machine }) => !isSafe && inventory.has(machine)).flatMap(secondWriters),
    ...(await acceptableProblems(runtime, "workload-stuck", stuck, (some) => describeStuck(some, inventory))),
  ];
}

function describeStuck(stuck: readonly [Stuck, ...Stuck[]], inventory: Inventory): Omit<Problem, "kind"> {
  const [first] = stuck;
  const names = unique(stuck.map(({ workload }) => workload));
  const machines = unique(stuck.map(({ machine }) => machine));
  const declared = machines.filter((machine) => inventory.has(machine));
  return {
    severity: stuck.some((one) => !one.isPartial && (one.waitingPod !== undefined || one.missing === "confirmed")) ? "urgent" : "normal",
    machines: declared,
    what: `${listed(names)} ${names.length === 1 ? "has" : "have"} not recovered from the failure of ${listed(machines)}`,
    why: reasonsOf(stuck),
    hands: first.missing
      ? "Find out why the controller creates no pod: check quotas, admission webhooks and its operator"
      : "Fix what the pod or volume is waiting for, or scale the workload down",
    commands: [...declared.slice(0, 1).map((machine) => lightsout("why", machine)), inspectCommand(first)],
  };
}

function inspectCommand({ missing, subject: namespace, waitingPod }: Stuck): Problem["commands"][number] {
  if (missing) return program("kubectl", "get", "events", "-n", namespace);
  return waitingPod ? program("kubectl", "describe", "pod", "-n", namespace, waitingPod) : program("kubectl", "get", "volumeattachments");
}

function secondWriters({ machine, workloads }: Displaced): Problem[] {
  const shared = workloads.filter(({ problem }) => problem === "second-writer");
  if (shared.length === 0) return [];
  return [
    {
      kind: "second-writer",
      subject: machine,
      severity: "urgent",
      machines: [machine],
      what: `Two copies of ${listed(shared.map(({ workload }) => workload))} may be writing to the same volume`,
      why: reasonsOf(shared),
      commands: [lightsout("power off", machine, "--fence")],
    },
  ];
}
