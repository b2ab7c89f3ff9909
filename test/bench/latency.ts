import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@nats-io/transport-node";
import { z } from "zod";
import { feedController } from "#adapters/nats/mod.ts";
import { createIpmiPower } from "#adapters/power/ipmi/power.ts";
import { createIpmiTransport, type IpmiTransport } from "#adapters/power/ipmi/transport.ts";
import type { Powers } from "#adapters/power/port.ts";
import { openSiteCode } from "#config/isolation/site-code.ts";
import { earlyLogin } from "#config/wire/powers.ts";
import {
  createWorker,
  defineEvent,
  type EventStore,
  type FunctionSpec,
  type RuntimeContext,
  runController,
  type Stop,
  systemClock,
} from "#events";
import { createEventFeed } from "#functions/operator/feed.ts";
import { defineFunction } from "#functions/shared/define/define.ts";
import { powerOn } from "#functions/shared/steps/power.ts";
import { createHost } from "#test/lab/host.ts";
import { createIpmiBmc } from "#test/lab/ipmi-bmc.ts";
import { startNatsServer } from "#test/peers/nats-server.ts";
import { peer } from "#test/peers/peer.ts";
import { onEachStore } from "./stores.ts";

const poked = defineEvent("bench-poked", {
  origin: "external",
  schema: z.object({ machine: z.string() }),
  key: ({ machine }) => machine,
});
const builtin = defineFunction({ id: "poke", on: poked, uses: ["power"], acts: ["power-on"] }, async ({ step, event, ports }) => {
  await step.act("power on", powerOn(event.data.machine, ports));
});
/** The same function as a site writes it: on a standard event, and on one whose schema is checked in the child too. */
const siteEvents = {
  site: 'lo.defineMachineEvent("bench-site")',
  "site-schema":
    'lo.defineEvent("bench-schema", { origin: "external", schema: lo.z.object({ machine: lo.z.string() }), key: (data) => data.machine })',
};
const siteSource = (id: string, on: string) => `import * as lo from "lightsout";
export default lo.defineFunction({ id: "${id}", apiVersion: 2, on: ${on}, uses: ["power"], acts: ["power-on"] }, async ({ step, event, ports }) => {
  await step.act("power on", lo.powerOn(event.data.machine, ports));
});`;
const count = 400;
/** This many warm up the compiler, and are not counted. */
const warmUp = 100;
const machines = Array.from({ length: count }, (_, n) => `m${n}`);

/**
 * Event handed in → the first packet to the BMC of its machine, beside the store's own publish → receive, in milliseconds. Every event is about a
 * machine of its own, at whose BMC nobody is logged in. The whole run is told too: log in, look, judge, write what was found.
 */
export async function latency(): Promise<Record<string, number>> {
  const ratios: Record<string, number> = {};
  await onEachStore(async (name, store) => {
    const raw = await rawLatency(store);
    const ours = await runLatency(store, builtin);
    ratios[name] = Math.round((p(ours.packet, 0.5) / p(raw, 0.5)) * 100) / 100;
    const both = (times: readonly number[]) => `p50 ${p(times, 0.5).toFixed(2)} ms, p99 ${p(times, 0.99).toFixed(2)} ms`;
    process.stdout.write(
      `${name}: event → first BMC packet ${both(ours.packet)}; → its run ended ${both(ours.end)}; raw publish → receive ${both(raw)}; ratio ${ratios[name]}\n`,
    );
    for (const [id, on] of Object.entries(siteEvents)) {
      const site = await siteLatency(store, id, on);
      for (const until of ["packet", "end"] as const)
        ratios[`${name} ${id} ${until}`] = Math.round((p(site[until], 0.5) / p(ours[until], 0.5)) * 100) / 100;
      process.stdout.write(`${name}, ${id}: first packet ${both(site.packet)}; run ended ${both(site.end)}; child ${site.mebibytes} MiB\n`);
    }
  });
  return ratios;
}

async function rawLatency(store: EventStore): Promise<number[]> {
  const seen = waiters();
  const stop = await store.log.follow("dead", "raw.>", 0, (record) => seen.arrived((record.data as { machine: string }).machine));
  const times: number[] = [];
  for (const machine of machines) {
    const arrived = seen.wait(machine);
    const started = performance.now();
    await store.log.append("dead", "raw.k", { machine });
    times.push((await arrived) - started);
  }
  await stop();
  return times.slice(warmUp);
}

async function siteLatency(store: EventStore, id: string, on: string) {
  const functions = mkdtempSync(join(tmpdir(), "lightsout-bench-"));
  writeFileSync(join(functions, "poke.mjs"), siteSource(id, on));
  const code = await openSiteCode(
    { functions },
    { store, clock: systemClock, log: { note: console.error }, machineCount: () => count, mask: String },
  );
  const times = await runLatency(store, { ...code.functions.at(-1), own: "added" });
  const processes = execFileSync("ps", ["-ww", "-eo", "rss,args"], { encoding: "utf8" }).split("\n");
  const mebibytes = Math.round(Number.parseInt(processes.find((line) => line.includes(functions)) ?? "", 10) / 1024);
  await code.close();
  rmSync(functions, { recursive: true });
  return { ...times, mebibytes };
}

