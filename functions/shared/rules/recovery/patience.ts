// Computes a silent machine's grace period if `patience` is not configured. The grace period counts from the last sign of life.

/** The properties that decide how long a machine's firmware takes to boot it. Unknown properties are absent. */
export interface BootHardware {
  readonly bios?: string | undefined;
  readonly bmc?: string | undefined;
  /** In bytes, as its Node reports it. */
  readonly memory?: number | undefined;
}

/** A boot that went through the firmware. */
interface ColdBoot {
  readonly tookMs?: number | undefined;
  readonly hardware?: BootHardware;
}

const leastMs = 90_000;
const unmeasuredMs = 5 * 60_000;
/** The time before a boot begins: up to 10 s since the last lease, 10 s until a kernel that has panicked resets, and 10 s for the reset. */
export const beforeBootMs = 30_000;
/**
 * The safety factor for a measured boot time. Boots of one machine differ, and a boot after a crash also replays the journals of its disks.
 */
export const margin = 1.25;
/**
 * The extra grace period for a Node that has announced a shutdown: as long as Lightsout waits for a shutdown that it has requested itself.
 */
export const shutdownMs = 5 * 60_000;

/** No firmware takes longer, unless `bootTime` says so. */
const slowestMs = 20 * 60_000;

/**
 * The duration of the longest of these boots. A boot that took longer than any firmware needs has waited for something else, such as the
 * network, and is ignored. If all boots took that long, the result is the time of the slowest firmware.
 */
export function longestBoot(boots: readonly ColdBoot[], bootTimeMs = 0): number {
  const limitMs = Math.max(slowestMs, 2 * bootTimeMs);
  const times = boots.flatMap(({ tookMs }) => tookMs || []);
  const usual = times.filter((ms) => ms <= limitMs);
  return usual.length === 0 && times.length > 0 ? limitMs : Math.max(0, ...usual);
}

/** The grace period that covers a restart with a cold boot of this length. */
export const patienceFor = (bootMs: number): number => Math.max(leastMs, Math.ceil((beforeBootMs + margin * bootMs) / 1000) * 1000);

/**
 * The grace period in milliseconds that a machine's recent cold boots call for. Boots with other firmware or memory no longer shorten the
 * wait, but a machine that was slow then is not expected to be fast now.
 *
 * @param bootTimeMs the machine's `bootTime`, if that is configured
 */
export function learnPatience(boots: readonly ColdBoot[], now: BootHardware, bootTimeMs = 0): number {
  const longest = (some: readonly ColdBoot[]) => longestBoot(some, bootTimeMs);
  const measured = longest(boots.filter(({ hardware = {} }) => isSameHardware(hardware, now)));
  return measured > 0 ? patienceFor(measured) : Math.max(unmeasuredMs, patienceFor(Math.max(longest(boots), bootTimeMs)));
}

/** Whether the hardware is the same, comparing only the properties that are known on both sides. */
export function isSameHardware(before: BootHardware, now: BootHardware): boolean {
  const agree = (one?: string, other?: string) => one === undefined || other === undefined || one === other;
  // Tolerate 1 %, because the kernel reserves a little more or less memory at each boot. Losing one of 48 modules is a change of 2 %.
  const hasOtherMemory = before.memory && now.memory && Math.abs(before.memory - now.memory) > 0.01 * before.memory;
  return agree(before.bios, now.bios) && agree(before.bmc, now.bmc) && !hasOtherMemory;
}
