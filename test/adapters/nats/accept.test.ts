import { expect, test, vi } from "vitest";
import { createAccept } from "#adapters/nats/accept.ts";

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
