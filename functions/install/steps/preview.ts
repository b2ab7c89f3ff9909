import { type ActVerb, drainStep, hasActed, isObject, lastAct, switchesOff } from "#events";
import { act, actWords, look } from "../../shared/previews/words.ts";
import { fieldsOf, hasDone } from "../../shared/rules/journals.ts";
import { hasOnlyOutlets } from "../../shared/rules/mains.ts";
import type { PreviewRun, PreviewStep } from "../../shared/rules/preview.ts";
import { titleOf } from "../../shared/titles/mod.ts";

/**
 * The remaining steps of a removal, according to the plan in its last approval request. Until there is such a request, the machine is
 * assumed to be in service.
 */
export function previewRemoval(run: PreviewRun): PreviewStep[] {
  const { journal, request } = run;
  const machine = run.member?.machine;
  const plans = journal.flatMap((entry) => (entry.is === "asked" && isObject(entry.plan) && "state" in entry.plan ? [entry.plan] : []));
  const { member, state } = fieldsOf(plans.at(-1) ?? { state: "serving", member: machine?.role === "control-plane" });
  const isOff = state === "off" || lastAct(journal, (verb) => switchesOff(verb) || verb === "os-reset") !== undefined;
  const once = (verb: ActVerb, isDue = true, what: string = actWords[verb]): PreviewStep[] =>
    isDue && !hasActed(journal, verb) ? [act(what)] : [];
  const proof = look(titleOf("read Off a second time"));
  const leave = once("etcd-remove-member", Boolean(member));
  if (state === "off" || state === "dead")
    return [
      ...once("cordon"),
      ...once("force-off", !isOff, "Force off"),
      proof,
      ...once("taint-out-of-service"),
      ...leave,
      ...once("delete-node"),
    ];
  const isDrained = state !== "serving" || hasDone(journal, drainStep);
  const drain = isDrained ? [] : [act("Drain, if needed")];
  return [
    ...once("cordon"),
    ...drain,
    ...leave,
    ...once(request.wipe ? "os-reset" : "os-shutdown", !isOff),
    ...once("mains-off", machine !== undefined && hasOnlyOutlets(machine)),
    proof,
    ...once("delete-node"),
  ];
}
