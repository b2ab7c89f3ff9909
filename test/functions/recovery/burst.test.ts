import { expect, test } from "vitest";
import { hourMs } from "#events";
import { burstGuard } from "#functions/guards/burst.ts";
import nodeLost from "#functions/recovery/node-lost.ts";

test.for([
  ["open", "wait"],
  ["closed", "allow"],
])("a machine with an %s incident from the time of a recovery that still asks: %s", async ([state, says]) => {
  const asking = { key: "w2", status: "asking", startedAt: new Date(0).toISOString() };
  const guard = burstGuard({
    incident: async (machine) => ({ id: machine, openedAt: 0, state: machine === "w1" ? state : "open" }),
    cannotBeCut: () => false,
    reservations: { uses: async () => [{ run: "first", machine: "w2", at: 0 }] },
    runs: { get: async (run) => (run === "first" ? asking : undefined) },
    clock: { now: () => hourMs },
    windowMs: 600_000,
  });
  const event = { type: "node-lost", source: "lightsout/test/cluster", data: { machine: "w1" } };
  const intent = { run: "preview", machine: "w1", verb: "cordon", first: true, function: nodeLost, event, observed: { is: "not-done" } };
  expect((await guard.preview(intent)).says).toBe(says);
});
