// When to offer `power off --fence`: pods cannot terminate on the machine, and no restart helps.
import type { Diagnosis, DiagnosisCode, NextStep } from "#adapters/operator/port.ts";
import { commandText, fenceCommand } from "#events";
import { cannotBeCut } from "../ways.ts";
import type { Symptoms } from "./facts.ts";

type DiagnosedCause = Pick<Diagnosis, "code" | "lasting" | "next" | "podsCanEnd" | "remedy"> & { readonly subject?: string | undefined };

/** With these causes the machine may still be serving, or has to stay on so that the cause can be fixed. */
const staysOn: readonly DiagnosisCode[] = ["node-renamed", "address-changed", "talosconfig-expired", "configuration-failed"];
const installerStages: readonly (string | undefined)[] = ["installing", "upgrading", "resetting"];

/** Whether `power off --fence` would help, and would be accepted. */
export function offersFence(
  { code, lasting, next, podsCanEnd, remedy, subject }: DiagnosedCause,
  { barred, machine, node }: Pick<Symptoms, "barred" | "machine" | "node">,
): boolean {
  if (podsCanEnd || !remedy || !lasting || next.action || barred || !node || node.outOfService) return false;
  const canBeCut = (machine.bmc ?? machine.mains) !== undefined && !cannotBeCut(machine);
  return canBeCut && !machine.carriesLightsout && !staysOn.includes(code) && !installerStages.includes(subject);
}

/** The next step of a finding, with the suggestion to fence the machine if that applies. */
export function withFence(finding: DiagnosedCause, symptoms: Symptoms): NextStep {
  if (!offersFence(finding, symptoms)) return finding.next;
  const command = commandText(fenceCommand(symptoms.machine.name));
  return { hands: `${finding.next.hands}. To release its pods and leave it off: ${command}` };
}
