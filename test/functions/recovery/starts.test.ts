import { describe, expect, test } from "vitest";
import { explainMachine } from "#functions/operator/why.ts";
import { createHistory } from "#functions/shared/fleet/history.ts";
import { assemble } from "../assemble.ts";
import { only, startControllers } from "../controllers.ts";
import { startSite } from "../operator/readiness/site.ts";
import { graceSeconds, type Path, type StartsSite, startsSite } from "./starts-site.ts";

const lifeOf = async ({ name, rig }: StartsSite) => (await rig.runtime.ledger.of(name)).life;
const why = async ({ name, rig: { ports, runtime, worker } }: StartsSite) => {
  const sources = {
    ports,
    runtime,
    runs: worker.runs,
    guardsOver: () => [],
    frozen: async () => undefined,
    drills: false,
    arms: undefined,
  };
  return (await explainMachine(name, sources)).answer;
};

async function secondsUntilCut({ cuts, rig }: StartsSite): Promise<number> {
  const from = rig.clock.mono();
  await rig.until("it is cut", () => cuts() > 0);
  return (rig.clock.mono() - from) / 1000;
}

test.each<Path>(["node-lost", "quorum, asked"])(
  "%s: a start withdraws the question, which returns after a new grace period",
  async (path) => {
    const site = await startsSite(path, { asks: true });
    site.box.hang();
    await site.pass(400);
    expect(await site.questions()).toHaveLength(1);
    site.bmc.resets += 1;
    await site.pass(45);
    expect(await site.questions()).toEqual([]);
    const until = Math.ceil(((await lifeOf(site)).started.at + graceSeconds * 1000) / 1000) * 1000;
    expect(await why(site)).toContain(
      `it has started (its BMC reports a new reset), so Lightsout waits until ${new Date(until).toISOString()}`,
    );
    await site.pass(70);
    expect(await site.questions()).toEqual([]);
    await site.pass(60);
    await site.approveAll();
    expect(await secondsUntilCut(site)).toBeLessThan(5);
  },
);

test("without quorum, a control plane that starts while the guards ask the workers is not cut", async () => {
  const site = await startsSite("quorum, unasked");
  const { ports, worker } = site.rig;
  const { of } = ports.talos;
  ports.talos.of = (...given) => ({
    ...of(...given),
    async reachesApi(signal) {
      const isRecovering = (await worker.runs.open()).some((run) => run.function === "control-plane-lost");
      if (isRecovering && site.bmc.resets === 0) site.reset();
      await site.pass(2);
      return of(...given).reachesApi(signal);
    },
  });
  site.box.hang();
  await site.pass(500);
  expect([site.bmc.resets, site.cuts(), site.box.isReady()]).toEqual([1, 0, true]);
});

describe.each<Path>(["node-lost", "quorum, unasked"])("%s", (path) => {
  test("a BMC that reports a reset every minute delays the cut for five starts", async () => {
    const site = await startsSite(path);
    site.box.hang();
    while (site.cuts() === 0 && site.bmc.resets < 10) {
      await site.pass(65);
      site.bmc.resets += 1 - site.cuts();
    }
    expect([site.cuts(), site.bmc.resets]).toEqual([1, 5]);
  });

  test("a start that another instance records after the guards were asked closes the gate", async () => {
    const site = await startsSite(path);
    const { ports, runtime, clock } = site.rig;
    const { of } = ports.power;
    const other = createHistory(runtime.store, () => clock.now());
    ports.power.of = (...given) => ({
      ...of(...given),
      async off(...request) {
        site.reset();
        await other.noteLife(site.name, { lastReset: "1" }, graceSeconds * 1000);
        return of(...given).off(...request);
      },
    });
    site.box.hang();
    await site.pass(400);
    expect([site.bmc.resets, site.cuts(), site.box.isReady()]).toEqual([1, 0, true]);
  });

  test("a record that is deleted again and again leaves the ordinary grace period", async () => {
    const site = await startsSite(path);
    site.box.hang();
    for (let seconds = 0; seconds < graceSeconds - 10; seconds += 10) {
      await site.rig.runtime.ledger.change(site.name, ({ life: _, ...entry }) => entry);
      await site.pass(10);
    }
    expect(site.cuts()).toBe(0);
    expect(await secondsUntilCut(site)).toBeLessThan(60);
  });
});

test("during the grace period, why says that the machine has started and when Lightsout acts", async () => {
  const site = await startsSite("node-lost");
  site.box.hang();
  await site.pass(80);
  site.reset();
  await site.pass(30);
  expect(await why(site)).toMatch(/^It has started \(its BMC reports a new reset\) \d+s ago, and may be booting.*recovers it in 1m/);
});

test("lightsout recover does not wait for a boot", async () => {
  const site = await startsSite("node-lost");
  site.box.hang();
  await site.pass(80);
  site.reset();
  await site.pass(20);
  await site.rig.say("recovery-requested", { machine: site.name });
  expect(await secondsUntilCut(site)).toBeLessThan(10);
});

