import { expect, test } from "vitest";
import { menuItems } from "#adapters/chat/port.ts";
import { clusterless } from "#adapters/cluster/clusterless.ts";
import { exposition } from "#adapters/http/metrics.ts";
import { triggerMistake } from "#config/isolation/function-triggers.ts";
import { type Site, startSite } from "../../operator/readiness/site.ts";
import { startRig } from "../../rig.ts";
import { operatorOf } from "../../scaling/operator.ts";

const minutes = 60_000;
const names = ["cp-1", "cp-2", "cp-3", "w-1", "w-2", "w-3"];
const people = { kim: { role: "operator" } };
const stayOff = (world) => world.machines().map(({ host }) => Object.assign(host, { whenMainsReturn: "off", bootMs: 2 * minutes }));

const problemsOf = async (site: Site) => (await site.status()).problems.filter(({ severity }) => severity !== "news");
const questionsOf = async (site: Site) => (await site.json("questions")).questions;
const notReady = ({ world }: Site) => world.machines().flatMap((box) => (box.isReady() ? [] : box.name));
const lastMessage = ({ phones }: Site) => phones.of("kim").at(-1);

async function cutPower(site: Site, machines = names) {
  for (const hasMains of [false, true]) {
    for (const name of machines) site.world.machine(name).feed(hasMains);
    await site.pass(hasMains ? 3 : 8);
  }
}

async function expectOneProblem(site: Site, what: string) {
  expect(await problemsOf(site)).toMatchObject([{ kind: "blackout", severity: "urgent", what, commands: ["lightsout cold-start"] }]);
  expect(await questionsOf(site)).toEqual([]);
}

/** Approves the cold start, and returns the kinds of all problems that are listed while it runs. */
async function finishColdStart(site: Site, approve = async () => site.cli(`approve ${(await questionsOf(site))[0].run} --yes`)) {
  await site.pass(0.5);
  await approve();
  const kinds = new Set();
  for (let minute = 0; minute < 9; minute += 1) {
    await site.pass(1);
    for (const { kind, severity } of await problemsOf(site)) kinds.add(`${severity} ${kind}`);
  }
  expect(await problemsOf(site)).toEqual([]);
  return [...kinds];
}

test("after a blackout there is one problem, and two buttons bring everything back without another alarm", async () => {
  const site = await startSite({ names, before: stayOff, ofSite: { people }, notifies: ["kim"] });
  await cutPower(site);
  await expectOneProblem(site, "The site lost power: 6 machines are off");
  expect((await site.cli("runs")).out).not.toContain("quorum-lost");
  expect(site.phones.all.at(-1)).toMatchObject({ edits: 0, message: { text: "The site lost power: 6 machines are off" } });
  await site.phones.press("kim", lastMessage(site), "Cold start");
  const kinds = await finishColdStart(site, async () => {
    expect(await problemsOf(site)).toMatchObject([{ kind: "question", severity: "urgent" }]);
    await site.phones.press("kim", lastMessage(site), "Approve");
  });
  expect([kinds, notReady(site)]).toEqual([["normal blackout"], []]);
  expect(site.world.machines().map(({ writes }) => writes.map(({ verb }) => verb))).toEqual(names.map(() => ["power-on"]));
});

test("the metrics also count a blackout under its causes of 0.6.0", async () => {
  const operator = operatorOf(await startRig({ machines: names }));
  const figures = await operator.figures();
  const fleet = { ...figures.fleet, attention: [{ id: "blackout", kind: "blackout", severity: "urgent" }] };
  const metrics = (await Array.fromAsync(exposition({ ...figures, fleet }, operator))).join("");
  for (const cause of ["blackout", "off", "cluster"]) expect(metrics).toContain(`lightsout_attention_causes{cause="${cause}"} 1`);
});

test("after a cold start with one dead machine, the message ends well once a person has fixed that machine", async () => {
  const site = await startSite({ names: ["cp-1", "w-1"], before: stayOff, ofSite: { people }, notifies: ["kim"] });
  for (const box of site.world.machines()) box.press("off");
  site.box.host.neverBoots = true;
  await site.pass(3);
  await site.cli("cold-start");
  await site.pass(0.5);
  await site.cli(`approve ${(await questionsOf(site))[0].run} --yes`);
  await site.pass(18);
  await site.cli(`approve ${(await questionsOf(site))[0].run} --yes`);
  await site.pass(14);
  expect(await problemsOf(site)).toMatchObject([{ kind: "quarantine" }]);
  site.box.host.neverBoots = false;
  await site.cli("power cycle w-1 --hard --yes");
  await site.pass(5);
  expect(lastMessage(site)).toMatchObject({ over: true, text: expect.stringMatching(/w-1 (is|are) back in service/) });
});

