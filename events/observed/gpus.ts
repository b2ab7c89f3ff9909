import { gpuRepairDue, gpuRepairRequested, rebootLabelled } from "../catalogue/gpu.ts";
import type { EventStore } from "../store/store.ts";
import { machineRecord } from "../store/typed-records.ts";
import { isSameJson } from "../util/json.ts";

/** One GPU. The store keeps its identity, because a GPU that has failed no longer reports it. */
export interface Gpu {
  /** Its PCI address, such as `0000:3b:00.0`. */
  readonly address: string;
  readonly uuid?: string;
  readonly serial?: string;
  readonly model?: string;
  /** Set if it was not on the PCI bus when the machine last started. */
  readonly missing?: true;
  /** Set while it is set aside because it fails too often. Another card at this address does not inherit it. */
  readonly lemon?: { readonly at: number; readonly why: string };
}

/** One piece of evidence of a fault, and how often it was seen. */
export interface GpuSign {
  /** `hint`: an alert, a line that a program wrote into the kernel's log, or a sign that was old when it was first seen. It proves nothing. */
  readonly source: "kernel" | "nvsentinel" | "dra" | "bmc" | "count" | "hint";
  /** `unhealthy`: the source gives no code. `missing`: there are fewer GPUs than there should be. `init-failed`: the driver cannot start one. */
  readonly kind: "xid" | "sxid" | "fallen-off" | "unhealthy" | "missing" | "init-failed";
  readonly code?: number;
  /** What the source itself asks for: the driver with Xid 154, an NVSwitch with a fatal SXid, or NVSentinel. */
  readonly asks?: "nothing" | "drain" | "reset" | "reboot" | "service";
  /** The source's message when it was first seen, shortened and safe to print. */
  readonly text: string;
  /** The name of the process that used the GPU. Any workload can choose it. */
  readonly process?: string;
  /** The time in the kernel's first line, by the machine's clock. It is only shown. */
  readonly logged?: string;
  /** The boot in which it was last seen. */
  readonly bootId: string;
  readonly firstAt: number;
  readonly lastAt: number;
  readonly count: number;
  /** Set while the line has only come from the followed log, and no full reading has found it yet. It is in `count` already. */
  readonly heard?: true;
  /** The key of a sign that lasts. See `MachineGpus.standing`. */
  readonly key?: string;
}

/** One attempt to repair a fault. */
export interface GpuRepair {
  readonly how: "reboot" | "cold-cycle" | "mains";
  readonly run: string;
  /** The id of the boot before the repair. */
  readonly bootId: string;
  readonly at: number;
}

/** The incident of one GPU and one cause, from its first sign until it ends. All times are by Lightsout's clock. */
export interface GpuFault {
  readonly id: string;
  /** The PCI address of the GPU or NVSwitch. Absent while no sign has named one. */
  readonly gpu?: string;
  readonly uuid?: string;
  readonly serial?: string;
  /** The driver's version when the fault began. */
  readonly driver?: string;
  /** What used the machine's GPUs when the fault began, as `namespace/Kind/name`. */
  readonly workloads?: readonly string[];
  /** When its first sign came, or the one with which it became serious. */
  readonly openedAt: number;
  /** The boot of its newest sign. If the machine is in another boot now, the fault has not shown again. */
  readonly bootId: string;
  readonly signs: readonly GpuSign[];
  readonly repairs: readonly GpuRepair[];
  /** `gone`: its signs ended without a repair by Lightsout. `given-up`: no repair helped, or none is tried any more. */
  readonly ended?: { readonly at: number; readonly how: "repaired" | "gone" | "given-up" | "dismissed"; readonly why: string };
}

/** The last lines about GPUs that were counted in the kernel's log of one boot: the hash of each, and its time in microseconds. */
export type KernelMarks = readonly (readonly [hash: string, micros: number])[];

