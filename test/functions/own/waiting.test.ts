import { expect, test } from "vitest";
import { createHintSender } from "#adapters/triggers/hints.ts";
import { cordon, defineFunction, defineMachineEvent, type FunctionSpec } from "#functions/mod.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { createFakeWorld, testRun } from "#functions/testing/mod.ts";
import { rack, startRig } from "../rig.ts";

const machine = "gpu-02";
const data = { machine };
const base = { id: "disk", apiVersion: 2, on: defineMachineEvent("disk-failed"), timeout: "1m" } as const;
const waiting = (more: object = {}, type = "disk-replaced") =>
  defineFunction({ ...base, ...more }, async ({ step }) => {
    const replaced = await step.waitFor("replaced", defineMachineEvent(type), { within: "3h" });
    return replaced?.reason ?? "nobody came";
  });

async function start(...functions: FunctionSpec[]) {
  const rig = await startRig({ machines: rack, functions: [nodeLost, ...functions] });
  const send = (type: string, more: object = {}) => rig.say(type, { machine, ...more }, { origin: "external" });
  const result = async (run: string) => [
    await rig.ended(run),
    (await rig.lines(run)).at(-1),
    await rig.runtime.store.log.read("dead", ">"),
  ];
  return { ...rig, send, result };
}

test("a run receives an event that starts no function, long after its timeout", async () => {
  const rig = await start(waiting());
  const run = await rig.send("disk-failed");
  await rig.clock.sleep(3_600_000);
  await rig.send("disk-replaced", { machine: "gpu-01", reason: "another machine" });
  await rig.send("disk-replaced", { reason: "bay 3" });
  expect(await rig.result(run)).toEqual(["ok", "finished ok: bay 3", []]);
  expect(rig.runtime.bus.definitions.filter(({ type }) => type === "disk-replaced")).toHaveLength(1);
});

test("a webhook ends the wait, although the machine is on hold", async () => {
  const rig = await start(waiting());
  const run = await rig.send("disk-failed");
  await rig.say("hold-requested", { scope: "machine", name: machine, reason: "new disk" });
  await rig.clock.sleep(5000);
  const send = createHintSender({ worker: rig.worker, inventory: rig.ports.inventory, readinessOf: async () => "true", ingress: "test" });
  await send({ type: "disk-replaced", data: { machine, reason: "bay 3" }, source: "tickets", id: "1" });
  expect(await rig.result(run)).toEqual(["ok", "finished ok: bay 3", []]);
});

test("declared events and cancelOn are known before any run, also if they are defined twice", async () => {
  const events = ["disk-failed", "disk-replaced", "disk-replaced"].map(defineMachineEvent);
  const rig = await start({ ...waiting({ cancelOn: defineMachineEvent("false-alarm") }), events });
  await rig.send("disk-replaced");
  const run = await rig.send("disk-failed");
  await rig.send("false-alarm");
  expect(await rig.result(run)).toEqual(["cancelled", "finished cancelled: false-alarm arrived", []]);
});

test("one function emits what another waits for, each with its own definition", async () => {
  const emitting = defineFunction({ ...base, id: "ticket", on: defineMachineEvent("ticket-closed") }, ({ step }) =>
    step.emit("replaced", defineMachineEvent("disk-replaced"), { machine, reason: "closed" }),
  );
  const rig = await start(waiting(), emitting);
  await rig.ended(await rig.send("ticket-closed"));
  const run = await rig.send("disk-failed");
  await rig.send("ticket-closed");
  expect(await rig.result(run)).toEqual(["ok", "finished ok: closed", []]);
});

test("a recovery still takes a machine over from a run that waits", async () => {
  const rig = await start(waiting({ acts: ["cordon"] }));
  const run = await rig.send("disk-failed");
  await rig.clock.sleep(5000);
  const event = { ...(await rig.journal(run))[0].event, data: { machine, incident: "one" } };
  const holder = { function: "disk", event, entries: await rig.journal(run) };
  expect(rig.runtime.precedence({ function: "node-lost", event, entries: [] }, holder)).toBe(true);
});

