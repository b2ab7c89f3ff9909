import { expect, test } from "vitest";
import { startSite } from "../operator/readiness/site.ts";
import { serves } from "../power/outlets/mains-site.ts";
import { lastOf, rack, startRig } from "../rig.ts";

const machine = "gpu-02";
const database = { name: "db-0", owner: "StatefulSet/db", hasClaims: true, volumes: ["pvc-1"] };

async function withDatabase(facts = {}) {
  const rig = await startRig({ machines: [rack[0], { name: machine, ...facts }, rack[2]] });
  const box = Object.assign(rig.world.machine(machine), { pods: [database], volumes: ["pvc-1"] });
  const order = async (data: object, type = "power-off-requested") => {
    const run = await rig.say(type, { machine, ...data });
    return [await rig.ended(run), await lastOf(rig, run)];
  };
  return { rig, box, order };
}

test("the first command for a dead boot disk releases the pods, and the repaired machine is untainted and reported", async () => {
  const { box, cli, json, pass, status, world } = await startSite({ names: ["w-1", "w-2", "w-3"], worker: { repair: "power-cycle" } });
  Object.assign(box, { pods: [database], volumes: ["pvc-1"] });
  box.sickness.begin("dead-disk");
  await pass(15);
  const command = "lightsout power off w-1 --fence";
  expect((await status()).problems.find(({ id }) => id.startsWith("sick/"))?.commands[0]).toBe(command);
  expect(JSON.stringify(await json("why w-1"))).toContain(command);

  await cli("power off w-1 --fence");
  await pass(8);
  expect([box.pods, box.volumes, box.power(), box.did.taint, world.violations()]).toEqual([[], [], "off", 1, []]);
  expect((await status()).problems.filter(({ id }) => /^(sick|running|left|quarantine)\//.test(id))).toEqual([]);

  box.sickness.mend();
  box.press("on");
  await pass(10);
  expect([box.node.taintedAt, box.node.unschedulable]).toEqual([undefined, true]);
  expect((await status()).problems.find(({ id }) => id === "running/w-1")?.commands[0]).toBe("lightsout power on w-1");
  await cli("power on w-1");
  await pass(3);
  expect([serves(box), (await status()).problems]).toEqual([true, []]);
  expect((await cli("power cycle w-1 --fence")).out).toContain("--fence applies only to `off`");
});

test("a forced power-off names the pods that it leaves behind, and a fence afterwards releases them", async () => {
  const { box, order } = await withDatabase();
  const note = `keeps pod default/db-0, volume pvc-1 while it is off. To release them: lightsout power off ${machine} --fence`;
  expect(await order({ hard: true })).toEqual(["ok", expect.stringContaining(note)]);
  expect(await order({ fence: true })).toEqual(["ok", expect.stringContaining("released")]);
  expect([box.pods, box.volumes, box.did.off]).toEqual([[], [], 1]);
  expect((await order({}, "power-on-requested"))[0]).toBe("ok");
  expect(serves(box)).toBe(true);
});

test("a fence is refused while the cluster is down", async () => {
  const { box, order, rig } = await withDatabase();
  rig.world.api.reachable = false;
  expect(await order({ fence: true })).toEqual(["refused", expect.stringContaining("--hard")]);
  expect(box.writes).toEqual([]);
});

test("a fence fails without a taint if nothing confirms that the machine is off", async () => {
  const { box, order, rig } = await withDatabase();
  rig.ports.restrictions.fences.distrusts = async () => true;
  expect(await order({ fence: true })).toEqual(["failed", expect.stringContaining("nothing confirms that it is off")]);
  expect([box.did.taint, box.pods]).toEqual([0, [database]]);
});