test("pods that cannot be read during a blackout are no problem of their own", async () => {
  const ofSite = { people, pools: { gpu: { scale: { min: 1 } } } };
  const site = await startSite({ names: ["cp-1", "w-1"], worker: { pool: "gpu" }, before: stayOff, ofSite, notifies: ["kim"] });
  for (const box of site.world.machines()) box.feed(false);
  await site.pass(8);
  expect((await problemsOf(site)).map(({ kind }) => kind)).not.toContain("capacity");
  for (const box of site.world.machines()) box.feed(true);
  await site.pass(3);
  await expectOneProblem(site, "The site lost power: 2 machines are off");
  await site.cli("cold-start");
  expect(await finishColdStart(site)).toEqual(["normal blackout"]);
  expect(site.phones.of("kim").filter(({ text }) => text.includes("pods"))).toEqual([]);
});

test("workers that stay off after the control planes have started by themselves get no approval requests of their own", async () => {
  const site = await startSite({ names, before: stayOff, ofSite: { people, trust: "ask" } });
  for (const name of names.slice(0, 3)) site.world.machine(name).host.whenMainsReturn = "on";
  await site.cli("power off w-3 --hard");
  await site.pass(1);
  await cutPower(site);
  await site.pass(12);
  await expectOneProblem(site, "The site lost power: 2 machines are off");
  expect(await site.phones.write("kim", "cold_start")).toContain("Power on 2 machines");
  expect([await finishColdStart(site), notReady(site)]).toEqual([["normal blackout"], ["w-3"]]);
});

const marksOf = ({ node, pods, volumes }) => [node.unschedulable, node.taintedAt !== undefined, pods.length + volumes.length];
const fenced = [true, true, 0];
const unmarked = [false, false, 0];

/** After the blackout, the machines `off` stay off. The last two workers each have a pod of one StatefulSet, with a volume. */
async function afterBlackout(off: readonly string[]) {
  const site = await startSite({ names, before: stayOff });
  for (const box of site.world.machines()) if (!off.includes(box.name)) box.host.whenMainsReturn = "on";
  const boxes = ["w-2", "w-3"].map((name) => site.world.machine(name));
  for (const box of boxes)
    Object.assign(box, { pods: [{ name: `db-${box.name}`, owner: "StatefulSet/db", risk: "gpu" }], volumes: [box.name] });
  await cutPower(site);
  return { site, boxes };
}

test("machines that stay off are fenced, and return unmarked after a cold start or a press of the button", async () => {
  const { boxes, site } = await afterBlackout(["w-2", "w-3"]);
  await site.pass(8);
  expect(boxes.map(marksOf)).toEqual([fenced, fenced]);
  await site.pass(15);
  await expectOneProblem(site, "The site lost power: 2 machines are off");
  expect(boxes.flatMap(({ writes }) => writes)).toEqual([]);

  boxes[0].press("on");
  await site.pass(4);
  expect(boxes.map(marksOf)).toEqual([unmarked, fenced]);
  await site.cli("cold-start");
  expect([await finishColdStart(site), notReady(site)]).toEqual([["normal blackout"], []]);
  expect([boxes.map(marksOf), site.world.violations()]).toEqual([[unmarked, unmarked], []]);
});

test.each([
  ["all machines", names, "w-3 is off"],
  ["two fenced machines", ["w-2", "w-3"], "w-3 did not power on"],
])("after a cold start of %s, one with a dead power supply is fenced, and is the only problem", async (_, off, what) => {
  const { boxes, site } = await afterBlackout(off);
  const [, dead] = boxes;
  dead.bmc.ignores = Number.POSITIVE_INFINITY;
  await site.pass(8);
  await site.cli("cold-start");
  await site.pass(0.5);
  await site.cli(`approve ${(await questionsOf(site))[0].run} --yes`);
  await site.pass(15);
  expect([notReady(site), marksOf(dead)]).toEqual([["w-3"], fenced]);
  expect(await problemsOf(site)).toMatchObject([{ machines: ["w-3"], what: expect.stringContaining(what) }]);
  expect((await site.cli("runs")).out).toMatch(/cold-start.*failed/);

  dead.bmc.ignores = 0;
  await site.cli("release w-3");
  await site.cli("power on w-3");
  await site.pass(5);
  expect([await problemsOf(site), notReady(site), marksOf(dead)]).toEqual([[], [], unmarked]);
});

