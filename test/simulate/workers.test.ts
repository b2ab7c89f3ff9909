import { expect, onTestFinished, test } from "vitest";
import { machinesOf } from "#config/wire/machines.ts";
import { createIncidents, createMemoryStore, createRuns } from "#events";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";
import { configOf, paces, startProcess } from "./process.ts";

/** A site of ten machines, and a way to start processes that know the first `machines` of them. */
function createSite(more: { readonly gpus?: true } = {}) {
  const time = createFakeTime({ turns: 0 });
  const clock = time.clock();
  onTestFinished(() => clock.kill());
  const store = createMemoryStore({ clock });
  const all = configOf({ machines: 10, ...more });
  const { api, machine, ports } = createFakeWorld(clock, { machines: machinesOf(all), site: all.site, etcd: true });
  api.watchMs = paces.quick.lookMs.nodes;
  const log = { fact: () => undefined, note: () => undefined };
  const start = async (name: string, machines = 10) => {
    const config = configOf({ machines, ...more });
    const process = await startProcess({ name, config, store, time, pace: paces.quick, ports, wallOffsetMs: 0, log, sabotage: {} });
    onTestFinished(process.kill);
    return process;
  };
  return { clock, machine, names: all.machines.map(({ name }) => name), ports, start, store };
}

/** Notes the machines for which a method of a port is called, until the test ends. */
function callsOf<Device extends object>(port: { of(machine: string): Device }, method: keyof Device): Set<string> {
  const machines = new Set<string>();
  const { of } = port;
  port.of = (machine, ...rest) => {
    const device = of(machine, ...rest);
    const noted = (...given: unknown[]) => machines.add(machine) && (device[method] as (...given: unknown[]) => unknown)(...given);
    return { ...device, [method]: noted };
  };
  return machines;
}

test("a lost machine that is removed from the configuration is not recovered for ever", async () => {
  const { clock, machine, start, store } = createSite();
  const process = await start("a");
  await clock.sleep(600_000);
  machine("worker-7").hang();
  await clock.sleep(200_000);
  expect(await createIncidents(store).of("worker-7")).toMatchObject({ state: "open" });
  await process.reload(configOf({ machines: 9 }));
  await clock.sleep(3 * 86_400_000);
  expect(await createIncidents(store).of("worker-7")).toMatchObject({ state: "closed" });
  const about = (await Array.fromAsync(createRuns(store).newest())).filter(({ key }) => key === "worker-7");
  expect(about.length).toBeLessThan(4);
});

test("while the workers know different machines every machine is read, and a person is told if that lasts", async () => {
  const { clock, names, ports, start } = createSite();
  const read = [callsOf(ports.power, "state"), callsOf(ports.talos, "presence")];
  const [{ worker }, outdated] = [await start("a"), await start("b", 4)];
  const listed = async () => (await worker.runtime.attention.all()).filter(({ id }) => id === "workers");
  await clock.sleep(600_000);
  expect(await listed()).toEqual([]);
  for (const machines of read) machines.clear();
  await clock.sleep(1_200_000);
  expect(read).toEqual([new Set(names), new Set(names)]);
  expect(await listed()).toMatchObject([{ why: expect.stringMatching(/10 machines on .+; 4 machines on /) }]);
  await outdated.reload(configOf({ machines: 10 }));
  await clock.sleep(300_000);
  expect(await listed()).toEqual([]);
});

test("a worker does not end the incident of a machine that only another worker knows", async () => {
  const { clock, machine, start, store } = createSite();
  await start("a");
  await clock.sleep(600_000);
  machine("worker-7").hang();
  await clock.sleep(200_000);
  const { id } = (await createIncidents(store).of("worker-7")) ?? {};
  await start("b", 9);
  await clock.sleep(600_000);
  expect(await createIncidents(store).of("worker-7")).toMatchObject({ id, state: "open" });
});

test("a worker that takes long to stop keeps reading the BMCs, the Talos and the GPUs of its machines", async () => {
  const { clock, names, ports, start } = createSite({ gpus: true });
  const read = [callsOf(ports.power, "state"), callsOf(ports.talos, "presence")];
  const process = await start("a");
  process.worker.stop = () => clock.sleep(86_400_000).catch(() => undefined);
  await process.reload(configOf({ machines: 10, gpus: true }));
  await clock.sleep(60_000);
  for (const machines of read) machines.clear();
  const inspected = callsOf(ports.talos, "dmesg");
  await clock.sleep(4_000_000);
  expect([...read, inspected]).toEqual([new Set(names), new Set(names), new Set(names.slice(3))]);
});
