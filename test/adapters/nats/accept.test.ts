import { expect, test, vi } from "vitest";
import { createAccept } from "#adapters/nats/accept.ts";
import { invalidEvent } from "#events";
import { defineEvent, z } from "#functions/mod.ts";

test.each([
  ["w1", {}, ["w1"]],
  ["w1", { machine: "w1" }, ["w1"]],
  ["", { machine: "w2" }, ["w2"]],
  ["alert-17", { machine: "w2" }, ["w2"]],
  ["w1", { machine: "w2" }, []],
])("an anonymous event with the key %j and the data %j reaches the machines %j", async (key, body, reached) => {
  const worker = { accept: vi.fn().mockResolvedValue({ runs: [] }) };
  const accept = createAccept({ worker, operator: { events: [] }, machines: new Set(["w1", "w2"]), ingress: "nats" });
  expect((await accept("nic-stuck", key, body)).accepted).toBe(reached.length > 0);
  expect(worker.accept.mock.calls.map(([{ data }]) => data.machine)).toEqual(reached);
});

test.each([z.object, z.strictObject])("an event whose machine is in another field must match the subject too", async (object) => {
  const schema = object({ host: z.string() });
  const worker = {
    async accept({ data }) {
      const parsed = schema.safeParse(data);
      if (!parsed.success) throw invalidEvent("job-done", parsed.error.issues);
      return { runs: [parsed.data.host] };
    },
  };
  const events = [defineEvent("job-done", { origin: "external", schema, key: ({ host }) => host })];
  const accept = createAccept({ worker, operator: { events }, machines: new Set(["w1", "w2"]), ingress: "nats" });
  expect(await accept("job-done", "w1", { host: "w1" })).toEqual({ accepted: true, runs: ["w1"] });
  expect(await accept("job-done", "w1", { host: "w2" })).toMatchObject({ accepted: false });
});