async function runLatency(store: EventStore, spec: FunctionSpec): Promise<{ packet: number[]; end: number[] }> {
  const packets = waiters();
  const rack = await startRack((machine) => packets.arrived(machine));
  const ends = waiters();
  const worker = createWorker({
    site: "bench",
    store,
    clock: systemClock,
    functions: [spec],
    ports: { power: rack.powers },
    guards: () => [],
    prepare: earlyLogin(rack.powers),
    log: { fact: ({ key }, fact) => (fact.is === "finished" ? ends.arrived(key) : undefined), note: () => undefined },
  });
  await worker.start();
  const stopFeed = await startFeed(worker.runtime);
  const [packet, end]: [number[], number[]] = [[], []];
  for (const machine of machines) {
    const waits = [packets.wait(machine), ends.wait(machine)] as const;
    const started = performance.now();
    await worker.accept({ type: spec.on.type, data: { machine }, id: machine, source: "bench", origin: "external" });
    packet.push((await waits[0]) - started);
    end.push((await waits[1]) - started);
    await worker.idle();
  }
  await stopFeed();
  await worker.stop();
  await rack.close();
  return { packet: packet.slice(warmUp), end: end.slice(warmUp) };
}

/** Turns the feed on, with a follower as for HTTP and a subscriber on NATS. Stopping fails unless each has seen the end of every run. */
async function startFeed(runtime: RuntimeContext): Promise<Stop> {
  const feed = createEventFeed(runtime);
  const followed = new Set<string>();
  const readers = [followed];
  const stops = [await feed.follow({ type: "run-finished" }, await runtime.bus.position(), ({ subject }) => followed.add(subject))];
  const program = peer("nats-server");
  if (program) {
    const server = await startNatsServer(program);
    const nc = await connect({ servers: server.url });
    const received = new Set<string>();
    readers.push(received);
    nc.subscribe("lightsout.bench.out.run-finished.*", { callback: (_, { subject }) => void received.add(subject) });
    await nc.flush();
    const publisher = runController(runtime, feedController(runtime, feed, { servers: server.url }));
    await publisher.started;
    stops.push(publisher, () => nc.close(), server.close);
  }
  const isComplete = () => readers.every(({ size }) => size === count);
  return async () => {
    for (let tries = 0; tries < 100 && !isComplete(); tries += 1) await systemClock.sleep(100);
    for (const stop of stops) await stop();
    if (!isComplete()) throw new Error(`the feed delivered ${readers.map(({ size }) => size).join(" and ")} of ${count} results`);
  };
}

/** Simulated BMCs of machines that are on, and a client that reports every packet. */
async function startRack(onPacket: (machine: string) => void): Promise<{ powers: Powers; close(): Promise<void> }> {
  const transport = createIpmiTransport({ clock: systemClock });
  const bmcs = await Promise.all(
    machines.map((name) =>
      createIpmiBmc({ host: createHost({ name, clock: systemClock, power: "on" }), clock: systemClock, user: "admin", password: "secret" }),
    ),
  );
  const login = { host: "127.0.0.1", user: "admin", password: "secret", expect: {}, clock: systemClock };
  const powers = new Map(
    bmcs.map(({ port }, n) => {
      const machine = machines[n] ?? "";
      return [machine, createIpmiPower({ ...login, machine, port, transport: tapped(transport, () => onPacket(machine)) })];
    }),
  );
  return {
    powers: {
      of(machine) {
        const power = powers.get(machine);
        if (!power) throw new Error(`no machine ${machine}`);
        return power;
      },
    },
    async close() {
      await Promise.all([...powers.values()].map((power) => power.close()));
      await transport.close();
      await Promise.all(bmcs.map((bmc) => bmc.close()));
    },
  };
}

const tapped = (transport: IpmiTransport, onSend: () => void): IpmiTransport => ({
  ...transport,
  async open(...to) {
    const line = await transport.open(...to);
    return {
      ...line,
      send(datagram) {
        line.send(datagram);
        onSend();
      },
    };
  },
});

/** Tells when something arrived for the first time. */
function waiters() {
  const waiting = new Map<string, (at: number) => void>();
  return {
    arrived(name: string) {
      waiting.get(name)?.(performance.now());
      waiting.delete(name);
    },
    wait: (name: string) => new Promise<number>((resolve) => waiting.set(name, resolve)),
  };
}

const p = (times: readonly number[], share: number): number => times.toSorted((a, b) => a - b)[Math.floor(times.length * share)] ?? 0;
