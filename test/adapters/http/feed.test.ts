import { randomUUID } from "node:crypto";
import { expect, test, vi } from "vitest";
import {
  auditNoted,
  builtinEvents,
  createBus,
  createMemoryStore,
  freezeReleased,
  nodeSick,
  peakCorrected,
  powerCycle,
  systemClock,
} from "#events";
import { createEventFeed } from "#functions/operator/feed.ts";
import { createRig as createCliRig } from "../cli/rig.ts";
import { createFakeOperator } from "./operator.ts";
import { createRig } from "./rig.ts";

const machine = "r740-01";

function createSite() {
  const store = createMemoryStore({ clock: systemClock });
  const bus = createBus(store, builtinEvents);
  const operator = { ...createFakeOperator(), feed: createEventFeed({ site: "lab", store, bus, specs: [{ on: powerCycle }] }) };
  const emit = (event, data, sender = {}) => bus.publish(event, data, { id: randomUUID(), source: "test", ...sender });
  return { ...createRig({}, operator), emit, sick: (reason: string) => emit(nodeSick, { machine, reason }) };
}

const positionsIn = (text: string) => [...text.matchAll(/^id: (\d+)\nevent/gm)].map(([, id]) => Number(id));

async function readUntil(response: Response, end: string) {
  let text = "";
  for await (const chunk of response.body.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    if (chunk.includes(end)) break;
  }
  return text;
}

test("even an admin gets nothing that only the audit log has, and no configuration values", async () => {
  const { emit, send, sick } = createSite();
  const sender = { actor: "AUDIT", ingress: "http@AUDIT", source: "AUDIT" };
  await emit(auditNoted, { what: "login", detail: "AUDIT" }, sender);
  await emit(peakCorrected, { machine, watts: 1 }, sender);
  await emit(freezeReleased, { reason: "AUDIT" }, sender);
  await emit(powerCycle, { machine, reason: "stuck" }, sender);
  await sick('machine.env.A: declared "V4LUE", but missing');
  const { body } = await send("GET", "/v1/events/recent");
  expect(body.events).toMatchObject([{ type: "freeze-released" }, { data: { reason: "stuck" } }, { type: "node-sick" }]);
  expect(JSON.stringify(body)).not.toMatch(/AUDIT|V4LUE/);
});

test("a stream starts now and filters; a misspelt filter is refused", async () => {
  const { emit, raw, sick } = createSite();
  await sick("before");
  const stream = await raw("GET", `/v1/events?type=node-sick,node-lost&machine=${machine}`);
  await emit(powerCycle, { machine });
  await emit(nodeSick, { machine: "other", reason: "" });
  await sick("last");
  const text = await readUntil(stream, "last");
  expect(text).toMatch(/^id: 1\n\n/);
  expect(positionsIn(text)).toEqual([4]);
  for (const query of ["type=node-sik", "machine=nobody"]) expect((await raw("GET", `/v1/events?${query}`)).status).toBe(404);
});

test("a slow reader delays nobody, is disconnected, and resumes without a gap", async () => {
  const { raw, sick } = createSite();
  const slow = await raw("GET", "/v1/events");
  const fast = readUntil(await raw("GET", "/v1/events"), "last");
  for (let count = 0; count < 30; count += 1) {
    await sick("x".repeat(50_000));
    await systemClock.sleep(1);
  }
  await sick("last");
  const all = positionsIn(await fast);
  expect(all).toHaveLength(31);
  const first = positionsIn(await slow.text());
  const resumed = await raw("GET", "/v1/events", { headers: { "last-event-id": String(first.at(-1)) } });
  expect([...first, ...positionsIn(await readUntil(resumed, "last"))]).toEqual(all);
});

test("events --follow resumes after an outage, and ends when its token is refused", async () => {
  const { app, sick } = createSite();
  const reasons: string[] = [];
  const request = vi.fn(async (url, init) => app.request(url, init));
  const clock = { ...systemClock, sleep: () => systemClock.sleep(1) };
  const { run } = await createCliRig({ hooks: { fetch: request, clock, out: (line) => reasons.push(/"reason":"(\w+)"/.exec(line)?.[1]) } });
  await sick("recent");
  const following = run("events", "--follow", "--json");
  await vi.waitUntil(() => reasons.length === 1, 60_000);
  await sick("live");
  await vi.waitUntil(() => reasons.length === 2, 60_000);
  request.mockRejectedValueOnce(new Error("down"));
  app.endStreams();
  await sick("missed");
  await vi.waitFor(() => expect(reasons).toEqual(["recent", "live", "missed"]), 60_000);
  request.mockResolvedValue(new Response("", { status: 401 }));
  app.endStreams();
  expect((await following).err).toContain("Reconnecting");
});

test("events prints one line for each recent event", async () => {
  const { operator, sick } = createSite();
  const { run } = await createCliRig({ real: operator });
  expect((await run("events")).out).toBe("No events");
  await sick("older");
  await sick("disk\n\u001b[2Jfull");
  const { out } = await run("events", "--limit", "1");
  expect(out).toMatch(/^\S+ \S+ {2}node-sick {2}r740-01 .*disk.*full.*$/);
  expect(out).not.toContain("\u001b");
});
