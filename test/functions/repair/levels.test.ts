import { describe, expect, test } from "vitest";
import { machine, minutes, nothing, startSite } from "./site.ts";

describe("by itself", () => {
  test("at report nothing is done, and the entry offers the repair", async () => {
    const { box, done, machineEntries, pass, runs } = await startSite();
    box.sickness.begin("hung-runtime");
    await pass(12);
    expect([done(), await runs()]).toEqual([nothing, []]);
    expect((await machineEntries())[0]?.commands[0]).toBe(`lightsout repair ${machine}`);
  });

  test.for([
    [3, "is no reason to fence it", 0],
    [12, "is a matter for a repair", 1],
  ] as const)("on a machine that has long had another trouble, a runtime that hangs for %i minutes %s", async ([length, , off]) => {
    const { box, done, pass } = await startSite({ repair: "power-cycle" });
    box.sickness.begin("startup-taint", { taint: "node.cloudprovider.kubernetes.io/uninitialized", curedBy: "hands" });
    await pass(20);
    box.host.sick = "PLEG is not healthy: pleg was last seen active 3m4s ago; threshold is 3m0s";
    await pass(length);
    box.host.sick = undefined;
    await pass(5);
    expect(done()).toMatchObject({ off });
  });

  test.for([
    [3, "is no reason to reboot it", 0],
    [12, "is a matter for a repair", 1],
  ] as const)("on a machine that has long had another trouble, %i minutes of memory pressure %s", async ([length, , reboots]) => {
    const { box, done, pass } = await startSite({ repair: "reboot" });
    box.sickness.begin("startup-taint", { taint: "node.cloudprovider.kubernetes.io/uninitialized", curedBy: "hands" });
    await pass(20);
    box.node.taints["node.kubernetes.io/memory-pressure"] = ":NoSchedule";
    await pass(length);
    delete box.node.taints["node.kubernetes.io/memory-pressure"];
    await pass(5);
    expect(done()).toMatchObject({ reboots });
  });

  test("a short outage, and the startup taint that outlasts it for a while, are no reason for a reboot", async () => {
    const { box, done, pass } = await startSite({ repair: "reboot" });
    box.sickness.begin("startup-taint");
    box.host.sick = "container runtime network not ready: NetworkReady=false";
    await pass(4);
    box.host.sick = undefined;
    await pass(3);
    box.sickness.mend();
    await pass(5);
    expect(done()).toEqual(nothing);
  });

  test("the question of a repair is as urgent as its machine's entry was", async () => {
    const { box, machineEntries, pass } = await startSite({ repair: "reboot" });
    box.sickness.begin("hung-runtime");
    await pass(20);
    expect(await machineEntries()).toMatchObject([{ id: expect.stringMatching(/^question/), severity: "urgent" }]);
  });

  test("a dead kubelet is restarted, without a cordon", async () => {
    const { box, done, machineEntries, pass, rests, rig, serves } = await startSite({ repair: "power-cycle" });
    box.sickness.begin("dead-kubelet");
    await rig.until("it is restarted", () => box.system.restarted.length > 0, 10 * minutes);
    await pass(5);
    expect((await rests()).reason).toMatch(/^ok: repaired by a restart of kubelet/);
    expect([done(), box.did.cordon, serves(), await machineEntries()]).toEqual([{ ...nothing, restarts: ["kubelet"] }, 0, true, []]);
  });

  test("the failed service of an extension is restarted", async () => {
    const { box, done, rests } = await startSite({ repair: "restart", gpus: 2 });
    box.sickness.begin("failed-extension");
    expect((await rests()).reason).toMatch(/^ok/);
    expect(done()).toEqual({ ...nothing, restarts: ["ext-nvidia-persistenced"] });
  });

  test("a short trouble is left alone", async () => {
    const { box, pass, runs } = await startSite({ repair: "power-cycle" });
    box.sickness.begin("hung-runtime");
    await pass(3);
    box.sickness.mend();
    await pass(10);
    expect(await runs()).toEqual([]);
  });

  test("a machine whose pods can end is drained, rebooted, and cycled if that did not help", async () => {
    const { box, done, rests, serves } = await startSite({ repair: "power-cycle", gpus: 2 });
    box.sickness.begin("missing-gpus", { count: 1 });
    expect((await rests()).reason).toMatch(/^ok: repaired by a power cycle/);
    expect([done(), box.pods, serves()]).toEqual([{ ...nothing, reboots: 1, off: 1 }, [], true]);
  });

  test("a machine whose pods cannot end is fenced, by its button if that works", async () => {
    const { box, done, rests, rig, serves } = await startSite({ repair: "power-cycle" });
    box.sickness.begin("hung-runtime");
    expect((await rests()).reason).toMatch(/^ok/);
    expect([done(), box.did.drain, box.volumes, serves(), rig.world.violations()]).toEqual([
      { ...nothing, off: 1, taints: 1 },
      0,
      [],
      true,
      [],
    ]);
    expect(box.writes.find(({ verb }) => verb.endsWith("-off"))?.verb).toBe("power-off");
  });

  test("a machine with only a plug is fenced at its outlet", async () => {
    const { box, done, rests, rig, serves } = await startSite({ repair: "power-cycle", withoutBmc: true, outlets: 1 });
    box.sickness.begin("hung-runtime");
    // No drill has verified the outlet.
    for (let run = await rests(); run.status === "asking"; run = await rests()) {
      await rig.answer(run.run, true);
      await rig.clock.sleep(5000);
    }
    expect([done().off, serves()]).toEqual([1, true]);
  });

  test.each([true, false])("at reboot a person is asked before the fence, and says %s", async (yes) => {
    const { box, done, pass, rests, rig, runs } = await startSite({ repair: "reboot" });
    box.sickness.begin("hung-runtime");
    const { reason, run } = await rests();
    expect([reason, done()]).toEqual([expect.stringMatching(/runtime is down.*pods cannot terminate.*Try a power cycle\?$/), nothing]);
    await rig.answer(run, yes);
    await pass(20);
    expect([done().off, box.node.unschedulable, (await runs()).length]).toEqual([yes ? 1 : 0, false, 1]);
  });

  test("a question ends without a cut when the machine is mended", async () => {
    const { box, done, rests, rig, serves } = await startSite({ repair: "reboot" });
    box.sickness.begin("hung-runtime");
    const { run } = await rests();
    box.sickness.mend();
    expect([await rig.ended(run), done(), serves()]).toEqual(["ok", nothing, true]);
  });

  test("a Node that flaps is rebooted once, and cycled only when it fails again", async () => {
    const { box, done, machineEntries, pass, rests, rig } = await startSite({ repair: "power-cycle" });
    box.sickness.begin("flapping");
    expect((await rests()).reason).toMatch(/^ok: repaired by a reboot/);
    await pass(12);
    expect(done()).toEqual({ ...nothing, reboots: 1 });
    expect((await machineEntries()).flatMap(({ commands }) => commands)).not.toContain(`lightsout repair ${machine}`);
    box.sickness.begin("flapping");
    await rig.until("it is cycled", () => box.did.off === 1, 20 * minutes);
    expect(done().reboots).toBe(1);
  });

  test("the question about the pods of a Node that flaps stays open while it is Ready now and then", async () => {
    const { box, done, pass, rests, rig } = await startSite({ repair: "power-cycle" });
    box.pods.push({ name: "quorum-0", owner: "StatefulSet/quorum", blockedBy: "quorum" });
    box.sickness.begin("flapping");
    await pass(60);
    const asking = await rests();
    await pass(30);
    expect(await rig.summary(asking.run)).toMatchObject({ status: "asking", reason: expect.stringMatching(/budget|still runs/) });
    await rig.answer(asking.run, true, "bob");
    await rig.until("it is rebooted", () => done().reboots === 1, 20 * minutes);
  });

  test.each(["dead-disk", "full-disk"] as const)("a %s goes to a person, and nothing is restarted", async (kind) => {
    const { box, done, machineEntries, pass, runs } = await startSite({ repair: "power-cycle" });
    box.sickness.begin(kind);
    await pass(15);
    expect([done(), await runs(), (await machineEntries())[0]?.hands]).toEqual([nothing, [], expect.stringMatching(/Replace|Free space/)]);
  });

  test("when the levels are used up, none is tried again, and the entry says what was tried and offers no restart", async () => {
    const { box, done, machineEntries, order, pass, rig } = await startSite({ repair: "power-cycle" });
    box.sickness.begin("dead-kubelet", { curedBy: "hands" });
    await pass(60);
    expect(done()).toEqual({ restarts: ["kubelet"], reboots: 0, off: 1, taints: 1 });
    const all = await machineEntries();
    expect(all.map(({ hands }) => hands)).toEqual([
      "A restart of kubelet and a power cycle did not help. Read the log of its kubelet. To release its pods and leave it off: lightsout power off w-01 --fence",
    ]);
    expect(all.flatMap(({ commands }) => commands).join()).not.toMatch(/repair|cycle|recover|restart/);
    expect(await rig.ended(await order())).toBe("refused");
    box.sickness.mend();
    await pass(5);
    expect([done().off, box.node.unschedulable, box.node.taintedAt, await machineEntries()]).toEqual([1, false, undefined, []]);
  });

  test("the last level is not said to have failed while its run waits for the result", async () => {
    const { box, done, rig, runs } = await startSite({ repair: "power-cycle" });
    box.sickness.begin("hung-runtime", { curedBy: "hands" });
    const nextSteps = new Set();
    await rig.until("its power is cut", async () => done().off === 1);
    await rig.until("the repair has ended", async () => {
      const [{ next } = {}, { status }] = [await rig.ports.diagnoses.of(machine), (await runs()).at(-1)];
      if (status !== "finished" && next) nextSteps.add(next.hands ?? next.command);
      return status === "finished";
    });
    expect(nextSteps).toContain(`lightsout show ${(await runs()).at(-1).run}`);
    expect([...nextSteps].join()).not.toContain("did not help");
  });

  test("a restart that was tried is not offered again while the next level waits for a yes", async () => {
    const { box, done, machineEntries, pass } = await startSite({ repair: "reboot" });
    box.sickness.begin("dead-kubelet", { curedBy: "hands" });
    await pass(30);
    const offered = (await machineEntries()).flatMap(({ commands }) => commands).join();
    expect([done().restarts, offered]).toEqual([["kubelet"], expect.stringContaining("lightsout approve")]);
    expect(offered).not.toContain("service kubelet restart");
  });

  test("a cause that returns soon gets the next level, and one that returns after an hour begins anew", async () => {
    const { box, done, pass } = await startSite({ repair: "restart" });
    for (const [after, restarts] of [
      [0, 1],
      [5, 1],
      [60, 2],
    ] as const) {
      await pass(after);
      box.sickness.begin("dead-kubelet");
      await pass(12);
      expect(done().restarts).toHaveLength(restarts);
      box.sickness.mend();
    }
  });
});

