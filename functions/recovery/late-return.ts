import { milliseconds, nodeRetired, nodeReturnedLate, RefusedError, type Step } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewLateReturn } from "../shared/previews/nodes.ts";
import { beginningAnew } from "../shared/steps/bring-back.ts";
import { untilCephUnblocks } from "../shared/steps/ceph-blocklist.ts";
import { proveReturned } from "../shared/steps/service.ts";
import { noteSleep } from "../shared/steps/sleeper.ts";
import { outageAttempts, prefixed } from "../shared/steps/steps.ts";
import { inAnyBoot } from "../shared/steps/takes-pods.ts";
import { quarantining, returnRecovered } from "../shared/steps/uncordon-verified.ts";
import { finishLateWake } from "../shared/steps/waking.ts";
import { whyNotReturned } from "./probes/late-return.ts";

/**
 * Finish a recovery, wake or restart that timed out, or a recovery that was ended, once its machine is back: verify the machine, and remove
 * that run's taint, cordon and quarantine. Nothing is restarted.
 */
export default defineRunbook(
  {
    id: "late-return",
    revision: 5,
    ifInterrupted: beginningAnew,
    on: nodeReturnedLate,
    acts: ["settle-node"],
    aim: "on",
    cancelOn: nodeRetired,
    question: (machine) => `${machine} came back late. May Lightsout return it to service?`,
    timeout: "2h",
    traits: {
      operation: "a return to service",
      worksOn: "cluster-records",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      checks: "recovery",
      phrases: ["is back, and is being verified", "returned late, and is back in service", "was not returned to service"],
      preview: previewLateReturn,
    },
  },
  async ({ event, step, ports }) => {
    const { awakeFor, bootBefore, daemonSets = [], machine, recovery, systemBefore } = event.data;
    const mayReturn = (signal: AbortSignal) => requireMayReturn(event.data, ports, signal);
    await step.run("check that it may return", mayReturn, { guarded: true });
    await proveReturned(machine, step, ports, bootBefore, systemBefore);
    const sleep = await noteSleep(machine, step, ports);
    if (sleep) await finishLateWake(machine, sleep, step, ports);
    await returnRecovered(machine, inAnyBoot(daemonSets), step, ports, {
      onFailure: quarantining(machine, step, ports, recovery),
      async beforeUncordon() {
        await untilCephUnblocks(machine, prefixed(step, "before the last check: "), ports);
        // Minutes may have passed, in which an operator may have put the machine on hold.
        await step.run("check that it may still return", mayReturn, { guarded: true });
        if (awakeFor)
          await step.run("keep it awake", () => ports.capacity.keepAwake(machine, milliseconds(awakeFor), "it was woken on request"));
      },
      async afterUncordon() {
        await step.run("end its quarantine", () => ports.restrictions.endQuarantineOf(machine, recovery), { attempts: outageAttempts });
        await reportReturn(machine, step, ports);
      },
    });
    step.endsAs(undefined, "it came back after the run that waited for it had ended");
  },
);

async function requireMayReturn(late: Parameters<typeof nodeReturnedLate.key>[0], ports: Ports, signal: AbortSignal): Promise<void> {
  const why = await whyNotReturned(late, await ports.cluster.node(late.machine, signal), ports, signal);
  if (why !== undefined) throw new RefusedError(`${late.machine} stays out of service: ${why}`);
}

async function reportReturn(machine: string, step: Step, ports: Ports): Promise<void> {
  const message = `returned late, and was verified by run ${step.self.run}`;
  await step.run("report", () => ports.cluster.report(machine, { reason: "LightsoutRecovered", message, type: "Normal" }));
}
