import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { planEvent } from "#events";
import { patternsRecord } from "#functions/shared/records/outages.ts";
import { wavesOf } from "#functions/shared/rules/upgrade/waves.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { lastOf, type Rig, startRig } from "../rig.ts";

const [from, to] = ["v1.13.9", "v1.14.0"];
const site: readonly FakeMachineOptions[] = [
  ...["cp-01", "cp-02", "cp-03"].map((name) => ({ name, pool: "control", role: "control-plane" as const })),
  ...["gpu-01", "gpu-02"].map((name) => ({ name, pool: "gpu", gpus: 2 })),
  ...["ssd-01", "ssd-02"].map((name) => ({ name, pool: "storage" })),
];
const names = site.map(({ name }) => name);

async function start(machines: readonly FakeMachineOptions[] = site): Promise<Rig> {
  const rig = await startRig({ machines, etcd: true, functions: [rollout, upgrade] });
  for (const { name, gpus = 0 } of machines) rig.world.configs.declare(name, { profile: gpus > 0 ? "dgx" : "plain" });
  return rig;
}

const begin = (rig: Rig, data: object = {}) => rig.say("rollout-requested", { version: to, ...data });
const versions = ({ world }: Rig) => world.machines().map(({ name, system }) => [name, system.running?.version]);
const planOf = async (rig: Rig, run: string) => {
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  const asked = (await rig.journal(run)).find((entry) => entry.is === "asked");
  return asked?.is === "asked" ? asked : undefined;
};
/** When upgrades were handed out and had ended, in order. */
const handed = async (rig: Rig, run: string) =>
  (await rig.journal(run)).flatMap((entry) => (entry.is === "done" && entry.step.startsWith("upgrade ") ? [entry.step] : []));

test("upgrades a canary of each kind first, then control planes, then the others, one at a time, and all serve with the new version", async () => {
  const rig = await start();
  const searches = vi.spyOn(rig.runtime.store.log, "subjects");
  const run = await begin(rig);
  const asked = await planOf(rig, run);
  expect(asked?.ask).toBe(
    "Upgrade 7 machines to Talos v1.14.0 in this order, 3 of them as canaries? A machine whose reboot hangs is power-cycled once.",
  );
  expect(asked?.plan).toMatchObject({
    order: [
      { machine: "gpu-01", profile: "dgx", canary: true, soaks: true, from, to },
      { machine: "ssd-01", profile: "plain", canary: true, soaks: true },
      { machine: "cp-01", role: "control-plane", canary: true, soaks: true },
      { machine: "cp-02", canary: false, soaks: false },
      { machine: "cp-03", canary: false },
      { machine: "gpu-02", canary: false },
      { machine: "ssd-02", canary: false },
    ],
    there: [],
    left: {},
  });
  expect(rig.world.machines().every(({ did }) => did.cordon === 0)).toBe(true);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(versions(rig)).toEqual(names.map((name) => [name, to]));
  // The rollout and its upgrades look for each other without a search among the runs of 90 days. Only this test searches.
  expect(new Set(searches.mock.calls.map((call) => call.join(" ")))).toEqual(new Set([`runs *.${run}`]));
  const order = ["gpu-01", "ssd-01", "cp-01", "cp-02", "cp-03", "gpu-02", "ssd-02"];
  expect(await handed(rig, run)).toEqual(order.flatMap((name) => [`upgrade ${name}`, `upgrade ${name}: its end`]));
  for (const { name, did, node } of rig.world.machines()) {
    expect(did, name).toMatchObject({ upgrade: 1, reboot: 1, cordon: 1, uncordon: 1 });
    expect(node.unschedulable, name).toBe(false);
  }
  expect(rig.world.violations()).toEqual([]);
});

test("does not ask about a single machine, and restarts it cold", async () => {
  const rig = await start();
  const { badVersions } = rig.world.machine("gpu-01").system.faults;
  badVersions.set(to, "needs-kexec");
  await rig.say("hold-requested", { scope: "machine", name: "gpu-02", reason: "new fans" });
  const run = await begin(rig, { pool: "gpu" });
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("gpu-01: failed: gpu-01 was not upgraded (lost)");
});

test("upgrades nothing if a person refuses the order", async () => {
  const rig = await start();
  const run = await begin(rig);
  await rig.answer(run, false);
  expect(await rig.ended(run)).toBe("denied");
  expect(versions(rig)).toEqual(names.map((name) => [name, from]));
});

