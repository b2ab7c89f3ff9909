import type { NodeView } from "#adapters/cluster/port.ts";
import { isIn, type Machine, machinesNamed } from "#adapters/inventory/port.ts";
import type { GpuFaultRow, GpuFilter, GpuList, GpuRow } from "#adapters/operator/port.ts";
import {
  bucketCopy,
  createGpuRecords,
  createPause,
  faultsOfGpu,
  type Gpu,
  type GpuFault,
  gpusRecord,
  type MachineGpus,
  type RuntimeContext,
} from "#events";
import type { Ports } from "../shared/define/define.ts";
import { causeCodeOf, judgeFault, needsRepair } from "../shared/rules/gpus/gpu-verdict.ts";
import { xidSource } from "../shared/rules/gpus/xids.ts";

const iso = (ms: number) => new Date(ms).toISOString();

function faultRow(fault: GpuFault): GpuFaultRow {
  const { driver, ended, id, openedAt, repairs, signs } = fault;
  return {
    ...{ id, ...judgeFault(fault), openedAt: iso(openedAt), ...(driver && { driver }) },
    code: causeCodeOf(fault),
    signs: signs.map(({ count, firstAt, lastAt, source, text }) => ({ source, text, count, firstAt: iso(firstAt), lastAt: iso(lastAt) })),
    repairs: repairs.map(({ at, how, run }) => ({ how, run, at: iso(at) })),
    ...(ended && { ended: { ...ended, at: iso(ended.at) } }),
  };
}

function stateOf({ lemon, missing }: Partial<Gpu>, faults: readonly GpuFaultRow[], unread?: string): Pick<GpuRow, "state" | "why"> {
  const open = faults.filter(({ ended }) => !ended);
  if (lemon) return { state: "lemon", why: lemon.why };
  if (open.some(needsRepair)) return { state: "faulty" };
  if (missing) return { state: "missing" };
  if (open.length > 0) return { state: "reported" };
  return unread === undefined ? { state: "healthy" } : { state: "unknown", why: unread };
}

function gpuRows({ name: machine, pool }: Machine, record: MachineGpus | undefined): GpuRow[] {
  if (!record) return [{ machine, pool, state: "unknown", why: "nothing was read through Talos yet", faults: [] }];
  const { driver, unread } = record;
  const row = (gpu: Partial<Gpu>, own: readonly GpuFault[], why = unread?.why): GpuRow => {
    const { lemon: _, missing: __, ...names } = gpu;
    const faults = own.map(faultRow).reverse();
    return { machine, pool, ...names, ...(driver && { driver }), ...stateOf(gpu, faults, why), faults };
  };
  const cards = record.gpus.map((gpu) => [gpu, faultsOfGpu(record, gpu)] as const);
  const shown = new Set(cards.flatMap(([, faults]) => faults));
  const others = Map.groupBy(
    record.faults.filter((fault) => !shown.has(fault) && !fault.ended),
    ({ gpu }) => gpu,
  );
  const rows = [
    ...cards.map(([gpu, faults]) => row(gpu, faults)),
    ...[...others].map(([address, faults]) => row(address ? { address } : {}, faults)),
  ];
  return rows.length > 0 ? rows : [row({}, [], unread?.why ?? "no NVIDIA GPU was seen through Talos")];
}

/** Lists GPUs from the fleet picture. Throws `LO_UNKNOWN_MACHINE`. */
export async function listGpus(
  { clock, picture }: Pick<RuntimeContext, "clock" | "picture">,
  { inventory }: Pick<Ports, "inventory">,
  { faults = false, names, pool, rack }: GpuFilter,
): Promise<GpuList> {
  const among = machinesNamed(inventory, names).filter(isIn({ pool, rack }));
  const seen = await bucketCopy(picture, "seen");
  const pause = createPause(clock);
  const gpus: GpuRow[] = [];
  for (const machine of among) {
    if (machine.gpus === 0) continue;
    gpus.push(...gpuRows(machine, gpusRecord.in(seen, machine.name)).filter(({ state }) => !faults || state !== "healthy"));
    await pause();
  }
  return { now: iso(clock.now()), table: xidSource, gpus };
}

/** The GPU count for the list of machines, such as `3/4`. A Node's capacity does not include GPUs that a DRA driver offers. */
export async function gpuCountText({ gpus, name }: Machine, node: NodeView | undefined, { store }: Pick<RuntimeContext, "store">) {
  if (gpus === 0) return "";
  const byDra = node?.gpus.capacity === 0 && (await createGpuRecords(store).of(name)).byDra;
  return byDra ? `${gpus} (DRA)` : `${node?.gpus.allocatable ?? "?"}/${gpus}`;
}
