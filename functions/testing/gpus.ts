import type { GpuReport } from "#adapters/cluster/port.ts";
import { stableId } from "#events";

/** The kinds of restart, from the weakest to the strongest. */
const restarts = ["kexec", "reboot", "cold-cycle", "mains"] as const;
type Restart = (typeof restarts)[number];

/** How a simulated GPU fails. */
export interface GpuFailure {
  /** Which GPU, counted from 0. Default 0. */
  readonly gpu?: number;
  /** The Xid that the driver logs. Default 79: the GPU has fallen off the bus. */
  readonly xid?: number;
  /** The weakest restart that fixes the GPU. Default `cold-cycle`. */
  readonly curedBy?: Restart | "never";
  /** The number of a recovery action that the driver then asks for with Xid 154: 1 is a reset of the GPU, 2 a reboot. */
  readonly asks?: number;
  /** The process name in the Xid message. Default `python`. */
  readonly process?: string;
  /**
   * How the failure shows. With `init` there is no Xid: the card stays on the bus, and the driver cannot initialize it. With `taint`
   * nothing is logged, and only the DRA driver reports the failure.
   */
  readonly shows?: "xid" | "init" | "taint";
}

export interface FakeGpu {
  readonly address: string;
  readonly uuid: string;
  readonly serial: string;
  readonly model: string;
}

/** The GPUs of a simulated machine, and what their driver logs. The fakes and the lab both use it. */
export interface FakeGpus {
  /** All cards, including those that have failed. To replace a card, put a new object in its place. */
  readonly cards: FakeGpu[];
  driver: string;
  /** What NVSentinel reports in the conditions of the Node, and the DRA driver in its taints. */
  conditions: GpuReport[];
  taints: GpuReport[];
  /** Whether the DRA driver checks the health of the cards. If so, it reports that a card has fallen off the bus, but not which card. */
  checksHealth?: boolean;
  /**
   * Logs an Xid and makes the GPU unusable until a restart fixes it. After a restart that is too weak, a GPU that fell off the bus is
   * missing, and any other failed GPU logs its error again.
   */
  fail(failure?: GpuFailure): void;
  /** Only logs an Xid, as the error of an application does. */
  logXid(xid: number, options?: Pick<GpuFailure, "gpu" | "process">): void;
  /** The cards that the kernel found when it started. */
  onBus(): readonly FakeGpu[];
  /** How many cards cannot be used now. */
  failed(): number;
  /**
   * Called when the machine is powered off (`cold-cycle`) or its outlets are turned off (`mains`). The next boot counts as that kind of
   * restart.
   */
  lost(what: "cold-cycle" | "mains"): void;
  /** Tells the GPUs that a new kernel has started. */
  started(by: "kexec" | "reboot"): void;
}

const words: Readonly<Record<number, string>> = {
  48: "An uncorrectable double bit error (DBE) has been detected on GPU in the framebuffer at partition 6, subpartition 1.",
  79: "GPU has fallen off the bus.",
  119: "Timeout after 6s of waiting for RPC response from GPU0 GSP! Expected function 76 (GSP_RM_CONTROL).",
};
const recoveries = ["None", "GPU Reset Required", "Node Reboot Required", "Drain P2P", "Drain and Reset"];

const fallsOff = ({ shows, xid = 79 }: GpuFailure): boolean => xid === 79 && shows !== "init";
const lostText = "its devices have the taint gpu.nvidia.com/gpu-lost";
const isLost = ({ text }: GpuReport): boolean => text === lostText;

function cardOf(machine: string, index: number): FakeGpu {
  const hex = stableId(machine, index) + stableId(index, machine);
  return {
    address: `0000:${(16 + index).toString(16)}:00.0`,
    uuid: `GPU-${hex.slice(0, 32).replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-")}`,
    serial: `165${String(Number.parseInt(hex.slice(0, 8), 16)).padStart(10, "0")}`,
    model: "NVIDIA L40S",
  };
}

/** @param log writes a message to the kernel log */
export function createFakeGpus(machine: string, count: number, log: (message: string) => void): FakeGpus {
  const cards = Array.from({ length: count }, (_, index) => cardOf(machine, index));
  const failures = new Map<FakeGpu, GpuFailure>();
  const named = new Set<FakeGpu>();
  let absent = new Set<FakeGpu>();
  let deepest = 0;
  let losses = 0;

  const cardAt = (index = 0) => {
    const card = cards[index];
    if (!card) throw new RangeError(`${machine} has ${cards.length} GPUs, so it has no GPU ${index}`);
    return card;
  };
  const report = (card: FakeGpu, { asks, process = "python", shows = "xid", xid = 79 }: GpuFailure) => {
    if (shows === "taint") return;
    if (shows === "init") {
      log(`NVRM: GPU ${card.address}: RmInitAdapter failed! (0x62:0x40:1860)`);
      log(`NVRM: GPU ${card.address}: rm_init_adapter failed, device minor number ${cards.indexOf(card)}`);
      return;
    }
    const pci = `PCI:${card.address.slice(0, -2)}`;
    // The driver names a GPU once, before its first Xid.
    if (!named.has(card))
      for (const line of [`GPU at ${pci}: ${card.uuid}`, `GPU Board Serial Number: ${card.serial}`]) log(`NVRM: ${line}`);
    named.add(card);
    log(`NVRM: Xid (${pci}): ${xid}, pid=4242, name=${process}, ${words[xid] ?? "Ch 00000008"}`);
    if (xid === 79) log(`NVRM: GPU ${card.address}: GPU has fallen off the bus.`);
    if (asks !== undefined) log(`NVRM: Xid (${pci}): 154, GPU recovery action changed from 0x0 (None) to 0x${asks} (${recoveries[asks]})`);
  };
  const gpus: FakeGpus = {
    cards,
    driver: "580.95.05",
    conditions: [],
    taints: [],
    fail(failure = {}) {
      failures.set(cardAt(failure.gpu), failure);
      report(cardAt(failure.gpu), failure);
      if (!fallsOff(failure) || !(gpus.checksHealth || failure.shows === "taint") || gpus.taints.some(isLost)) return;
      losses += 1;
      gpus.taints = [...gpus.taints, { key: `gpu-lost ${losses}`, kind: "fallen-off", text: lostText }];
    },
    logXid: (xid, options = {}) => report(cardAt(options.gpu), { ...options, xid }),
    onBus: () => cards.filter((card) => !absent.has(card)),
    failed: () => cards.filter((card) => failures.has(card)).length,
    lost(what) {
      deepest = Math.max(deepest, restarts.indexOf(what));
    },
    started(by) {
      const cures = restarts.slice(0, Math.max(deepest, restarts.indexOf(by)) + 1);
      deepest = 0;
      named.clear();
      absent = new Set();
      gpus.taints = gpus.taints.filter((taint) => !isLost(taint));
      for (const [card, failure] of failures) {
        const { curedBy = "cold-cycle" } = failure;
        if (!cards.includes(card) || cures.some((cure) => cure === curedBy)) failures.delete(card);
        else if (fallsOff(failure)) absent.add(card);
        else report(card, failure);
      }
    },
  };
  return gpus;
}