test("stops at the first failure, and names what was upgraded and what was not", async () => {
  const rig = await start();
  rig.world.machine("ssd-01").system.faults.badVersions.set(to, "crashes");
  const run = await begin(rig);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("failed");
  const last = (await lastOf(rig, run)) ?? "";
  expect(last).toContain("ssd-01: failed: ssd-01 rolled back");
  expect(last).toContain("Upgraded: gpu-01. Not started: cp-01, cp-02, cp-03, gpu-02, ssd-02");
  expect(versions(rig).filter(([, version]) => version === to)).toEqual([["gpu-01", to]]);
  expect(rig.world.machine("ssd-01").node.unschedulable).toBe(false);
});

test("continues after a failure when started again, and refuses a version that a machine has rolled back from", async () => {
  const rig = await start();
  const { badVersions } = rig.world.machine("ssd-01").system.faults;
  badVersions.set(to, "crashes");
  const first = await begin(rig);
  await rig.answer(first, true);
  await rig.ended(first);
  const second = await begin(rig);
  expect(await rig.ended(second)).toBe("refused");
  expect(await lastOf(rig, second)).toContain(
    "the rollout cannot start: ssd-01 cannot be upgraded to v1.14.0: it did not come up with this version",
  );
  badVersions.clear();
  await rig.ended(await rig.say("upgrade-requested", { machine: "ssd-01", version: to, confirm: "ssd-01" }));
  const third = await begin(rig);
  expect((await planOf(rig, third))?.plan).toMatchObject({ there: ["gpu-01", "ssd-01"] });
  await rig.answer(third, true);
  expect(await rig.ended(third)).toBe("ok");
});

test("a canary that fails while it is watched keeps all other machines from being upgraded", async () => {
  const rig = await start();
  const run = await begin(rig);
  await rig.answer(run, true);
  await rig.until("the canary soaks", () => rig.world.machine("gpu-01").did.uncordon === 1);
  await rig.clock.sleep(120_000);
  rig.world.machine("gpu-01").host.sick = "PLEG is not healthy";
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("gpu-01 did not stay healthy after its upgrade to v1.14.0");
  expect(versions(rig).filter(([, version]) => version === to)).toEqual([["gpu-01", to]]);
});

test("a canary that restarts while it is watched counts as failed, even if it is Ready again", async () => {
  const rig = await start();
  const run = await begin(rig);
  await rig.answer(run, true);
  const box = rig.world.machine("gpu-01");
  await rig.until("the canary soaks", () => box.did.uncordon === 1);
  await rig.clock.sleep(120_000);
  box.press("off");
  box.press("on", 1000);
  expect(await rig.ended(run)).toBe("failed");
  expect(box.isReady()).toBe(true);
  expect(await lastOf(rig, run)).toContain("gpu-01 did not stay healthy");
});

test("waits for storage between two machines, and stops if storage does not become healthy in time", async () => {
  const rig = await start();
  const run = await begin(rig, { pool: "storage" });
  await rig.answer(run, true);
  await rig.until("the first is done", () => rig.world.machine("ssd-01").did.uncordon === 1);
  rig.world.storage.healthy = false;
  rig.world.storage.why = "HEALTH_WARN: 1 osd down";
  await rig.clock.sleep(30 * 60_000);
  expect(rig.world.machine("ssd-02").did.cordon).toBe(0);
  rig.world.storage.healthy = true;
  expect(await rig.ended(run)).toBe("ok");

  rig.world.storage.healthy = false;
  const next = await begin(rig, { pool: "gpu" });
  await rig.answer(next, true);
  expect(await rig.ended(next)).toBe("failed");
  expect(await lastOf(rig, next)).toContain("the upgrade of gpu-01 was not started: storage is not healthy: HEALTH_WARN: 1 osd down");
  expect(rig.world.machine("gpu-01").did.cordon).toBe(0);
});

test("an upgraded machine that is no longer Ready keeps the next machine from going down", async () => {
  const rig = await start();
  const run = await begin(rig);
  await rig.answer(run, true);
  await rig.until("it is among control planes", () => rig.world.machine("cp-02").did.uncordon === 1);
  rig.world.machine("gpu-01").host.sick = "PLEG is not healthy";
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("was not started: already upgraded, but no longer Ready: gpu-01");
  expect(rig.world.machine("gpu-02").did.cordon).toBe(0);
});

test("an etcd with a missing voter keeps control planes from going down", async () => {
  const rig = await start();
  const run = await begin(rig, { pool: "control" });
  await rig.answer(run, true);
  await rig.until("the first is done", () => rig.world.machine("cp-01").did.uncordon === 1);
  const member = rig.world.etcd.of("cp-03");
  member?.errors.push("etcdserver: corrupt");
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("the upgrade of cp-02 was not started: 2 of 3 etcd voters are healthy, missing cp-03");
  expect(rig.world.violations()).toEqual([]);
});

