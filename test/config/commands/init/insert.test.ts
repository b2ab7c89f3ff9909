import { expect, test } from "vitest";
import { withEntry } from "#config/commands/init/edit.ts";
import { Noted, withInserted } from "#config/commands/init/insert.ts";

const standIn = "bmc: { kind: none } # until init finds its BMC";
const machines = { a: { serial: "0012", bmc: { kind: "ipmi" } }, b: new Noted({ macs: ["02:00:00:00:00:01"] }, "Box\n1") };
const [ofA, ofB] = ['    serial: "0012"\n    bmc:\n      kind: ipmi\n', "  b: # Box 1\n    macs: [ 02:00:00:00:00:01 ]\n"];

test.each([
  ["nothing", "site: x\n", `site: x\nmachines:\n  a:\n${ofA}${ofB}`],
  ["empty brackets", "machines: {} # later\n", `machines: # later\n  a:\n${ofA}${ofB}`],
  ["an empty machine", "machines:\n  a: # mine\n# end\n", `machines:\n  a: # mine\n${ofA}${ofB}# end\n`],
  ["a stand-in as its last line", `machines:\n  a:\n    serial: "0012"\n    ${standIn}\n`, `machines:\n  a:\n${ofA}${ofB}`],
  [
    "values of a person",
    "machines:\n  a:\n    serial: >\n      S1\n    bmc: {kind: none}\n",
    `machines:\n  a:\n    serial: >\n      S1\n    bmc: {kind: none}\n${ofB}`,
  ],
  ["an anchor", "machines:\n  a: &all\n    gpus: 1\n", `machines:\n  a: &all\n    gpus: 1\n${ofB}`],
  ["a merge", "x: &x {}\nmachines:\n  a:\n    <<: *x\n", `x: &x {}\nmachines:\n  a:\n    <<: *x\n    serial: "0012"\n${ofB}`],
  ["a list", "machines:\n- name: a\n", `machines:\n- name: a\n${ofA.replaceAll(/^ {2}/gm, "")}- name: b\n  macs: [ 02:00:00:00:00:01 ]\n`],
  [
    "JSON",
    '{"machines": [{"name": "a"}]}',
    '{"machines": [{"name": "a", serial: "0012", bmc: { kind: ipmi }}, { name: b, macs: [ 02:00:00:00:00:01 ] }]}',
  ],
])("inserts machines into a file with %s", (_, before, after) => {
  expect(withInserted(before, { machines })).toBe(after);
});

test("puts settings before the machines and their comment", () => {
  expect(withInserted("site: x\n\n# the rack\nmachines:\n", { storage: "ceph" })).toBe(
    "site: x\n\nstorage: ceph\n\n# the rack\nmachines:\n",
  );
});

test("a BMC that is added alone ends the stand-in", () => {
  const entry = { name: "a", comment: "", keys: { bmc: { kind: "ipmi" } } };
  expect(withEntry(`machines:\n  a:\n    ${standIn}\n`, entry)).toBe("machines:\n  a:\n    bmc:\n      kind: ipmi\n");
});
