import type { BiosSettings, TaskRef } from "#adapters/power/firmware/port.ts";
import { type Act, present, RefusedError, type Step } from "#events";
import { type FirmwareChange, flashName, type Update } from "../../shared/rules/firmware/change.ts";
import { differencesText, notReported, settingDifferences } from "../../shared/rules/firmware/declared.ts";
import { verifyStep } from "../../shared/rules/firmware/journal.ts";
import { actWhenDrained } from "../../shared/steps/drained.ts";
import { restartController } from "../../shared/steps/restart-bmc.ts";
import { type Before, orBackInService } from "../../shared/steps/service.ts";
import { prefixed } from "../../shared/steps/steps.ts";
import { firmwareOf } from "../probes/read.ts";
import { type BmcRequest, stageSettings, upload } from "./acts.ts";
import { requireIdle, validateSettings } from "./change.ts";
import { bootToApply, powerDown, powerUp, type UpdatePorts } from "./power-cycle.ts";
import { appliedProbe, askIfWritten, failed, steadyFor, untilResult, type WaitResult, writtenProbe } from "./waits.ts";

/** How long a restarted BMC must keep answering. Such a BMC may answer once, and then fail again. */
const bmcSteadyMs = 60_000;
/** Some BMCs restart the host as soon as an image is staged. Our shutdown must not race with that. */
const stagedSteadyMs = 10_000;

/** Flashes one image of a drained machine, activates it, and checks the running version. */
export async function applyImage(
  machine: string,
  update: Update,
  change: FirmwareChange,
  runStep: Step,
  ports: UpdatePorts,
): Promise<void> {
  const { activation, image, needsHostOff, to } = update;
  const name = flashName(update);
  const step = prefixed(runStep, `${name}: `);
  const request = await prepare(machine, "update", change.settings, step, ports);
  const difference = async (signal: AbortSignal): Promise<string | undefined> => {
    const running = (await request.firmware.running(signal))[image.component];
    return running === to ? undefined : `the ${update.name} version is ${running ?? notReported}, not ${to}`;
  };
  const endFlash = (title: string): Promise<void> => step.run(title, () => ports.restrictions.flashes.finish(machine, runStep.self.run));

  let down = needsHostOff && (await powerDown(machine, step, ports));
  await send(name, upload(update, request), { isUnchanged: update === change.updates[0], down }, runStep, ports);
  const isWritten = writtenProbe(request, async (signal) => (await difference(signal)) === undefined, ports);
  const staysWritten = steadyFor(stagedSteadyMs, "the BMC has just written the image", isWritten, ports);
  let written = await untilResult({ name: "the BMC has written the image", probe: staysWritten, within: "60m" }, machine, step);
  // If the BMC activates the image by itself, nothing is restarted until the new version runs.
  if (written.isUnseen && activation !== "automatic") written = await askIfWritten(name, request, isWritten, step, ports);
  // A BMC that restarts by itself goes on flashing after its task has ended.
  const hasEnded = !written.isUnseen && (activation !== "automatic" || written.failure !== undefined);
  if (hasEnded) await endFlash("record the end of the flash");
  requireSuccess(machine, written);

  // The guard `firmware` protects this restart like the flash.
  if (activation === "bmc-restart") await step.act("restart the BMC", restartController(machine, ports), { attempts: 1 });
  if (activation === "host-restart") down ??= await powerDown(machine, step, ports);
  if (down) await bootToApply(machine, name, down, step, ports);
  const probe = steadyFor(
    image.component === "bmc" ? bmcSteadyMs : 0,
    "the BMC has been responding for less than a minute",
    appliedProbe(request, difference),
    ports,
  );
  const applied = await untilResult({ name: verifyStep(name), probe, within: "20m" }, machine, runStep);
  if (activation !== "host-restart") await endFlash("record that the BMC is back");
  requireSuccess(machine, applied);
}

/** Sets the BIOS settings that differ now, with one power cycle, and reads them back. */
export async function applySettings(
  machine: string,
  { settings, updates }: FirmwareChange,
  runStep: Step,
  ports: UpdatePorts,
): Promise<void> {
  const name = "BIOS settings";
  const step = prefixed(runStep, `${name}: `);
  const compare = (signal: AbortSignal) => validateSettings(machine, settings, firmwareOf(machine, ports), signal);
  if ((await step.read("compare", compare, { attempts: 10 })).length === 0) return;
  const request = await prepare(machine, "settings", settings, step, ports);
  await send(name, stageSettings(settings, request), { isUnchanged: updates.length === 0 }, runStep, ports);
  // Only some BMCs have a task for settings.
  const isStaged = writtenProbe(request, async () => true, ports);
  requireSuccess(machine, await untilResult({ name: "the BMC has staged them", probe: isStaged, within: "20m" }, machine, step));
  await bootToApply(machine, name, await powerDown(machine, step, ports), step, ports);
  const probe = appliedProbe(request, async (signal) => {
    const { attributes, messages } = await request.firmware.bios(signal);
    const left = settingDifferences(settings, attributes);
    return left.length === 0 ? undefined : [differencesText(left), ...messages].join("; ");
  });
  requireSuccess(machine, await untilResult({ name: verifyStep(name), probe, within: "10m" }, machine, runStep));
}

/** Records the BMC's tasks before a request is sent, so that the request's own task can be identified after a crash. */
async function prepare(
  machine: string,
  kind: BmcRequest["kind"],
  settings: BiosSettings,
  step: Step,
  ports: UpdatePorts,
): Promise<BmcRequest> {
  const firmware = firmwareOf(machine, ports);
  const read = async (signal: AbortSignal): Promise<TaskRef[]> =>
    (await requireIdle(machine, settings, firmware, signal)).tasks.map(({ id, startedAt }) => ({ id, ...present({ startedAt }) }));
  return { machine, firmware, kind, before: await step.read("note the BMC's jobs", read, { attempts: 10 }) };
}

/** Performs the action. If the request is rejected and the run has not changed the machine yet, the machine returns to service. */
async function send(
  name: string,
  act: Act,
  { down, isUnchanged }: { readonly isUnchanged: boolean; readonly down?: Before | false | undefined },
  step: Step,
  ports: UpdatePorts,
): Promise<void> {
  const perform = (): Promise<unknown> => actWhenDrained(name, act, step, ports);
  const orBackOn = async (error: unknown): Promise<never> => {
    if (down && error instanceof RefusedError && error.code !== "LO_GUARD")
      await powerUp(act.machine, down, prefixed(step, "not updated: "), ports);
    throw error;
  };
  await (isUnchanged ? orBackInService(act.machine, step, ports, () => perform().catch(orBackOn)) : perform());
}

function requireSuccess(machine: string, { failure }: WaitResult): void {
  if (failure !== undefined) throw failed(machine, failure);
}
