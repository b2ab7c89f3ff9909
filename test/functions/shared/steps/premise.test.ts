// A fragment that forgets to pass its premise on would act without the caller's last check. These scripts lead into the rare branches.
import { expect, test } from "vitest";
import { fenceDead, shutDownRunning } from "#functions/install/steps/removal/take-down.ts";
import { fence } from "#functions/shared/steps/fence.ts";

const machine = "w-1";
const withMark = (value) => ({ ...value, isChecked: true });
const premise = { eachAct: withMark, eachQuestion: withMark };
const undone = { result: "left-undone" };
const stuck = { left: ["a/b (stays)"], pods: ["a/b"], irreplaceable: [], down: ["a/Deployment/b"] };

const usualResults = {
  "find its Node": machine,
  drain: { left: [] },
  "List the stopped pinned pods": { stopped: ["a/Deployment/b"], causes: [] },
  "which outlets to switch off": ["A", "B"],
  "which outlets to switch back on": ["A"],
  "which of them only seem off": ["A"],
  "what is known of its outlets": { concerns: [], outlets: {} },
  "see that it has no power": { doubt: null },
  "note the leases of the others": { renewals: null },
};

/** A step that runs nothing and returns the given results. It records whether each action and approval request has the premise's mark. */
function scriptedStep(results) {
  const calls = new Map();
  const resultOf = (name) => results[name] ?? usualResults[name.replace(/.*: /, "")];
  const read = async (name) => resultOf(name);
  const record = async (name, { isChecked }) => {
    calls.set(name, isChecked);
    return resultOf(name) ?? { result: "done", by: "operator" };
  };
  const self = { run: "run", inherited: [], marks: [] };
  return { calls, step: { self, left: () => undefined, read, run: read, until: read, sleep: read, act: record, approve: record } };
}

const bmc = { kind: "redfish" };
const mains = { outlets: [] };
const fenceReachable = (step, ports) => fence(machine, step, ports, async () => undefined, undefined, { buttonFirst: true, premise });
const removing = (facts) => (step, ports) => shutDownRunning({ machine, state: "serving", ...facts }, undefined, premise, step, ports);

test.for([
  {
    path: "a fence after a rejected cordon",
    run: fenceReachable,
    results: { cordon: undone, "the cluster's API accepts writes": true, "power off": undone, "power off again": { result: "already" } },
    reaches: ["cordon again", "press its power button", "power off again", "taint it out of service"],
  },
  {
    path: "a fence through outlets that fail",
    run: (step, ports) => expect(fenceDead({ machine }, premise, step, ports)).rejects.toThrow("may have lost power"),
    power: { bmc, mains },
    results: { "power off": undone, "see whether its outlets can cut it": {}, "switch B off": undone, "switch A back on": undone },
    reaches: ["agree to cut its mains", "make sure that A is off", "switch B off", "switch A back on, once more"],
  },
  {
    path: "a shutdown after a stuck drain and a lost cordon",
    run: removing({}),
    results: { drain: stuck, "power off": { code: "not-cordoned" }, "power off, try 2: drain": stuck },
    reaches: ["for the wait: cordon", "power off, try 2: for the wait: cordon", "power off, try 2: power off"],
  },
  {
    path: "a wipe of a control plane with attached storage",
    run: removing({ disks: {}, member: { id: "1" } }),
    results: {
      "what is still attached": "a volume",
      "what is still attached after the answer": "a volume",
      "check that it can leave etcd": true,
    },
    reaches: ["go on with this storage", "go on with this storage, for the wait: cordon", "leave etcd", "wipe its system disk"],
  },
  {
    path: "a shutdown before the outlets are turned off",
    run: removing({}),
    power: { mains },
    results: { "see whether Talos can shut it down": "Talos" },
    reaches: ["power off", "switch A off"],
  },
  {
    path: "outlets that are turned off without a shutdown",
    run: removing({}),
    power: { mains },
    results: { "see whether Talos can shut it down": "BMC" },
    reaches: ["cut it without a shutdown", "switch A off", "switch B off"],
  },
])("the premise covers every action and approval request of $path", async ({ power = { bmc }, reaches, results, run }) => {
  const { calls, step } = scriptedStep(results);
  const inventory = { machine: () => ({ name: machine, role: "worker", offFor: "5s", ...power }) };
  await run(step, { inventory, cluster: {}, restrictions: {}, storage: { hasGates: true } });
  expect([...calls.keys()]).toEqual(expect.arrayContaining(reaches));
  expect([...calls].filter(([, isChecked]) => !isChecked)).toEqual([]);
});
