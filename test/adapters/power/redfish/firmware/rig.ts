import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { getRequestListener } from "@hono/node-server";
import { onTestFinished } from "vitest";
import { createDownloads } from "#adapters/power/firmware/downloads.ts";
import type { Firmware, FirmwareComponent, FirmwareImage } from "#adapters/power/firmware/port.ts";
import type { Power } from "#adapters/power/port.ts";
import { createRedfishPower } from "#adapters/power/redfish/power.ts";
import type { RedfishOptions } from "#adapters/power/redfish/session.ts";
import { type ActVerb, type Clock, type Permit, systemClock } from "#events";
import { mintPermit } from "#events/runs/permit.ts";
import { createMemoryStore } from "#events/store/memory-store.ts";
import { writeLabImage } from "#test/lab/firmware-image.ts";
import { createHost } from "#test/lab/host.ts";
import { createRedfishBmc } from "#test/lab/redfish-bmc.ts";
import type { PersonalityName } from "#test/lab/redfish-personalities.ts";

export const permit = (verb: ActVerb, over?: Partial<Permit>): Permit =>
  mintPermit({ run: "r1", step: "s", attempt: 1, machine: "m", verb, async gate() {}, signal: new AbortController().signal, ...over });

export function firmwareOf({ firmware }: Power): Firmware {
  if (!firmware) throw new Error("the driver has no firmware port");
  return firmware;
}

/** An image of version 9.9, which is deleted after the test. */
export async function image(
  component: FirmwareComponent,
  { bytes = 300_000, model = "Box1", name = "image.bin" } = {},
): Promise<FirmwareImage> {
  const folder = await mkdtemp(join(tmpdir(), "firmware-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  return writeLabImage(join(folder, name), { component, model, version: "9.9" }, bytes);
}

/** Offers are made by one instance and served by another. */
export async function startDownloads(clock: Clock = systemClock) {
  const url = (): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const options = { kv: createMemoryStore({ clock }).kv, clock, url };
  const { serve } = createDownloads(options);
  const server = createServer(
    getRequestListener((request, env) => serve(request, env) ?? new Response(null, { status: 404 }), { overrideGlobalObjects: false }),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return createDownloads(options);
}

/** A clock that moves only in `pass`, while sockets go on in real time. */
function steppedClock() {
  let now = 0;
  const sleepers = new Set<{ until: number; wake: () => void }>();
  const clock: Clock = {
    ...systemClock,
    now: () => Date.UTC(2026, 0) + now,
    mono: () => now,
    sleep: (ms) => new Promise((wake) => void sleepers.add({ until: now + ms, wake })),
  };
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second += 1) {
      now += 1000;
      for (const sleeper of sleepers) if (sleeper.until <= now && sleepers.delete(sleeper)) sleeper.wake();
      await setImmediate();
    }
  };
  return { clock, pass };
}

/** A machine with its BMC, and a client whose waits take no time. The machine's time moves only in `pass`. */
export async function firmwareRig(personality: PersonalityName = "dell", over: Partial<RedfishOptions> = {}) {
  const { clock, pass } = steppedClock();
  const host = createHost({ name: "m", clock, bootMs: 20_000 });
  const login = { user: "root", password: "secret" };
  const bmc = await createRedfishBmc({ host, clock, personality, ...login });
  const downloads = await startDownloads(clock);
  let waited = 0;
  const sleep = async (ms: number): Promise<void> => {
    waited += ms;
  };
  const power = createRedfishPower({
    ...login,
    machine: "m",
    address: `127.0.0.1:${bmc.port}`,
    tls: { pin: bmc.fingerprint() },
    expect: { uuid: host.identity.uuid },
    clock: { ...systemClock, mono: () => waited, sleep },
    downloads: () => downloads,
    ...over,
  });
  onTestFinished(async () => {
    bmc.intercept = undefined;
    await power.close();
    await bmc.close();
  });
  return {
    bmc,
    downloads,
    host,
    pass,
    power,
    lab: bmc.firmware,
    firmware: firmwareOf(power),
    /** Every request that changes something, except logins. */
    writes: () => bmc.requests.filter(({ method, path }) => method !== "GET" && !path.includes("Sessions")),
    async restart() {
      host.press(host.power() === "off" ? "on" : "reset", "test");
      await pass(20);
    },
  };
}
