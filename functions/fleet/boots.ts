import {
  type BucketCopy,
  createSettings,
  type Drill,
  type EventStore,
  type HardwareSeen,
  hardwareRecord,
  machineRecord,
  type PowerSeen,
  powerRecord,
} from "#events";
import type { BootHardware } from "../recovery/rules/patience.ts";

/** One start of a machine's operating system. */
export interface Boot {
  /** When its Node became Ready, in milliseconds since the epoch. */
  readonly at: number;
  /** From power on, or else from its last sign of life, until Ready. Absent if that was not seen. */
  readonly tookMs?: number | undefined;
  /** Lightsout switched it on, so the time includes its firmware. Any other boot may have been a kexec. */
  readonly cold: boolean;
  readonly bootId?: string | undefined;
  /** The run that started or restarted it. */
  readonly run?: string | undefined;
  readonly hardware?: BootHardware;
}

const bootsRecord = machineRecord<readonly Boot[]>("seen", "boots.");

/** The newest boots are kept, and besides the newest cold ones, so that a series of restarts does not displace those. */
const kept = { all: 10, cold: 5 };

/** The cold boots that say how long the machine needs now. */
export const recentColdBoots = (boots: readonly Boot[]): readonly Boot[] => boots.filter(({ cold }) => cold).slice(-kept.cold);

/** A machine's recent boots, the newest last. */
export const bootsIn = (seen: BucketCopy<"seen"> | undefined, machine: string, drill: Drill | undefined): readonly Boot[] =>
  withDrill((seen && bootsRecord.in(seen, machine)) ?? [], drill);

/** Like `bootsIn`, from the store or the fleet picture. */
export const readBoots = async (store: EventStore, machine: string): Promise<readonly Boot[]> =>
  withDrill((await bootsRecord.get(store, machine)) ?? [], await createSettings(store).drill(machine));

const firmwareOf = (hardware: HardwareSeen | undefined, power: PowerSeen | undefined): BootHardware => ({
  bios: hardware?.firmware.bios,
  bmc: power?.bmc?.identity.firmware,
});

/** The versions of a machine's firmware as they were last read. */
export const firmwareIn = (seen: BucketCopy<"seen"> | undefined, machine: string): BootHardware =>
  firmwareOf(seen && hardwareRecord.in(seen, machine), seen && powerRecord.in(seen, machine));

/** Like `firmwareIn`, from the store. */
export const readFirmware = async (store: EventStore, machine: string): Promise<BootHardware> =>
  firmwareOf(...(await Promise.all([hardwareRecord.get(store, machine), powerRecord.get(store, machine)])));

/**
 * Adds a boot. Every worker sees it and calls this; their clocks may differ, so the longest time counts.
 *
 * @param memory what its Node reported before this boot, and reports now
 */
export async function noteBoot(
  store: EventStore,
  machine: string,
  boot: Omit<Boot, "hardware">,
  memory: { readonly before: number | undefined; readonly now: number | undefined },
): Promise<void> {
  const [firmware, drill] = await Promise.all([readFirmware(store, machine), createSettings(store).drill(machine)]);
  const added: Boot = { ...boot, hardware: { ...firmware, memory: memory.now } };
  await bootsRecord.change(store, machine, (stored = []) => {
    const known = stored.find(({ bootId }) => bootId === boot.bootId);
    if (known) return isBetter(added, known) ? stored.map((one) => (one === known ? added : one)) : undefined;
    // What was not known at an earlier boot has been read since, and a change of it comes with a boot.
    const earlier = withDrill(stored, drill?.run === boot.run ? undefined : drill).map((one) => ({
      ...one,
      hardware: { ...firmware, memory: memory.before, ...one.hardware },
    }));
    const all = [...earlier, added];
    const cold = recentColdBoots(all);
    return all.filter((one, index) => index >= all.length - kept.all || cold.includes(one));
  });
}

const isBetter = (boot: Boot, known: Boot): boolean => (boot.cold === known.cold ? (boot.tookMs ?? 0) > (known.tookMs ?? 0) : boot.cold);

/** A drill has measured a cold boot, also if no worker saw it, as before this record existed. */
function withDrill(boots: readonly Boot[], drill: Drill | undefined): readonly Boot[] {
  if (!drill || drill.withoutCluster) return boots;
  const at = Date.parse(drill.at);
  if (boots.some((boot) => boot.cold && (boot.run === drill.run || boot.at > at))) return boots;
  const others = boots.filter(({ run }) => run !== drill.run);
  return [...others, { at, tookMs: drill.bootMs, cold: true, run: drill.run }].toSorted((a, b) => a.at - b.at);
}
