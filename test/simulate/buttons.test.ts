import { expect, test } from "vitest";
import { notifyPolicyOf } from "#config/wire/notifier.ts";
import { createMessageJudge, promised } from "./messages.ts";

const ask = "Run 46ed already power-cycled w-1 for this incident at 2026-01-01T03:20:00.000Z. Power-cycle it again?";
const { withLocalTimes } = notifyPolicyOf({ http: {}, notify: { escalateAfter: "10m" }, people: {}, timezone: "Europe/Berlin" });

/** The invariants that are broken if chat approves `ask` after a press in a message with this text. */
function judged({ text, does = "approve", askedAt = 0, nonce = "asked" }) {
  const broken = [];
  let now = askedAt;
  const presses = [{ does, wasOver: false, read: { at: 10, message: { text, lines: [], machines: ["w-1"] } } }];
  const observed = { now: () => now, accepted: () => undefined };
  const judge = createMessageJudge({ presses, versions: [] }, { observed }, (invariant) => broken.push(invariant));
  judge.fact({ is: "asked", nonce: "asked", ask });
  now = 30;
  judge.event({ type: "approval-decided", source: "lightsout/chat", data: { nonce, approve: true } });
  return broken;
}

test("the judge accepts an approval for a question whose time the message shows as a date", () => {
  const text = withLocalTimes(ask);
  expect(text).toContain("1 Jan 2026");
  expect(judged({ text })).toEqual([]);
});

test.each([
  ["another question", { text: withLocalTimes(ask.replace("w-1", "w-2")) }],
  ["only the start of the question", { text: withLocalTimes(ask).replace(" Power-cycle it again?", "") }],
  ["the question without its time", { text: ask.replace(/2026\S+Z/, "") }],
  ["the same words before this question was asked", { text: withLocalTimes(ask), askedAt: 20 }],
  ["a question with another nonce", { text: withLocalTimes(ask), nonce: "other" }],
  ["the question, and it was declined", { text: withLocalTimes(ask), does: "refuse" }],
])("the judge finds an approval after a message that showed %s", (_, press) => {
  expect(judged(press)).toEqual([promised.buttons]);
});
