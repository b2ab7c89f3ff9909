// How the guards judge a fence that rests on an operator's confirmation that the machine is unplugged.
import { type ActIntent, commandText, confirmOffCommand, type GuardSources, ifAnswered } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { trustNow } from "../shared/fleet/restrictions.ts";
import { recovers, removes } from "../shared/rules/acts.ts";
import { judgeNode } from "../shared/rules/identity.ts";
import { manualFencePrefix } from "../shared/rules/journals.ts";
import { type Answer, type AnswerOrQuestion, allow, type BuiltinGuard, refuse, wait, withAdaptedChecks } from "../shared/rules/verdict.ts";

/** These guards apply as always. The others protect a running machine or limit restarts, and a manual fence restarts nothing. */
const unchanged: readonly string[] = ["freeze", "hold", "ledger"];

const confirmed = allow("an operator has confirmed by name that it is off");

const isManualFence = (intent: ActIntent): boolean =>
  recovers(intent) &&
  (intent.isLater === true || intent.verb === "cordon" || intent.verb === "taint-out-of-service") &&
  intent.step.startsWith(manualFencePrefix);

/** Adapts a guard for a manual fence. The confirmation is the only approval, and no guard waits for the BMC. */
export function duringManualFence(guard: BuiltinGuard, ports: Ports, { settings }: GuardSources["runtime"]): BuiltinGuard {
  const { cluster, inventory, manualFences } = ports;
  if (unchanged.includes(guard.name)) return guard;
  const judge = async (intent: ActIntent): Promise<AnswerOrQuestion> => {
    const { machine, observed } = intent;
    if (guard.name === "trust" && (await trustNow(machine, settings, inventory)).set === "observe") return await guard.check(intent);
    if (guard.name === "lost" && observed.is !== "done" && (await manualFences.attestation(machine)) !== "confirms")
      return wait("no operator has confirmed that it is off");
    const identity = guard.name === "identity" ? judgeNode(inventory.machine(machine), await cluster.node(machine)) : undefined;
    return identity?.says === "refuse" ? identity : confirmed;
  };
  return withAdaptedChecks(guard, (check) => (intent) => (isManualFence(intent) ? judge(intent) : check(intent)));
}

/** Refuses a taint that would rest on a lapsed confirmation, because the operator may have plugged the machine in again. */
export async function judgeTaint(intent: ActIntent, ports: Pick<Ports, "manualFences" | "power" | "restrictions">): Promise<Answer> {
  const { machine, observed } = intent;
  const unaffected = allow("it does not rely on a lapsed confirmation");
  if (removes(intent) || observed.is === "done" || (await ports.manualFences.attestation(machine)) !== "lapsed") return unaffected;
  const status = await ifAnswered(() => ports.power.of(machine).state());
  if (!status?.attested && !(await ports.restrictions.fences.distrusts(machine, !intent.hasCut))) return unaffected;
  return refuse(`the confirmation that it is off has lapsed. If it is still unplugged: ${commandText(confirmOffCommand(machine))}`);
}
