import { expect, test } from "vitest";
import { isInBlackout, mayBeConfirmed, nextBlackout } from "#functions/shared/rules/blackout.ts";

const minutes = 60_000;
const now = Date.parse("2026-01-02T00:00:00Z");
const ago = (count: number) => new Date(now - count * minutes).toISOString();
const witness = (power: object, more = {}) => ({ power, isExpected: true, serves: false, bootMs: 5 * minutes, ...more });
const up = witness({ state: "on", since: ago(999) }, { serves: true });
const off = witness({ state: "off", since: ago(1) });
const silent = witness({ state: "on", since: ago(999), silent: { since: ago(1) } });
const oldOff = witness({ state: "off", since: ago(600) });
const notExpected = (one) => ({ ...one, isExpected: false });
const stateOf = (blackout) => (blackout?.confirmed ? "confirmed" : blackout ? "suspected" : "none");

test.each([
  ["most are off", [off, off, up], "confirmed"],
  ["half are off", [off, off, up, up], "none"],
  ["the only machine is off", [off], "none"],
  ["most went off at different times", [off, oldOff, up], "none"],
  ["all BMCs are silent", [silent, silent, silent], "suspected"],
  ["the first BMCs report Off", [off, off, silent, silent, silent], "confirmed"],
  ["two were off long before the others fell silent", [oldOff, oldOff, silent, silent, silent], "suspected"],
  ["the machines only seem off", Array(3).fill(witness({ ...off.power, unproven: true })), "suspected"],
  ["the BMCs reject the login", Array(3).fill(witness({ silent: { since: ago(1), cause: "login" } })), "none"],
  ["the Nodes are Ready", Array(3).fill({ ...off, serves: true }), "none"],
  ["most are asleep", [...[off, off, off].map(notExpected), up], "none"],
  ["all but the sleepers are off", [...[oldOff, oldOff, oldOff].map(notExpected), off, off], "confirmed"],
  ["held machines still run", [...[up, up].map(notExpected), off, off], "none"],
  ["most of 10,000 are off", [...Array(5001).fill(off), ...Array(4999).fill(up)], "confirmed"],
])("a blackout, if %s", (_, witnesses, state) => {
  expect(stateOf(nextBlackout(undefined, witnesses, now))).toBe(state);
});

test("a suspicion ends ten minutes after the BMCs respond again", () => {
  const eased = nextBlackout(nextBlackout(undefined, [silent, silent], now), [up, up], now);
  expect([9, 10].map((count) => stateOf(nextBlackout(eased, [up, up], now + count * minutes)))).toEqual(["suspected", "none"]);
});

test("a blackout explains a machine that is off for as long as that lasts, and one that is on only while it may boot", () => {
  const blackout = nextBlackout(undefined, [off, off], now);
  const booting = witness({ state: "on", since: ago(0) });
  const [soon, later] = [now + 4 * minutes, now + 5 * minutes];
  expect([soon, later].map((time) => isInBlackout(blackout, booting.power, time))).toEqual([true, false]);
  expect([soon, later].map((time) => stateOf(nextBlackout(blackout, [booting, up], time)))).toEqual(["confirmed", "none"]);
  expect([stateOf(nextBlackout(blackout, [off, up], later)), isInBlackout(blackout, off.power, later)]).toEqual(["confirmed", true]);
});

test("a machine that is found off waits only while a blackout is suspected, and for two minutes at most", () => {
  const suspected = nextBlackout(undefined, [silent, silent], now);
  const waits = [undefined, now - minutes, now - 2 * minutes].map((offAt) => mayBeConfirmed(suspected, offAt, now));
  expect([waits, mayBeConfirmed(undefined, now, now)]).toEqual([[true, true, false], false]);
});
