import { keepsAllPodsOff, keepsGpuPodsOff, keepsGpuPodsOffForUs, type NodeView, noGpuPods } from "#adapters/cluster/port.ts";
import {
  type EventDefinition,
  gpuRepairDue,
  gpuRepairRequested,
  type LedgerEntry,
  lightsout,
  type MachineGpus,
  type Problem,
  rebootLabelled,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { RebootRequest } from "../../shared/ports/gpu-repairs.ts";
import { faultsText, setAside } from "../../shared/rules/gpus/gpu-repair.ts";
import { seriousFaults } from "../../shared/rules/gpus/gpu-storms.ts";
import type { DueRepair } from "./need.ts";

type Watching = Pick<Ports, "inventory" | "cluster" | "gpus" | "gpuRepairs" | "policy">;

/** Records the boot in which NVSentinel's label asked for a reboot, and deletes the record when the label is gone. */
export async function trackRequest(
  machine: string,
  node: NodeView,
  stored: RebootRequest | undefined,
  now: number,
  ports: Watching,
): Promise<RebootRequest | undefined> {
  const { rebootLabel: label } = ports.policy;
  if (label === undefined) return undefined;
  if ((node.labels[label] === undefined) === (stored === undefined)) return stored;
  const live = await ports.cluster.node(machine);
  if (live?.labels[label] === undefined) return void (await ports.gpuRepairs.endRequest(machine));
  // NVSentinel requests the reboot only after its own drain. By then a repair may have restarted the machine for the same fault.
  const repaired = seriousFaults(await ports.gpus.of(machine)).find(({ repairs }) => repairs.length > 0);
  return await ports.gpuRepairs.request(machine, { bootId: repaired?.bootId ?? live.bootID, at: now });
}

/** The run that the GPUs of a machine need: a repair, or a reboot for NVSentinel. */
export function gpuNeedOf(
  machine: string,
  node: NodeView,
  known: { record: MachineGpus | undefined; entry: LedgerEntry | undefined; request: RebootRequest | undefined },
  { inventory }: Watching,
): DueRepair | undefined {
  const { entry, record, request } = known;
  const isFulfilled = request?.bootId !== node.bootID;
  const source = "gpus";
  const reboot: DueRepair | undefined = request && {
    event: rebootLabelled as EventDefinition,
    data: { machine },
    source,
    since: request.at,
    isFulfilled,
  };
  if (!inventory.machine(machine).gpuFaults) return reboot;
  // The run for a fulfilled request restarts nothing. It only removes the label, which would otherwise hide every later request.
  const unlabel = isFulfilled ? reboot : undefined;
  const repair = (reason: string, since: number): DueRepair => ({
    event: gpuRepairDue as EventDefinition,
    order: gpuRepairRequested as EventDefinition,
    data: { machine, reason },
    source,
    since,
    otherwise: unlabel,
  });
  const [aside] = setAside(record);
  if (aside?.lemon && !keepsGpuPodsOff(node)) return repair(`the label ${noGpuPods} was removed from its Node`, aside.lemon.at);
  // A machine with a GPU that is out of service is not restarted again.
  if (aside) return unlabel;
  const faults = seriousFaults(record);
  const isMarked = keepsGpuPodsOffForUs(node) || entry?.left?.obligations.some(({ kind }) => kind === "no-gpu-pods");
  const since = Math.max(...faults.map(({ openedAt }) => openedAt));
  if (faults.length > 0) return { ...repair(faultsText(faults), since), isFault: true, bootAt: record?.boot?.at };
  if (!isMarked) return reboot;
  return repair("its GPU faults have cleared", Math.max(0, ...(record?.faults ?? []).map(({ ended }) => ended?.at ?? 0)));
}

/** Standby power survives a power cycle through the BMC, and can keep a good card in its failed state. */
function replacementAdvice({ faults, machine }: MachineGpus): string {
  const tried = faults.findLast(({ ended }) => ended?.how === "given-up")?.repairs ?? [];
  if (tried.some(({ how }) => how === "mains")) return "Send the report to the vendor and replace the card";
  return [
    `First remove all power: shut ${machine} down, unplug its power cords for 30 seconds, power it on and release the GPU`,
    "If the fault returns, send the report to the vendor and replace the card",
  ].join(". ");
}

/** Reports the machines with a GPU that is out of service. */
export async function findSetAside({ cluster, gpus }: Pick<Ports, "cluster" | "gpus">): Promise<Problem[]> {
  const aside = (await gpus.all()).filter((record) => setAside(record).length > 0);
  const tainted = new Set(aside.length === 0 ? [] : cluster.seen()?.nodes.flatMap((node) => (keepsAllPodsOff(node) ? node.machine : [])));
  return aside.map((record) => {
    const { machine } = record;
    const cards = setAside(record);
    const names = cards.map(({ address, serial }) => (serial ? `${address} (serial ${serial})` : address)).join(", ");
    const rest = tainted.has(machine)
      ? "no new pods at all, because the policy in `lightsout file gpu-pods.yaml` was not applied"
      : "no new GPU pods";
    return {
      kind: "gpu-aside",
      subject: machine,
      severity: "normal",
      what: `GPU ${names} of ${machine} is out of service: ${cards[0]?.lemon?.why}`,
      why: `${machine} accepts ${rest}. This lasts until you replace the card or release the GPU`,
      machines: [machine],
      hands: replacementAdvice(record),
      commands: [lightsout("gpus report", machine), lightsout("gpus release", machine)],
      since: new Date(cards[0]?.lemon?.at ?? 0).toISOString(),
    };
  });
}
