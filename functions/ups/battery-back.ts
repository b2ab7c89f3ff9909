import { batteryBackRequested, nodeReady, type Step, TerminalError } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewStart } from "../shared/previews/power.ts";
import { passive } from "../shared/rules/traits.ts";
import { hasNoProofOfBoot, probeWhileOff, proveAlive } from "../shared/steps/alive.ts";
import { clearNextStart } from "../shared/steps/boot.ts";
import { beginningAnew } from "../shared/steps/bring-back.ts";
import { restoreMains } from "../shared/steps/outlets.ts";
import { stayOffSince } from "../shared/steps/power.ts";
import { proveReturned, untilTheClusterAnswers } from "../shared/steps/service.ts";
import { switchOn } from "../shared/steps/switch-on.ts";
import { uncordonWhenBack } from "../shared/steps/uncordon-verified.ts";

/** Power on and verify a machine that was shut down to save battery. Until then it is not treated as failed. */
export default defineRunbook(
  {
    id: "battery-back",
    revision: 6,
    ifInterrupted: beginningAnew,
    on: batteryBackRequested,
    acts: ["power-on", "mains-on", "boot-once"],
    overtakenBy: nodeReady,
    timeout: "3h",
    traits: {
      operation: "a start after a power failure",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      phrases: passive("started after a power failure"),
      preview: previewStart,
    },
  },
  async ({ event, step, ports }) => {
    const { machine } = event.data;
    await clearNextStart(machine, step, ports);
    const whileOff = await probeWhileOff(machine, step, ports);
    const isStarted = await powerOnUnlessRunning(machine, step, ports);
    // The next machines are powered on when this run ends, and they may depend on this machine.
    if (hasNoProofOfBoot(machine, ports)) await step.sleep("give it time to boot", ports.inventory.machine(machine).bootTime);

    return await endingShed(machine, step, ports, async () => {
      await untilTheClusterAnswers(step, ports);
      let proof: string | undefined;
      if (ports.cluster.absent) proof = await proveAlive(machine, isStarted ? whileOff : null, step, ports);
      else await proveReturned(machine, step, ports, null);
      await uncordonWhenBack(machine, {}, step, ports);
      return proof;
    });
  },
);

/** Powers the machine on, unless it started by itself when the power returned. Returns whether this run started it. */
async function powerOnUnlessRunning(machine: string, step: Step, ports: Ports): Promise<boolean> {
  const answers = async (signal: AbortSignal) => (await ports.os.signsOfLife(machine, signal)).some(({ answered }) => answered);
  if (await step.read("see whether it has started by itself", answers)) {
    if (step.self.marks.includes("no-mains")) await restoreMains(machine, step, ports);
    return false;
  }
  await stayOffSince(machine, step, ports);
  // After a blackout the BMC has to boot too, so wait for it instead of asking an operator.
  return (await switchOn(machine, step, ports, (act) => ({ ...act, patient: true }))) === "done";
}

/**
 * Runs `verify`, and then removes the record that the machine is off to save battery. The record is also removed if the verification fails:
 * the power failure no longer explains why the machine is down, so it is reported like any other failed machine.
 */
async function endingShed<Result>(machine: string, step: Step, ports: Ports, verify: () => Promise<Result>): Promise<Result> {
  const end = () => step.run("it is no longer shed", () => ports.shed.end(machine));
  const result = await verify().catch(async (error: unknown) => {
    if (error instanceof TerminalError) await end();
    throw error;
  });
  await end();
  return result;
}
