// @module-tag peer

import { expect, onTestFinished, test } from "vitest";
import { createNatsStore } from "#adapters/nats/mod.ts";
import { createScaledTime, testRun } from "#functions/testing/mod.ts";
import { machine, own } from "#test/functions/own/own-rig.ts";
import { startNatsServer } from "./nats-server.ts";
import { peer } from "./peer.ts";

const program = peer("nats-server");

test.skipIf(!program)("step.invoke returns a result up to max_payload, and names that limit for a larger one", async () => {
  const server = await startNatsServer(program);
  onTestFinished(() => server.close());
  const store = await createNatsStore({ servers: [server.url], site: "test" });
  onTestFinished(() => store.close());
  const child = own("child", async ({ event }) => "x".repeat(Number(event.data.reason)));
  const results = [];
  const caller = own("caller", async ({ step }) => {
    for (const reason of ["900000", "1100000"]) results.push(await step.invoke(reason, child.on, { machine, reason }));
  });
  const { status } = await testRun(caller, { data: { machine }, others: [child], store, time: createScaledTime(1), replay: false });
  expect([status, results[0].result.length]).toEqual(["ok", 900_000]);
  expect(() => results[1].result).toThrow(/accepts at most 1048576.*max_payload/);
});