describe("by hand", () => {
  test("at report it goes as far as needed, and asks before the cut", async () => {
    const { box, done, order, pass, rig, serves } = await startSite();
    box.sickness.begin("dead-kubelet", { curedBy: "power-cycle" });
    await pass(3);
    const run = await order();
    await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking", 5 * minutes);
    expect(done()).toEqual({ ...nothing, restarts: ["kubelet"] });
    await rig.answer(run, true);
    expect([await rig.ended(run), done().off, serves()]).toEqual(["ok", 1, true]);
  });

  test("a named level is the only one, and is tried again", async () => {
    const { box, done, order, pass, rig } = await startSite({ gpus: 2 });
    box.sickness.begin("missing-gpus");
    await pass(6);
    for (const _ of [1, 2]) expect(await rig.ended(await order({ level: "reboot" }))).toBe("failed");
    expect([done(), box.node.unschedulable]).toEqual([{ ...nothing, reboots: 2 }, false]);
    expect([await rig.ended(await order({ level: "power-cycle" })), done().off]).toEqual(["ok", 1]);
  });

  test("for a cause that no restart mends it says so, asks, and tries one level", async () => {
    const { box, done, order, pass, rests, rig } = await startSite();
    box.sickness.begin("full-disk");
    await pass(3);
    const run = await order();
    expect([(await rests()).reason, box.did.cordon]).toEqual([
      expect.stringMatching(/disk is full.*A restart will not fix this.*reboot anyway\?/),
      0,
    ]);
    await rig.answer(run, true);
    expect([await rig.ended(run), done(), box.node.unschedulable]).toEqual(["failed", { ...nothing, reboots: 1 }, false]);
  });

  test("a machine that serves is left alone, and a silent one is pointed to the recovery", async () => {
    const { box, done, order, pass, rig } = await startSite({ trust: "observe" });
    expect((await rig.summary(await order().then(async (run) => (await rig.ended(run)) && run)))?.outcome).toMatchObject({
      code: "needless",
    });
    box.hang();
    await pass(10);
    const run = await order({ level: "power-cycle" });
    expect([await rig.ended(run), done()]).toEqual(["refused", nothing]);
    expect((await rig.lines(run)).at(-1)).toContain(`lightsout recover ${machine}`);
  });
});