test("skips and names machines that are held, meant to be off, or need a confirmation by name", async () => {
  const rig = await start([
    { name: "cp-01", role: "control-plane" },
    { name: "gpu-01", carriesLightsout: true },
    ...["gpu-02", "gpu-03", "gpu-04", "gpu-05"].map((name) => ({ name })),
  ]);
  await rig.say("hold-requested", { scope: "machine", name: "gpu-02", reason: "new fans" });
  rig.world.configs.declare("gpu-03", undefined);
  const run = await begin(rig);
  expect((await planOf(rig, run))?.plan).toMatchObject({
    order: [{ machine: "gpu-04" }, { machine: "gpu-05" }],
    left: {
      "cp-01": "it is the only control plane: lightsout upgrade cp-01 --to v1.14.0 --confirm cp-01",
      "gpu-01": "it runs Lightsout: lightsout upgrade gpu-01 --to v1.14.0 --confirm gpu-01",
      "gpu-02": "held by alice (machine gpu-02): new fans",
      "gpu-03": "it has no talos settings in lightsout.yaml",
    },
  });
  await rig.say("hold-requested", { scope: "machine", name: "gpu-05", reason: "new fans" });
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(versions(rig).filter(([, version]) => version === to)).toEqual([["gpu-04", to]]);
});

test("starts nothing while one of the machines does not answer or cannot be upgraded", async () => {
  const rig = await start();
  rig.world.machine("gpu-02").hang();
  const silent = await begin(rig);
  expect(await rig.ended(silent)).toBe("refused");
  expect(await lastOf(rig, silent)).toContain("the rollout cannot start: gpu-02");

  const passed = await begin(rig, { pool: "storage", version: "v1.16.0" });
  expect(await rig.ended(passed)).toBe("refused");
  expect(await lastOf(rig, passed)).toMatch(/ssd-01 cannot be upgraded to v1\.16\.0.*; ssd-02 cannot be upgraded/);
});

test("leaves machines alone that run the declared version", async () => {
  const rig = await start();
  expect(await rig.ended(await rig.say("rollout-requested", {}))).toBe("ok");
  expect(rig.world.machines().every(({ did }) => did.cordon === 0)).toBe(true);
});

test("a plan shows what would be done, and does nothing", async () => {
  const rig = await start();
  const word = { type: "rollout-requested", data: { version: to }, origin: "operator", source: "test", actor: "alice" } as const;
  const [planned] = await planEvent(rig.runtime, word);
  expect(planned?.stops).toBeUndefined();
  expect(planned?.steps.filter(({ what }) => what === "emits upgrade-requested").map(({ step }) => step)).toEqual(
    ["gpu-01", "ssd-01", "cp-01", "cp-02", "cp-03", "gpu-02", "ssd-02"].map((name) => `upgrade ${name}`),
  );
});

test("every machine comes exactly once, one canary of each kind before the others of it, and control planes after the canaries of the workers", () => {
  const members = fc.uniqueArray(
    fc.record({
      machine: fc.uuid(),
      role: fc.constantFrom("worker" as const, "control-plane" as const),
      profile: fc.constantFrom("a", "b"),
    }),
    { selector: ({ machine }) => machine },
  );
  fc.assert(
    fc.property(members, (given) => {
      const order = wavesOf(given);
      expect(order.map(({ machine }) => machine).sort()).toEqual(given.map(({ machine }) => machine).sort());
      for (const [index, { canary, profile, role, soaks }] of order.entries()) {
        const alike = order.filter((one) => one.profile === profile && one.role === role);
        expect(alike.filter((one) => one.canary)).toEqual([alike[0]]);
        expect(soaks).toBe(canary && alike.length > 1);
        const late = order.slice(index + 1).some((one) => one.role === "worker" && one.canary);
        if (role === "control-plane") expect(late).toBe(false);
      }
    }),
  );
});

test("a repeat offender is upgraded last and is never a canary, even if all machines of its kind are offenders", async () => {
  const rig = await start();
  await rig.runtime.store.kv.put("seen", patternsRecord.key, { offenders: ["gpu-01", "ssd-01", "ssd-02"], patterns: [] }, 0);
  const run = await begin(rig);
  const order = ["gpu-02", "cp-01", "cp-02", "cp-03", "gpu-01", "ssd-01", "ssd-02"];
  expect((await planOf(rig, run))?.plan).toMatchObject({ order: order.map((machine, index) => ({ machine, canary: index < 2 })) });
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  // Without a canary, each gets the cold boot that tests the version.
  for (const [machine, cold] of Object.entries({ "gpu-01": false, "ssd-01": true, "ssd-02": true })) {
    const [child] = await rig.runsOf(machine);
    expect((await rig.journal(child?.run ?? ""))[0]).toMatchObject({ event: { data: { cold } } });
  }
});
