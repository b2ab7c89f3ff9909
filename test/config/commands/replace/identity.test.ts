import { expect, test } from "vitest";
import { withEntry } from "#config/commands/init/edit.ts";
import { newIdentity } from "#config/commands/replace/identity.ts";
import { uuidByteOrders } from "#events";

const board = (id: number) => ({ uuid: `7d3f1a52-6b0e-4c19-9a47-52e8c1d0b6a${id}`, serial: `SN${id}`, macs: [`3c:ec:ef:00:00:0${id}`] });
const [old, sibling, fresh, stranger] = [1, 2, 3, 4].map(board);
const seen = (name: string, { uuid }: { uuid: string }, node = "ready") => ({
  name,
  node: name,
  status: { node },
  witnesses: { node: `uuid ${uuid}` },
});
const silent = seen("a", old, "silent");
const decide = (facts: object) =>
  newIdentity({
    machine: { name: "a", ...old },
    others: [{ name: "b", ...sibling }],
    row: seen("a", fresh),
    fleet: [],
    bmc: fresh,
    ...facts,
  });

test.for<[string, object, RegExp]>([
  ["swapped entries", { bmc: sibling, row: seen("a", sibling) }, /assigns uuid .* to b/],
  [
    "swapped BMCs, in another byte order",
    { bmc: { ...fresh, uuid: uuidByteOrders(sibling.uuid)[1] }, row: silent },
    /assigns uuid .* to b/,
  ],
  ["swapped BMCs, known by serial", { bmc: sibling, row: silent, others: [{ name: "b", serial: "SN2", macs: [] }] }, /serial SN2 to b/],
  ["swapped BMCs, known by MAC", { bmc: sibling, row: silent, others: [{ name: "b", macs: sibling.macs }] }, /MAC addresses to b/],
  ["swapped Node names", { bmc: old, row: seen("a", sibling) }, /but Node a reports/],
  ["swapped Node names without a BMC", { bmc: undefined, row: seen("a", sibling) }, /assigns uuid .* to b/],
  ["two new boards with swapped BMCs", { row: silent, fleet: [seen("b", fresh)] }, /b reports uuid .* too/],
  ["the old board under another name", { fleet: [seen("b", old)] }, /b now reports its old uuid/],
  ["an unknown BMC while the old board runs", { row: seen("a", old) }, /but Node a reports/],
  ["the same, if that BMC has no uuid", { bmc: { ...fresh, uuid: undefined }, row: seen("a", old) }, /still runs on the old board/],
  ["a silent Node of a third board", { row: seen("a", stranger, "silent") }, /but Node a reports/],
  ["a cluster that does not answer", { row: seen("a", fresh, "unknown") }, /Kubernetes does not answer/],
  ["no identity", { bmc: undefined, row: silent }, /Neither a BMC nor a running Node/],
])("refuses %s", ([, facts, reason]) => {
  expect(() => decide(facts)).toThrow(reason);
});

test.for<[string, object, object]>([
  ["a board that has not booted yet", { row: silent }, fresh],
  ["a restored service tag", { bmc: { ...old, macs: fresh.macs }, row: seen("a", old) }, { ...old, macs: fresh.macs }],
  ["the serial of the chassis", { bmc: { ...fresh, otherSerials: ["SN1"] } }, { ...fresh, serial: "SN1" }],
  ["a MAC that machines share", { bmc: { ...fresh, macs: [...fresh.macs, ...sibling.macs] } }, fresh],
  ["a BMC that lists no MACs", { bmc: { ...fresh, macs: [] } }, { ...fresh, macs: old.macs }],
  ["given MACs", { macs: stranger.macs }, { ...fresh, macs: stranger.macs }],
  ["no BMC", { bmc: undefined }, { uuid: fresh.uuid, macs: old.macs }],
])("handles %s", ([, facts, expected]) => {
  expect(decide(facts).board).toEqual(expected);
});

test("an entry that overwrites keeps comments, replaces lists and removes empty values", () => {
  const text = "machines:\n  a:\n    uuid: x # label\n    serial: y\n    macs: [m, n]\n";
  const entry = { name: "a", comment: "", keys: { uuid: "z", serial: "", macs: ["o"] }, overwrites: true };
  expect(withEntry(text, entry)).toBe("machines:\n  a:\n    uuid: z # label\n    macs: [ o ]\n");
});
