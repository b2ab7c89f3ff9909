import { expect, test } from "vitest";
import { builtinFunctions as functions } from "#config/wire/functions.ts";
import { DeviceError, drillRequested } from "#events";
import { defineFunction } from "#functions/shared/define/define.ts";
import { play, type Story } from "../../interrupted/play.ts";
import { stories } from "../../interrupted/stories.ts";
import { lastOf, type Rig, startRig } from "../../rig.ts";

// The controller that emits `quorum-lost` has already asked the guards, and emits nothing at trust observe.
const orders = Object.entries<Story>(stories).filter(([name]) => name !== "quorum-lost");

test.each(orders)("%s asks for no approval at trust observe", async (_, story) => {
  const played = await play({
    ...story,
    async prepare(stage) {
      await story.prepare?.(stage);
      for (const { name } of stage.world.machines()) {
        const data = { scope: "machine", name, trust: "observe" };
        await stage.worker.accept({ type: "trust-changed", data, origin: "operator", source: "test", actor: "alice" });
      }
    },
  });
  const [runs, journals] = [await played.runs(), await played.tell()];
  played.end();
  const questions = runs.flatMap(({ entries }) => entries.filter(({ is }) => is === "asked"));
  expect([runs.length > 0, questions, played.sent], journals).toEqual([true, [], []]);
});

const machine = "cp-01";

async function start(controlPlanes: number, facts = {}, options = {}): Promise<Rig> {
  const machines = ["cp-01", "cp-02", "cp-03"].slice(0, controlPlanes).map((name) => ({ name, role: "control-plane" as const, ...facts }));
  const rig = await startRig({ machines, etcd: true, functions, ...options });
  await rig.pass(1);
  return rig;
}

/** The last line of the run's journal, once the run asks or has ended. */
async function firstStop(rig: Rig, run: string): Promise<string> {
  await rig.until("the run stops", async () => ["asking", "finished"].includes((await rig.summary(run))?.status), 90_000);
  return await lastOf(rig, run);
}

const order = async (rig: Rig, type = "drill-requested") => firstStop(rig, await rig.say(type, { machine }));

test.each(["drill-requested", "rebuild-requested", "power-cycle"])("%s for one of two control planes is refused unasked", async (type) => {
  // A guard asks before the power cycle of a pet.
  expect(await order(await start(2, { pet: true }), type)).toMatch(/^finished refused.*1 of 2 etcd voters/);
});

test.each(["drill-requested", "rebuild-requested", "removal-requested"])("%s for a held machine is refused unasked", async (type) => {
  const rig = await start(3);
  await rig.say("hold-requested", { scope: "machine", name: machine, reason: "new fans" });
  expect(await order(rig, type)).toMatch(/^finished refused.*new fans/);
});

test("a runbook's own check that follows its approval is made before the request", async () => {
  const rig = await start(3);
  rig.world.storage.health = async () => ({ healthy: false, why: "an OSD is down" });
  expect(await order(rig, "rebuild-requested")).toMatch(/^finished refused.*an OSD is down/);
});

test("the drill of a machine that is off fails unasked, and leaves no cordon", async () => {
  const rig = await start(3, { role: "worker" }, { etcd: false });
  rig.world.machine(machine).press("off");
  expect(await order(rig)).toMatch(/^finished failed.*lightsout power on cp-01/);
  expect(rig.world.machine(machine).node.unschedulable).toBe(false);
});

test("a guard that only waits does not prevent the request", async () => {
  const rig = await start(3);
  rig.stopFile = "STOP";
  expect(await order(rig)).toMatch(/^asked/);
});

test.each([
  ["fails", () => Promise.reject(new DeviceError("LO_CLUSTER_UNREACHABLE", { target: "API", operation: "read", effect: "none" }, "reset"))],
  ["hangs", () => new Promise<never>(() => undefined)],
])("a read that %s does not prevent the request", async (_, health) => {
  const rig = await start(3);
  rig.world.storage.health = health;
  expect(await order(rig, "rebuild-requested")).toMatch(/^asked/);
});

test("an open request survives a restart, although the plan would be refused by then", async () => {
  const scope = { scope: "machine", name: "gpu-02" };
  const played = await play(stories.drill, {
    hits: [(_, journal) => journal.some(({ is }) => is === "asked")],
    revise: (spec) => spec,
    meanwhile: ({ say }) => say("hold-requested", { ...scope, reason: "new fans" }),
  });
  const journals = await played.tell();
  played.end();
  expect(journals).toMatch(/done "agree".*finished refused.*new fans/s);
});

test("the handler of a site's function is called only once", async () => {
  let calls = 0;
  const own = defineFunction({ id: "own", on: drillRequested, uses: [], timeout: "1h" }, async ({ step }) => {
    calls += 1;
    await step.approve("confirm", { ask: "Continue?", plan: {}, within: "1h" });
  });
  expect([await order(await start(3, {}, { functions: [own] })), calls]).toEqual([expect.stringMatching(/^asked/), 1]);
});