/** What the store keeps about the GPUs of one machine. */
export interface MachineGpus {
  readonly machine: string;
  readonly gpus: readonly Gpu[];
  readonly driver?: string;
  /** How many GPUs its Node offered before the open faults. With time-slicing or MIG that is more than it has. */
  readonly offered?: number;
  /** Set if a DRA driver offered them, so that the Node itself shows none. */
  readonly byDra?: true;
  /** Open and ended faults, the oldest first. */
  readonly faults: readonly GpuFault[];
  /** The boot whose kernel log was read last, when Lightsout first saw it, and how far the log was read. */
  readonly boot?: { readonly id: string; readonly at: number; readonly marks: KernelMarks };
  /** The keys of signs that last, such as a condition of the Node. Each counts once, also if it outlasts a repair. */
  readonly standing?: readonly string[];
  /** Set while the machine cannot be read. */
  readonly unread?: { readonly since: number; readonly why: string };
}

/** How long an ended fault is kept. */
const gpuHistoryMs = 90 * 86_400_000;
/** How many faults of one machine are kept at most. */
export const maxGpuFaults = 48;

export const gpusRecord = machineRecord<MachineGpus>("seen", "gpus.");
/** The key of a machine's record in the bucket `seen`. */
export const gpusKey = gpusRecord.key;
export const isGpusKey = gpusRecord.isKey;

/** The faults that have not ended. */
export const openFaults = (record: Pick<MachineGpus, "faults"> | undefined): GpuFault[] =>
  record?.faults.filter((fault) => !fault.ended) ?? [];

/** The faults of this card, open and ended, without those of an earlier card at its address. */
export const faultsOfGpu = ({ faults }: Pick<MachineGpus, "faults">, { address, uuid }: Gpu): GpuFault[] =>
  faults.filter((fault) => (fault.uuid && uuid ? fault.uuid === uuid : fault.gpu === address));

/** Drops ended faults that are too old, and the oldest of them if there are too many. Faults that were repaired go last. */
function trimFaults(record: MachineGpus, now: number): MachineGpus {
  const recent = record.faults.filter(({ ended }) => !ended || now - ended.at < gpuHistoryMs);
  const ended = recent.filter((fault) => fault.ended).sort((a, b) => Math.sign(a.repairs.length) - Math.sign(b.repairs.length));
  const dropped = new Set(ended.slice(0, Math.max(0, recent.length - maxGpuFaults)));
  return { ...record, faults: recent.filter((fault) => !dropped.has(fault)) };
}

/** The records of all machines with GPUs. A machine without one has an empty record. */
export function createGpuRecords(store: Pick<EventStore, "kv">) {
  const empty = (machine: string): MachineGpus => ({ machine, gpus: [], faults: [] });
  return {
    of: async (machine: string): Promise<MachineGpus> => (await gpusRecord.get(store, machine)) ?? empty(machine),
    /** Changes a record by compare-and-set, and returns what is stored afterwards. An equal result writes nothing. */
    async change(machine: string, now: number, change: (before: MachineGpus) => MachineGpus): Promise<MachineGpus> {
      const after = await gpusRecord.change(store, machine, (before = empty(machine)) => {
        const next = trimFaults(change(before), now);
        return isSameJson(next, before) ? undefined : next;
      });
      return after ?? empty(machine);
    },
    /** Deletes a record when its last boot and its faults are older than the history. */
    async forgetIfOld(machine: string, now: number): Promise<void> {
      await gpusRecord.change(store, machine, ({ boot, faults } = empty(machine)) =>
        now - Math.max(boot?.at ?? 0, ...faults.map(({ openedAt }) => openedAt)) > gpuHistoryMs ? null : undefined,
      );
    },
  };
}

/** Whether a run for this event restarts a machine that still runs, because of its GPUs. */
export const isGpuRepair = (type: string): boolean =>
  [gpuRepairDue, gpuRepairRequested, rebootLabelled].some((event) => event.type === type);
