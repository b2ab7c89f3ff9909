import { expect, test } from "vitest";
import { machinesOf } from "#config/machines.ts";
import { createIncidents, createMemoryStore, createRuns } from "#events";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";
import { configOf, paces, startProcess } from "./process.ts";

test("a lost machine that is removed from the configuration is not recovered for ever", async () => {
  const time = createFakeTime({ turns: 0 });
  const clock = time.clock();
  const store = createMemoryStore({ clock });
  const config = configOf({ machines: 10 });
  const { api, machine, ports } = createFakeWorld(clock, { machines: machinesOf(config), site: config.site, etcd: true });
  api.watchMs = paces.quick.lookMs.nodes;
  const log = { fact: () => undefined, note: () => undefined };
  const process = await startProcess({ name: "a", config, store, time, pace: paces.quick, ports, wallOffsetMs: 0, log, sabotage: {} });
  await clock.sleep(600_000);
  machine("worker-7").hang();
  await clock.sleep(200_000);
  expect(await createIncidents(store).of("worker-7")).toMatchObject({ state: "open" });
  await process.reload(configOf({ machines: 9 }));
  await clock.sleep(7 * 86_400_000);
  expect(await createIncidents(store).of("worker-7")).toMatchObject({ state: "closed" });
  const about = (await Array.fromAsync(createRuns(store).newest())).filter(({ key }) => key === "worker-7");
  expect(about.length).toBeLessThan(4);
  process.kill();
  clock.kill();
});
