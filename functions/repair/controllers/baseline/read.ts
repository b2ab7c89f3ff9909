import { keepsGpuPodsOff, type NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import { type BaselineKind, baselineKinds } from "#adapters/operator/port.ts";
import type { Talos } from "#adapters/os/port.ts";
import type { StorageDevice, StorageKind } from "#adapters/storage/port.ts";
import { cut, excerpt, explain, ignoreDeviceFailure, withTimeout } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { runsOtherOs } from "../../../shared/probes/talos-health.ts";
import { otherAddresses } from "../../../shared/rules/addresses.ts";
import type { Baseline, CardReading, Item, Reading, Unread } from "../../../shared/rules/baseline/baseline.ts";
import { areCardsInDoubt, gpuItem, gpuSetup } from "../../../shared/rules/baseline/gpus.ts";

export type BaselinePorts = Pick<Ports, "inventory" | "cluster" | "talos" | "storage">;

/** Reads the storage devices of one Node; `undefined` if this kind of storage is not checked. */
export type ReadStorage = (kind: StorageKind, node: string, signal: AbortSignal) => Promise<readonly StorageDevice[] | undefined>;

/** The items of one kind, or why they are unknown, or `undefined` if they cannot be judged in the Node's present state. */
type Answer = readonly Omit<Item, "kind">[] | string | undefined;

/** If Talos does not respond in this time, only the kinds that are read from Talos become unknown. */
const timeoutMs = 20_000;
const maxText = 320;

function whyUnread(error: unknown): string {
  ignoreDeviceFailure(error);
  return excerpt(explain(error), maxText);
}

/** Reads what a Ready machine provides. If a source such as Talos fails, the kinds that come from that source are listed as unread. */
export async function readProvided(
  baseline: Baseline,
  node: NodeView,
  ports: BaselinePorts,
  signal: AbortSignal,
  readStorage: ReadStorage = async (...request) => ports.storage.devices(...request),
): Promise<Reading> {
  const machine = ports.inventory.machine(baseline.machine);
  const ofStorage = async (kind: StorageKind): Promise<Answer> => {
    // Neither an OSD nor Longhorn's instance manager starts on a cordoned Node.
    if (node.unschedulable) return undefined;
    const devices = await readStorage(kind, node.name, signal);
    return devices?.map(({ id, isReady, name }) => ({ id, name, ...(!isReady && { amount: 0 }) })) ?? "the setting `storage` excludes them";
  };
  const mayUseDra = node.gpus.capacity === 0 && baseline.items.some(({ kind }) => kind === "gpus");
  const talos = findTalos(machine, node, ports, signal).catch(whyUnread);
  const [devices, cards, longhorn, ceph, draGpus] = await Promise.all([
    talos.then((found) => readDevices(found, signal)),
    areCardsInDoubt(baseline, node) ? talos.then((found) => readCards(machine, node, found, signal)) : undefined,
    ofStorage("longhorn").catch(whyUnread),
    ofStorage("ceph").catch(whyUnread),
    mayUseDra ? ports.cluster.draGpus(machine.name, signal).catch(ignoreDeviceFailure) : 0,
  ]);
  signal.throwIfAborted();
  const answers = { ...answersOfNode(node), ...devices, longhorn, ceph };
  return { ...collect(answers), boot: node.bootID, gpuSetup: gpuSetup(machine, node), hasMovedToDra: Boolean(draGpus), cards };
}

function answersOfNode(node: NodeView): Record<"gpus" | "resources" | "memory" | "cores", Answer> {
  const single = (id: string, amount: number | undefined): Answer => (amount ? [{ id, name: id, amount }] : "its Node reports none");
  return {
    gpus: keepsGpuPodsOff(node) ? undefined : [gpuItem(node.gpus.allocatable)],
    resources: Object.entries(node.resources ?? {}).map(([id, amount]) => ({ id, name: id, amount })),
    memory: single("memory", node.memory),
    cores: single("cores", node.cores),
  };
}

/** Counts the cards that are on the PCI bus and that GPU feature discovery sees, as far as either is known. */
async function readCards(machine: Machine, node: NodeView, talos: Talos | string, signal: AbortSignal): Promise<CardReading | undefined> {
  const onBus = typeof talos === "string" ? undefined : await talos.nvidiaGpus(withTimeout(signal, timeoutMs)).catch(ignoreDeviceFailure);
  const present = Math.min(onBus ?? Number.POSITIVE_INFINITY, Number(node.labels["nvidia.com/gpu.count"]) || Number.POSITIVE_INFINITY);
  if (!Number.isFinite(present)) return undefined;
  const { allocatable, capacity } = node.gpus;
  return { present, declared: machine.gpus, areAllOffered: allocatable === capacity && capacity % present === 0 };
}

async function readDevices(talos: Talos | string, outer: AbortSignal): Promise<Record<"disks" | "links" | "rdma", Answer>> {
  if (typeof talos === "string") return { disks: talos, links: talos, rdma: talos };
  const signal = withTimeout(outer, timeoutMs);
  const [disks, links, rdma] = await Promise.all([
    talos.localDisks(signal).catch(whyUnread),
    talos.links(signal).catch(whyUnread),
    talos.rdmaPorts(signal).catch(whyUnread),
  ]);
  return { disks, links, rdma };
}

/**
 * Returns the machine's Talos client, or the reason why there is none. DHCP may have given the machine's address to another machine, whose
 * devices must not enter this baseline.
 */
async function findTalos(machine: Machine, node: NodeView, { talos }: BaselinePorts, signal: AbortSignal): Promise<Talos | string> {
  if (talos.absent) return "no talosconfig is configured";
  if (runsOtherOs(node)) return "it does not run Talos";
  const others = otherAddresses(machine, node);
  if (!others) return talos.of(machine.name);
  for (const address of [undefined, ...others]) {
    const candidate = talos.of(machine.name, address);
    const system = await candidate.system(withTimeout(signal, timeoutMs / 4)).catch(ignoreDeviceFailure);
    if (system && (!system.uuid || [node.systemUUID, machine.uuid].includes(system.uuid))) return candidate;
  }
  return "Talos is not responding at the configured address or at any address of the Node";
}

function collect(answers: Record<BaselineKind, Answer>): Pick<Reading, "items" | "read" | "unread"> {
  const items: Item[] = [];
  const read: BaselineKind[] = [];
  const unread: Unread[] = [];
  for (const kind of baselineKinds) {
    const answer = answers[kind];
    if (typeof answer === "string") unread.push({ kind, why: answer });
    if (typeof answer !== "object") continue;
    read.push(kind);
    // Cheap disks share one serial, so devices with the same id are numbered.
    for (const [id, same] of Map.groupBy(answer, (item) => cut(item.id, maxText)))
      items.push(...same.map((item, index) => ({ ...item, kind, id: index > 0 ? `${id}#${index}` : id, name: cut(item.name, maxText) })));
  }
  return { items, read, unread };
}
