import type { BootSignals } from "#adapters/power/port.ts";
import { type Act, answerOrReason, type Entry, milliseconds, type PastAct, type Step } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import type { Measured } from "../../../shared/fleet/loss-evidence.ts";
import { bootTimeout } from "../../../shared/probes/lost.ts";
import { manualRebootStep } from "../../../shared/rules/journals.ts";
import { actWhenDrained } from "../../../shared/steps/drained.ts";
import { nodeIfReachable } from "../../../shared/steps/restarted.ts";
import { noteBefore, proveReturned } from "../../../shared/steps/service.ts";
import { prefixed } from "../../../shared/steps/steps.ts";
import { rebootThroughFirmware } from "../../../shared/steps/talos-role.ts";
import { chooseSignal, type Sample, whyNoSignal } from "../../rules/drill/calibration.ts";

const prefix = "calibrate: ";
/** How long an operator has to begin the reboot. */
const manualMs = 15 * 60_000;
/** A slower reading of the log would leave gaps between the samples of the other signals. */
const slowLogMs = 15_000;

/** Reboots a drained machine from its operating system, and stores which boot signal changed. The drill also passes if none did. */
export async function calibrate(machine: string, isManual: boolean, step: Step, ports: Ports): Promise<void> {
  const { evidence } = ports.history;
  if (ports.cluster.absent || !ports.inventory.machine(machine).bmc) return;
  const before = await step.read("read its boot signals", (signal) => signalsOrObstacle(machine, isManual, ports, signal));
  const measured = typeof before === "string" ? { whyNot: before } : await measure(machine, { before, isManual }, step, ports);
  await step.run("keep its calibration", async (signal) =>
    evidence.calibrate(machine, measured, (await nodeIfReachable(machine, ports, signal))?.memory),
  );
}

/**
 * The journal of an interrupted drill, without the calibration steps unless their reboot was sent. Otherwise the run would wait for the
 * boot id that the calibration recorded to change, although nothing has rebooted the machine.
 */
export const withoutUnsentReboot = (entries: readonly Entry[], acts: readonly PastAct[]): readonly Entry[] =>
  acts.some(({ verb }) => verb === "os-reboot") ? entries : entries.filter((entry) => !("step" in entry && entry.step.startsWith(prefix)));

async function readSignals(machine: string, withLog: boolean, { power }: Ports, signal: AbortSignal): Promise<BootSignals | undefined> {
  const read = await answerOrReason(async () => power.of(machine, "bmc-only").bootSignals?.({ withLog }, signal));
  return typeof read === "string" ? undefined : read;
}

/** The signals to sample. A log that is slow or unreadable is left out, unless the BMC has no other signal. */
async function signalsToWatch(machine: string, ports: Ports, signal: AbortSignal): Promise<BootSignals | undefined> {
  const withoutLog = await readSignals(machine, false, ports, signal);
  const askedAt = ports.history.now();
  const withLog = await readSignals(machine, true, ports, signal);
  const isSlow = ports.history.now() - askedAt > slowLogMs;
  return !withLog || (isSlow && hasValues(withoutLog)) ? withoutLog : withLog;
}

const hasValues = (signals: BootSignals | undefined): boolean => Object.keys(signals?.values ?? {}).length > 0;

async function signalsOrObstacle(machine: string, isManual: boolean, ports: Ports, signal: AbortSignal): Promise<BootSignals | string> {
  const signals = await signalsToWatch(machine, ports, signal);
  if (!signals || !hasValues(signals)) return "its BMC reported no boot signal";
  if (isManual) return signals;
  const mayReboot = !ports.talos.absent && ports.talos.credential().roles.some((role) => role === "os:admin" || role === "os:operator");
  const status = mayReboot && (await answerOrReason(() => ports.talos.of(machine).status(signal)));
  return typeof status === "object" ? signals : "Lightsout could not reboot it through Talos, so the drill needs --manual-reboot";
}

async function measure(
  machine: string,
  { before, isManual }: { readonly before: BootSignals; readonly isManual: boolean },
  run: Step,
  ports: Ports,
): Promise<Measured> {
  const step = prefixed(run, prefix);
  const { bootId, system } = await noteBefore(machine, step, ports);
  // The samples are kept only in memory. If Lightsout crashes, the first samples are lost, and no signal is chosen.
  const samples: Sample[] = [];
  if (!isManual) {
    const reboot = rebootThroughFirmware({ machine, bootId: bootId ?? "" }, ports);
    const perform: Act["perform"] = (permit) => {
      samples.push({ at: ports.history.now(), signals: undefined, isAlive: true });
      return reboot.perform(permit);
    };
    await actWhenDrained("reboot through the firmware", { ...reboot, perform }, step, ports);
  }
  const sample = async (signal: AbortSignal): Promise<Measured | undefined> => {
    const signals = await readSignals(machine, before.values.log !== undefined, ports, signal);
    const at = ports.history.now();
    samples.push({ at, signals, isAlive: (await ports.os.signsOfLife(machine, signal)).some(({ answered }) => answered) });
    const node = await nodeIfReachable(machine, ports, signal);
    if (!node || node.bootID === bootId) return undefined;
    const found = chooseSignal(before, samples);
    return found ? { ...found, firmware: before.firmware } : { whyNot: whyNoSignal(samples) };
  };
  const notRebooted: Measured = { whyNot: "it did not reboot in time" };
  const withinMs = milliseconds(bootTimeout(machine, ports)) + (isManual ? manualMs : 0);
  const name = isManual ? manualRebootStep : "watch its boot signals";
  const measured = await run.until(name, sample, { every: "2s", within: `${withinMs}ms`, planned: notRebooted });
  await proveReturned(machine, step, ports, isManual && !measured ? null : bootId, system);
  return measured ?? notRebooted;
}
