import { controlPlaneLost, isDecidedByPerson, quorumLost, type Step, TerminalError } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewQuorumLost } from "../shared/previews/fleet.ts";
import { whyBooting } from "../shared/probes/judged-loss.ts";
import { blackoutReason } from "../shared/rules/blackout.ts";
import { childStepOf, type QuorumPlan, quorumApproval, quorumQuestion, whyNeedless } from "../shared/rules/quorum-loss.ts";
import { endsOf } from "../shared/steps/dispatch.ts";
import { askQuorum } from "./probes/quorum.ts";

/**
 * Restore etcd's quorum while the Kubernetes API is down: ask once for all unresponsive control planes, then start `control-plane-lost` for
 * each. The guard `quorum-loss` makes those runs take turns.
 */
export default defineRunbook(
  {
    id: "quorum-lost",
    revision: 3,
    on: quorumLost,
    timeout: "7d",
    traits: {
      operation: "a quorum recovery",
      startsRuns: true,
      subject: "The control plane",
      phrases: ["is being recovered", "is back", "was not recovered"],
      preview: previewQuorumLost,
    },
  },
  async ({ event, step, ports }) => {
    const lost = event.data.machines;
    const needless = await agreeToPowerCycles(lost, step, ports);
    if (needless !== null) {
      step.endsAs("needless");
      return needless;
    }

    for (const { bootId, daemonSets, machine } of lost)
      await step.emit(childStepOf(machine), controlPlaneLost, { machine, bootId, daemonSets });
    const failures = await waitForRecoveries(lost, step, ports);
    if (failures.length === 0) return undefined;
    throw new TerminalError(`Not recovered: ${failures.join("; ")}`, { hint: "Run `lightsout status` to see what to do next" });
  },
);

type Lost = Parameters<typeof quorumLost.key>[0]["machines"];

/** Asks once for all control planes, if a guard wants approval. Returns why no power cycle is needed any more, or `null` to go ahead. */
async function agreeToPowerCycles(lost: Lost, step: Step, ports: Ports): Promise<string | null> {
  const questions = [...new Set(lost.flatMap((one) => one.questions))];
  if (questions.length === 0) return null;
  const machines = lost.map(({ machine }) => machine);
  const plan: QuorumPlan = { machines, covers: Object.fromEntries(lost.map(({ covers, machine }) => [machine, covers])) };
  const ask = `The Kubernetes API is down, and ${quorumQuestion(plan)} ${questions.join(". ")}`;
  const needless = (signal: AbortSignal) => reasonToStop(machines, ports, signal);
  const approval = { ask, plan, within: "24h", needless, doneWhenOvertaken: true } as const;
  const { by } = await step.approve(quorumApproval.asked, approval);
  // After an operator's approval, skip the quorum probe: each machine's run probes the control planes itself, and one more probe here
  // would delay the power cycle.
  return await step.read("check whether quorum is back", isDecidedByPerson({ who: by }) ? () => whyStarting(machines, ports) : needless);
}

/** Why none of these machines needs a power cycle, or why one of them must be left to start; otherwise `null`. */
async function reasonToStop(machines: readonly string[], ports: Ports, signal: AbortSignal): Promise<string | null> {
  const seen = await askQuorum(ports, signal);
  const reasons = machines.map((machine) => whyNeedless(machine, seen));
  return reasons.includes(undefined) ? await whyStarting(machines, ports) : (reasons[0] ?? null);
}

/** A machine that is booting, or that is down because of a blackout, is expected to be silent. Returns that reason, or `null`. */
async function whyStarting(machines: readonly string[], ports: Ports): Promise<string | null> {
  for (const machine of machines) {
    if (await ports.history.isInBlackout(machine)) return blackoutReason;
    const why = await whyBooting(machine, ports);
    if (why !== undefined) return `${machine}: ${why}`;
  }
  return null;
}

/** Waits for the run of each control plane, and describes those that did not succeed. */
async function waitForRecoveries(lost: Lost, step: Step, ports: Ports): Promise<string[]> {
  const children = lost.map(({ machine }) => ({ machine, name: childStepOf(machine), event: controlPlaneLost }));
  const ends = await endsOf("wait for the control planes", children, "3d", step, ports);
  return children.flatMap(({ machine, name }) => {
    const { reason, status } = ends[name] ?? { reason: "its run has not ended", status: "waiting" };
    return status === "ok" ? [] : `${machine} (${status}: ${reason})`;
  });
}
