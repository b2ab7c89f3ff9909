import { type EventStore, machineRecord, noteDisproved, powerRecord } from "#events";
import type { Calibration, EarlyVerdict, SignalRecord } from "../rules/recovery/evidence.ts";
import { readBoots, readFirmware } from "./boots.ts";
import { fenceRecord } from "./fences.ts";

/** What this instance has seen of a machine since its lease became late. */
export interface Suspect {
  /** `undefined` while the evidence justifies no early recovery. */
  verdict(): EarlyVerdict | undefined;
  /** How soon there is a verdict if nothing changes; `undefined` if none is expected. */
  dueInMs(): number | undefined;
  /** Whether the boot signal has changed, which means that the machine has restarted. */
  hasRestarted(): boolean;
  /** Reads the BMC once more, and returns the verdict after that. */
  recheck(signal: AbortSignal): Promise<EarlyVerdict | undefined>;
}

/** What a drill has measured in a reboot that took `rebootMs`, or why it has measured nothing. */
export type Measured = (Pick<Calibration, "signal" | "delayMs" | "firmware"> & { readonly rebootMs: number }) | { readonly whyNot: string };

/** The evidence about silent machines. Observations stay in memory, so an instance that takes over a run relies on its own observations. */
export interface FailoverEvidence {
  /** The machines whose lease is late while others are renewed. */
  readonly late: Set<string>;
  /** The machines in `late` that are being probed. */
  readonly suspects: Map<string, Suspect>;
  of(machine: string): Promise<SignalRecord>;
  change(machine: string, next: (now: SignalRecord) => SignalRecord | undefined): Promise<void>;
  /** Discards the calibration and distrusts the BMC of a machine that kept running after its BMC had reported Off. */
  disprove(machine: string): Promise<void>;
  /** Replaces what earlier drills have learned. The BMC has just followed a power cycle, so it is trusted again. */
  calibrate(machine: string, measured: Measured, memory: number | undefined): Promise<void>;
}

export const signalRecord = machineRecord<SignalRecord>("seen", "boot-signal.");

/** An earlier restart that took less than this share of the drill's reboot has skipped the firmware, as a kexec does. */
const kexecShare = 0.9;

export function createEvidence(store: EventStore): FailoverEvidence {
  const change: FailoverEvidence["change"] = async (machine, next) =>
    void (await signalRecord.change(store, machine, (now = {}) => next(now)));
  return {
    late: new Set(),
    suspects: new Map(),
    of: async (machine) => (await signalRecord.get(store, machine)) ?? {},
    change,
    async disprove(machine) {
      await noteDisproved(store, machine, true);
      await change(machine, () => ({ isDisproved: true }));
      await fenceRecord.change(store, machine, (known) => known && null);
    },
    async calibrate(machine, measured, memory) {
      await powerRecord.change(store, machine, ({ disproved, ...trusted } = { machine }) => disproved && trusted);
      if ("whyNot" in measured) return await change(machine, () => measured);
      const { rebootMs, ...found } = measured;
      const [boots, firmware] = await Promise.all([readBoots(store, machine), readFirmware(store, machine)]);
      const kexecs = boots.flatMap(({ cold, tookMs = 0 }) => (!cold && tookMs < kexecShare * rebootMs ? tookMs : []));
      await change(machine, () => ({ calibration: { ...found, kexecMs: Math.max(0, ...kexecs), hardware: { ...firmware, memory } } }));
    },
  };
}
