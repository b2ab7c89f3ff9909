// @module-tag peer

import { connect } from "@nats-io/transport-node";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { createNatsStore, feedController } from "#adapters/nats/mod.ts";
import { createWorker, runController, systemClock } from "#events";
import { defineFunction, defineMachineEvent } from "#functions/mod.ts";
import { createEventFeed } from "#functions/operator/feed.ts";
import { startNatsServer } from "./nats-server.ts";
import { namedPeer, peer } from "./peer.ts";

const program = namedPeer("NATS_SERVER_NEW") ?? peer("nats-server");
const ping = defineMachineEvent("ping");
const leases = { ttlMs: 3000, heartbeatMs: 300 };

async function startServer(): Promise<string> {
  const server = await startNatsServer(program);
  onTestFinished(server.close);
  return server.url;
}

/** An instance with its own connections. `handled` lists the machines that its function has run for. */
async function startInstance(servers: string) {
  const store = await createNatsStore({ servers, site: "lab" });
  const handled: string[] = [];
  const own = defineFunction({ id: "own", apiVersion: 2, on: ping }, async ({ event }) => void handled.push(event.data.machine));
  const worker = createWorker({ site: "lab", store, clock: systemClock, functions: [own], ports: {}, guards: () => [], leases });
  await worker.start();
  const { runtime } = worker;
  const feed = runController(runtime, { ...feedController(runtime, createEventFeed(runtime), { servers }), everyMs: 200 });
  await feed.started;
  const stop = () => Promise.allSettled([feed(), worker.stop()]);
  onTestFinished(() => stop().then(() => store.close()));
  const send = (type: string, data: object) => worker.accept({ type, data, origin: "operator", source: "test", actor: "sam" });
  return {
    name: runtime.worker(),
    handled,
    send,
    stop,
    /** Without its store, it neither saves the feed's position nor releases its lease. */
    crash: () => store.close().then(stop),
    async run(machine: string) {
      const { runs } = await send("ping", { machine });
      return await vi.waitUntil(async () => (await worker.runs.get(runs[0]))?.outcome, 60_000);
    },
  };
}

describe.skipIf(!program)("two instances on one NATS store", () => {
  test("obey a pause and a resume that another instance has accepted", async () => {
    const servers = await startServer();
    const second = await startInstance(servers);
    expect(await second.run("before")).toMatchObject({ status: "ok" });
    for (const [type, outcome] of [
      ["function-paused", { status: "refused", detail: expect.stringContaining("paused by sam") }],
      ["function-resumed", { status: "ok" }],
    ] as const) {
      const first = await startInstance(servers);
      await first.send(type, { function: "own" });
      // Otherwise either instance could get the next event.
      await first.stop();
      expect(await second.run(type)).toMatchObject(outcome);
    }
    expect(second.handled).toEqual(["before", "function-resumed"]);
  });

  test.for(["stop", "crash"] as const)("continue the feed in order and without a gap after the leader's %s", async (end) => {
    const servers = await startServer();
    const subscriber = await connect({ servers });
    onTestFinished(() => subscriber.close());
    // A repeated event keeps its id.
    const seen = new Map<string, string>();
    subscriber.subscribe("lightsout.lab.out.ping.>", {
      callback: (_, message) => void seen.set(message.json().id, message.json().subject),
    });
    await subscriber.flush();
    const instances = [await startInstance(servers), await startInstance(servers)];
    const [leader, standby] = instances.toSorted((one, other) => (one.name < other.name ? -1 : 1));
    await standby.run("before");
    await vi.waitUntil(() => seen.size === 1, 60_000);
    await leader[end]();
    await standby.send("ping", { machine: "during" });
    await vi.waitUntil(() => seen.size >= 2, 60_000);
    await standby.send("ping", { machine: "after" });
    await vi.waitFor(() => expect([...seen.values()]).toEqual(["before", "during", "after"]), 60_000);
  });
});
