import type { Machine } from "#adapters/inventory/port.ts";
import type { StepToCome } from "#adapters/operator/port.ts";
import { type ActVerb, type Entry, hasActed, isObject, lastAct, switchesOff } from "#events";
import { hasOnlyOutlets } from "../../rules/mains.ts";
import { titleOf } from "../../titles/mod.ts";
import { fieldsOf } from "./question.ts";

/**
 * The remaining steps of a removal, according to the plan in its last approval request. Until there is such a request, the machine is
 * assumed to be in service.
 */
export function stepsOfRemoval(
  journal: readonly Entry[],
  machine: Machine | undefined,
  words: Readonly<Record<ActVerb, string>>,
): StepToCome[] {
  const plans = journal.flatMap((entry) => (entry.is === "asked" && isObject(entry.plan) && "state" in entry.plan ? [entry.plan] : []));
  const [started] = journal;
  const { wipe } = fieldsOf(started?.is === "started" ? started.event.data : undefined);
  const { member, state } = fieldsOf(plans.at(-1) ?? { state: "serving", member: machine?.role === "control-plane" });
  const isOff = state === "off" || lastAct(journal, (verb) => switchesOff(verb) || verb === "os-reset") !== undefined;
  const act = (verb: ActVerb, isDue: unknown = true, what: string = words[verb]): StepToCome[] =>
    isDue && !hasActed(journal, verb) ? [{ is: "act", what }] : [];
  const proof: StepToCome = { is: "look", what: titleOf("read Off a second time") };
  const leave = act("etcd-remove-member", Boolean(member));
  if (state === "off" || state === "dead")
    return [
      ...act("cordon"),
      ...act("force-off", !isOff, "Force off"),
      proof,
      ...act("taint-out-of-service"),
      ...leave,
      ...act("delete-node"),
    ];
  const isDrained = state !== "serving" || journal.some((entry) => entry.is === "done" && entry.step === "drain");
  const drain: StepToCome[] = isDrained ? [] : [{ is: "act", what: "Drain, if needed" }];
  return [
    ...act("cordon"),
    ...drain,
    ...leave,
    ...act(wipe ? "os-reset" : "os-shutdown", !isOff),
    ...act("mains-off", machine !== undefined && hasOnlyOutlets(machine)),
    proof,
    ...act("delete-node"),
  ];
}
