import { expect, test } from "vitest";
import { parseConfig } from "#config/load.ts";
import { openTalos } from "#config/os.ts";
import coldStart from "#functions/cold-start.ts";
import nodeLost from "#functions/node-lost.ts";
import powerCycle from "#functions/power-cycle.ts";
import powerOff from "#functions/power-off.ts";
import powerOn from "#functions/power-on.ts";
import { lastOf, lost, rack, shows, startRig } from "./rig.ts";

const config = parseConfig("site: test", { file: "lightsout.yaml", folder: "/", env: {} });

async function start(names = ["cp-1", "cp-2", "cp-3"]) {
  const machines = [...names.map((name) => ({ name, role: "control-plane" as const })), ...rack.slice(0, 3)];
  const rig = await startRig({ machines, etcd: true, functions: [nodeLost, powerCycle, powerOff, powerOn, coldStart] });
  Object.assign(rig.ports.talos, openTalos(config, { inventory: rig.ports.inventory, addressOf: () => undefined }));
  return { rig, sent: (name: string) => rig.world.machine(name).writes.map(({ verb }) => verb) };
}

test("a lost control plane is recovered after one question, which says what is missing", async () => {
  const { rig, sent } = await start();
  const run = await lost(rig, "cp-1");
  await shows(rig, run, "neither talos.talosconfig nor etcd. cp-2 is Ready, cp-3 is Ready");
  expect(sent("cp-1")).toEqual([]);
  await rig.answer(run, true);
  expect([await rig.ended(run), sent("cp-1")]).toEqual(["ok", ["force-off", "power-on"]]);
});

test("of two control planes with a yes, one goes down, and the other asks again afterwards", async () => {
  const { rig, sent } = await start();
  const [first, second] = [await rig.say("power-cycle", { machine: "cp-1" }), await rig.say("power-cycle", { machine: "cp-2" })];
  await shows(rig, second, "Agree only if");
  await rig.answer(first, true);
  await shows(rig, first, "drain");
  await rig.answer(second, true);
  expect(await rig.ended(first)).toBe("ok");
  await shows(rig, second, "Agree only if");
  expect(sent("cp-2")).toEqual([]);
});

test("a yes does not count after another control plane has gone, but --hard --confirm does", async () => {
  const { rig, sent } = await start();
  const run = await rig.say("power-cycle", { machine: "cp-1" });
  await shows(rig, run, "Agree only if");
  rig.world.machine("cp-2").hang();
  await rig.clock.sleep(60_000);
  await rig.answer(run, true);
  expect([await rig.ended(run), sent("cp-1")]).toEqual(["refused", []]);
  expect(await lastOf(rig, run)).toMatch(/cp-2 is not Ready.*--hard --confirm cp-1/);
  expect(await rig.ended(await rig.say("power-cycle", { machine: "cp-2", hard: true, confirm: "cp-2" }))).toBe("ok");
});

test("a control plane that was just switched off does not count, although its Node is still Ready", async () => {
  const { rig } = await start();
  await rig.ended(await rig.say("power-off-requested", { machine: "cp-1", hard: true, confirm: "cp-1" }));
  const run = await rig.say("power-cycle", { machine: "cp-2" });
  expect([await rig.ended(run), (await rig.ports.cluster.node("cp-1"))?.ready]).toEqual(["refused", "true"]);
});

test("the only control plane goes down only with its name confirmed", async () => {
  const { rig } = await start(["cp-1"]);
  expect(await rig.ended(await rig.say("power-cycle", { machine: "cp-1" }))).toBe("refused");
  expect(await rig.ended(await rig.say("power-cycle", { machine: "cp-1", confirm: "cp-1" }))).toBe("ok");
});

test("a cold start brings the workers back when the API answers", async () => {
  const { rig } = await start();
  for (const box of rig.world.machines()) box.press("off");
  await rig.clock.sleep(60_000);
  const run = await rig.say("cold-start-requested", {});
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(rig.world.machine("gpu-01").up()).toBe(true);
});
