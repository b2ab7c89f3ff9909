import { expect, test } from "vitest";
import { z } from "zod";
import { type CloudEvent, defineEvent, type EventDefinition, type Json, nodeLost, runCancelRequested } from "#events";
import { createRig, storeThrough } from "./rig.ts";
import { pressed, toyFunction } from "./toy.ts";

const noop = toyFunction(async () => undefined, { acts: [] });
const other = toyFunction(async () => undefined, { acts: [], id: "other" });
const asEvent = (definition: unknown) => definition as EventDefinition;

test("promise 1: one event starts one run of every function that listens to it", async () => {
  const rig = createRig();
  await rig.spawn({ functions: [noop, other] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(noop, id, "finished ok");
  await rig.untilLine(other, id, "finished ok");
  expect(await rig.store.log.subjects("journal", ">")).toHaveLength(2);
});

test("promise 1: the same event again, long after the store forgot its id, starts nothing", async () => {
  const rig = createRig();
  let ran = 0;
  const counting = toyFunction(async ({ step }) => void (await step.run("count", () => void ran++)), { acts: [] });
  await rig.spawn({ functions: [counting] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(counting, id, "finished ok");
  await rig.clock.sleep(600_000);
  await rig.send(pressed, { machine: "box" }, { id });
  await rig.clock.sleep(600_000);
  expect(await rig.store.log.read("events", "std.box-pressed.box")).toHaveLength(2);
  expect(ran).toBe(1);
});

test("promise 1: the sender of a repeated event is told which run it has started, and nothing takes effect again", async () => {
  const rig = createRig();
  const { worker } = await rig.spawn({ functions: [noop] });
  const incoming = { type: "box-pressed", data: { machine: "box" }, origin: "external", source: "test", id: "mine" } as const;
  const first = await worker.accept(incoming);
  expect(first).toMatchObject({ id: "mine", runs: [rig.run(noop, "mine")], repeated: false });
  await rig.untilLine(noop, "mine", "finished ok");
  expect(await worker.accept(incoming)).toMatchObject({ runs: first.runs, repeated: true });
});

test("promise 1: an event that cannot be read goes to the dead letters with the reason, and delays no other event", async () => {
  const rig = createRig();
  await rig.spawn({ functions: [noop] });
  const envelope = (event: Partial<CloudEvent>): Json => ({
    specversion: "1.0",
    id: "x",
    source: "test",
    subject: "box",
    type: "box-pressed",
    datacontenttype: "application/json",
    lsversion: 1,
    data: { machine: "box" },
    ...event,
  });
  const raw: Json[] = [
    envelope({ type: "box-eaten" }),
    envelope({ data: { machine: 7 } }),
    envelope({ lsversion: 2 }),
    "not an envelope",
    null,
  ];
  for (const data of raw) await rig.store.log.append("events", "std.box-pressed.box", data);
  const good = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(noop, good, "finished ok");
  const letters = (await rig.store.log.read("dead", ">")).map((record) => record.data as { reason: string; event: Json });
  expect(letters.map((letter) => letter.reason)).toEqual([
    'unknown event type "box-eaten"',
    expect.stringContaining("box-pressed: machine:"),
    "box-pressed has schema version 2, but this instance supports up to 1. Upgrade Lightsout",
    "not an event envelope",
    "not an event envelope",
  ]);
  expect(letters.map((letter) => letter.event)).toEqual(raw);
});

test("promise 8: an event stored by an older version passes through its upcasters", async () => {
  const rig = createRig();
  const old = defineEvent("box-moved", { schema: z.object({ box: z.string() }), key: (data) => data.box });
  const now = defineEvent("box-moved", {
    version: 3,
    schema: z.object({ machine: z.string(), to: z.string() }),
    key: (data) => data.machine,
    upcasters: {
      1: (data) => ({ machine: (data as { box: string }).box }),
      2: (data) => ({ ...(data as { machine: string }), to: "somewhere" }),
    },
  });
  const seen: unknown[] = [];
  const moved = toyFunction(async ({ event }) => void seen.push(event.data), { acts: [], on: asEvent(now) });
  const id = await rig.send(old, { box: "b1" });
  await rig.spawn({ functions: [moved] });
  await rig.untilLine(moved, id, "finished ok");
  expect(seen).toEqual([{ machine: "b1", to: "somewhere" }]);
});

test("promise 8: an upcaster that throws sends its event to the dead letters", async () => {
  const rig = createRig();
  const old = defineEvent("box-moved", { schema: z.object({ box: z.string() }), key: (data) => data.box });
  const now = defineEvent("box-moved", {
    version: 2,
    schema: z.object({ machine: z.string() }),
    key: (data) => data.machine,
    upcasters: {
      1: () => {
        throw new Error("cannot be carried over");
      },
    },
  });
  await rig.send(old, { box: "b1" });
  await rig.spawn({ functions: [toyFunction(async () => undefined, { acts: [], on: asEvent(now) })] });
  const [letter] = await rig.until(async () => {
    const letters = await rig.store.log.read("dead", ">");
    return letters.length > 0 && letters;
  });
  expect(letter?.data).toMatchObject({ reason: expect.stringContaining("cannot be carried over") });
});

test("promise 8: the event of a run that has started is never validated again", async () => {
  const rig = createRig();
  const strict = defineEvent("box-pressed", { origin: "external", schema: z.object({ machine: z.literal("other") }), key: () => "other" });
  const handler = toyFunction(
    async ({ step, event }) => {
      await step.sleep("a while", "5m");
      await step.run("read", () => event.data.machine);
    },
    { acts: [] },
  );
  const first = await rig.spawn({ functions: [handler] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(handler, id, "waiting");
  first.kill();
  await rig.spawn({ functions: [{ ...handler, on: asEvent(strict) }] });
  await rig.untilLine(handler, id, "finished ok");
  expect(await rig.lines(handler, id)).toContain('done "read" "box"');
});

test("promise 1: a replayed dead letter is a new event that names its cause, and starts its own run", async () => {
  const rig = createRig();
  let broken = true;
  const fails = toyFunction(
    async ({ step }) => {
      await step.run("try", () => {
        if (broken) throw new Error("not today");
      });
    },
    { acts: [] },
  );
  const { worker } = await rig.spawn({ functions: [fails] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(fails, id, "finished failed: not today");
  const [record] = await rig.until(async () => {
    const letters = await rig.store.log.read("dead", ">");
    return letters.length > 0 && letters;
  });
  const letter = record?.data as unknown as { reason: string; run: string; event: CloudEvent };
  expect(letter).toMatchObject({ reason: "not today", run: rig.run(fails, id), function: "toy", event: { id, type: "box-pressed" } });

  broken = false;
  const { type, data } = letter.event;
  const replayed = await worker.accept({ type, data, origin: "operator", source: "test", actor: "ana", cause: letter.event.id });
  expect(replayed.id).not.toBe(id);
  await rig.untilLine(fails, replayed.id, "finished ok");
  expect((await rig.entries(fails, replayed.id))[0]).toMatchObject({ event: { lscause: id, lsactor: "ana" } });
  expect((await rig.lines(fails, id)).at(-1)).toBe("finished failed: not today");
});

test("promise 2: events from outside can only be of external types, and nobody can send the events of Lightsout itself", async () => {
  const rig = createRig();
  const { worker } = await rig.spawn({ functions: [noop] });
  const send = (type: string, data: unknown, origin: "external" | "operator") =>
    worker.accept({ type, data, origin, source: "somebody" }).then(
      () => "accepted",
      (error) => error.code,
    );
  expect(await send(runCancelRequested.type, { run: "r" }, "external")).toBe("LO_EVENT_FORBIDDEN");
  expect(await send(runCancelRequested.type, { run: "r" }, "operator")).toBe("accepted");
  expect(await send("run-superseded", { run: "r", by: "b", function: "f" }, "operator")).toBe("LO_EVENT_FORBIDDEN");
  expect(await send(nodeLost.type, { machine: "m" }, "external")).toBe("accepted");
  expect(await send(nodeLost.type, { machine: "" }, "external")).toBe("LO_EVENT_INVALID");
  expect(await send("node-eaten", {}, "operator")).toBe("LO_EVENT_UNKNOWN");
  expect(await rig.store.log.subjects("events", "*.run-superseded.>")).toEqual([]);
});

test("an event from outside may not contain confirm, and the name of a person in it is ignored", async () => {
  const rig = createRig();
  const boxStuck = defineEvent("box-stuck", {
    origin: "external",
    schema: z.strictObject({ machine: z.string(), confirm: z.string().optional() }),
    key: (data) => data.machine,
    intends: "on",
  });
  const { worker } = await rig.spawn({ functions: [{ ...noop, on: boxStuck }] });
  const send = (data: object, id: string) =>
    worker.accept({ type: boxStuck.type, data, origin: "external", source: "somebody", actor: "the-admin", id });
  await expect(send({ machine: "box", confirm: "box" }, "one")).rejects.toMatchObject({
    code: "LO_EVENT_FORBIDDEN",
    message: "only an operator may set confirm in box-stuck",
  });
  expect(await worker.runtime.ledger.of("box")).toEqual({ machine: "box" });
  await send({ machine: "box" }, "two");
  const [record, ...more] = await rig.store.log.read("events", "*.box-stuck.>");
  expect(more).toEqual([]);
  expect(record?.data).not.toHaveProperty("lsactor");
  expect(JSON.stringify(await worker.runtime.ledger.of("box"))).toContain('"by":"somebody"');
});

for (const [others, how] of [
  [0, "a moment ago"],
  [1500, "and many others after it"],
] as const) {
  test(`a cancellation that arrives before its run has begun, ${how}, ends the run`, async () => {
    const busy = toyFunction(async ({ step }) => void (await step.sleep("long", "1h")), { id: "busy" });
    const said: Promise<unknown>[] = [];
    const rig = createRig({
      wrap: (store) =>
        storeThrough(store, async (call, data, work) => {
          // The event is taken in, and nothing of its run is written yet.
          if (call === "append journal" && (data as { is: string }).is === "started") {
            said.push(rig.send(runCancelRequested, { run: rig.run(busy, "early"), reason: "not today" }, { actor: "ana" }));
            for (let n = 0; n < others; n += 1) said.push(rig.send(runCancelRequested, { run: `other-${n}` }));
            await Promise.all(said);
          }
          return work();
        }),
    });
    await rig.spawn({ functions: [busy] });
    await rig.send(pressed, { machine: "box" }, { id: "early" });
    await rig.untilLine(busy, "early", "finished cancelled: by ana: not today");
    expect((await rig.lines(busy, "early")).some((line) => line.startsWith("done"))).toBe(false);
    expect(await Promise.all(said)).toHaveLength(1 + others);
  });
}

test("the connection to a machine is prepared before the event is stored, and only for functions that act", async () => {
  const rig = createRig();
  const acting = toyFunction(async () => undefined, { id: "acting" });
  const seen: string[] = [];
  const prepare = ({ id }: { id: string }, machine: string) => {
    seen.push(`${id} ${machine}`);
    void rig.store.log.position("events").then((position) => seen.push(`events stored: ${position}`));
  };
  const { worker } = await rig.spawn({ functions: [noop, acting], prepare });
  const asked = { type: pressed.type, origin: "external", source: "test" } as const;
  await worker.accept({ ...asked, data: { machine: "box" }, id: "now" });
  await rig.untilLine(acting, "now", "finished ok");
  expect(seen).toEqual(["acting box", "events stored: 0"]);
  await expect(worker.accept({ ...asked, data: {} })).rejects.toMatchObject({ code: "LO_EVENT_INVALID" });
  expect(seen).toHaveLength(2);
});
