import { expect, test } from "vitest";
import { confirmDesired, isRevocable, revertDesired, setDesired } from "../../../events/state/ledger.ts";

const entry = { machine: "m1", turn: "r0" } as const;
const off = { want: "off", by: "alice", event: "a" } as const;
const on = { want: "on", by: "bob", event: "b" } as const;

test("reverting an order restores the state before it", () => {
  expect(revertDesired(setDesired(entry, off, true), "a")).toEqual(entry);
  const kept = confirmDesired(setDesired(entry, off, true), "a");
  expect(kept).toEqual({ ...entry, ...off });
  expect(revertDesired(setDesired(kept, on, true), "b")).toEqual(kept);
});

test("an order that was confirmed, or never given, cannot be reverted", () => {
  const kept = confirmDesired(setDesired(entry, off, true), "a");
  expect(revertDesired(kept, "a")).toEqual(kept);
  expect(isRevocable(kept, "a")).toBe(false);
  const told = setDesired(entry, off, false);
  expect(revertDesired(told, "a")).toEqual(told);
  expect(revertDesired(setDesired(entry, off, true), "b")).toEqual(setDesired(entry, off, true));
});

test("a later order stays valid when an earlier one is reverted, and reverting it does not restore the earlier one", () => {
  const both = setDesired(setDesired(entry, off, true), on, true);
  expect(revertDesired(both, "a")).toMatchObject({ want: "on", before: {} });
  expect(revertDesired(revertDesired(both, "a"), "b")).toEqual(entry);
  expect(revertDesired(revertDesired(both, "b"), "a")).toEqual(entry);
  expect(revertDesired(confirmDesired(both, "a"), "b")).toEqual({ ...entry, ...off });
  expect(confirmDesired(both, "b")).toEqual({ ...entry, ...on });
});

test("the same event set twice counts as one order", () => {
  const once = setDesired(setDesired(entry, off, true), on, true);
  expect(setDesired(once, on, true)).toEqual(once);
});
