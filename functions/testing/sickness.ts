import type { LogEntry } from "#adapters/power/port.ts";
import type { PartKind } from "#events";
import type { Timeline } from "./timeline.ts";

/** What can end a sickness, from the weakest to the strongest. `restart` restarts the failed service, and `hands` is manual work. */
const cures = ["restart", "reboot", "power-cycle", "hands"] as const;
export type Cure = (typeof cures)[number];

/** Each sickness, with the weakest cure that usually ends it. */
const usualCures = {
  /** Talos answers, and says that the kubelet does not run. The Node becomes Unknown. */
  "dead-kubelet": "restart",
  /** The Node is not Ready, and its pods cannot end. */
  "hung-runtime": "reboot",
  /** Like a hung runtime. The kernel logs I/O errors, the BMC shows a failed drive, and the machine does not start again. */
  "dead-disk": "hands",
  /** The Node stays Ready, with DiskPressure and its taint. */
  "full-disk": "hands",
  /** The Node is not Ready for the first two fifths of every period. */
  flapping: "reboot",
  /** The machine restarts by itself, now and after every period. */
  "keeps-restarting": "hands",
  /** GPUs are neither on the bus nor offered, and the kernel logs nothing. */
  "missing-gpus": "power-cycle",
  /** The service of an extension has failed. If it is NVIDIA's, the GPUs are on the bus and not offered. */
  "failed-extension": "restart",
  /** The Node is Ready, and keeps a taint that a DaemonSet should have removed. */
  "startup-taint": "reboot",
  /** The machine restarts, and Talos stays in the stage `booting` without a kubelet, because no time server answers. */
  "waits-for-time": "hands",
  /** The Node is Ready at another address. Nothing answers at the address in the inventory. */
  "new-address": "hands",
  /** The BMC shows and logs a failed part. The machine serves. */
  "failed-part": "hands",
  /** The next reboot or shutdown stops the kubelet and never ends. Talos goes on answering. */
  "hangs-at-shutdown": "power-cycle",
  /** The machine hangs after a kexec, but boots normally through its firmware. */
  "hangs-in-kexec": "hands",
} as const satisfies Record<string, Cure>;
export type SicknessKind = keyof typeof usualCures;

export interface SicknessOptions {
  /** The weakest cure that ends it. The default depends on the kind. */
  readonly curedBy?: Cure;
  /** The sickness begins at the machine's next boot instead of now. */
  readonly atNextStart?: boolean;
  /** The period of `flapping` (default 10 minutes) and `keeps-restarting` (default 20). */
  readonly everyMs?: number;
  /** For `missing-gpus`: how many GPUs are missing. Default: all. */
  readonly count?: number;
  /** For `failed-extension`. Default `ext-nvidia-persistenced`. */
  readonly service?: string;
  /** For `startup-taint`. Default `node.cilium.io/agent-not-ready`. */
  readonly taint?: string;
  /** For `new-address`. Default `10.0.20.77`. */
  readonly address?: string;
  /** For `failed-part`. Default `supply`. */
  readonly part?: PartKind;
}

/** A sickness that a machine has now. */
export interface Sickness extends Required<Omit<SicknessOptions, "atNextStart">> {
  readonly kind: SicknessKind;
  /** When the sickness began, on the monotonic clock. */
  readonly since: number;
}

/**
 * The sicknesses of a simulated machine. Each lasts until something happens that is at least as strong as its cure.
 * @example
 * world.machine("worker-01").sickness.begin("dead-kubelet", { curedBy: "reboot" });
 */
export interface FakeSickness {
  begin(kind: SicknessKind, options?: SicknessOptions): void;
  of(kind: SicknessKind): Sickness | undefined;
  all(): readonly Sickness[];
  /** Simulates an operator who fixes this sickness, or all sicknesses. After a hardware fix, the machine restarts if it was on. */
  mend(kind?: SicknessKind): void;
  /** Called when Talos has restarted this service. */
  restarted(service: string): void;
}

/** What sicknesses do to the machine that has them. */
interface Body {
  readonly timeline: Timeline;
  machine(): {
    readonly bmc: { readonly log: LogEntry[] };
    readonly facts: { readonly gpus: number };
    readonly node: { readonly taints: Record<string, string> };
  };
  /** Makes a change after the machine has recorded its state. */
  change(work: () => void): void;
  /** Restarts the machine through its firmware, if it is on. */
  restart(): void;
  /** Writes a message to the kernel log. */
  log(message: string): void;
}

