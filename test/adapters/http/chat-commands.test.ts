import { expect, test, vi } from "vitest";
import { builtinEvents } from "#events";
import { defineCommand } from "#events/catalogue/triggers.ts";
import { createFakeOperator } from "./operator.ts";
import { bearer, createRig, tokens } from "./rig.ts";

const command = defineCommand("secret", { role: "admin", description: "A test" });
const event = { type: command.type, data: {} };
const attributes = { specversion: "1.0", id: "1", source: "lightsout/chat", type: command.type };
const binary = Object.fromEntries(Object.entries(attributes).map(([name, value]) => [`ce-${name}`, value]));

test.for([
  ["an event", "/v1/events", event, {}],
  ["a structured CloudEvent", "/v1/events", { ...attributes, ...event }, { "content-type": "application/cloudevents+json" }],
  ["a binary CloudEvent", "/v1/events", {}, binary],
  ["a plan", "/v1/events?plan=true", event, {}],
  ["a replayed dead letter", "/v1/dead/1/replay", {}, {}],
] as const)("a chat command needs its role as %s", async ([, path, body, headers]) => {
  const accept = vi.fn(async () => ({ id: "1", position: 1, runs: [], repeated: false }));
  const plan = vi.fn(async () => []);
  const operator = { ...createFakeOperator(), events: [...builtinEvents, command], accept, plan, deadEvent: async () => event };
  const { send } = createRig({ tokens }, operator);
  const sendAs = (role) => send("POST", path, body, { ...headers, ...bearer(role) });
  const calls = () => accept.mock.calls.length + plan.mock.calls.length;
  expect((await sendAs("viewer")).status).toBe(403);
  expect((await sendAs("operator")).body).toMatchObject({ status: 403, detail: expect.stringContaining("role admin") });
  expect(calls()).toBe(0);
  await sendAs("admin");
  expect(calls()).toBe(1);
});
