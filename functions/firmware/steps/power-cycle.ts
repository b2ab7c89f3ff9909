import { drillPassed, present, type Step } from "#events";
import { measureBmcSpeed } from "../../power/steps/drill/bmc-speed.ts";
import { calibrate } from "../../power/steps/drill/calibrate.ts";
import type { Ports } from "../../shared/define/define.ts";
import { hardwareOf } from "../../shared/fleet/drills.ts";
import { bootTimeout } from "../../shared/probes/lost.ts";
import { stayOff } from "../../shared/steps/power.ts";
import { type Before, noteBefore, noteBootId, proveReturned } from "../../shared/steps/service.ts";
import { prefixed } from "../../shared/steps/steps.ts";
import { askWhileSwitchedOff, switchOff } from "../../shared/steps/switch-off.ts";
import { switchOn } from "../../shared/steps/switch-on.ts";

export type UpdatePorts = Parameters<typeof switchOff>[3] & Parameters<typeof calibrate>[3] & Pick<Ports, "drills" | "restrictions">;

/** Shuts a drained machine down. The machine is never forced off, even if the shutdown hangs. */
export async function powerDown(machine: string, step: Step, ports: UpdatePorts): Promise<Before> {
  // If the BMC has just restarted the machine, the machine would ignore a shutdown until it has booted.
  const isUp = async (signal: AbortSignal): Promise<boolean> => {
    const [node, signs] = await Promise.all([ports.cluster.node(machine, signal), ports.os.signsOfLife(machine, signal)]);
    return node?.ready === "true" && (signs.length === 0 || signs.some(({ answered }) => answered));
  };
  await step.until("it is up", isUp, { every: "5s", within: bootTimeout(machine, ports) });
  const before = await noteBefore(machine, step, ports);
  if ((await switchOff(machine, false, step, ports)).result === "already") await askWhileSwitchedOff(machine, step, ports);
  // Some BMCs restart the host by themselves while the shutdown waits for their flash.
  const last = await noteBootId(machine, prefixed(step, "while it is off: "), ports, { unlessAway: true });
  return { ...before, bootId: last ?? before.bootId };
}

/** Powers a machine on to apply a change. That boot is protected even if the BMC shows nothing staged. */
export async function bootToApply(
  machine: string,
  name: string,
  { bootId, system }: Before,
  step: Step,
  ports: UpdatePorts,
): Promise<void> {
  const { flashes } = ports.restrictions;
  await step.sleep("let it be off long enough", ports.inventory.machine(machine).offFor);
  await step.run("protect the boot", () => flashes.startBoot(machine, { name, run: step.self.run, ...(bootId && { bootId }) }));
  await switchOn(machine, step, ports);
  await proveReturned(machine, step, ports, bootId, system);
  await step.run("record the end of the boot", () => flashes.change(machine, (record) => ({ ...record, boot: undefined })));
}

/** Powers a machine back on after it was shut down for a change that did not happen. */
export async function powerUp(machine: string, { bootId, system }: Before, step: Step, ports: UpdatePorts): Promise<void> {
  await step.sleep("let it be off long enough", ports.inventory.machine(machine).offFor);
  await switchOn(machine, step, ports);
  await proveReturned(machine, step, ports, bootId, system);
}

/** Whether the BMC was flashed since the last drill, for example by an update that then failed. */
export const isDrillOutdated = (machine: string, step: Step, ports: UpdatePorts): Promise<boolean> =>
  step.read("check whether its drill is outdated", async (signal) => {
    const drill = await ports.drills.of(machine);
    return drill !== undefined && drill.hardware.firmware !== (await hardwareOf(machine, ports, signal)).firmware;
  });

/**
 * Repeats the drill, because new firmware invalidates the last drill and its boot signal. The outlets are not tested again, because their
 * result does not depend on firmware.
 */
export async function drillAgain(machine: string, runStep: Step, ports: UpdatePorts): Promise<void> {
  const prefix = "drill: ";
  const step = prefixed(runStep, prefix);
  const noteTime = (name: string): Promise<number> => step.read(name, () => ports.history.now());
  const hardware = await step.read("read its identity", (signal) => hardwareOf(machine, ports, signal));
  const began = await noteTime("note when it began");
  const { bootId, system } = await powerDown(machine, step, ports);
  const off = await noteTime("note when it was off");
  await stayOff(machine, step, ports, `${prefix}power off`);
  await switchOn(machine, step, ports);
  await proveReturned(machine, step, ports, bootId, system);
  const back = await noteTime("note when it was back");
  await calibrate(machine, false, runStep, ports);
  const measured = { offMs: off - began, bootMs: back - off, gpus: ports.inventory.machine(machine).gpus };
  const { requestMs } = await measureBmcSpeed(machine, step, ports);
  await step.run("store the result", async () => {
    const { outlets, startsWithMains } = (await ports.drills.of(machine)) ?? {};
    await ports.drills.pass(machine, { run: runStep.self.run, hardware, ...measured, ...present({ outlets, requestMs, startsWithMains }) });
  });
  await runStep.emit("publish the passed drill", drillPassed, { machine, ...measured });
}