const diskPressure = "node.kubernetes.io/disk-pressure";
const taintOf = ({ kind, taint }: Sickness): string | undefined =>
  kind === "startup-taint" ? taint : kind === "full-disk" ? diskPressure : undefined;
const mendedAtTheMachine: readonly SicknessKind[] = ["dead-disk", "missing-gpus", "hangs-at-shutdown"];
const partEvents: Readonly<Record<PartKind, string>> = {
  supply: "Power supply 2 failed.",
  fan: "Fan 2 RPM is less than the lower critical threshold.",
  memory: "Multi-bit memory errors detected on a memory device at location(s) DIMM_B1.",
  drive: "Fault detected on drive 0 in disk drive bay 1.",
};

/** Creates the sicknesses of one machine. The machine calls `started` at each boot, with the cure that this kind of boot amounts to. */
export function createFakeSickness(body: Body): FakeSickness & { started(by: Cure): void } {
  const { timeline } = body;
  let present: readonly Sickness[] = [];
  let waiting: (() => void)[] = [];

  const keepRestarting = (sickness: Sickness) => {
    if (!present.includes(sickness)) return;
    body.restart();
    timeline.after(sickness.everyMs, () => keepRestarting(sickness));
  };
  const add = (kind: SicknessKind, options: SicknessOptions) => {
    const { bmc, facts, node } = body.machine();
    end((other) => other.kind === kind);
    const sickness: Sickness = {
      kind,
      since: timeline.now(),
      curedBy: options.curedBy ?? usualCures[kind],
      everyMs: options.everyMs ?? (kind === "flapping" ? 600_000 : 1_200_000),
      count: options.count ?? facts.gpus,
      service: kind === "dead-kubelet" ? "kubelet" : (options.service ?? "ext-nvidia-persistenced"),
      taint: options.taint ?? "node.cilium.io/agent-not-ready",
      address: options.address ?? "10.0.20.77",
      part: kind === "dead-disk" ? "drive" : (options.part ?? "supply"),
    };
    present = [...present, sickness];
    const taint = taintOf(sickness);
    if (taint !== undefined) node.taints[taint] = ":NoSchedule";
    if (kind === "dead-disk" || kind === "failed-part")
      bmc.log.push({ at: new Date(timeline.date()).toISOString(), severity: "critical", message: partEvents[sickness.part] });
    if (kind === "dead-disk") {
      body.log("I/O error, dev nvme0n1, sector 2459648 op 0x1:(WRITE) flags 0x9800 phys_seg 1 prio class 0");
      body.log("XFS (nvme0n1p6): Filesystem has been shut down due to log error (0x2).");
    }
    if (kind === "keeps-restarting") timeline.after(0, () => keepRestarting(sickness));
  };
  const end = (ends: (sickness: Sickness) => boolean): readonly Sickness[] => {
    const ended = present.filter(ends);
    present = present.filter((sickness) => !ended.includes(sickness));
    for (const taint of ended.flatMap((sickness) => taintOf(sickness) ?? [])) delete body.machine().node.taints[taint];
    return ended;
  };

  return {
    begin: (kind, options = {}) =>
      body.change(() => {
        if (options.atNextStart || kind === "waits-for-time") waiting.push(() => add(kind, options));
        else add(kind, options);
        if (kind === "waits-for-time" && !options.atNextStart) body.restart();
      }),
    of: (kind) => (present.length === 0 ? undefined : present.find((sickness) => sickness.kind === kind)),
    all() {
      timeline.catchUp();
      return present;
    },
    mend: (kind) =>
      body.change(() => {
        if (kind === undefined) waiting = [];
        const ended = end((sickness) => kind === undefined || sickness.kind === kind);
        if (ended.some((sickness) => mendedAtTheMachine.includes(sickness.kind))) body.restart();
      }),
    restarted: (service) =>
      body.change(() => {
        const isService = ({ kind }: Sickness) => kind === "dead-kubelet" || kind === "failed-extension";
        end((sickness) => sickness.curedBy === "restart" && service === (isService(sickness) ? sickness.service : "kubelet"));
      }),
    started(by) {
      end(({ curedBy }) => cures.indexOf(curedBy) <= cures.indexOf(by));
      for (const begin of waiting.splice(0)) begin();
    },
  };
}
