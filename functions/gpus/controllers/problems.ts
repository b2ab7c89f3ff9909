import {
  encodeToken,
  type GpuFault,
  type LedgerEntry,
  lightsout,
  listed,
  type MachineGpus,
  openFaults,
  type Problem,
  type RuntimeContext,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { setAside } from "../../shared/rules/gpus/gpu-repair.ts";
import { causeCodeOf, type GpuVerdict, judgeFault, needsRepair } from "../../shared/rules/gpus/gpu-verdict.ts";
import type { Remedy } from "../../shared/rules/gpus/xids.ts";

/** How long a repair may take to begin, and how long a log may be unreadable, before a problem is reported. */
const patienceMs = 10 * 60_000;

const needs: Readonly<Record<Remedy, string>> = {
  none: "",
  report: "This fault alone does not trigger a repair",
  reboot: "It needs a full reboot (no kexec)",
  "cold-cycle": "It needs a power cycle",
  replace: "A restart will not help: the card needs service",
};

interface Judged extends GpuVerdict {
  readonly machine: string;
  readonly fault: GpuFault;
  /** Whether `gpuFaults` allows a repair of the machine. */
  readonly mayRepair: boolean;
  /** Another GPU of the machine is out of service, so the machine is not repaired. */
  readonly hasLemon: boolean;
}

/** One problem for all faults with the same cause and remedy. */
function problemOf(subject: string, [first, ...more]: readonly Judged[]): Problem[] {
  if (!first) return [];
  const { cause, fault, hasLemon, machine, mayRepair, remedy, why } = first;
  const machines = [...new Set([machine, ...more.map((one) => one.machine)])];
  const gpu = more.length > 0 ? `${more.length + 1} GPUs` : fault.gpu ? `GPU ${fault.gpu}` : "A GPU";
  const restarts = remedy === "reboot" || remedy === "cold-cycle";
  const unrepaired = restarts ? (mayRepair ? ", and no repair is under way" : ", but automatic repair (gpuFaults) is not enabled") : "";
  const needsService = [first, ...more].some((one) => one.fault.signs.some(({ asks }) => asks === "service"));
  const only = machines.length === 1;
  return [
    {
      kind: "gpu-fault",
      subject,
      machines,
      parts: ["gpu"],
      severity: needsRepair(first) || needsService ? "normal" : "news",
      what: `${gpu} of ${listed(machines)}: ${cause}. ${needs[remedy]}${unrepaired}`,
      why: `${why} · ${machine}: ${fault.signs[0]?.text}`,
      ...((remedy === "replace" || (needsService && !restarts)) && { hands: "Have the card checked or replaced" }),
      ...(hasLemon && { hands: `Replace the out-of-service GPU of ${machine}, and have this GPU checked` }),
      commands: [
        ...(restarts && !hasLemon ? [lightsout(mayRepair ? "gpus repair" : "power cycle", machine)] : []),
        only ? lightsout("gpus", machine) : lightsout("gpus", undefined, "--faults"),
        lightsout("gpus dismiss", machine),
      ],
      ...(restarts && mayRepair && { afterMs: patienceMs }),
    },
  ];
}

function ofUnread(records: readonly MachineGpus[], ready: ReadonlySet<string>, now: number, hasApi: boolean): Problem[] {
  // A machine that is down is reported as a separate problem.
  const blind = records.filter(({ machine, unread }) => unread && now - unread.since >= patienceMs && ready.has(machine));
  const why = blind[0]?.unread?.why;
  if (why === undefined) return [];
  const machines = blind.map(({ machine }) => machine);
  const what = `The kernel log of ${listed(machines)} cannot be read, so GPU faults are not detected`;
  // Without the API, Ready is only the last known state, and no other problem reports a machine that has failed since.
  const hands = `Restore the Kubernetes API first: without it, Lightsout cannot detect a failure of ${listed(machines)}`;
  return [
    {
      kind: "gpus-unread",
      severity: "normal",
      what,
      why,
      machines,
      ...(!hasApi && { hands }),
      commands: [lightsout("doctor")],
      afterMs: patienceMs / 5,
    },
  ];
}

/** Finds the GPU faults that no run is repairing, and the machines whose kernel log cannot be read. */
export async function findInGpus(
  { clock, picture }: Pick<RuntimeContext, "clock" | "picture">,
  ports: Pick<Ports, "cluster" | "gpus" | "inventory">,
): Promise<Problem[]> {
  const [records, claims, ledger] = await Promise.all([
    ports.gpus.all(),
    picture.records("claims"),
    picture.records<LedgerEntry>("ledger"),
  ]);
  const ready = new Set(ports.cluster.seen()?.nodes.flatMap((node) => (node.ready === "true" && node.machine) || []));
  // A problem suggests the repair of its first machine, so machines that cannot be repaired now come last.
  const isAway = ({ machine }: MachineGpus) => !ready.has(machine) || ledger.get(encodeToken(machine))?.value.want === "off";
  const judged = [...records.filter((record) => !isAway(record)), ...records.filter(isAway)].flatMap((record) => {
    const { machine } = record;
    const mayRepair = ports.inventory.machine(machine).gpuFaults !== undefined;
    if (mayRepair && claims.has(encodeToken(machine))) return [];
    // A GPU that is out of service is reported as a separate problem.
    const faults = openFaults(record).filter(({ gpu }) => !setAside(record).some(({ address }) => address === gpu));
    return faults.map((fault): Judged => ({ ...judgeFault(fault), machine, fault, mayRepair, hasLemon: setAside(record).length > 0 }));
  });
  const subjectOf = ({ fault, mayRepair, remedy }: Judged) =>
    `${causeCodeOf(fault)}/${remedy}${mayRepair && remedy !== "report" ? "/waits" : ""}`;
  const groups = Map.groupBy(
    judged.filter(({ remedy }) => remedy !== "none"),
    subjectOf,
  );
  const hasApi = ports.cluster.seen()?.reachable === true;
  return [...[...groups].flatMap(([subject, faults]) => problemOf(subject, faults)), ...ofUnread(records, ready, clock.now(), hasApi)];
}
