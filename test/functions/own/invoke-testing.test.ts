// `step.invoke` in a site's own tests.
import { describe, expect, test } from "vitest";
import * as lo from "#functions/mod.ts";
import { crashEverywhere, createFakeTime, createFakeWorld, testRun } from "#functions/testing/mod.ts";
import { machine, own, version } from "./own-rig.ts";

const machines = [machine, "gpu-01"];
const restarter = own("restarter", async ({ step }) => void (await step.restart("restart", machine)));
const did = (what) => (world) => world.machine(machine).did[what];

async function run(handler, { machines: given = machines, ...options } = {}) {
  const time = createFakeTime({ turns: 0 });
  const world = createFakeWorld(time.clock(), { machines: given });
  return { world, ...(await testRun(own("own", handler), { data: { machine }, ports: { ...world.ports }, time, ...options })) };
}

const controlPlane = { name: "cp-01", role: "control-plane" };

describe.each([
  ["upgrade", lo.upgradeRequested, { machine, version }, did("upgrade"), machines],
  ["rollout", lo.rolloutRequested, { version }, did("upgrade"), machines],
  ["install", lo.installRequested, { machine }, did("install"), [{ name: machine, blank: true }, "gpu-01"]],
  ["rebuild", lo.rebuildRequested, { machine }, did("install"), machines],
  ["scale-up", lo.scaleUpRequested, { pool: "workers", add: 1 }, did("on"), machines],
  // A snapshot is safe to repeat, so a crash may leave two.
  ["etcd-snapshot", lo.etcdSnapshotRequested, {}, (world) => Math.min(1, world.snapshots.kept.size), [machine, controlPlane]],
  ["restarter", restarter.on, { machine }, did("on"), machines],
])("%s", (id, event, data, count, given) => {
  const options = { approve: true, others: [restarter] };
  const handler = async ({ step }) => {
    if (id === "scale-up") await step.invoke("sleep", lo.sleepRequested, { machine });
    await step.invoke("work", event, data);
  };

  test("runs in testRun", async () => {
    const { lines, status, warnings, world } = await run(handler, { ...options, machines: given });
    expect([status, count(world), warnings, world.violations()], lines.join("\n")).toEqual(["ok", 1, [], []]);
  });

  test("is started once if the instance crashes", async () => {
    const scenario = {
      ...options,
      world: (clock, store) => ({ ...createFakeWorld(clock, { machines: given }), store }),
      ports: ({ ports }) => ({ ...ports }),
      data: { machine },
    };
    // The runbooks have their own tests for crashes in their steps, so only the shortest is crashed at every point.
    const at = ({ label }) => id === "etcd-snapshot" || label.endsWith(`append ${event.type}`) || /append (started|finished)/.test(label);
    const check = ({ status, world }) => expect([status, count(world), world.violations()]).toEqual(["ok", 1, []]);
    const histories = await crashEverywhere(own("own", handler), scenario, check, { at, skipRepeats: true });
    expect(histories.length).toBeGreaterThan(8);
    for (const { world } of histories) expect(await world.store.log.subjects("journal", `${id}.*`)).toHaveLength(1);
  });
});

test("a crash that parks the invoked run ends its history as parked", async () => {
  const spec = own("own", async ({ step }) => void (await step.invoke("off", lo.powerOffRequested, { machine })));
  const scenario = { world: (clock) => createFakeWorld(clock, { machines }), ports: ({ ports }) => ({ ...ports }), data: { machine } };
  const check = ({ status, world }) => expect(world.machine(machine).power()).toBe(status === "ok" ? "off" : "on");
  const histories = await crashEverywhere(spec, scenario, check, { at: ({ label }) => label === "after journal.append intent" });
  expect(new Set(histories.map(({ status }) => status))).toEqual(new Set(["ok", "parked"]));
});

test("an emitted upgrade starts no run, and an upgrade to the running version is needless", async () => {
  const { reason, world } = await run(async ({ step }) => {
    await step.emit("emit", lo.upgradeRequested, { machine, version });
    await step.sleep("wait", "10m");
    return (await step.invoke("invoke", lo.upgradeRequested, { machine })).code;
  });
  expect([reason, did("upgrade")(world)]).toEqual(["needless", 0]);
});

test("approve answers each question, and the test sees the pods that it has given", async () => {
  const handler = async ({ step }) => {
    await step.approve("ask", { ask: "Go on?", plan: {}, within: "1h" });
    await step.invoke("upgrade", lo.upgradeRequested, { machine, version });
  };
  const pods = [{ name: "db-0", owner: "StatefulSet/db", blockedBy: "db" }];
  const { questions, status } = await run(handler, { machines: [{ name: machine, pods }], approve: (question) => question === "Go on?" });
  expect([status, questions]).toEqual(["denied", ["Go on?", expect.stringContaining("db-0")]]);
});

test.for([
  (step) => step.wake("wake", machine),
  (step) => step.invoke("add", lo.scaleUpRequested, { pool: "workers", to: 2 }),
  (step) => step.invoke("upgrade", lo.upgradeRequested, { machine, version }),
])("a machine in asleep is woken: %#", async (wake) => {
  const { lines, status, world } = await run(async ({ step }) => void (await wake(step)), { asleep: [machine] });
  expect([status, did("on")(world), world.machine(machine).node.unschedulable], lines.join("\n")).toEqual(["ok", 1, false]);
});

test("a pool scales up, down and up again", async () => {
  const handler = async ({ step }) => {
    await step.invoke("up", lo.scaleUpRequested, { pool: "workers", add: 1 });
    await step.invoke("release", lo.scaleUpRequested, { pool: "workers", to: 0 });
    await step.invoke("down", lo.sleepRequested, { machine, drain: true });
    await step.invoke("up again", lo.scaleUpRequested, { pool: "workers", add: 1 });
  };
  const { reason, status, world } = await run(handler, { asleep: [machine] });
  expect([status, did("on")(world)], reason).toEqual(["ok", 2]);
});

test("invoked gives outcomes without runs", async () => {
  const handler = async ({ step }) => {
    await step.notify("report", (await step.invoke("helper", restarter.on, { machine })).result);
    await step.invoke("canary", lo.upgradeRequested, { machine, version });
  };
  const invoked = { helper: { result: "done" }, canary: { status: "failed", result: "no boot" } };
  const { messages, reason, status, world } = await run(handler, { invoked });
  expect([status, reason, messages, did("upgrade")(world)]).toEqual(["failed", expect.stringContaining("no boot"), ["done"], 0]);
});

test("a secret in the data of a built-in event is masked", async () => {
  const handler = async ({ step }) => void (await step.invoke("on", lo.powerOnRequested, { machine, reason: "token hunter22" }));
  const time = createFakeTime();
  const options = {
    data: { machine },
    ports: { ...createFakeWorld(time.clock(), { machines }).ports },
    secrets: { api: "hunter22" },
    time,
  };
  const { store } = await testRun(own("own", handler, { uses: ["secrets"] }), options);
  const stored = JSON.stringify(await store.log.read("journal", ">"));
  expect([stored.includes("token ‹secret:api›"), stored.includes("hunter22")]).toEqual([true, false]);
});
