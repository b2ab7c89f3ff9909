// @module-tag peer

import { connect } from "@nats-io/transport-node";
import { expect, onTestFinished, test } from "vitest";
import { createAccept, createNatsStore, openIngress } from "#adapters/nats/mod.ts";
import { createWorker, systemClock } from "#events";
import { defineEvent, defineFunction, z } from "#functions/mod.ts";
import { startNatsServer } from "./nats-server.ts";
import { namedPeer, peer } from "./peer.ts";

const program = namedPeer("NATS_SERVER_NEW") ?? peer("nats-server");
const schema = z.object({ name: z.string().default("bridge"), payload: z.unknown().optional() });
const on = defineEvent("bridged", { origin: "external", schema, key: ({ name }) => name });
const bridge = defineFunction({ id: "bridge", apiVersion: 2, on, uses: [], timeout: "1m" }, async () => "done");
const nested = (levels: number): string => `{"payload":${"[".repeat(levels - 1)}${"]".repeat(levels - 1)}}`;

test.skipIf(!program)("events over NATS that can never be stored are refused as final", async () => {
  const server = await startNatsServer(program);
  onTestFinished(() => server.close());
  const address = { servers: server.url, site: "lab" };
  const store = await createNatsStore(address);
  const worker = createWorker({ site: "lab", store, clock: systemClock, functions: [bridge], ports: {}, guards: () => [] });
  const accept = createAccept({ worker, operator: { events: [on] }, machines: new Set(), ingress: "nats" });
  const ingress = await openIngress({ ...address, accept, reject: () => undefined });
  const client = await connect({ servers: server.url });
  onTestFinished(async () => void (await Promise.all([client.close(), ingress.close(), store.close()])));
  const send = async (text: string) => (await client.request("lightsout.lab.in.bridged", text, { timeout: 60_000 })).json();
  const named = (length: number): string => JSON.stringify({ name: "x".repeat(length) });

  for (const text of [nested(2001), nested(6000), nested(100_000), named(5000)])
    expect(await send(text)).toEqual({ accepted: false, why: expect.stringContaining("final, so do not retry") });
  for (const text of [nested(2000), named(3900)]) expect(await send(text)).toMatchObject({ accepted: true });
});
