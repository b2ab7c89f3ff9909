import { expect, test } from "vitest";
import { onBattery, upsSeen } from "#functions/shared/fleet/supplies.ts";
import { startCloset } from "./closet.ts";

const all = "cp gpu web osd";
const down = ["gpu", "web", "osd", "cp"].map((name) => `os-shutdown ${name}`);
const up = ["osd", "cp", "gpu", "web"].map((name) => `power-on ${name}`);

test("pools go off in stages and come back in order, without a question or an incident", async () => {
  const { acts, on, report, runtime, sent, world } = await startCloset({ pet: true });
  world.storage.healthy = false;
  await report("OB", 1.9);
  expect(on()).toBe(all);
  await report("OB", 4);
  expect(on()).toBe("cp");
  await report("OB", 1, { runtimeMs: 500_000 });
  await report("OL CHRG", 3, { charge: 49 });
  expect(on()).toBe("");
  await report("OL CHRG", 6, { charge: 50 });
  expect(acts()).toEqual([...down, ...up]);
  expect(Number(sent.at(-1)?.at) - Number(sent.at(-2)?.at)).toBeGreaterThanOrEqual(10_000);
  expect((await runtime.ledger.all()).filter(({ want }) => want)).toEqual([]);
  expect([await runtime.incidents.all(), await runtime.attention.all(), world.violations()]).toEqual([[], [], []]);
});

test.each([
  ["OB LB", 1.5, 100, ""],
  ["FSD OL", 1.5, 100, ""],
  ["OB", 1.5, 60, "cp"],
  ["OB", 0.3, 10, all],
  ["OB CAL LB", 3, 10, all],
  ["OL LB", 3, 10, all],
  ["OL OB", 3, 10, all],
  ["OL DISCHRG OB", 3, 100, all],
  ["FSD OL OB", 1.5, 100, ""],
  ["ALARM OL FSD", 1.5, 100, ""],
])("%s for %d minutes at %d percent leaves on: %s", async (status, minutes, charge, left) => {
  const { on, report } = await startCloset();
  await report(status, minutes, { charge });
  await report("OL", 0.5);
  expect(on()).toBe(left);
});

test("a UPS that cannot be read begins no stage, ends no outage, and needs a person", async () => {
  const { on, pass, report, store, supplies, ups, urgent } = await startCloset();
  await report("OB", 1);
  ups.silent = true;
  await pass(4);
  expect(on()).toBe(all);
  expect(await urgent()).toContain("DATA-STALE");
  expect((await onBattery(supplies, store))("gpu")).toContain("lost utility power");
  expect((await upsSeen(supplies, store))[0]).not.toHaveProperty("reading");
});

test("a shutdown goes on without the NUT server, the cluster's API and the BMCs, and the return waits for the BMCs", async () => {
  const { acts, on, pass, report, ups, world } = await startCloset();
  const away = (silent: boolean) => {
    [ups.silent, world.api.reachable] = [silent, !silent];
    for (const { bmc } of world.machines()) bmc.silent = silent;
  };
  away(true);
  ups.silent = false;
  await report("FSD OB LB", 0.1);
  ups.silent = true;
  await pass(2);
  expect(acts()).toEqual(down);
  ups.silent = false;
  await report("OL", 5);
  away(false);
  await pass(5);
  expect(on()).toBe(all);
});

test("a hung machine loses its power, and does not keep the others on", async () => {
  const { on, pass, report, world } = await startCloset();
  world.machine("gpu").hang();
  await report("OB LB", 2);
  expect(on()).toBe("gpu");
  await pass(2);
  expect(on()).toBe("");
});

test("a freeze and a hold stop the shutdown, urgently, until they end", async () => {
  const { acts, on, pass, report, say, urgent } = await startCloset();
  await say("freeze-requested", { reason: "audit" });
  await say("hold-requested", { scope: "machine", name: "gpu", reason: "new fan" });
  await report("OB LB", 3);
  expect([on(), await urgent()]).toEqual([all, expect.stringContaining("audit")]);
  await say("freeze-released", {});
  await pass(2);
  expect([acts(), await urgent()]).toEqual([down.slice(1), expect.stringContaining("new fan")]);
  await say("hold-released", { scope: "machine", name: "gpu" });
  await pass(2);
  expect([on(), await urgent()]).toEqual(["", "UPS eaton is on battery. OB LB, 100 %, 30m left, 900 W"]);
});

test("a freeze keeps machines off when mains is back, and the entry names all of them", async () => {
  const { on, report, runtime, say } = await startCloset();
  await report("OB LB", 3);
  await say("freeze-requested", { reason: "audit" });
  await report("OL", 10, { charge: 100 });
  const entry = (await runtime.attention.all()).find(({ id }) => id === "battery-back");
  expect([on(), entry?.machines.toSorted(), entry?.why]).toEqual(["", ["cp", "gpu", "osd", "web"], expect.stringContaining("audit")]);
});

test.each([{ trust: "observe" }, { carriesLightsout: true }] as const)("a machine with %o stays on", async (gpu) => {
  const { on, report, runtime } = await startCloset(gpu);
  await report("OB LB", 2);
  expect([on(), (await runtime.ledger.of("gpu")).want]).toEqual(["gpu", undefined]);
});

