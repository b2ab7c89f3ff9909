import { describe, expect, test } from "vitest";
import { builtinFunctions } from "#config/wire/functions.ts";
import { createFakeUps } from "#functions/testing/mod.ts";
import { type Site, startSite } from "../operator/readiness/site.ts";
import { startSite as startPlanes } from "./site.ts";

const one = ["cp-1", "w-1", "w-2"];
const automatic = { guards: { quorumLoss: "power-cycle" } };

const onCall = { people: { kim: { role: "operator" } } };

const hang = (site: Site, ...names: string[]) => {
  for (const name of names) site.world.machine(name).hang();
};
const planesOf = ({ world }: Site) => world.machines().filter(({ facts }) => facts.role === "control-plane");
const cuts = (site: Site) => planesOf(site).map(({ did }) => did.off);
const runsOf = async (site: Site, id: string) =>
  (await Array.fromAsync(site.running.worker.runs.newest())).filter((run) => run.function === id);
const questions = async (site: Site) => (await site.running.worker.runs.open()).filter(({ status }) => status === "asking");
const outage = async (site: Site) => (await site.status()).problems.find(({ kind }) => kind === "cluster");

async function approveOnlyQuestion(site: Site, flags = "--yes") {
  const asking = await questions(site);
  expect(asking).toHaveLength(1);
  expect((await site.cli(`approve ${asking[0].run} ${flags}`)).exit).toBe(0);
  return asking[0].reason;
}

async function expectAllWell(site: Site) {
  expect(
    site.world
      .machines()
      .filter((box) => !box.isReady() || box.node.unschedulable)
      .map(({ name }) => name),
  ).toEqual([]);
  expect(await site.running.worker.runs.open()).toEqual([]);
  expect((await site.status()).problems.filter(({ severity }) => severity !== "news")).toEqual([]);
  expect(site.world.violations()).toEqual([]);
}

describe("by default", () => {
  test("the only control plane is power-cycled after an approval from the phone, without a cordon or a taint", async () => {
    const site = await startSite({ names: one, ofSite: onCall, notifies: ["kim"] });
    hang(site, "cp-1");
    await site.pass(10);
    expect(cuts(site)).toEqual([0]);
    expect((await site.status()).problems).toMatchObject([{ kind: "question", severity: "urgent" }]);
    const message = site.phones.of("kim").find(({ text }) => text.includes("Power-cycle it?"));
    expect(message?.text).toMatch(/cp-1 does not respond.*w-1.*w-2 cannot reach the API either/);
    await site.phones.press("kim", message, "Approve");
    await site.pass(10);
    expect(site.world.machine("cp-1").did).toMatchObject({ off: 1, on: 1, cordon: 0, taint: 0 });
    expect(await runsOf(site, "control-plane-lost")).toMatchObject([{ outcome: { status: "ok", result: "it was power-cycled" } }]);
    expect(site.phones.of("kim").map(({ text }) => text)).toEqual(["A newer message replaces this.", "cp-1 is back in service."]);
    await expectAllWell(site);
  });

  test("one approval covers all three at trust ask, and the third is left to the ordinary recovery", async () => {
    const site = await startSite({ ofSite: { trust: "ask" } });
    hang(site, "cp-1", "cp-2");
    await site.pass(1);
    hang(site, "cp-3");
    await site.pass(9);
    expect(await approveOnlyQuestion(site)).toContain("cp-1, cp-2, cp-3");
    await site.pass(25);
    expect(cuts(site).toSorted()).toEqual([0, 1, 1]);
    expect(await questions(site)).toMatchObject([{ function: "node-lost" }]);
  });

  test("a machine's name finds the shared question", async () => {
    const site = await startSite();
    hang(site, "cp-1", "cp-2");
    await site.pass(1.5);
    expect((await site.json("why cp-2")).answer).toMatch(/not responding.*waiting for the grace period/);
    await site.pass(3);
    const [{ run }] = await questions(site);
    expect((await site.json("why cp-2")).answer).toContain(`lightsout approve ${run}`);
    expect((await site.json("show cp-2")).summary.run).toBe(run);
    expect(JSON.stringify(await site.json("attention"))).toMatch(/"kind":"question".*?"machines":\["cp-1","cp-2"\]/);
    expect((await site.cli("questions")).out).toMatch(/quorum-lost +cp-1, cp-2 /);
    for (const other of ["cp-3", "w-1"]) expect((await site.cli(`approve ${other} --yes`)).out).toContain("has no pending approval");
    expect((await site.cli("approve cp-2 --yes")).exit).toBe(0);
    await site.pass(30);
    await expectAllWell(site);
  });

  test("no manual power cycle is advised during the recovery, and the report names the recovery", async () => {
    const site = await startSite({ names: one });
    hang(site, "cp-1");
    await site.pass(8);
    const [{ run }] = await questions(site);
    await approveOnlyQuestion(site);
    await site.pass(0.6);
    const { commands, hands } = await outage(site);
    expect([commands, hands]).toEqual([[`lightsout show ${run}`, "lightsout doctor"], undefined]);
    await site.pass(10);
    expect((await site.cli("report")).out).toMatch(/cp-1 +unknown +Lightsout +stopped responding/);
  });

  test("an outage that is listed before the question stays listed, and points to the approval", async () => {
    const site = await startSite({ names: one });
    await site.cli("hold cp-1 --reason disks");
    hang(site, "cp-1");
    await site.pass(4);
    await site.cli("release cp-1");
    await site.pass(1);
    expect(await outage(site)).toMatchObject({ machines: ["cp-1"], why: expect.stringContaining("needs your approval") });
  });

  test("if you decline, nothing is cut and you are not asked again", async () => {
    const site = await startSite({ names: one });
    hang(site, "cp-1");
    await site.pass(8);
    await approveOnlyQuestion(site, "--refuse");
    await site.pass(20);
    expect([cuts(site), await questions(site)]).toEqual([[0], []]);
    const { commands, why } = await outage(site);
    expect(why).toContain("an operator stopped its recovery");
    await site.running.type(commands.at(-1));
    await site.pass(10);
    await expectAllWell(site);
  });

  test("nobody is asked about a machine that a run is restarting", async () => {
    const site = await startSite({ names: one });
    site.world.machine("cp-1").host.bootMs = 9 * 60_000;
    await site.cli("power cycle cp-1 --confirm cp-1");
    await site.pass(9);
    expect((await outage(site)).why).toMatch(/run \w+ is working on it/);
    expect(await runsOf(site, "quorum-lost")).toEqual([]);
  });

  test("the question is withdrawn when the machine returns by itself", async () => {
    const site = await startSite({ names: one });
    hang(site, "cp-1");
    await site.pass(8);
    expect(await questions(site)).toHaveLength(1);
    site.world.machine("cp-1").press("off");
    site.world.machine("cp-1").press("on", 3000);
    await site.pass(6);
    expect(site.world.machine("cp-1").writes).toEqual([]);
    await expectAllWell(site);
  });
});

