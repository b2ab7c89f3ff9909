import { describe, expect, onTestFinished, test } from "vitest";
import { talosController } from "#adapters/os/watcher.ts";
import {
  type CloudEvent,
  createMemoryStore,
  createWorker,
  DeviceError,
  type EventStore,
  type RuntimeContext,
  runController,
} from "#events";
import { watcherOf } from "#events/store/leases.ts";
import { createFakeTime, createFakeWorld, type FakeClock } from "#functions/testing/mod.ts";
import { installBeside } from "#functions/testing/system.ts";
import { createRig, until } from "./talos/rig.ts";

const toldBy = async (store: EventStore) =>
  (await store.log.read("events", ">")).map(({ data }) => data as unknown as CloudEvent<Record<string, unknown>>);
const inWords = async (store: EventStore) =>
  (await toldBy(store)).map(({ data, type }) =>
    [type, data.machine, data.bootId ?? data.seen, data.version ?? data.running].filter(Boolean).join(" "),
  );

/** The runtime of a worker that holds a lease. */
function leased(runtime: RuntimeContext, name = "worker-1"): RuntimeContext {
  void runtime.store.kv.put("leases", name, {}, 0);
  return { ...runtime, worker: () => name };
}

function watching(options: { configs?: boolean } = {}) {
  const clock: FakeClock = createFakeTime().clock();
  const store = createMemoryStore({ clock });
  const world = createFakeWorld(clock, { machines: ["gpu-01", "gpu-02"] });
  const notes: string[] = [];
  const log = { fact: () => undefined, note: (_: string, message: string) => void notes.push(message) };
  const { runtime } = createWorker({ site: "test", store, clock, functions: [], ports: {}, guards: () => [], log });
  const start = () => {
    const { configs, talos } = world.ports;
    const stop = runController(
      runtime,
      talosController({
        talos,
        machines: () => ["gpu-01", "gpu-02"],
        runtime: leased(runtime),
        ...(options.configs ? { configs } : {}),
      }),
    );
    onTestFinished(stop);
    return stop;
  };
  onTestFinished(() => clock.kill());
  const box = world.machine("gpu-02");
  /** Installs a version beside what runs, as a cancelled upgrade leaves it. Talos does not show that. */
  const installed = async (version: string) => {
    const mark = { kind: "pending-upgrade", machine: "gpu-02", bootId: box.kernel(), undo: "" } as const;
    await runtime.ledger.change("gpu-02", (now) => ({ ...now, left: { run: "r0", obligations: [mark] } }));
    const { system } = box;
    Object.assign(system, {
      slots: { a: system.slots.a, b: { version, schematic: system.running?.schematic } },
      next: "b",
      upgradePending: true,
    });
  };
  const restarted = async () => {
    box.press("off");
    box.press("on", 5000);
    await clock.sleep(600_000);
  };
  return { clock, world, box, runtime, store, start, installed, restarted, notes, told: () => inWords(store) };
}

test("publishes nothing for the first known state", async () => {
  const { box, clock, start, told } = watching({ configs: true });
  box.system.upgradePending = true;
  start();
  await clock.sleep(3_600_000);
  expect(await told()).toEqual([]);
});

test("does not ask a machine that is asleep", async () => {
  const { clock, restarted, runtime, start, told } = watching();
  start();
  await clock.sleep(120_000);
  await runtime.ledger.change("gpu-02", (now) => ({ ...now, want: "off", asleep: true }));
  await restarted();
  expect(await told()).toEqual([]);
});

test("a machine is asked by one worker, and one that gets it back does not publish again what the other has seen", async () => {
  const { clock, restarted, runtime, start, store, told, world } = watching();
  start();
  await clock.sleep(120_000);
  const other =
    Array.from({ length: 100 }, (_, index) => `w${index}`).find((name) => watcherOf("gpu-02", [name, "worker-1"]) === name) ?? "";
  const its = leased(runtime, other);
  await restarted();
  expect(await told()).toEqual([]);
  const stop = runController(runtime, talosController({ talos: world.ports.talos, machines: () => ["gpu-02"], runtime: its }));
  await clock.sleep(600_000);
  await stop();
  await store.kv.delete("leases", other, (await store.kv.get("leases", other))?.revision ?? 0);
  await clock.sleep(600_000);
  expect(await told()).toEqual(["machine-booted gpu-02 gpu-02-boot-2 v1.13.9"]);
});

