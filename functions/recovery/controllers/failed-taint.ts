import { hourMs, lightsout, type Problem, type RuntimeContext } from "#events";
import { listAdmission } from "../../monitoring/cordons/problems.ts";
import type { Ports } from "../../shared/define/define.ts";
import { failedTaintRecord } from "../../shared/fleet/fences.ts";

/**
 * Reports a failed out-of-service taint for a day. Only the next fence can show that the cause is fixed, so after an hour the severity
 * drops to `news`.
 */
export async function findFailedTaint(
  { clock, picture }: Pick<RuntimeContext, "clock" | "picture">,
  { inventory }: Pick<Ports, "inventory">,
): Promise<Problem[]> {
  const failed = await failedTaintRecord.inPicture(picture);
  if (!failed || !inventory.has(failed.machine) || clock.now() - failed.at > 24 * hourMs) return [];
  const { at, machine, run, why } = failed;
  return [
    {
      kind: "failed-taint",
      subject: machine,
      severity: clock.now() - at < hourMs ? "normal" : "news",
      machines: [machine],
      what: `The out-of-service taint on ${machine} failed, so its pods and volumes could not move to other Nodes`,
      why,
      hands: "If an admission webhook or policy rejected the taint, exempt Lightsout's service account from it",
      commands: [lightsout("show", run), listAdmission],
      since: new Date(at).toISOString(),
    },
  ];
}