test("testRun sends events, and waits longer than the timeout", async () => {
  const send = [{ event: defineMachineEvent("disk-replaced"), data: { machine, reason: "bay 3" }, after: "10m" }] as const;
  expect(await testRun(waiting(), { data, ports: {}, send })).toMatchObject({ status: "ok", reason: "bay 3" });
  expect(await testRun(waiting(), { data, ports: {} })).toMatchObject({ status: "ok", reason: "nobody came" });
});

test("a sleep does not count against the timeout, but the work after it does", async () => {
  const slow = defineFunction(base, async ({ step }) => {
    await step.sleep("night", "10m");
    await step.until("poll", async () => false, { every: "10s", within: "5m" });
  });
  expect((await testRun(slow, { data, ports: {} })).reason).toBe('timed out after 1m at "poll"');
});

test("work after the wait counts against the timeout again", async () => {
  const slow = defineFunction(base, async ({ step }) => {
    await step.waitFor("replaced", defineMachineEvent("disk-replaced"), { within: "5m" });
    await step.sleep("rebuild", "5m", { paused: false });
  });
  expect((await testRun(slow, { data, ports: {} })).reason).toBe('timed out after 1m at "rebuild"');
});

test("the next instance learns the event from a waiting run, and the earlier wait does not count", async () => {
  const options = { data, ports: {}, eventId: "one" };
  const { status, store, time } = await testRun(waiting(), { ...options, limitMs: 10 * 60_000 });
  expect(status).toBe("unfinished");
  const meanwhile = async (worker, clock) => {
    await clock.sleep(10 * 60_000);
    await worker.accept({ type: "disk-replaced", data: { machine, reason: "bay 3" }, origin: "external", source: "test" });
  };
  expect(await testRun(waiting(), { ...options, store, time, meanwhile })).toMatchObject({ status: "ok", reason: "bay 3" });
});

test("a wait for an undeclared event with a built-in name fails at once", async () => {
  const { reason, status } = await testRun(waiting({}, "node-ready"), { data, ports: {} });
  expect([status, reason]).toEqual(["failed", expect.stringContaining("a built-in event has that name")]);
});

const run = (handler, uses = ["inventory"]) =>
  testRun(defineFunction({ ...base, uses, acts: ["cordon"] }, handler), {
    data,
    ports: (clock) => ({ ...createFakeWorld(clock, { machines: [machine] }).ports }),
  });

test.for([
  ["a read", ({ ports, step }) => step.read("node", () => ports.cluster.node(machine))],
  ["a destructured port", ({ ports: { cluster, os: _ }, step }) => step.run("node", async () => cluster.node(machine))],
  ["a probe", ({ ports, step }) => step.until("node", () => ports.cluster.node(machine), { every: "1s", within: "1h" })],
  ["the handler", ({ ports }) => ports.cluster.node(machine)],
  ["an act", ({ ports, step }) => cordon(machine, step, ports)],
] as const)("%s without the port in uses fails without a retry", async ([, handler]) => {
  const { lines, reason, status } = await run(handler);
  expect([status, reason]).toEqual(["failed", expect.stringMatching(/^ports.cluster is not available. Add "cluster" to uses/)]);
  expect(lines.filter((line) => line.startsWith("failed"))).toEqual([]);
});

test("an unlisted port can be tested for, and explains no other error", async () => {
  const { lines, reason } = await run(({ ports, step }) => {
    expect([ports.cluster, "cluster" in ports, Object.keys({ ...ports })]).toEqual([undefined, false, ["inventory"]]);
    return step.run("parse", () => JSON.parse("{}").body.ticket);
  });
  expect(reason).toContain("reading 'ticket'");
  expect(lines.filter((line) => line.startsWith("failed"))).toHaveLength(3);
});

const refused = (address: string) => new Error(`connect ECONNREFUSED ${address}:80`);
test.for([
  [refused("10.0.0.1"), "connect ECONNREFUSED 10.0.0.1:80"],
  [new AggregateError([refused("::1"), refused("127.0.0.1")]), "connect ECONNREFUSED ::1:80, connect ECONNREFUSED 127.0.0.1:80"],
] as const)("a failed fetch keeps its cause: %s", async ([cause, text]) => {
  const { reason } = await run(({ step }) => step.run("post", () => Promise.reject(new TypeError("fetch failed", { cause }))));
  expect(reason).toContain(`fetch failed: ${text}`);
});
