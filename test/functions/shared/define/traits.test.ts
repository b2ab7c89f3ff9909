import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { loadFunctions, withBudgets } from "#config/wire/functions.ts";
import * as events from "#events";
import { defineFunction, defineMachineEvent } from "#functions/mod.ts";
import { headlineOf } from "#functions/operator/story.ts";
import { createChildRuns } from "#functions/shared/fleet/child-runs.ts";
import { actWords } from "#functions/shared/previews/words.ts";
import { createPrecedence } from "#functions/shared/rules/precedence.ts";
import { defaultTraits, traitsById, traitsOf } from "#functions/shared/rules/traits.ts";
import { untilEnded } from "#functions/shared/steps/dispatch.ts";
import upgrade from "#functions/upgrade/upgrade.ts";

const runbooks = await loadFunctions(undefined);
const idsWhere = (holds) => runbooks.flatMap((spec) => (holds(traitsOf(spec), spec) ? spec.id : [])).toSorted();

const config = { guards: { budget: { perMachine: ["1/1h"], fleet: "9/1h" } }, machines: [] };
const siteFunction = (id, on) => withBudgets([defineFunction({ id, on, acts: ["cordon"] }, async () => undefined)], config)[0];
const waitingRun = (id) => ({ function: id, event: { data: {} }, entries: [{ is: "asked", step: "agree" }] });

test("only these runbooks wait for quiet hours, restart one of two control planes, or end with their parent's timeout", () => {
  const changes = ["component-upgrade", "config-apply", "drill", "firmware-update", "upgrade"];
  expect(idsWhere(({ quietHours }) => quietHours === "waits")).toEqual(changes);
  expect(idsWhere(({ mayRestartOneOfTwo }) => mayRestartOneOfTwo)).toEqual(["config-apply", "firmware-update", "upgrade"]);
  expect(idsWhere(({ ifParentTimesOut }) => ifParentTimesOut === "cancel")).toEqual([...changes, "etcd-bootstrap"].toSorted());
});

test("every runbook that works on a machine takes it from one that only changes cluster records", () => {
  const precedence = createPrecedence(runbooks);
  const holders = idsWhere(({ worksOn }) => worksOn === "cluster-records");
  expect(holders).toEqual(["csr-approver", "drift-repair", "late-return", "untaint"]);
  const waiting = (id) => holders.some((holder) => !precedence(waitingRun(id), waitingRun(holder)));
  expect(idsWhere((_, { acts, id }) => acts.length > 0 && waiting(id))).toEqual(holders);
});

test("the site's budget replaces the default of the runbooks that use it", () => {
  const limited = withBudgets(runbooks, config).filter(({ limit }) => limit);
  expect(limited.map(({ id }) => id).toSorted()).toEqual([
    "control-plane-lost",
    "gpu-repair",
    "node-lost",
    "reboot-request",
    "repair",
    "revive",
  ]);
  for (const { limit } of limited) expect(limit).toEqual(config.guards.budget);
});

describe("a site's function", () => {
  test("inherits all traits of the runbook that it replaces", () => {
    expect(traitsOf(siteFunction("upgrade", upgrade.on))).toEqual(traitsOf(upgrade));
  });

  test("on a built-in event treats the request alike, but gets no precedence and no label", () => {
    expect(traitsOf(siteFunction("mine", upgrade.on))).toEqual({
      takesOverFrom: [],
      quietHours: "waits",
      mayRestartOneOfTwo: true,
      ifParentTimesOut: "cancel",
      wakesFirst: true,
      cyclesIfRebootHangs: true,
    });
  });

  test("gets nothing from a built-in id, or by copying a runbook", () => {
    const on = defineMachineEvent("mine");
    expect(traitsOf(siteFunction("upgrade", on))).toEqual(defaultTraits);
    const [copy] = withBudgets([{ ...upgrade, on, handler: async () => undefined }], config);
    expect(traitsOf(copy)).toEqual(defaultTraits);
  });
});

test("a stored run of a function that no longer exists is shown by its id, and has no precedence", () => {
  expect(headlineOf({ function: "gone", key: "w-1", status: "running" }, traitsById(runbooks))).toBe("gone for w-1 is running");
  expect(createPrecedence(runbooks)(waitingRun("gone"), waitingRun("drift-repair"))).toBe(false);
});