describe("with guards.quorumLoss: power-cycle", () => {
  test.each([
    [one, ["cp-1"]],
    [["cp-1", "cp-2", "w-1"], ["cp-2"]],
    [undefined, ["cp-1", "cp-2"]],
    [undefined, ["cp-1", "cp-2", "cp-3"]],
  ])("in %j, %j are each power-cycled once after their grace period, and nobody is asked", async (names, hung) => {
    const site = await startSite({ names, ofSite: automatic });
    hang(site, ...hung);
    await site.pass(1.9);
    expect(Math.max(...cuts(site))).toBe(0);
    await site.pass(30);
    expect(cuts(site)).toEqual(planesOf(site).map(({ name }) => Number(hung.includes(name))));
    const untilQuorum = (await runsOf(site, "control-plane-lost")).filter(({ outcome }) => outcome.result !== undefined);
    expect(untilQuorum).toHaveLength(hung.length === 3 ? 2 : 1);
    await expectAllWell(site);
  });

  test("takes over from an ordinary recovery that has lost the API", async () => {
    const site = await startSite({ ofSite: automatic });
    hang(site, "cp-1");
    await site.pass(1.2);
    expect(await runsOf(site, "node-lost")).toHaveLength(1);
    hang(site, "cp-2");
    await site.pass(30);
    expect(cuts(site)).toEqual([1, 1, 0]);
    await expectAllWell(site);
  });

  test("never cuts while a member reports a leader", async () => {
    const site = await startSite({ ofSite: automatic });
    hang(site, "cp-1");
    site.world.api.reachable = false;
    await site.pass(15);
    expect([cuts(site), await questions(site)]).toEqual([[0, 0, 0], []]);
    expect(await outage(site)).toMatchObject({ machines: ["cp-1"], why: expect.stringContaining("reports a leader") });
  });

  const unroute = (site: Site) => {
    site.world.api.reachable = false;
    for (const { host } of planesOf(site)) host.isUnrouted = true;
  };
  const withoutKubePrism = (site: Site) => {
    for (const { system } of site.world.machines()) system.faults.lacksKubePrism = true;
    hang(site, "cp-1");
  };
  test.each([
    ["only Lightsout's route has failed", unroute, /only Lightsout's route.*can open a TCP connection/],
    ["no worker has KubePrism", withoutKubePrism, /no worker confirms/],
    [
      "it is off",
      (site) => site.world.machine("cp-1").press("off"),
      /cp-1 is off. Power it on\?.*somebody may be working on it(?!.*may be healthy)/,
    ],
  ])("asks if %s", async (_, fail, reason) => {
    const site = await startSite({ names: one, ofSite: automatic });
    fail(site);
    await site.pass(10);
    expect(site.world.machine("cp-1").writes).toEqual([]);
    expect(await approveOnlyQuestion(site)).toMatch(reason);
    await site.pass(3);
    expect(site.world.machine("cp-1").did.on).toBe(1);
  });

  test("waits for the last known maintenance mark, then asks", async () => {
    const site = await startSite({ names: one, ofSite: automatic });
    site.world.machine("cp-1").node.unschedulable = true;
    await site.pass(1);
    hang(site, "cp-1");
    await site.pass(2);
    await site.reload();
    await site.pass(10);
    expect((await outage(site)).why).toContain("may be in maintenance");
    await site.pass(8);
    expect(cuts(site)).toEqual([0]);
    expect(await approveOnlyQuestion(site)).toContain("someone else has cordoned its Node");
  });

  const setHold = (hold) => (site: Site) => Object.assign(site.world.machine("cp-1").node, { hold });
  const setFlash = (firmwareUpdate) => (site: Site) => Object.assign(site.world.machine("cp-1").bmc.activity, { firmwareUpdate });
  const setBmc = (faults) => (site: Site) => Object.assign(site.world.machine("cp-1").bmc, faults);
  const command = (text: string) => (site: Site) => site.cli(text);
  test.each([
    ["a hold", command("hold cp-1 --reason disks"), command("release cp-1"), /held by/],
    ["a hold on its Node", setHold({ reason: "disks" }), command("release cp-1"), /last seen with the annotation/],
    ["a freeze", command("freeze --reason audit"), command("unfreeze"), /frozen by/],
    ["trust observe", command("trust cp-1 observe"), command("trust cp-1 auto"), /trust is observe/],
    ["a flash", setFlash(true), setFlash(false), /firmware|flash/],
    ["a BMC of another machine", setBmc({ identity: { serial: "OTHER77" } }), setBmc({ identity: undefined }), /another machine/],
  ])("%s blocks it and is reported, and the recovery follows when that ends", async (_, block, unblock, reason) => {
    const site = await startSite({ names: one, ofSite: automatic });
    await block(site);
    await site.pass(1);
    hang(site, "cp-1");
    await site.pass(10);
    expect(cuts(site)).toEqual([0]);
    expect((await outage(site)).why).toMatch(reason);
    await unblock(site);
    await site.pass(10);
    expect(cuts(site)).toEqual([1]);
  });

  test("uses the machine's budget", async () => {
    const site = await startSite({ names: one, ofSite: { guards: { ...automatic.guards, budget: { perMachine: ["1/6h"] } } } });
    for (const _ of [1, 2]) {
      hang(site, "cp-1");
      await site.pass(12);
    }
    expect(cuts(site)).toEqual([1]);
    expect((await outage(site)).why).toMatch(/budget is used up.*power cycle cp-1 --hard --confirm cp-1/);
  });

  test("machines that wait for their turn hold no share of the fleet's budget", async () => {
    const site = await startSite({ ofSite: { guards: { ...automatic.guards, budget: { fleet: "2/24h" } } } });
    hang(site, "cp-1", "cp-2", "cp-3");
    const guards = new Set();
    for (let step = 0; step < 60 && cuts(site).filter(Boolean).length < 2; step++) {
      for (const { guard } of await runsOf(site, "control-plane-lost")) guards.add(guard);
      await site.pass(0.1);
    }
    expect(cuts(site).toSorted()).toEqual([0, 1, 1]);
    expect(guards).toContain("quorum-loss");
    expect(guards).not.toContain("budget");
  });

  test("after a machine that does not come back the next needs approval, and neither is cut again when the API returns", async () => {
    const site = await startSite({ ofSite: automatic });
    for (const { host } of planesOf(site)) host.neverBoots = true;
    hang(site, "cp-1", "cp-2");
    await site.pass(25);
    expect(cuts(site).toSorted()).toEqual([0, 0, 1]);
    const [dead, other] = cuts(site)[0] === 1 ? ["cp-1", "cp-2"] : ["cp-2", "cp-1"];
    expect((await outage(site)).why).toContain("has already switched its power");
    site.world.machine(other).host.neverBoots = false;
    expect(await approveOnlyQuestion(site)).toContain(`${dead} was power-cycled, and still does not respond`);
    await site.pass(30);
    expect(cuts(site)).toEqual([1, 1, 0]);
    expect(await questions(site)).toMatchObject([{ key: dead, reason: expect.stringContaining("Power-cycle it again?") }]);
  });

  test("waits while the UPS is on battery", async () => {
    const device = createFakeUps();
    const supplies = [{ name: "ups", device, feeds: new Set(["cp-01"]), off: [], back: { after: "1m" } }];
    const site = await startPlanes({ planes: 1, etcd: true, functions: builtinFunctions, supplies, policy: { quorumLoss: "power-cycle" } });
    device.set("OB");
    site.box("cp-01").hang();
    await site.pass(10);
    expect(site.box("cp-01").did.off).toBe(0);
    expect(await site.entriesWithoutNews()).toContainEqual(
      expect.objectContaining({ id: "cluster", why: expect.stringContaining("battery") }),
    );
    device.set("OL");
    await site.pass(10);
    expect(site.box("cp-01").did).toMatchObject({ off: 1, on: 1 });
  });

  test("you are notified if the controller fails", async () => {
    const site = await startSite({ names: one, ofSite: automatic });
    site.faults["controller quorum-loss"] = new Error("broken");
    await site.pass(10);
    expect((await site.status()).problems).toMatchObject([{ severity: "urgent", what: expect.stringContaining("recover control planes") }]);
  });
});

test.each([
  [one, {}, "ask", /set guards.quorumLoss/],
  [one, automatic, undefined],
  [["cp-1", "cp-2", "w-1"], automatic, undefined],
])("readiness of %j with %j is %s", async (names, ofSite, state, reason = undefined) => {
  const { unprotected } = await (await startSite({ names, ofSite })).status();
  expect(unprotected).toMatchObject(state ? [{ state, code: "few-control-planes", reason: expect.stringMatching(reason) }] : []);
});

test("readiness asks if nothing could confirm the outage", async () => {
  const alone = await startSite({ names: one, ofSite: automatic });
  for (const { system } of alone.world.machines()) system.faults.lacksKubePrism = true;
  await alone.pass(10);
  expect((await alone.status()).unprotected).toMatchObject([{ state: "ask", reason: expect.stringContaining("could confirm") }]);
});

test.each([
  [false, "ok"],
  [true, "failed"],
])("a recovered control plane needs the DaemonSets that were ready before (broken: %s)", async (notReady, status) => {
  const site = await startSite({ names: one, ofSite: automatic });
  const agent = { name: "flannel-a", namespace: "kube-system", owner: "DaemonSet/flannel", daemonSet: true };
  const box = Object.assign(site.world.machine("cp-1"), { pods: [agent] });
  await site.pass(10);
  box.hang();
  box.pods = [{ ...agent, notReady }];
  await site.pass(45);
  expect(cuts(site)).toEqual([1]);
  expect(await runsOf(site, "control-plane-lost")).toMatchObject([{ reason: expect.stringMatching(`^${status}`) }]);
  expect((await site.status()).problems.some(({ why = "", what }) => `${what} ${why}`.includes("kube-system/flannel"))).toBe(notReady);
});

test("a control plane that is not power-cycled is reported at the end of its grace period", async () => {
  const site = await startSite({ names: one, ofSite: automatic });
  await site.cli("hold cp-1 --reason disks");
  hang(site, "cp-1");
  await site.pass(4);
  expect(await outage(site)).toMatchObject({ severity: "urgent", machines: ["cp-1"], why: expect.stringContaining("held by") });
});

test("a BMC that keeps falling silent delays the recovery of its own control plane only", async () => {
  const site = await startSite({ ofSite: { ...automatic, patience: "4m" } });
  const { bmc } = site.world.machine("cp-1");
  hang(site, "cp-1", "cp-2");
  for (let round = 0; round < 4; round += 1) {
    bmc.silent = true;
    await site.pass(1.5);
    bmc.silent = false;
    await site.pass(0.5);
  }
  expect(cuts(site)).toEqual([0, 1, 0]);
});
