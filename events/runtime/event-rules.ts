// The rules for who may send an event, and with what data. The interfaces, `step.emit` and `step.invoke` all use these.
import type { EventDefinition, SenderRole } from "../catalogue/define-event.ts";
import {
  functionPaused,
  functionResumed,
  inventoryAccepted,
  offAttested,
  peakCorrected,
  replacementAccepted,
  trustChanged,
} from "../catalogue/operator.ts";
import { hourMs } from "../util/duration.ts";
import { LightsoutError, RefusedError } from "../util/errors.ts";
import { shellWord } from "../util/text/shell-word.ts";
import type { BaseContext } from "./context.ts";
import { isChannelMember, isUnlisted } from "./unlisted-people.ts";

const rank: Readonly<Record<SenderRole, number>> = { viewer: 0, operator: 1, admin: 2 };

/** Whether a role is `needed` or higher. */
export const hasRole = (role: SenderRole, needed: SenderRole): boolean => rank[role] >= rank[needed];

/** The built-in event types that need the role admin, and their names in errors. */
export const adminActions: ReadonlyMap<string, string> = new Map([
  [peakCorrected.type, "Correcting the peak power draw"],
  [replacementAccepted.type, "Accepting a new mainboard"],
  [trustChanged.type, "Changing trust"],
  [inventoryAccepted.type, "Accepting a file that lacks machines"],
]);

/** How long a person's statement that a machine is off may count. */
export const maxAttestationMs = 24 * hourMs;

/** Refuses a setting that would have no effect, or would last too long. */
export function checkSetting({ clock, specs }: Pick<BaseContext, "clock" | "specs">, definition: EventDefinition, data: unknown): void {
  const invalid = (message: string, hint: string): Error => new LightsoutError("LO_EVENT_INVALID", message, { hint });
  const { function: id, until } = data as { function?: string; until?: string };
  if ((definition === functionPaused || definition === functionResumed) && !specs.some((spec) => spec.id === id))
    throw invalid(`no function has the id ${JSON.stringify(id)}`, "`lightsout functions` lists them");
  if (until === undefined) return;
  const leftMs = Date.parse(until) - clock.now();
  if (!(leftMs > 0)) throw invalid(`until ${until} is in the past`, `The time is now ${new Date(clock.now()).toISOString()}`);
  if (definition === offAttested && leftMs > maxAttestationMs)
    throw invalid(`until: ${until} is more than 24h from now`, "Check the machine again later, and repeat the confirmation");
}

/** What an approval request demands of its approver. */
interface Demands {
  readonly run: string;
  /** The name that the approval must repeat. */
  readonly confirm?: string | undefined;
  /** The requester, if a second person must approve. */
  readonly except?: string | undefined;
}

/**
 * Returns why a decision does not count, if it does not. The waiting run decides by this, and senders are told beforehand.
 *
 * @param person absent if a function has decided
 */
export function approvalRefusal(
  { confirm, except, run }: Demands,
  decision: { readonly approve: boolean; readonly confirm?: string | undefined },
  person: string | undefined,
): RefusedError | undefined {
  if (!decision.approve) return undefined;
  if (confirm !== undefined && decision.confirm !== confirm) {
    return new RefusedError(`This approval needs the hypervisor's name ${confirm}, but has ${decision.confirm ?? "none"}`, {
      code: "LO_EVENT_INVALID",
      hint: `lightsout approve ${run} --confirm ${shellWord(confirm)}`,
    });
  }
  if (except === undefined) return undefined;
  const refusal = (message: string, hint: string): RefusedError => new RefusedError(message, { code: "LO_APPROVAL_OWN", hint });
  const needsAnother = `${except} requested this, so another person must approve it`;
  if (person === undefined || person === except)
    return refusal(needsAnother, "Ask another operator to check the plan and approve it; you can still decline it yourself");
  if (isChannelMember(person)) return refusal(needsAnother, "That person needs an entry of their own in people, or a token");
  if (!isUnlisted(person)) return undefined;
  return refusal(
    `This needs a second person's approval, and ${person} is not listed in people`,
    "Ask an admin to set people.<name>.subject to your subject, which `lightsout sessions` shows",
  );
}