test("publishes one event when a machine boots, with what it runs", async () => {
  const { box, clock, start, told } = watching();
  start();
  await clock.sleep(120_000);
  box.press("off");
  await clock.sleep(300_000);
  expect(await told()).toEqual([]);
  box.press("on");
  await clock.sleep(600_000);
  expect(await told()).toEqual(["machine-booted gpu-02 gpu-02-boot-2 v1.13.9"]);
});

test("publishes only the boot after a successful upgrade", async () => {
  const { clock, installed, restarted, start, told } = watching();
  start();
  await clock.sleep(60_000);
  await installed("v1.14.0");
  await clock.sleep(120_000);
  await restarted();
  expect(await told()).toEqual(["machine-booted gpu-02 gpu-02-boot-2 v1.14.0"]);
});

test("publishes a rollback after an upgrade that did not boot", async () => {
  const { box, clock, installed, restarted, start, told } = watching();
  start();
  await clock.sleep(60_000);
  await installed("v1.14.0");
  box.system.faults.badVersions.set("v1.14.0", "crashes");
  await clock.sleep(120_000);
  await restarted();
  expect(await told()).toEqual(["machine-booted gpu-02 gpu-02-boot-3 v1.13.9", "upgrade-rolled-back gpu-02 gpu-02-boot-3 v1.13.9"]);
});

test("publishes what happened while no watcher was running", async () => {
  const { box, clock, installed, restarted, start, told } = watching();
  const stop = start();
  await clock.sleep(60_000);
  await installed("v1.14.0");
  box.system.faults.badVersions.set("v1.14.0", "crashes");
  await clock.sleep(120_000);
  await stop();
  await restarted();
  expect(await told()).toEqual([]);
  start();
  await clock.sleep(60_000);
  expect(await told()).toEqual(["machine-booted gpu-02 gpu-02-boot-3 v1.13.9", "upgrade-rolled-back gpu-02 gpu-02-boot-3 v1.13.9"]);
});

test("leaves the report of a rollback to the run that upgrades the machine", async () => {
  const { box, clock, installed, runtime, restarted, start, told } = watching();
  start();
  await clock.sleep(60_000);
  await runtime.claims.take("gpu-02", { run: "r1", function: "upgrade", subject: "upgrade.r1" });
  await installed("v1.14.0");
  box.system.faults.badVersions.set("v1.14.0", "crashes");
  await clock.sleep(120_000);
  await restarted();
  expect(await told()).toEqual(["machine-booted gpu-02 gpu-02-boot-3 v1.13.9"]);
});

test("publishes one event each time a machine loses its configuration", async () => {
  const { box, clock, restarted, start, told } = watching();
  start();
  await clock.sleep(60_000);
  const { configuration } = box.system;
  for (const round of [1, 2]) {
    box.system.configuration = undefined;
    await restarted();
    expect((await told()).filter((one) => one.startsWith("maintenance-entered gpu-02"))).toHaveLength(round);
    box.system.configuration = configuration;
    await restarted();
  }
  expect((await told()).filter((one) => one.startsWith("machine-booted"))).toHaveLength(2);
});

test("publishes every change once, however many watchers run", async () => {
  const { clock, restarted, start, told } = watching();
  for (let worker = 0; worker < 3; worker += 1) start();
  await clock.sleep(120_000);
  await restarted();
  expect(await told()).toEqual(["machine-booted gpu-02 gpu-02-boot-2 v1.13.9"]);
});

test("requests one drift check for each change of the configuration", async () => {
  const { box, clock, start, told } = watching({ configs: true });
  start();
  await clock.sleep(1_800_000);
  expect(await told()).toEqual([]);
  box.system.configuration += "sysctls: changed\n";
  await clock.sleep(3_600_000);
  expect(await told()).toEqual(["drift-check-requested gpu-02"]);
  box.system.configuration += "sysctls: changed again\n";
  await clock.sleep(3_600_000);
  expect(await told()).toHaveLength(2);
});

test("stores no configuration, and still reports boots if it cannot read one", async () => {
  const { box, clock, notes, start, store, told, world } = watching({ configs: true });
  box.system.configuration += "token: hunter2\n";
  const { of } = world.ports.talos;
  const about = { target: "gpu-01", operation: "configuration", effect: "none" } as const;
  const denied = async () => Promise.reject(new DeviceError("LO_TALOS_AUTH", about, "not authorized"));
  Object.assign(world.ports.talos, { of: (name: string) => (name === "gpu-01" ? { ...of(name), configuration: denied } : of(name)) });
  start();
  await clock.sleep(1_800_000);
  expect(JSON.stringify(await store.kv.list("seen"))).not.toContain("hunter2");
  expect(notes).toEqual(["cannot see changes to the configuration of gpu-01: gpu-01: configuration: not authorized"]);
  world.machine("gpu-01").press("off");
  world.machine("gpu-01").press("on", 5000);
  await clock.sleep(600_000);
  expect(await told()).toEqual(["machine-booted gpu-01 gpu-01-boot-2 v1.13.9"]);
});

