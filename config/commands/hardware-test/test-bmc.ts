import type { EventEmitter } from "node:events";
import { Failure } from "#adapters/cli/mod.ts";
import type { BmcTestOptions, BmcTestResult, CheckLine } from "#adapters/cli/test-bmc-hooks.ts";
import type { DrivenMachine, PowerDriver } from "#adapters/power/driver.ts";
import { drivers } from "#adapters/power/drivers.ts";
import type { BmcIdentity } from "#adapters/power/port.ts";
import { noPins } from "#adapters/power/tls.ts";
import type { CheckName } from "#adapters/power/transcript.ts";
import { type Clock, explain, milliseconds, systemClock } from "#events";
import type { Environment } from "../../schema/secret.ts";
import { anonymise } from "../../transcripts/anonymise/anonymise.ts";
import { type HardwareFinding, identifiersOf, notTried, readChecks, type Subject } from "../../transcripts/checks.ts";
import { createRecorder } from "../../transcripts/recorder.ts";
import { findBmc } from "./connect.ts";
import { requireConsent } from "./consent.ts";
import { readFlash } from "./readings.ts";
import { type Found, testWrites, writeChecks } from "./writes.ts";

/** What the test takes from its process. */
export interface Surroundings {
  readonly env: Environment;
  readonly clock?: Clock;
  /** Emits the signals that interrupt the test. */
  readonly signals?: EventEmitter;
}

const interrupted = "the test was interrupted";
const endingSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** Errors of the first reading that the person can correct. They say nothing about the BMC, so they end the test without a transcript. */
const firstHints: Readonly<Record<string, string>> = {
  LO_BMC_AUTH: "Check the user name and the password. Repeated failures can lock the account",
  LO_BMC_IDENTITY: "Select one system with --system <id>",
};

/** Tests one BMC by its address. Throws only before anything was changed, if there is nothing to report. */
export async function testBmc(
  asked: BmcTestOptions,
  { clock = systemClock, env, signals = process }: Surroundings,
): Promise<BmcTestResult> {
  const bmc = await findBmc(asked, env);
  const driver: PowerDriver = drivers[bmc.kind];
  const recorder = createRecorder(clock);
  const opened = driver.open({ clock, pins: noPins, tap: () => recorder });
  const stop = new AbortController();
  const checks: CheckLine[] = [];

  const report = (check: CheckName, { result, seen: text }: HardwareFinding): void => {
    // A driver's errors start with the machine's name, which is only the address here.
    const seen = text.startsWith(`${bmc.address}: `) ? text.slice(bmc.address.length + 2) : text;
    checks.push({ check, result, seen });
    asked.onCheck({ check, result, seen });
  };
  const run = async (check: CheckName, subject: Subject): Promise<HardwareFinding> => {
    const finding = await recorder.check(check, subject);
    if (!subject.signal?.aborted) report(check, finding);
    return finding;
  };
  const skip = (some: readonly CheckName[], why: string): void => {
    for (const check of some) if (!checks.some((line) => line.check === check)) report(check, notTried(why));
  };
  /** Logs in, and out again: BMCs have few sessions. Signals are caught only meanwhile, so that they still end a prompt. */
  const connected = async <Result>(expected: Partial<DrivenMachine>, work: (subject: Subject) => Promise<Result>): Promise<Result> => {
    const power = recorder.watch(opened.create({ name: bmc.address, macs: [], ...expected }, bmc));
    const interrupt = (): void => {
      asked.warn("Interrupted. Finishing the current request and restoring the machine; this can take a few minutes.");
      stop.abort();
    };
    for (const name of endingSignals) signals.on(name, interrupt);
    try {
      return await work({ power, clock });
    } finally {
      await power.close();
      for (const name of endingSignals) signals.off(name, interrupt);
    }
  };

  const readAll = async (subject: Subject): Promise<Readiness | string> => {
    const reading = { ...subject, signal: stop.signal };
    for (const check of readChecks) {
      if (stop.signal.aborted) break;
      const { error } = await run(check, reading);
      if (check !== "identity" || error === undefined || stop.signal.aborted) continue;
      const hasAnswered = recorder.recorded().traffic.some(({ answer }) => answer);
      const hint =
        firstHints[error] ?? (hasAnswered ? undefined : "Check the account and the network, or choose another protocol with --kind");
      if (hint !== undefined) throw new Failure("failed", "The BMC could not be tested", { code: error, hint });
    }
    return asked.readOnly ? "--read-only" : readReadiness(reading);
  };
  const write = async (subject: Subject, shown: Found): Promise<readonly string[] | string> => {
    // The question may have been open for long.
    const now = await readReadiness({ ...subject, signal: stop.signal });
    if (typeof now === "string") return now;
    if (now.found.state !== shown.state) return `the machine is ${now.found.state} now`;
    const offForMs = milliseconds(driver.offFor ?? "10s");
    const announce = (wait: string): void => asked.say(`  waiting    ${wait}`);
    return testWrites({ subject, found: now.found, offForMs, stop: stop.signal, announce, skip, run: (check) => run(check, subject) });
  };
  /** Returns what could not be restored, or why nothing was changed. */
  const test = async (): Promise<readonly string[] | string> => {
    const ready = await connected({}, readAll);
    if (typeof ready === "string") return ready;
    if (stop.signal.aborted) return interrupted;
    await requireConsent(asked, bmc.address, ready.identity, ready.found.state);
    // From here on the driver refuses a BMC that reports another machine than the one that was shown.
    return connected(identifiersOf(ready.identity), (subject) => write(subject, ready.found));
  };

  const ended = await test().finally(() => opened.close?.());
  const isInterrupted = stop.signal.aborted;
  const refusal = typeof ended === "string" ? ended : undefined;
  skip([...readChecks, ...writeChecks], isInterrupted ? interrupted : (refusal ?? "the test has ended"));
  return {
    checks,
    isInterrupted,
    ...(!asked.readOnly && !isInterrupted && refusal !== undefined && { refusal }),
    ...(typeof ended !== "string" && { notRestored: ended }),
    ...transcriptOf(() => anonymise(recorder.recorded(), { source: "test-bmc", bmc, simulator: asked.simulator })),
  };
}

interface Readiness {
  readonly identity: BmcIdentity;
  readonly found: Found;
}

/** Reads what the test must restore. Returns the reason instead if the machine must not be switched. */
async function readReadiness(subject: Subject): Promise<Readiness | string> {
  const { power, signal } = subject;
  try {
    const [identity, can, { raw, state, suspended }] = [
      await power.identity(signal),
      await power.capabilities(signal),
      await power.state(signal),
    ];
    const flash = await readFlash(subject);
    if (flash) return flash.why;
    if (state === "unknown" || suspended) return `the machine is neither running nor off: ${raw}`;
    // Without the override, the test could boot the machine from one that somebody has set.
    const override = can.has("boot-once") ? await power.bootOverride(signal) : undefined;
    return { identity, found: { state, can, override } };
  } catch (error) {
    return `the BMC cannot be read: ${explain(error)}`;
  }
}

/** The results are reported even if there can be no transcript. */
function transcriptOf(make: () => NonNullable<BmcTestResult["transcript"]>): Pick<BmcTestResult, "transcript" | "withheld"> {
  try {
    return { transcript: make() };
  } catch (error) {
    return { withheld: explain(error) };
  }
}