test("a blackout that spares the control planes is no mass failure, also while its machines boot by hand", async () => {
  const workers = ["w-1", "w-2", "w-3", "w-4"];
  const site = await startSite({ names: [...names, "w-4"], before: stayOff });
  await cutPower(site, workers);
  await expectOneProblem(site, "The site lost power: 4 machines are off");
  await site.cli("cold-start");
  await site.pass(0.5);
  for (const name of workers) site.world.machine(name).press("on");
  await site.pass(1.5);
  const what = "The site lost power, and w-1, w-2, w-3, w-4 are not back yet";
  expect(await problemsOf(site)).toMatchObject([{ kind: "blackout", severity: "normal", what }]);
  await site.pass(3);
  expect([await problemsOf(site), await questionsOf(site), notReady(site)]).toEqual([[], [], []]);
});

test("Lightsout finds a blackout that it has not seen begin, and names the machine that it cannot start", async () => {
  const site = await startSite({ worker: { bmc: { kind: "none" } }, before: (world) => world.machines().map((box) => box.press("off")) });
  await site.pass(5);
  await expectOneProblem(site, "The site lost power: 4 machines are off");
  expect((await problemsOf(site))[0].hands).toContain("w-1");
});

test("a held machine counts among those that are off, although the cold start skips it", async () => {
  const site = await startSite({ names, before: stayOff });
  await site.cli("hold w-3 --reason fans");
  for (const box of site.world.machines()) box.press("off");
  await site.pass(5);
  await expectOneProblem(site, "The site lost power: 6 machines are off");
  expect((await site.cli("cold-start")).out).toContain("Power on 5 machines");
});

test("a site without a cluster has the same problem, until its machines are on", async () => {
  const rig = await startRig({ machines: ["a", "b", "c"], functions: [], watch: ["power", "blackout", "attention"] });
  Object.assign(rig.ports.cluster, clusterless);
  const kinds = [];
  for (const to of ["on", "off", "on"]) {
    for (const box of rig.world.machines()) if (box.power() !== to) box.press(to);
    await rig.clock.sleep(3 * minutes);
    kinds.push((await rig.runtime.attention.all()).map(({ kind }) => kind));
  }
  expect(kinds).toEqual([[], ["blackout"], []]);
});

test("if NUT goes down with its machine, that machine is offered once the BMCs have outlasted the battery", async () => {
  const ups = { rack: { server: "192.0.2.13", off: [{ pools: ["general"], after: "1m" }] } };
  const site = await startSite({ worker: { pool: "general" }, ofSite: { ups } });
  site.ups.set("OB DISCHRG", { charge: 90, runtimeMs: 16 * minutes });
  await site.pass(3);
  site.ups.silent = true;
  await site.pass(1);
  expect((await site.json("why w-1")).answer).toContain("will not be shut down or powered back on");
  await site.cli("cold-start");
  await site.pass(14);
  expect((await site.cli("runs")).out).toMatch(/cold-start.*refused/);
  expect((await problemsOf(site)).flatMap(({ commands }) => commands)).toEqual(["lightsout doctor"]);
  await site.pass(2);
  const commands = ["lightsout power on w-1 --confirm w-1", "lightsout cold-start"];
  expect(await problemsOf(site)).toMatchObject([{ kind: "battery-back", severity: "urgent", commands }]);

  await site.cli("cold-start");
  await site.pass(0.5);
  await site.cli(`approve ${(await questionsOf(site))[0].run} --yes`);
  await site.pass(3);
  expect(notReady(site)).toEqual([]);
  expect(await site.running.worker.runtime.ledger.of("w-1")).not.toHaveProperty("shed");
});

test("a site keeps a chat command of its own that is named cold-start", () => {
  const command = { name: "cold-start", takes: "", does: "Start the lab", args: [] };
  expect(triggerMistake({ acts: [], on: { type: "cold-start", command } }, [])).toBeUndefined();
  expect(menuItems([command], 100).filter(({ name }) => name === "cold-start")).toEqual([command]);
});

test("a machine that starts by itself and hangs while the battery recharges is reported, and recovered afterwards", async () => {
  const ups = { rack: { server: "192.0.2.200", off: [{ pools: ["general"], after: "1m" }] } };
  const site = await startSite({ names: ["cp-1", "w-1"], worker: { pool: "general" }, ofSite: { ups } });
  site.ups.set("OB DISCHRG", { charge: 45, runtimeMs: 12 * minutes });
  await site.pass(4);
  expect(site.box.power()).toBe("off");
  site.ups.set("OL CHRG", { charge: 15, runtimeMs: 4 * minutes });
  site.box.press("on");
  await site.pass(4);
  site.box.hang();
  await site.pass(10);
  expect(await problemsOf(site)).toContainEqual(expect.objectContaining({ machines: ["w-1"], down: true }));
  expect(site.box.writes.map(({ verb }) => verb)).not.toContain("force-off");
  site.ups.set("OL CHRG", { charge: 60, runtimeMs: 15 * minutes });
  await site.pass(5);
  expect([await problemsOf(site), notReady(site), marksOf(site.box)]).toEqual([[], [], unmarked]);
});