test("logs a machine with another cluster's certificate once, and publishes nothing about it", async () => {
  const { box, clock, notes, start, told } = watching();
  start();
  await clock.sleep(60_000);
  box.system.faults.foreign = true;
  await clock.sleep(600_000);
  expect(notes).toEqual(["cannot read the state of Talos: gpu-02 presents TLS, issued by another cluster"]);
  box.system.faults.foreign = false;
  await clock.sleep(120_000);
  expect(notes[1]).toBe("Talos on gpu-02 is responding again");
  expect(await told()).toEqual([]);
});

test("publishes changes later if the store does not answer, and loses none", async () => {
  const { clock, runtime, restarted, start, store, told } = watching();
  const { append } = store.log;
  start();
  await clock.sleep(60_000);
  Object.assign(store.log, { append: async () => Promise.reject(new Error("away")) });
  await restarted();
  Object.assign(store.log, { append });
  await clock.sleep(120_000);
  expect(await told()).toEqual(["machine-booted gpu-02 gpu-02-boot-2 v1.13.9"]);
  expect(runtime.site).toBe("test");
});

describe("with a real connection", () => {
  async function wired(version: string) {
    const rig = await createRig({ version });
    const store = createMemoryStore({ clock: rig.clock });
    const { runtime } = createWorker({ site: "test", store, clock: rig.clock, functions: [], ports: {}, guards: () => [] });
    const stop = runController(
      runtime,
      talosController({ talos: rig.talos, machines: () => ["m1"], runtime: leased(runtime), everyMs: 2000 }),
    );
    onTestFinished(stop);
    await until(async () => expect(await store.kv.list("seen")).toHaveLength(1));
    return { ...rig, runtime, told: () => toldBy(store), seen: async () => (await store.kv.list("seen"))[0]?.value };
  }

  test.each(["v1.9.6", "v1.13.9", "v1.14.0"])("publishes the boot of Talos %s, with boot id, version and schematic", async (version) => {
    const { host, machine, permit, told } = await wired(version);
    await machine.reboot(permit("os-reboot"), "default");
    await until(async () => expect(await told()).toHaveLength(1));
    const [event] = await told();
    expect(event).toMatchObject({ type: "machine-booted", data: { machine: "m1", bootId: host.bootId(), version } });
    expect(event?.data.schematic).toMatch(/^[0-9a-f]{64}$/);
  });

  test("publishes a rollback", async () => {
    const { host, machine, os, permit, runtime, seen, told } = await wired("v1.13.9");
    os.faults.badVersions.set("v1.13.10", "crashes");
    const image = await machine.pullImage("ghcr.io/siderolabs/installer:v1.13.10");
    await machine.upgrade(permit("upgrade"), image);
    const mark = { kind: "pending-upgrade", machine: "m1", bootId: host.bootId(), undo: "" } as const;
    await runtime.ledger.change("m1", (now) => ({ ...now, left: { run: "r0", obligations: [mark] } }));
    await until(async () => expect(await seen()).toMatchObject({ pending: true }));
    await machine.reboot(permit("os-reboot"), "default");
    await until(async () => expect((await told()).map(({ type }) => type)).toEqual(["machine-booted", "upgrade-rolled-back"]));
    expect((await told())[1]?.data).toMatchObject({ machine: "m1", running: "v1.13.9" });
  });

  test("publishes that a machine waits for a configuration after its state was wiped", async () => {
    const { machine, permit, told } = await wired("v1.13.9");
    const wipe = { what: "partitions", labels: ["STATE", "EPHEMERAL"] } as const;
    await machine.reset(permit("os-reset"), { graceful: false, reboot: true, wipe });
    await until(async () => expect((await told()).map(({ type }) => type)).toContain("maintenance-entered"));
  });
});

test("before Talos 1.13, publishes the rollback of somebody else's upgrade", async () => {
  const { box, clock, restarted, start, told } = watching();
  box.system.running = { version: "v1.12.11", schematic: undefined };
  box.system.slots.a = box.system.running;
  start();
  await clock.sleep(60_000);
  installBeside(box.system, { version: "v1.13.9", schematic: undefined });
  box.system.faults.badVersions.set("v1.13.9", "crashes");
  await clock.sleep(120_000);
  await restarted();
  expect(await told()).toContain("upgrade-rolled-back gpu-02 gpu-02-boot-3 v1.12.11");
});
