// How the other guards treat a declared hypervisor and its guests.
import { type ActIntent, type GuardSources, hypervisorApproval, switchesOff } from "#events";
import { pendingHostStart } from "../control-plane/probes/host-start.ts";
import type { Ports } from "../shared/define/define.ts";
import { disrupts, isOrderedRecovery, isPreflight, recovers } from "../shared/rules/acts.ts";
import { guestStepOf, recoversHypervisor } from "../shared/rules/hypervisor.ts";
import { type AnswerOrQuestion, allow, ask, type BuiltinGuard, wait, withAdaptedChecks } from "../shared/rules/verdict.ts";

/** These guards judge Nodes, and need the Kubernetes API. */
const forNodes: readonly string[] = ["maintenance", "storm", "gpu-storm", "sick-storm", "repeat", "burst", "turns", "storage", "quorum"];

/** The questions of these guards are part of the one approval request for a hypervisor's recovery. */
const included: readonly string[] = ["identity", "mains", "pet"];

/** What the included guards would ask about an action. */
export async function includedQuestions(guards: readonly BuiltinGuard[], intent: ActIntent): Promise<string[]> {
  const answers = await Promise.all(guards.filter(({ name }) => included.includes(name)).map((guard) => guard.check(intent)));
  return answers.flatMap(({ reason, says }) => (says === "ask" ? reason : []));
}

/** Adapts a guard for a site that declares hypervisors. */
export function withHypervisors(guard: BuiltinGuard, ports: Ports, sources: GuardSources): BuiltinGuard {
  const { name } = guard;
  /** The approval of a recovery also covers the power-on of each guest. */
  const isCovered = async (intent: ActIntent): Promise<boolean> => {
    if (recoversHypervisor(intent)) return name === "trust" || included.includes(name);
    const approval = { function: "hypervisor-lost", asked: hypervisorApproval, emitted: guestStepOf(intent.machine) };
    return name === "trust" && (await ports.childRuns.agreed(intent.event, approval)) !== undefined;
  };
  return withAdaptedChecks(guard, (judge) => async (intent) => {
    if (forNodes.includes(name) && ports.inventory.machine(intent.machine).hypervisor) return allow("a hypervisor is no Node");
    if (name === "budget" && recoversHypervisor(intent)) return allow("an operator approves each recovery of a hypervisor");
    const answer = await judge(intent);
    if (answer.says === "ask" && (await isCovered(intent))) return allow(`${answer.reason}; part of the hypervisor's approval request`);
    return (name === "again" && answer.says === "allow" && (await afterHostStart(intent, ports, sources))) || answer;
  });
}

/** The power cycle of a hypervisor counts as the one power cycle of each guest that has not served since. */
async function afterHostStart(intent: ActIntent, ports: Ports, { runs, runtime }: GuardSources): Promise<AnswerOrQuestion | undefined> {
  const { machine, verb } = intent;
  if (!recovers(intent) || !switchesOff(verb) || !disrupts(intent) || isPreflight(intent)) return undefined;
  const start = await pendingHostStart(machine, ports, runs, runtime.store);
  if (!start) return undefined;
  const { host, run, until } = start;
  const what = `${run} restarted its host ${host}`;
  if (runtime.clock.now() < until) return wait(`run ${what}, so it has until ${new Date(until).toISOString()} to come back`);
  return isOrderedRecovery(intent) ? undefined : ask(`Run ${what}, and it has not come back. Power-cycle it again?`);
}
