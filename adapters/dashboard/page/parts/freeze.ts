import type { Board } from "../../../operator/port.ts";
import { unfreeze } from "../orders.ts";
import { byWhom, joined, when } from "../words.ts";
import type { View } from "./marks.ts";
import { orderButton } from "./order.ts";

/** The id of the entry of `attention` about a freeze that keeps runs waiting, or may have been forgotten. */
export const freezeEntry = "freeze";

/** All that is said of a freeze: in a banner, unless it is the sentence of the view. */
export function freezeTexts({ attention, frozen }: Board): readonly [fact: string, more: string, button: View] | undefined {
  if (!frozen) return undefined;
  const { by, reason, since } = frozen;
  const waits = attention.find(({ id }) => id === freezeEntry)?.why;
  const effect = joined(["All actions wait until the freeze ends, even if you approve them.", waits && `${waits}.`], " ");
  if (since === "") return [`Frozen: ${reason}.`, `${effect} Remove the file to unfreeze.`, undefined];
  return [`Frozen${byWhom(by)} since ${when(Date.parse(since))}: ${reason}.`, effect, orderButton(unfreeze, [""], "")];
}
