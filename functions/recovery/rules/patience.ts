// How long a silent machine gets to come back by itself, if `patience` is not written. It counts from the last sign of life.

/** What decides how long a machine's firmware takes to start it. What is unknown is absent. */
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
/** Before a restart begins: up to 10 s since the last lease, 10 s until a kernel that has panicked resets, and 10 s for the reset. */
export const beforeBootMs = 30_000;
/** Boots of one machine differ, and one after a crash also replays the journals of its disks. */
export const margin = 1.25;
/** What a Node that has announced a shutdown gets on top: as long as Lightsout waits for a shutdown that it has ordered. */
export const shutdownMs = 5 * 60_000;

/** No firmware takes longer, unless `bootTime` says so. */
const slowestMs = 20 * 60_000;

/**
 * The longest of these boots. One that took longer than firmware does has waited for something else, such as its network. It counts only if
 * all are like that, and then as the slowest firmware.
 */
export function longestBoot(boots: readonly ColdBoot[], bootTimeMs = 0): number {
  const limitMs = Math.max(slowestMs, 2 * bootTimeMs);
  const times = boots.flatMap(({ tookMs }) => tookMs || []);
  const usual = times.filter((ms) => ms <= limitMs);
  return usual.length === 0 && times.length > 0 ? limitMs : Math.max(0, ...usual);
}

/** The patience that covers a restart with a cold boot of this length. */
export const patienceFor = (bootMs: number): number => Math.max(leastMs, Math.ceil((beforeBootMs + margin * bootMs) / 1000) * 1000);

/**
 * The patience in milliseconds that a machine's recent cold boots call for. Boots with other firmware or memory no longer shorten the wait,
 * but a machine that was slow then is not expected to be fast now.
 *
 * @param bootTimeMs the machine's `bootTime`, if that is written
 */
export function learnPatience(boots: readonly ColdBoot[], now: BootHardware, bootTimeMs = 0): number {
  const longest = (some: readonly ColdBoot[]) => longestBoot(some, bootTimeMs);
  const measured = longest(boots.filter(({ hardware = {} }) => isSameHardware(hardware, now)));
  return measured > 0 ? patienceFor(measured) : Math.max(unmeasuredMs, patienceFor(Math.max(longest(boots), bootTimeMs)));
}

/** Whether nothing that is known of both differs. */
export function isSameHardware(before: BootHardware, now: BootHardware): boolean {
  const agree = (one?: string, other?: string) => one === undefined || other === undefined || one === other;
  // The kernel reserves a little more or less at each boot. One module of 48 is 2 %.
  const hasOtherMemory = before.memory && now.memory && Math.abs(before.memory - now.memory) > 0.01 * before.memory;
  return agree(before.bios, now.bios) && agree(before.bmc, now.bmc) && !hasOtherMemory;
}
