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
import type { BootHardware } from "../rules/recovery/patience.ts";

/** One start of a machine's operating system. */
export interface Boot {
  /** When its Node became Ready, in milliseconds since the epoch. */
  readonly at: number;
  /**
   * The time from the power-on, or else from the machine's last sign of life, until the Node was Ready. Absent if that was not observed.
   */
  readonly tookMs?: number | undefined;
  /** Lightsout powered the machine on, so the time includes the firmware's startup. Any other boot may have been a kexec. */
  readonly cold: boolean;
  readonly bootId?: string | undefined;
  /** The run that started or restarted the machine. */
  readonly run?: string | undefined;
  readonly hardware?: BootHardware;
}

const bootsRecord = machineRecord<readonly Boot[]>("seen", "boots.");

/**
 * How many of the newest boots are kept. The newest cold boots are kept in addition, so that a series of restarts does not displace them.
 */
const kept = { all: 10, cold: 5 };

/** The most recent cold boots, which show how long the machine currently takes to boot. */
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
 * Records a boot. Every Lightsout instance sees the boot and calls this. Their clocks may differ, so the longest duration is kept.
 *
 * @param memory the memory that the Node reported before this boot, and that it reports now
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
    // Fill in the hardware details that were unknown at earlier boots. They have been read since, and they can only change with a boot.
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

/**
 * Adds the cold boot that the drill measured if no Lightsout instance recorded it, for example because the drill is older than this record.
 */
function withDrill(boots: readonly Boot[], drill: Drill | undefined): readonly Boot[] {
  if (!drill || drill.withoutCluster) return boots;
  const at = Date.parse(drill.at);
  if (boots.some((boot) => boot.cold && (boot.run === drill.run || boot.at > at))) return boots;
  const others = boots.filter(({ run }) => run !== drill.run);
  return [...others, { at, tookMs: drill.bootMs, cold: true, run: drill.run }].toSorted((a, b) => a.at - b.at);
}
