import {
  createRecords,
  createSettings,
  type Drill,
  type EventStore,
  encodeToken,
  type HardwareSeen,
  hardwareKey,
  type PowerSeen,
  powerKey,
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

/** The key of a machine's boots in the bucket `seen`. */
const bootsKey = (machine: string): string => `boots.${encodeToken(machine)}`;

/** The newest boots are kept, and besides the newest cold ones, so that a series of restarts does not displace those. */
const kept = { all: 10, cold: 5 };

/** The cold boots that say how long the machine needs now. */
export const recentColdBoots = (boots: readonly Boot[]): readonly Boot[] => boots.filter(({ cold }) => cold).slice(-kept.cold);

/** Records of the store by key, as the fleet picture has them. */
type Seen = Pick<ReadonlyMap<string, { readonly value: unknown } | undefined>, "get">;

const read = async ({ kv }: EventStore, keys: readonly string[]): Promise<Seen> =>
  new Map(await Promise.all(keys.map(async (key) => [key, await kv.get("seen", key)] as const)));

/** A machine's recent boots, the newest last. */
export const bootsIn = (seen: Seen, machine: string, drill: Drill | undefined): readonly Boot[] =>
  withDrill((seen.get(bootsKey(machine))?.value ?? []) as readonly Boot[], drill);

/** Like `bootsIn`, from the store or the fleet picture. */
export const readBoots = async (store: EventStore, machine: string): Promise<readonly Boot[]> =>
  bootsIn(await read(store, [bootsKey(machine)]), machine, await createSettings(store).drill(machine));

/** The versions of a machine's firmware as they were last read. */
export const firmwareIn = (seen: Seen, machine: string): BootHardware => ({
  bios: (seen.get(hardwareKey(machine))?.value as HardwareSeen | undefined)?.firmware.bios,
  bmc: (seen.get(powerKey(machine))?.value as PowerSeen | undefined)?.bmc?.identity.firmware,
});

/** Like `firmwareIn`, from the store. */
export const readFirmware = async (store: EventStore, machine: string): Promise<BootHardware> =>
  firmwareIn(await read(store, [hardwareKey(machine), powerKey(machine)]), machine);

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
  await createRecords<readonly Boot[]>(store.kv, "seen").change(bootsKey(machine), (stored = []) => {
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
