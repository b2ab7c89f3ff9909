import type { BootOverride, Capability } from "#adapters/power/port.ts";
import type { CheckName } from "#adapters/power/transcript.ts";
import { humanDuration } from "#events";
import { describeOverride, type HardwareFinding, type Subject, shutdownMs } from "../../transcripts/checks.ts";
import { readFlash } from "./readings.ts";
import { isRestorable, restoreOverride, restorePower } from "./restore.ts";

/** How the machine was found, and must be left. */
export interface Found {
  readonly state: "on" | "off";
  /** Absent if the BMC has none. */
  readonly override: BootOverride | undefined;
  readonly can: ReadonlySet<Capability>;
}

export interface WriteTest {
  readonly subject: Subject;
  readonly found: Found;
  readonly offForMs: number;
  /** No further check starts after it has aborted. */
  readonly stop: AbortSignal;
  run(check: CheckName): Promise<HardwareFinding>;
  /** Announces a wait, so that the test does not seem to hang. */
  announce(wait: string): void;
  /** Gives the reason for checks that are not run. */
  skip(checks: readonly CheckName[], why: string): void;
}

const overrideChecks: readonly CheckName[] = ["set-override", "clear-override"];
const powerChecks: readonly CheckName[] = ["graceful-off", "power-on", "force-off", "repeat-off"];
export const writeChecks: readonly CheckName[] = [...overrideChecks, ...powerChecks];

/** The forced power-off follows the start this soon, so that it hits the firmware and no file system. */
const postMs = 5000;

/** What the test has changed, or may have. */
interface Changes {
  override?: BootOverride | undefined;
  power?: boolean;
  /** The state that the BMC was asked for and has not reached. */
  pending?: "on" | "off" | undefined;
}

/** Tests the requests that change the machine, and then restores it. Returns what a person must do where that has failed. */
export async function testWrites(test: WriteTest): Promise<string[]> {
  const { found, offForMs, subject } = test;
  const changes: Changes = {};
  const problems: (string | undefined)[] = [];
  try {
    await testOverride(test, changes);
    // A one-time override stays cleared until the end, so that the machine does not boot from it.
    const staysCleared = found.override?.once && found.state === "off";
    if (changes.override && !staysCleared) {
      problems.push(await restoreOverride(subject, changes.override));
      changes.override = undefined;
    }
    const why = problems.some(Boolean) ? "the boot override could not be restored" : await whyNoPowerTest(test);
    test.skip(powerChecks, why ?? (await testPower(test, changes)));
  } finally {
    if (changes.power) problems.push(await restorePower(subject, found.state, offForMs));
    if (changes.override) problems.push(await restoreOverride(subject, changes.override));
  }
  if (changes.pending !== undefined && changes.pending !== found.state)
    problems.push(
      `The BMC was asked to power the machine ${changes.pending}, and may still do so. Check in a few minutes that the machine is ${found.state}.`,
    );
  return problems.filter((problem) => problem !== undefined);
}

/** Comes first and at a steady power state, so that the machine never boots from the test's override. */
async function testOverride({ found: { override }, run, skip, stop, subject }: WriteTest, changes: Changes): Promise<void> {
  if (!override) return skip(overrideChecks, "the BMC does not offer it");
  if (!isRestorable(subject, override)) return skip(overrideChecks, `Lightsout could not restore ${describeOverride(override)}`);
  if (stop.aborted) return;
  changes.override = override;
  await run("set-override");
  await run("clear-override");
}

async function whyNoPowerTest({ found: { can, override, state }, subject }: WriteTest): Promise<string | undefined> {
  if (!can.has("on") || !can.has("off")) return "the BMC does not offer both a power-on and a forced power-off";
  if (!override?.once) return undefined;
  const isCleared = state === "off" && (await subject.power.bootOverride().catch(() => override)).target === "none";
  return isCleared ? undefined : `the machine would boot from its one-time override, ${override.target}. Clear that and test again`;
}

/** Returns the reason for the checks that it has not run. */
async function testPower({ announce, found, offForMs, run, skip, stop, subject }: WriteTest, changes: Changes): Promise<string> {
  let ended: string | undefined;
  const pause = (ms: number): Promise<void> => subject.clock.sleep(ms, stop).catch(() => undefined);
  const stayOff = (): Promise<void> => {
    if (!stop.aborted) announce(`${humanDuration(offForMs)} with the machine off`);
    return pause(offForMs);
  };
  const passes = async (check: CheckName): Promise<boolean> => {
    if (!stop.aborted) ended ??= (await readFlash({ ...subject, signal: stop }))?.why;
    if (stop.aborted) ended = "the test was interrupted";
    if (ended !== undefined) return false;
    const isFirst = !changes.power;
    changes.power = true;
    if (check === "graceful-off") announce(`up to ${humanDuration(shutdownMs)} for the machine to shut down`);
    const { isPending, result, wasAlready } = await run(check);
    if (wasAlready && isFirst) {
      changes.power = false;
      ended = "somebody else has switched the machine, so it is left as it is";
    }
    const wanted = check === "power-on" ? "on" : "off";
    if (isPending) changes.pending = wanted;
    else if (result === "passed" && changes.pending === wanted) changes.pending = undefined;
    return result === "passed" || wasAlready === true;
  };

  const shutsDown = found.state === "on" && found.can.has("graceful-off");
  if (!shutsDown) skip(["graceful-off"], found.state === "on" ? "the BMC does not offer it" : "no operating system is running");
  const wasShutDown = shutsDown && (await passes("graceful-off"));
  if (wasShutDown) await stayOff();
  if (wasShutDown || found.state === "off") {
    if (!(await passes("power-on"))) return ended ?? "the machine did not power on";
    await pause(postMs);
  }
  if (!(await passes("force-off"))) return ended ?? "the machine did not power off";
  await stayOff();
  await passes("repeat-off");
  if (found.state === "on") await passes("power-on");
  return ended ?? "the test has ended";
}