test("a machine whose identity is contradicted stays on", async () => {
  const { on, report, urgent, world } = await startCloset();
  world.machine("gpu").bmc.identity = { serial: "ANOTHER1" };
  await report("OB LB", 1.5);
  expect([on(), await urgent()]).toEqual(["gpu", expect.stringContaining("another machine")]);
});

test("only what the battery switched off comes back, with the desired power that it had", async () => {
  const { on, pass, report, runtime, say, world } = await startCloset();
  await say("power-on-requested", { machine: "cp" });
  await runtime.ledger.change("gpu", (entry) => ({ ...entry, want: "off", asleep: true }));
  world.machine("osd").press("off");
  await pass(1);
  await report("OB LB", 2);
  expect(on()).toBe("");
  await say("power-off-requested", { machine: "web" });
  await report("OL", 6);
  expect(on()).toBe("cp");
  expect(await runtime.ledger.of("cp")).toMatchObject({ want: "on", by: "alice" });
  expect(await runtime.ledger.of("gpu")).toMatchObject({ want: "off", asleep: true });
});

test.each([
  ["power-cycle", all],
  ["power-off-requested", "cp web osd"],
])("the battery takes a machine from a %s that waits for an answer", async (type, after) => {
  const { on, pass, report, say } = await startCloset({ pet: true });
  await say(type, { machine: "gpu" });
  await pass(0.5);
  await report("OB LB", 2);
  expect(on()).toBe("");
  await report("OL", 7);
  expect(on()).toBe(after);
});

test("a machine that a power cycle had switched off waits for mains, and comes back uncordoned", async () => {
  const { on, pass, report, say, world } = await startCloset({ offFor: "1m" });
  await say("power-cycle", { machine: "gpu", hard: true });
  await pass(0.3);
  await report("OB", 4);
  expect(world.machine("gpu").did.on).toBe(0);
  await report("OL", 6);
  expect([on(), world.machine("gpu").node.unschedulable]).toEqual([all, false]);
});

test("on battery only a person who confirms switches a machine on, and it stays on until the battery is low", async () => {
  const { on, pass, report, say } = await startCloset();
  await report("OB", 3);
  await say("power-on-requested", { machine: "web" });
  await say("power-on-requested", { machine: "gpu", confirm: "gpu" });
  await pass(3);
  expect(on()).toBe("cp gpu");
  await report("OB LB", 2);
  expect(on()).toBe("");
  await report("OL", 7);
  expect(on()).toBe(all);
});

test("a machine with two supplies runs while one has mains", async () => {
  const { on, pass, report, second, store, supplies } = await startCloset({ domains: ["ups:second"] });
  await report("OB", 3);
  expect([on(), (await onBattery(supplies, store))("gpu")]).toEqual(["cp gpu", undefined]);
  second.set("OB LB");
  await pass(1);
  expect(on()).toBe("cp");
  second.set("OL");
  await pass(3);
  expect(on()).toBe("cp gpu");
});

test("when mains returns during the shutdown, the rest stays on", async () => {
  const { acts, report } = await startCloset();
  await report("OB LB", 0.05);
  await report("OL", 4);
  expect(acts()).toEqual([...down.slice(0, 2), ...up.slice(2)]);
});

test("when mains fails during the return, the return stops and begins again later", async () => {
  const { acts, report } = await startCloset();
  await report("OB LB", 2);
  await report("OL", 2.8);
  await report("OB LB", 2);
  await report("OL", 7);
  // No control plane has run since osd started, so its Talos port is closed, and its BMC shuts it down.
  expect(acts()).toEqual([...down, "power-on osd", "power-off osd", ...up]);
});

test("Lightsout dies with the battery, and later brings back what has not started by itself", async () => {
  const { acts, kill, on, pass, report, spawn, world } = await startCloset();
  await report("OB LB", 2);
  kill();
  world.storage.unreadable = true;
  world.machine("web").press("on");
  await report("OL", 60);
  await spawn();
  await pass(1.9);
  expect(on()).toBe("web");
  await pass(6);
  expect(acts()).toEqual([...down, ...up.slice(0, 3)]);
});

test("a shed machine that starts on battery is shut down again", async () => {
  const { pass, report, world } = await startCloset();
  await report("OB", 5);
  world.machine("gpu").press("on");
  await pass(6);
  expect(world.machine("gpu").power()).toBe("off");
});

test("other workers continue a shutdown, and switch nothing twice", async () => {
  const { acts, kill, pass, report, spawn } = await startCloset();
  await report("OB LB", 0.1);
  kill();
  await spawn();
  await spawn();
  await pass(5);
  await report("OL", 7);
  expect(acts()).toEqual([...down, ...up]);
});

test("a machine that does not come back is reported as lost", async () => {
  const { report, runtime, world } = await startCloset();
  await report("OB", 3);
  world.machine("gpu").host.neverBoots = true;
  await report("OL", 11);
  expect(await runtime.incidents.all()).toMatchObject([{ machine: "gpu", state: "open" }]);
});
