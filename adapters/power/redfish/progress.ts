import { type Clock, dayMs } from "#events";
import type { Life } from "../driver.ts";
import { type Fields, text, timeOf } from "../fields.ts";
import type { Quirks } from "./vendors.ts";

/**
 * How far a start has come. `post`: the firmware works. `post-complete`: it has done its part, and many BMCs never report more. `setup`: a
 * person has opened its menu. `ended`: the operating system runs, or the machine is off.
 */
type Phase = "post" | "post-complete" | "setup" | "ended";

/** The state that the BMC reports, and its phase. `OSBootStarted` has none: without an agent in the operating system it is the last. */
export function stageOf(system: Fields, { post }: Quirks): { readonly raw: string | undefined; readonly phase: Phase | undefined } {
  const standard = text(system, "BootProgress", "LastState");
  if (standard === "OSRunning") return { raw: standard, phase: "ended" };
  if (standard === "SetupEntered") return { raw: standard, phase: "setup" };
  if (standard === "SystemHardwareInitializationComplete") return { raw: standard, phase: "post-complete" };
  if (standard !== undefined && !["None", "OEM", "OSBootStarted"].includes(standard)) return { raw: standard, phase: "post" };
  const own = post && text(system, ...post.path);
  if (post === undefined || own === undefined) return { raw: standard, phase: undefined };
  const phases: readonly Phase[] = ["post", "post-complete", "ended", "setup"];
  return { raw: own, phase: phases[[post.running, post.complete, post.ended, post.setup].findIndex((states) => states?.includes(own))] };
}

/** Training the memory of a large machine keeps it in one state for many minutes. */
const leastRestMs = 15 * 60_000;
const setupRestMs = dayMs;

/** Tells a machine that is in its firmware from one whose BMC rests in a state of the firmware. */
export interface Progress {
  /** Call this with every reading of the system. */
  saw(system: Fields, quirks: Quirks): void;
  /**
   * `undefined` if the BMC does not report it.
   *
   * @param bmcTime reads the BMC's clock, by which its times are judged
   */
  isBooting(system: Fields, quirks: Quirks, bmcTime: () => Promise<number | undefined>): Promise<boolean | undefined>;
  close(): void;
}

/** The state that the BMC has reported since `since`. Times are on the monotonic clock. */
interface Standing {
  readonly mark: string;
  readonly since: number;
  /** It was seen to begin. Otherwise it may be much older than `since`. */
  readonly hasMoved: boolean;
  lastSeen: number;
  /** The operating system has answered meanwhile. */
  isResting: boolean;
}

/** @param bootMs how long a start of this machine may take */
export function createProgress(options: { clock: Clock; life: Life | undefined; bootMs: number | undefined }): Progress {
  const { clock, life, bootMs = 0 } = options;
  const closing = new AbortController();
  let standing: Standing | undefined;
  let isAsking = false;
  const restMsOf = (phase: Phase | undefined): number => (phase === "setup" ? setupRestMs : Math.max(leastRestMs, 1.5 * bootMs));

  /** Nothing waits for this: a machine in its firmware takes seconds not to answer. */
  const askOs = (about: Standing): void => {
    if (!life || isAsking) return;
    isAsking = true;
    life(closing.signal)
      .then((sign) => {
        about.isResting ||= sign?.answered === true;
      })
      .catch(() => undefined)
      .finally(() => {
        isAsking = false;
      });
  };

  return {
    saw(system, quirks) {
      const { raw, phase } = stageOf(system, quirks);
      const times = [text(system, "LastResetTime"), text(system, "BootProgress", "LastStateTime")];
      const mark = [raw, text(system, "BootProgress", "OemLastState"), text(system, "PowerState"), ...times].join();
      const now = clock.mono();
      // After a long gap, the machine may have gone through any number of starts.
      const before = standing && now - standing.lastSeen < leastRestMs ? standing : undefined;
      standing = before?.mark === mark ? before : { mark, since: now, hasMoved: before !== undefined, lastSeen: now, isResting: false };
      standing.lastSeen = now;
      const isInFirmware = phase !== undefined && phase !== "ended" && text(system, "PowerState") !== "Off";
      if (isInFirmware && !standing.isResting && now - standing.since < restMsOf(phase)) askOs(standing);
    },
    async isBooting(system, quirks, bmcTime) {
      const { phase } = stageOf(system, quirks);
      if (phase === undefined) return undefined;
      if (phase === "ended" || text(system, "PowerState") === "Off" || !standing || standing.isResting) return false;
      const restMs = restMsOf(phase);
      if (clock.mono() - standing.since >= restMs) return false;
      if (standing.hasMoved) return true;
      const stamps = [timeOf(system, "BootProgress", "LastStateTime"), timeOf(system, "LastResetTime")].filter((one) => one !== undefined);
      // A reset from the operating system does not change LastResetTime on every BMC, and nobody stays in a menu by accident.
      if (phase === "setup" && timeOf(system, "BootProgress", "LastStateTime") === undefined) return true;
      if (stamps.length === 0) return phase === "post";
      return ((await bmcTime()) ?? clock.now()) - Math.max(...stamps) < restMs;
    },
    close: () => closing.abort(),
  };
}