test.each([
  ["upgrade", ["run-cancel-requested"]],
  ["recover", []],
])("a parent that stops waiting for %s emits %j", async (id, expected) => {
  const child = runbooks.find((spec) => spec.id === id);
  const store = events.createMemoryStore();
  const childRuns = createChildRuns({ site: "test", store, runs: events.createRuns(store), functionOf: () => child, now: () => 0 });
  const emitted = [];
  const step = { self: { run: "parent" }, until: async () => undefined, emit: async (_, { type }) => emitted.push(type) };
  await expect(untilEnded({ name: "child", event: child.on, within: "1h" }, step, { childRuns })).rejects.toThrow(events.TerminalError);
  expect(emitted).toEqual(expected);
});

describe("lists of runbooks", () => {
  const ids = new Set(runbooks.map(({ id }) => id));
  const triggers = new Set(Object.entries(events).flatMap(([name, event]) => (runbooks.some(({ on }) => on === event) ? name : [])));
  const areIds = (names) => names.every((name) => ids.has(name)) && names.some((name) => !(name in actWords));

  /** The arrays of ids, the arrays of their events, and the tables with ids as keys. */
  function listsIn(source) {
    const arrays = Array.from(source.matchAll(/\[([^[\]]*)\]/g), ([, items]) =>
      items.split(",").flatMap((item) => (/^\s*(\.\.\.|$)/.test(item) ? [] : item.trim())),
    );
    const strings = arrays.map((items) => items.map((item) => /^"(.*)"$/.exec(item)?.[1]));
    const names = arrays.map((items) => items.map((item) => item.replace(/\.type$/, "")));
    const keys = Array.from(source.matchAll(/\{([^{}]*)\}/g), ([, body]) =>
      Array.from(body.matchAll(/(?:^|[,\n])\s*"?([\w-]+)"?:/g), ([, key]) => key),
    );
    const ofEvents = names.filter((list) => list.every((name) => triggers.has(name)));
    return [...[...strings, ...keys].filter(areIds), ...ofEvents].filter((list) => list.length > 1).map((list) => list.join(" "));
  }

  test.each([
    ['["upgrade", "drill", ...others]', ["upgrade drill"]],
    ['{\n  "node-lost": "Recovering",\n  wake: passive("woken"),\n}', ["node-lost wake"]],
    ["[drillRequested.type, upgradeRequested.type]", ["drillRequested upgradeRequested"]],
    ['["power-on", "power-off"]', []],
  ])("are found in %j", (source, lists) => {
    expect(listsIn(source)).toEqual(lists);
  });

  /** The conditional rules and the descriptions, whose ids the compiler checks. */
  const allowed = ["functions/shared/rules/precedence.ts", "functions/shared/rules/descriptions.ts"];
  const known = {
    // Names of commands, buttons, schedules and mistyped values that only look like ids.
    "adapters/triggers/mqtt/buttons.ts": ["wake sleep"],
    "config/schema/checks.ts": ["upgrade rollout"],
    "config/wire/dashboard.ts": ["etcd-snapshot drift-check"],
    "events/attention/advice.ts": ["wake recover repair revive"],
    "events/attention/command-instead.ts": ["node-lost recover"],
    // Clients of the API, which has no traits.
    "adapters/cli/rollout.ts": ["rollout config-rollout firmware-rollout"],
    "adapters/dashboard/page/parts/lines.ts": ["sleep wake power-off"],
    "adapters/http/nightwatch.ts": ["wake sleep csr-approver drift-repair"],
    // The core and the adapters cannot import traits.
    "adapters/notify/recoveries.ts": ["nodeLost controlPlaneLost"],
    "events/attention/machine-runs.ts": ["controlPlaneLost hypervisorLost"],
    "events/observed/gpus.ts": ["gpuRepairDue gpuRepairRequested rebootLabelled"],
    "events/runtime/run/check-plan.ts": ["hypervisorLost quorumLost recoveriesRequested"],
    "events/runtime/worker/loop-limits.ts": ["recoveriesRequested batteryOffRequested batteryBackRequested"],
  };

  test("exist only in their features. Declare a trait instead", () => {
    const root = join(import.meta.dirname, "../../../..");
    const shared = "functions/{guards,operator,shared}";
    const files = globSync([`${shared}/**/*.ts`, "{adapters,config,events}/**/*.ts"], { cwd: root });
    const found = files.filter((file) => !allowed.includes(file)).map((file) => [file, listsIn(readFileSync(join(root, file), "utf8"))]);
    expect(Object.fromEntries(found.filter(([, lists]) => lists.length > 0))).toEqual(known);
  });
});
