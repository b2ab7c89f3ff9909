import { nodeRetired, RefusedError, rebootLabelled, type Step, TerminalError } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { seriousFaults } from "../shared/rules/gpus/gpu-storms.ts";
import { allowedLevels, type RestartLevel } from "../shared/rules/ladder.ts";
import { passive } from "../shared/rules/traits.ts";
import { takingDown, untilBackThenAnew } from "../shared/steps/bring-back.ts";
import { detachedOrAgreed } from "../shared/steps/detached.ts";
import { drain } from "../shared/steps/drain.ts";
import { cordonUnless, restart } from "../shared/steps/restart.ts";
import { outageAttempts, prefixed } from "../shared/steps/steps.ts";
import { inAnyBoot, noteLastAgents } from "../shared/steps/takes-pods.ts";
import { requireTalosRunning } from "../shared/steps/talos-health.ts";
import { uncordonWhenBack } from "../shared/steps/uncordon-verified.ts";
import { untilBack } from "./steps/gpu-proof.ts";
import { notedOn } from "./steps/gpu-repair.ts";
import { previewRebootRequest } from "./steps/preview.ts";

/**
 * Reboot a machine through its firmware because NVSentinel asks for it with a label, and remove the label. Any restart since the label was
 * first seen fulfils the request. If the reboot hangs and `gpuFaults` allows it, a cold cycle follows.
 */
export default defineRunbook(
  {
    id: "reboot-request",
    revision: 7,
    ifInterrupted: {
      after: takingDown,
      async finish(run) {
        const { machine, ports, step } = run;
        const sequel = await untilBackThenAnew(run);
        const isOpen = async () => (await ports.gpuRepairs.request(machine)) !== undefined;
        if (sequel.is !== "anew" || (await step.read("see whether the request is open", isOpen))) return sequel;
        await requireTalosRunning(machine, step, ports);
        await uncordonWhenBack(machine, {}, step, ports);
        return { is: "done" };
      },
    },
    on: rebootLabelled,
    acts: ["cordon", "os-reboot", "power-off", "force-off", "boot-once", "power-on"],
    aim: "on",
    recovery: true,
    cancelOn: nodeRetired,
    question: (machine) => `NVSentinel requested a reboot of ${machine}. May Lightsout drain and reboot it?`,
    timeout: "3h",
    usesSiteBudget: true,
    traits: {
      operation: "an NVSentinel reboot",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Restarting",
      phrases: passive("rebooted for NVSentinel"),
      preview: previewRebootRequest,
    },
  },
  async ({ event, step, ports }) => {
    const { machine } = event.data;
    const request = await step.read("read the request", () => readRequest(machine, ports));
    const needless = await cordonIfStillWanted(machine, request, step, ports);
    const agents = needless === null ? await noteLastAgents(machine, step, ports) : {};
    if (needless === null) {
      await drain(machine, step, ports);
      await detachedOrAgreed(machine, step, ports);
      await restartUntilBack(machine, request, step, ports);
    }

    await step.run("remove the label", (signal) => ports.cluster.unlabel(machine, request.label, signal), { attempts: outageAttempts });
    await step.run("end the request", () => ports.gpuRepairs.endRequest(machine));
    if (needless === null || step.self.marks.includes("cordon")) await requireTalosRunning(machine, step, ports);
    await uncordonWhenBack(machine, inAnyBoot(Object.keys(agents)), step, ports);
    return needless ?? undefined;
  },
);

/** `bootId` is the boot in which the label was first seen. `ways` are the kinds of restart that the policy allows, gentlest first. */
type Request = { readonly bootId: string; readonly label: string; readonly ways: readonly RestartLevel[] };

async function readRequest(machine: string, ports: Ports): Promise<Request> {
  const request = await ports.gpuRepairs.request(machine);
  const label = ports.policy.rebootLabel;
  if (!request || label === undefined) throw new RefusedError(`NVSentinel has not requested a reboot of ${machine}`);
  const facts = ports.inventory.machine(machine);
  const ways = allowedLevels(facts, facts.gpuFaults?.upTo ?? "reboot", !ports.talos.absent).filter((how) => how !== "mains");
  if (ways.length === 0) throw new RefusedError(`Without Talos, ${machine} cannot be rebooted`, { hint: "Set gpuFaults: cold-cycle" });
  return { bootId: request.bootId, label, ways };
}

/**
 * Cordons the machine, or returns why the reboot is no longer needed. The cordon may wait a long time for the guards, so the request is
 * checked before and after it.
 */
async function cordonIfStillWanted(machine: string, { bootId, label }: Request, step: Step, ports: Ports): Promise<string | null> {
  const whyNot = async (signal: AbortSignal) => {
    const node = await ports.cluster.node(machine, signal);
    if (node?.labels[label] === undefined) return "the request was withdrawn";
    return node.bootID === bootId ? null : "it was restarted since the request";
  };
  let needless: string | null = await step.read("see that it is still wanted", whyNot);
  needless ??= await cordonUnless(machine, whyNot, step, ports);
  needless ??= await step.read("look again", whyNot, { attempts: outageAttempts });
  return needless;
}

/** Tries each allowed kind of restart once, until the machine comes back with a new boot id. Throws if it never does. */
async function restartUntilBack(machine: string, { bootId, ways }: Request, step: Step, ports: Ports): Promise<void> {
  // Record each restart on the open GPU faults, so that a later repair does not try the same kind of restart for them again.
  const faults = await step.read("find its faults", async () => seriousFaults(await ports.gpus.of(machine)).map(({ id }) => id));
  for (const how of ways) {
    const levelStep = prefixed(step, `${how}: `);
    const note = notedOn(machine, { bootId, faults }, how, step, ports);
    await restart(how, { machine, bootId, note, isDown: how !== ways[0] }, levelStep, ports);
    if ((await untilBack(machine, bootId, levelStep, ports)) !== undefined) return;
  }
  step.endsAs("not-booted");
  throw new TerminalError(`${machine} did not come back with a new boot id, and will not be restarted again`, {
    hint: "Check its console",
  });
}