test("instances that read the same start count it once, also if they did not read the machine before", async () => {
  const site = await startsSite("node-lost");
  const { clock, runtime } = site.rig;
  site.box.hang();
  await site.pass(80);
  site.bmc.resets = 1;
  const instances = [1, 2, 3].map(() => createHistory(runtime.store, () => clock.now()));
  await Promise.all(instances.map((history) => history.noteLife(site.name, { lastReset: "1" }, graceSeconds * 1000)));
  await site.pass(30);
  expect(await lifeOf(site)).toMatchObject({ starts: 1, started: { sign: "last-reset" } });
});

test("the power watcher records the start of a lost machine that no run reads, and nothing of other machines", async () => {
  const site = await startsSite("node-lost", { watch: ["power"] });
  const { runtime, worker, world } = site.rig;
  site.box.hang();
  await site.pass(80);
  await site.rig.say("run-cancel-requested", { run: (await worker.runs.open())[0].run });
  await runtime.ledger.change("w-02", (entry) => ({ ...entry, want: "off" }));
  for (const to of ["off", "on"] as const) {
    for (const name of [site.name, "w-02"]) world.machine(name).press(to);
    await site.pass(75);
  }
  const recorded = (await runtime.ledger.all()).filter(({ life }) => life);
  expect(recorded).toMatchObject([{ machine: site.name, life: { starts: 1, started: { sign: "power" } } }]);
});

describe("with boots of three minutes", () => {
  async function slowSite(ofSite = {}) {
    const site = await startSite({ ofSite });
    const boxes = site.world.machines();
    const { settings } = site.running.worker.runtime;
    for (const { host, name } of boxes) {
      host.bootMs = 180_000;
      await settings.setDrill(name, { ...(await settings.drill(name)), bootMs: 190_000 });
    }
    const expectUntouched = () =>
      expect(boxes.filter((box) => box.writes.length > 0 || !box.isReady()).map(({ name }) => name)).toEqual([]);
    return { ...site, boxes, expectUntouched };
  }

  test("two control planes that start after a tripped breaker are not cut", async () => {
    const site = await slowSite({ guards: { quorumLoss: "power-cycle" } });
    for (const hasMains of [false, true]) {
      for (const box of site.boxes.slice(0, 2)) box.feed(hasMains);
      await site.pass(8);
    }
    site.expectUntouched();
  });

  test("an approval after a blackout cuts no control plane", async () => {
    const site = await slowSite();
    for (const box of site.boxes) box.feed(false);
    await site.pass(8);
    for (const box of site.boxes) box.feed(true);
    await site.pass(100 / 60);
    expect((await site.cli("approve cp-1 --yes")).out).toContain("has no pending approval");
    expect((await site.cli("attention")).out).not.toContain("--hard");
    await site.pass(8);
    site.expectUntouched();
  });

  test("why promises no time for a recovery while the API keeps failing", async () => {
    const site = await slowSite();
    site.box.hang();
    for (let count = 0; count < 12; count += 1) {
      site.world.api.reachable = count % 2 === 1;
      await site.pass(site.world.api.reachable ? 0.6 : 0.4);
    }
    const { out } = await site.cli("why w-1");
    expect(out).toContain("cluster-unstable");
    expect(out).not.toContain("Lightsout recovers it in");
  });

  test("a worker that was repaired and started during a freeze is not cut when the freeze ends", async () => {
    const site = await slowSite();
    site.box.hang();
    await site.pass(70 / 60);
    await site.cli("freeze --reason reseating");
    await site.pass(6);
    site.box.press("off");
    await site.pass(4);
    site.box.press("on");
    await site.pass(0.5);
    expect((await site.cli("why w-1")).out).not.toContain("lightsout recover");
    await site.cli("unfreeze");
    await site.pass(8);
    site.expectUntouched();
    expect(site.box.node.unschedulable).toBe(false);
  });
});

test.each<Path>(["node-lost", "quorum, unasked"])("%s: an instance that takes over after a start waits for the boot", async (path) => {
  const site = await startsSite(path);
  const { clock, runtime, stopControllers, worker, world } = site.rig;
  site.box.hang();
  await site.pass(100);
  site.box.host.neverBoots = true;
  site.reset();
  await site.rig.until("the start is recorded", async () => (await lifeOf(site))?.started !== undefined);
  const { at } = (await lifeOf(site)).started;
  await stopControllers();
  await worker.stop();

  const next = assemble({ store: runtime.store, clock, world, functions: runtime.specs });
  await next.worker.start();
  const stop = await startControllers(next, { adapt: only(["incidents", "recovery", "quorum-loss"]) });
  await secondsUntilCut(site);
  expect(clock.now() - at).toBeGreaterThanOrEqual(graceSeconds * 1000);
  await site.pass(60);
  expect(site.cuts()).toBe(1);
  await stop();
  await next.worker.stop();
});
