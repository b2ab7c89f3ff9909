import { describe, expect, test, vi } from "vitest";
import { keepsAllPodsOff, keepsGpuPodsOff, noGpuPods } from "#adapters/cluster/port.ts";
import { DeviceError, planEvent } from "#events";
import gpuRepair from "#functions/gpus/gpu-repair.ts";
import { stepsToCome } from "#functions/operator/screen/steps-to-come.ts";
import { findSetAside } from "#functions/repair/controllers/gpu-needs.ts";
import type { GpuFailure } from "#functions/testing/mod.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { tellEverywhere } from "../everywhere.ts";
import { inNoTime, operatorOf } from "../scaling/operator.ts";
import { aside, cycledOnce, job, machine, minute, none, serves, settings, start } from "./rig.ts";

/** Two restarts use up the machine's budget, so its next failure would not be recovered. */
const unprotected = { id: "unprotected/budget" };
const byId = (entries) => entries.toSorted((a, b) => a.id.localeCompare(b.id));
const label = "nke.nvidia.com/reboot";

describe("restarts, from the weakest to the strongest", () => {
  test("Xid 79: new GPU pods stay off, other pods come, the job is waited for, and one cold cycle is proven", async () => {
    const { at, box, clock, end, fail, listed, nth, ports, restarts, state, world } = await start();
    world.machine("gpu-01").node.unschedulable = true;
    await ports.scheduling.watch(() => undefined);
    box.pods = [job];
    await fail({ gpu: 2 });
    await at(await nth(), "its GPU jobs have ended");
    world.workloads.set("infer", { replicas: 1, gpus: 1 });
    world.workloads.set("web", { replicas: 1 });
    await clock.sleep(10 * minute);
    expect([world.workloads.running("infer"), world.workloads.running("web"), box.did.drain]).toEqual([[], [machine], 0]);
    box.pods = box.pods.filter((pod) => pod !== job);
    await clock.sleep(20_000);
    expect(box.did.drain).toBe(1);

    expect(await end(nth())).toMatch(/^ok: repaired Xid 79 .* 4 GPUs as before, a new boot id, and no fault for 2m/);
    expect([restarts(), state(), await listed()]).toEqual([cycledOnce, serves, []]);
    expect(world.workloads.running("infer")).toEqual([machine]);
    expect((await ports.gpus.of(machine)).faults).toMatchObject([{ repairs: [{ how: "cold-cycle" }], ended: { how: "repaired" } }]);
  });

  test.each([
    ["a job that never ends gets `wait`", {}, job, 20],
    ["a fault that is fatal to all leaves a job two minutes", { asks: 2 }, job, 2],
    ["a crashed pod is not waited for, even if it must stay", {}, { ...job, notReady: true, irreplaceable: "local-volume" }, 0],
    ["the pod of a Deployment is not waited for", {}, { ...job, owner: "ReplicaSet/infer" }, 0],
  ] as const)("%s", async (_, failure, pod, minutes) => {
    const { box, clock, fail, rig } = await start();
    box.pods = [pod];
    await fail(failure);
    const began = clock.mono();
    await rig.until("the drain", () => box.did.drain);
    expect(Math.floor((clock.mono() - began) / minute)).toBe(minutes);
  });

  test.each([
    ["a reboot through the firmware comes first", { xid: 119, curedBy: "reboot" }, "cold-cycle", { ...none, reboot: 1 }, serves],
    ["a cold cycle follows if the fault comes back", { xid: 119 }, "cold-cycle", { ...cycledOnce, reboot: 1 }, serves],
    ["nothing goes beyond `upTo`", { xid: 119 }, "reboot", { ...none, reboot: 1 }, aside],
    ["a machine without outlets ends at the cold cycle", { curedBy: "mains" }, "mains", cycledOnce, aside],
    ["a card that needs service is not restarted", { xid: 54 }, "cold-cycle", none, aside],
  ] as const)("%s", async (_, failure, upTo, sent, ends) => {
    const { clock, end, fail, nth, restarts, runs, state } = await start({ upTo });
    await fail(failure);
    expect(await end(nth())).toMatch(ends === serves ? /^ok: repaired/ : /^failed: GPU 0000:10:00.0 of gpu-02 is out of service/);
    await clock.sleep(15 * minute);
    expect([restarts(), state(), (await runs()).length]).toEqual([sent, ends, 1]);
  });

  test("one lost card of four leaves jobs their time, although the DRA driver taints all", async () => {
    const { box, clock, fail, ports, rig } = await start();
    box.pods = [job];
    box.gpus.checksHealth = true;
    await fail({ gpu: 3 });
    const began = clock.mono();
    await rig.until("the drain", () => box.did.drain);
    expect(Math.floor((clock.mono() - began) / minute)).toBe(20);
    expect((await ports.gpus.of(machine)).faults).toMatchObject([{ gpu: "0000:13:00.0" }]);
  });

  test("a loss that only the DRA driver reports blames no card, until one is missing after the restart", async () => {
    const { end, fail, nth, rig, state } = await start({ lemon: "1/30d" });
    await fail({ gpu: 3, shows: "taint" });
    expect([await end(nth()), state()]).toEqual([expect.stringMatching(/^ok: repaired Xid 79 \(fallen off the bus\):/), serves]);
    await fail({ gpu: 3, shows: "taint", curedBy: "never" });
    await rig.answer(await nth(2), true);
    expect(await end(nth(2))).toMatch(/^failed: GPU 0000:13:00.0 of gpu-02 is out of service/);
  });

  test.each([
    ["reboot", { ...none, reboot: 1 }, /^ok: repaired RmInitAdapter failed .* on GPU 0000:12:00.0/],
    ["cold-cycle", { ...cycledOnce, reboot: 1 }, /^ok: repaired RmInitAdapter failed/],
    ["never", { ...cycledOnce, reboot: 1 }, /^failed: GPU 0000:12:00.0 of gpu-02 is out of service/],
  ] as const)("a card that the driver cannot start, and that is cured by: %s", async (curedBy, sent, reason) => {
    const { clock, end, fail, nth, ports, restarts } = await start();
    await fail({ gpu: 2, shows: "init", curedBy });
    await clock.sleep(5 * minute);
    await ports.gpus.inspect(machine);
    expect([await end(nth()), restarts()]).toEqual([expect.stringMatching(reason), sent]);
  });

  test.each([true, false])("mains are cut only with a person's yes (%s), also with trust auto", async (yes) => {
    const { box, end, fail, nth, restarts, rig, state } = await start({ upTo: "mains", each: { outlets: 2 } });
    await fail({ curedBy: "mains" });
    const run = await nth();
    await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
    expect([restarts(), (await rig.summary(run))?.reason]).toEqual([cycledOnce, expect.stringContaining("Power-cycle its outlets?")]);
    await rig.answer(run, yes);
    expect(await end(run)).toMatch(yes ? /^ok: repaired/ : /out of service: .*an outlet power cycle was not approved/);
    expect([box.gpus.failed(), state()]).toEqual(yes ? [0, serves] : [1, aside]);
  });

  test("the advice to remove all power comes before a replacement, and returns the card to service", async () => {
    const { box, clock, end, fail, nth, ports, rig, state } = await start({ upTo: "mains" });
    await fail({ curedBy: "mains" });
    await end(nth());
    expect(await findSetAside(ports)).toMatchObject([{ hands: expect.stringMatching(/^First remove all power.*replace the card$/) }]);
    box.feed(false);
    await clock.sleep(minute / 2);
    box.feed(true);
    box.press("on");
    await clock.sleep(5 * minute);
    expect(await end(rig.say("gpu-release-requested", { machine }))).toMatch(/^ok/);
    await clock.sleep(10 * minute);
    expect([box.gpus.failed(), state(), await findSetAside(ports)]).toEqual([0, serves, []]);
  });

  test("nobody is told to remove all power after an outlet power cycle", async () => {
    const { end, fail, nth, ports, rig } = await start({ upTo: "mains", each: { outlets: 2 } });
    await fail({ curedBy: "never" });
    const run = await nth();
    await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
    await rig.answer(run, true);
    await end(run);
    expect(await findSetAside(ports)).toMatchObject([{ hands: "Send the report to the vendor and replace the card" }]);
  });

  test("without Talos, NVSentinel's fault gets a cold cycle, and keeps the label if that does not help", async () => {
    const { box, end, listed, nth, ports, restarts, runs, clock, state } = await start({ isWithoutTalos: true });
    box.gpus.fail({ curedBy: "never" });
    box.gpus.conditions.push({ key: "nvsentinel/SysLogsXIDError", kind: "xid", code: 79, text: "[79] fallen off the bus" });
    await ports.gpus.inspect(machine);
    expect(await end(nth())).toMatch(/^failed: A GPU of gpu-02 is out of service/);
    await clock.sleep(10 * minute);
    expect([restarts(), state(), (await runs()).length, await listed()]).toMatchObject([
      cycledOnce,
      aside,
      1,
      expect.arrayContaining([expect.objectContaining({ id: "left/gpu-02" })]),
    ]);
  });

  test("an error of an application, a hint and a machine without gpuFaults start nothing", async () => {
    const machines = [
      { name: "gpu-01", gpus: 4 },
      { name: machine, gpus: 4, gpuFaults: settings },
    ];
    const { box, clock, end, fail, ports, rig } = await start({ rig: { machines } });
    await fail({}, "gpu-01");
    box.gpus.logXid(31);
    await ports.gpus.inspect(machine, undefined, { xid: 79 });
    await clock.sleep(5 * minute);
    expect([...(await rig.runsOf("gpu-01")), ...(await rig.runsOf(machine))]).toEqual([]);
    expect(await end(rig.say("gpu-repair-requested", { machine: "gpu-01" }))).toMatch(/^refused: .*only reported/);
  });

  test("with trust observe nothing is touched, and the repair begins when trust is raised", async () => {
    const { box, clock, end, fail, nth, rig, runs, state } = await start({ each: { trust: "observe" } });
    await fail();
    expect(await end(nth())).toMatch(/^observed/);
    await clock.sleep(15 * minute);
    expect([(await runs()).length, state(), box.writes]).toEqual([1, serves, []]);
    await rig.say("trust-changed", { scope: "machine", name: machine, trust: "auto" });
    expect(await end(nth(2))).toMatch(/^ok: repaired/);
  });

  test("with trust ask, one approval covers what the question shows, and a refusal is final", async () => {
    const { clock, end, fail, nth, ports, rig, runs, state } = await start({ each: { trust: "ask" } });
    await fail();
    const run = await nth();
    await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
    const member = (await ports.capacity.fleet()).members.get(machine);
    const toCome = stepsToCome("gpu-repair", await rig.journal(run), member, { runtime: rig.runtime, ports, isBuiltin: () => true });
    expect(toCome.map(({ what }) => what.split(" ", 2).join(" ")).join(" | ")).toBe(
      "Block new | Wait up | Cordon | Drain, if | Reboot through | Shut down, | Watch the | Uncordon",
    );
    await rig.answer(run, false);
    await clock.sleep(20 * minute);
    expect([(await runs()).length, state()]).toEqual([1, serves]);
    await fail({ gpu: 1 });
    await rig.answer(await nth(2), true);
    expect(await end(nth(2))).toMatch(/^ok: repaired/);
  });

  test("a plan shows the restart that the fault needs, and changes nothing", async () => {
    const { box, fail, rig, state } = await start({ rig: { watch: false } });
    box.pods = [job];
    await fail();
    const order = { type: "gpu-repair-requested", data: { machine }, origin: "operator", source: "test", actor: "alice" } as const;
    const [plan] = await planEvent(rig.runtime, order);
    const acts = plan?.steps.filter(({ verdicts }) => verdicts).map(({ step }) => step);
    expect(acts).toEqual(["keep new GPU pods off", "cordon", "cold-cycle: shut down", "cold-cycle: power on"]);
    expect([plan?.stops, state(), box.writes]).toEqual([undefined, serves, []]);
  });

  test("without the policy a taint keeps pods off until the proof; a person's label stays", async () => {
    const { at, box, end, fail, nth, ports, world } = await start();
    world.api.lacksGpuPolicy = true;
    await fail();
    await at(await nth(), "soak");
    expect(keepsAllPodsOff(await ports.cluster.node(machine))).toBe(true);
    await end(nth());
    expect([box.node.labels, box.node.taints]).toEqual([{}, {}]);
    box.node.labels[noGpuPods] = "mine";
    await fail({ gpu: 1 });
    expect([await end(nth(2)), box.node.labels]).toEqual([expect.stringMatching(/^ok/), { [noGpuPods]: "mine" }]);
  });
});

describe("the check after a restart", () => {
  const offers = (count: number) => ({ gpus: { allocatable: count, capacity: count } });

  test.each([
    ["fails if a Node with time-slicing offers fewer GPUs than before", 16, 12, aside],
    ["fails if a Node offers no GPU any more", 4, 0, aside],
    ["asks for no count where virtual machines get the GPUs", 0, 0, serves],
  ])("%s, also under our taint", async (_, before, after, ends) => {
    const { box, clock, end, fail, nth, ports, showing, state, world } = await start();
    world.api.lacksGpuPolicy = true;
    const boot = box.kernel();
    showing(({ bootID }) => offers(bootID === boot ? before : after));
    await clock.sleep(5 * minute);
    await ports.gpus.inspect(machine);
    await fail();
    await end(nth());
    expect([state(), keepsAllPodsOff(await ports.cluster.node(machine))]).toEqual([ends, ends === aside]);
  });

  test("lets the device plugin start, which our taint keeps away after a restart", async () => {
    const { box, end, fail, nth, restarts, showing, world } = await start();
    world.api.lacksGpuPolicy = true;
    let pluginRunsIn = box.kernel();
    showing((node) => {
      if (!keepsAllPodsOff(node)) pluginRunsIn = node.bootID;
      return offers(pluginRunsIn === node.bootID ? 4 : 0);
    });
    await fail();
    expect([await end(nth()), restarts()]).toEqual([expect.stringMatching(/^ok: repaired/), cycledOnce]);
  });

  test("is not failed by a harmless code, or by a condition from before the restart", async () => {
    const { at, box, clock, end, fail, nth, ports, restarts, showing } = await start();
    const written = new Date(clock.now()).toISOString();
    await fail({ xid: 48, curedBy: "reboot" });
    await at(await nth(), "soak");
    const readySince = new Date(clock.now()).toISOString();
    showing(() => ({ readySince }));
    box.gpus.logXid(63);
    box.gpus.conditions.push({ key: "a", kind: "xid", code: 48, text: "SysLogsXIDError", written });
    await ports.gpus.inspect(machine);
    expect([await end(nth()), restarts()]).toEqual([expect.stringMatching(/^ok: repaired/), { ...none, reboot: 1 }]);
  });
});

describe("other machines", () => {
  test("one whose GPUs come by DRA is recovered and repaired, and its proof counts the driver's cards", async () => {
    const { box, end, nth, ports, restarts, rig, state } = await start({ count: 6 });
    box.host.hasDra = true;
    box.hang();
    expect(await end(nth(1, machine, "node-lost"))).toBe("ok");
    await ports.gpus.inspect(machine);
    expect((await operatorOf(rig).machines({ names: [machine], limit: 1 })).machines[0]?.gpus).toBe("4 (DRA)");
    box.gpus.taints.push({ key: "a", kind: "xid", code: 48, text: "tainted" });
    await ports.gpus.inspect(machine);
    ports.cluster.draGpus = async () => (box.did.off > 1 ? 4 : 3);
    expect(await end(nth())).toMatch(/^ok: repaired Xid 48/);
    expect([restarts(), state()]).toEqual([{ reboot: 1, off: 2, on: 2 }, serves]);
  });

  test("one whose GPUs come by DRA sleeps and wakes", async () => {
    const pool = { minAt: () => 0, idle: "10m", airing: "30d", drain: false, node: "keep", by: "lightsout" } as const;
    const { box, end, nth, world } = await start({ rig: { policy: { scale: new Map([["workers", pool]]) } } });
    box.host.hasDra = true;
    expect(await end(nth(1, machine, "sleep"))).toMatch(/^ok/);
    world.workloads.set("web", { replicas: 2, cpu: 30 });
    expect(await end(nth(1, machine, "wake"))).toMatch(/^ok/);
  });

  test("one that has only a plug is shut down, and loses its mains after a yes", async () => {
    const { box, end, fail, nth, rig, state } = await start({ upTo: "mains", each: { withoutBmc: true, outlets: 1 } });
    await fail();
    const run = await nth();
    await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
    await rig.answer(run, true);
    expect(await end(run)).toMatch(/^ok: repaired/);
    expect([box.did.shutdown, box.writes.map(({ verb }) => verb), state()]).toEqual([1, ["mains-off", "mains-on"], serves]);
  });

  test.each([
    ["is shut down by Talos", [], ["power-on"]],
    ["is cut if Talos may not shut it down", ["os:reader"], ["force-off", "power-on"]],
  ])("one whose BMC needs an agent %s", async (_, roles, verbs) => {
    const bmc = { kind: "amt", address: "10.0.10.9", can: ["on", "off", "prove-off", "identity", "needs-agent"] } as const;
    const { box, end, fail, nth, ports } = await start({ each: { bmc } });
    const credential = ports.talos.credential();
    if (roles.length > 0) ports.talos.credential = () => ({ ...credential, roles });
    await fail();
    expect([await end(nth()), box.writes.map(({ verb }) => verb)]).toEqual([expect.stringMatching(/^ok: repaired/), verbs]);
  });

  test("os:operator reboots it, although that role may not read the boot id", async () => {
    const { box, end, fail, nth, ports } = await start({ upTo: "reboot" });
    const credential = { ...ports.talos.credential(), roles: ["os:operator"] };
    ports.talos.credential = () => credential;
    await fail({ xid: 119, curedBy: "reboot" });
    expect([await end(nth()), box.did.reboot]).toEqual([expect.stringMatching(/^ok: repaired/), 1]);
  });

  test("a control plane that etcd can spare is repaired", async () => {
    const { end, fail, nth, restarts } = await start({ count: 3, each: { role: "control-plane" } });
    await fail();
    expect([await end(nth()), restarts()]).toEqual([expect.stringMatching(/^ok: repaired/), cycledOnce]);
  });

  test.each([
    ["etcd cannot spare", { role: "control-plane" }, 1],
    ["runs Lightsout", { carriesLightsout: true }, 4],
  ] as const)("one that %s is left alone, and proven when a person's second restart has helped", async (_, each, runs) => {
    const { box, clock, end, fail, nth, ports, state } = await start({ each });
    await fail({ xid: 119, curedBy: "reboot" });
    for (const how of ["kexec", "firmware"] as const) {
      await clock.sleep(8 * minute);
      expect(state()).toEqual(aside);
      box.goDown(how);
      await clock.sleep(minute);
      await ports.gpus.inspect(machine);
    }
    await clock.sleep(4 * minute);
    expect([state(), box.did.cordon]).toEqual([serves, 0]);
    expect(await end(nth(runs))).toMatch(/^ok: repaired/);
  });
});

describe("an open approval request", () => {
  async function asking(failure: GpuFailure) {
    const site = await start({ each: { trust: "ask" } });
    await site.fail(failure);
    const run = await site.nth();
    const questions = async () => (await site.rig.journal(run)).filter(({ is }) => is === "asked").length;
    await site.rig.until("it asks", questions);
    return { ...site, run, questions };
  }

  test("is withdrawn when somebody restarts the machine, and the GPUs are verified without approval", async () => {
    const { box, end, listed, questions, run } = await asking({ xid: 119, curedBy: "reboot" });
    box.goDown("firmware");
    expect([await end(run), await questions(), box.writes, await listed()]).toEqual([expect.stringMatching(/^ok: repaired/), 1, [], []]);
  });

  test("is withdrawn when the fault is dismissed", async () => {
    const { box, end, ports, run } = await asking({});
    const ids = (await ports.gpus.of(machine)).faults.map(({ id }) => id);
    await ports.gpus.end(machine, ids, { how: "dismissed", why: "a false alarm" });
    expect([await end(run), box.writes]).toEqual([expect.stringMatching(/^ok: no GPU has a fault/), []]);
  });

  test("is made again if that restart has not helped, and nothing changes before the answer", async () => {
    const { at, box, end, questions, restarts, rig, run, state } = await asking({ curedBy: "cold-cycle" });
    box.goDown("firmware");
    await rig.until("it asks again", async () => (await questions()) === 2);
    await rig.pass(10);
    expect([await questions(), box.writes]).toEqual([2, []]);
    await rig.answer(run, true);
    await at(run, "let it be off long enough");
    expect(state().takesGpuPods).toBe(false);
    expect([await end(run), restarts(), state()]).toEqual([expect.stringMatching(/^ok: repaired/), cycledOnce, serves]);
  });

  test("is not made again after a recovery has restarted the machine", async () => {
    const { box, end, nth, rig, state } = await asking({});
    box.hang();
    await rig.answer(await nth(1, machine, "node-lost"), true);
    expect([await end(nth(2)), state()]).toEqual([expect.stringMatching(/^ok: repaired/), serves]);
  });

  test("for NVSentinel's reboot is withdrawn with its label", async () => {
    const { box, end, nth, rig } = await start({ each: { trust: "ask" }, rig: { policy: { rebootLabel: label } } });
    box.node.labels[label] = "requested-by-nvsentinel";
    const run = await nth(1, machine, "reboot-request");
    await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
    delete box.node.labels[label];
    expect([await end(run), box.writes]).toEqual(["ok: the request was withdrawn", []]);
  });
});

describe("old signs", () => {
  test.each([
    [119, "report"],
    [79, "cold-cycle"],
  ])("an Xid %i that is weeks old when it is first read calls for: %s", async (xid, remedy) => {
    const { box, ports } = await start({ rig: { watch: false } });
    const line = `kern: warning: [2025-12-01T00:00:00Z]: NVRM: Xid (PCI:0000:10:00): ${xid}, Ch 00000008`;
    box.system.dmesg = [line, "kern: info: [2026-01-01T00:00:00Z]: eth0: link up"];
    expect((await ports.gpus.inspect(machine)).faults).toMatchObject([{ verdict: { remedy } }]);
  });

  test("a power cycle after a harmless fault does not count as an attempt to repair a later serious one", async () => {
    const { end, fail, nth, ports, restarts, rig } = await start();
    await ports.gpus.inspect(machine, undefined, { xid: 79 });
    await end(rig.say("power-cycle", { machine }));
    await fail();
    expect([await end(nth()), restarts().off]).toEqual([expect.stringMatching(/^ok: repaired/), 2]);
  });
});

describe("in the middle of a repair", () => {
  test("a shutdown that hangs ends in one cut of the power, for at least 30 s", async () => {
    const { box, end, fail, nth, restarts } = await start();
    box.goDown = () => box.hang();
    await fail();
    expect([await end(nth()), restarts()]).toEqual([expect.stringMatching(/^ok: repaired/), cycledOnce]);
    const [off, on] = box.writes;
    expect([off?.verb, (on?.at ?? 0) - (off?.at ?? 0) >= 30_000]).toEqual(["force-off", true]);
  });

  test("a reboot that hangs is followed by a cold cycle, and no recovery cuts the machine too", async () => {
    const { box, end, fail, nth, restarts, runs } = await start();
    box.goDown = () => box.hang();
    await fail({ xid: 119, curedBy: "reboot" });
    expect([await end(nth()), restarts()]).toEqual([expect.stringMatching(/^ok: repaired/), { ...cycledOnce, reboot: 1 }]);
    expect(await runs(machine, "node-lost")).toEqual([]);
  });

  test("a machine that does not come back is not cycled again, and a person gets the report", async () => {
    const { box, clock, end, fail, listed, nth, ports, restarts } = await start();
    box.host.neverBoots = true;
    await fail();
    expect(await end(nth())).toMatch(/^failed: gpu-02 has not come back/);
    await clock.sleep(20 * minute);
    expect([restarts(), await listed()]).toMatchObject([
      cycledOnce,
      [{ id: "quarantine/gpu-02", severity: "normal" }, { kind: "gpu-fault" }],
    ]);
    expect((await ports.gpuRepairs.reports(machine))[0]?.text).toContain("tried: a power cycle");
  });

  test.each([
    ["cures", "cold-cycle", serves],
    ["does not cure", "never", aside],
  ] as const)("a recovery takes over a machine that hangs, and its cycle, which %s the GPU, is the only one", async (_, curedBy, ends) => {
    const { at, box, end, fail, nth, restarts, state } = await start({ count: 6 });
    box.pods = [job];
    await fail({ curedBy });
    await at(await nth(), "its GPU jobs have ended");
    box.hang();
    expect(await end(nth())).toMatch(/^superseded: node-lost/);
    expect(await end(nth(1, machine, "node-lost"))).toBe("ok");
    expect(await end(nth(2))).toMatch(ends === serves ? /^ok: repaired/ : /a power cycle did not help/);
    expect([restarts(), state()]).toEqual([cycledOnce, ends]);
  });

  test("a restart by somebody else is proven instead of being repeated", async () => {
    const { at, box, end, fail, nth, restarts, state } = await start();
    box.pods = [job];
    await fail({ xid: 119, curedBy: "reboot" });
    await at(await nth(), "its GPU jobs have ended");
    box.goDown("firmware");
    expect([await end(nth()), restarts(), box.did.drain, state()]).toEqual([expect.stringMatching(/^ok: repaired/), none, 0, serves]);
  });

  test("a person's power off takes over at once, and the repair is checked after their power on", async () => {
    const { at, box, clock, end, fail, nth, restarts, rig, state } = await start();
    box.pods = [job];
    await fail();
    await at(await nth(), "its GPU jobs have ended");
    expect(await end(rig.say("power-off-requested", { machine }))).toBe("ok");
    await clock.sleep(10 * minute);
    expect(box.power()).toBe("off");
    expect(await end(rig.say("power-on-requested", { machine }))).toBe("ok");
    expect([await end(nth(2)), restarts(), state()]).toEqual([expect.stringMatching(/^ok: repaired/), cycledOnce, serves]);
  });

  test("a reboot that Talos ignores is followed by a shutdown, not by a cut", async () => {
    const { box, end, fail, nth, restarts } = await start();
    const { goDown } = box;
    box.goDown = (ending) => (ending === "off" ? goDown(ending) : undefined);
    await fail({ xid: 119 });
    expect([await end(nth()), restarts().off, box.did.shutdown]).toEqual([expect.stringMatching(/^ok: repaired/), 1, 1]);
  });

  test("a person's hard cycle while the machine is off finishes the cold cycle, and no other follows", async () => {
    const { at, end, fail, nth, restarts, rig, state } = await start();
    await fail();
    await at(await nth(), "let it be off long enough");
    expect(await end(rig.say("power-cycle", { machine, hard: true }))).toBe("ok");
    expect([await end(nth(2)), restarts(), state()]).toEqual([expect.stringMatching(/^ok: repaired/), cycledOnce, serves]);
  });

  test("a hold stops it until it is released", async () => {
    const { at, box, clock, end, fail, nth, restarts, rig } = await start({ wait: "2m" });
    box.pods = [job];
    await fail();
    await at(await nth(), "its GPU jobs have ended");
    await rig.say("hold-requested", { scope: "machine", name: machine, reason: "looking" });
    await clock.sleep(10 * minute);
    expect([box.did.cordon, restarts()]).toEqual([0, none]);
    await rig.say("hold-released", { scope: "machine", name: machine });
    expect(await end(nth())).toMatch(/^ok: repaired/);
  });

  test("a repair that a person has cancelled stays cancelled, and the attention list says how to continue", async () => {
    const { at, box, end, fail, listed, nth, rig, runs, state } = await start();
    box.pods = [job];
    await fail();
    await at(await nth(), "its GPU jobs have ended");
    await rig.say("run-cancel-requested", { run: await nth() });
    expect((await listed())[0]?.commands.slice(0, 2)).toEqual([`lightsout gpus repair ${machine}`, `lightsout gpus release ${machine}`]);
    expect((await runs()).length).toBe(1);
    await end(rig.say("gpu-release-requested", { machine }));
    expect([state(), await listed()]).toEqual([serves, []]);
  });

  test.each([
    ["before the restart shares it", "its GPU jobs have ended", 1],
    ["during the soak gets a repair of its own", "soak", 2],
  ])("a second GPU that fails %s", async (_, step, cycles) => {
    const { at, box, end, fail, nth, ports, restarts, state } = await start({ wait: "2m" });
    box.pods = [job];
    await fail();
    await at(await nth(), step);
    await fail({ gpu: 3 });
    expect([await end(nth(cycles)), restarts().off, state()]).toEqual([expect.stringMatching(/^ok: repaired/), cycles, serves]);
    expect((await ports.gpus.of(machine)).faults.map(({ ended }) => ended?.how)).toEqual(["repaired", "repaired"]);
  });
});

describe("a lemon", () => {
  test("is set aside at its third fault with a report, stays so on a new Node, and a new card starts clean", async () => {
    const { box, end, fail, listed, nth, ports, restarts, rig, state } = await start();
    const card = box.gpus.cards[0] ?? expect.unreachable();
    for (const count of [1, 2, 3]) {
      await fail({ xid: 119, curedBy: "reboot" });
      await end(nth(count));
    }
    expect([restarts(), state(), box.did.drain]).toEqual([{ ...cycledOnce, reboot: 1 }, aside, 2]);
    expect(byId(await listed())).toMatchObject([
      {
        what: expect.stringContaining("it had 3 faults in 30d"),
        commands: [`lightsout gpus report ${machine}`, `lightsout gpus release ${machine}`],
      },
      unprotected,
    ]);
    const { run } = await inNoTime(rig, createRig({ real: operatorOf(rig) }));
    const cli = async (...args: string[]) => (await inNoTime(rig, run("gpus", ...args))).out;
    const text = await cli("report", machine);
    expect([text, await cli("report", machine, "--now")]).toMatchObject([
      expect.stringContaining("is out of service"),
      expect.stringContaining("on request"),
    ]);
    expect(text).toContain(`serial ${card.serial}, ${card.uuid}, OUT OF SERVICE`);
    expect(text.match(/tried: a|Z Xid 119 \([^)]+\):|BMC event log/g)).toHaveLength(6);
    expect(await end(rig.say("gpu-repair-requested", { machine }))).toMatch(/^refused: .*out of service/);
    box.node.labels = {};
    expect([await end(nth(4)), state()]).toEqual([expect.stringMatching(/^ok: .*out of service/), aside]);

    box.gpus.cards[0] = { ...card, uuid: `${card.uuid.slice(0, -4)}0000`, serial: "1650000000001" };
    await end(rig.say("power-cycle", { machine }));
    await ports.gpus.inspect(machine);
    await end(nth(5));
    // After the power cycle, it takes some minutes until the machine is listed as unprotected again.
    await rig.pass(3);
    expect([state(), await listed()]).toMatchObject([serves, [unprotected]]);
    await fail();
    expect(await end(rig.say("gpu-repair-requested", { machine }))).toMatch(/^ok: repaired/);
  });

  test("is not declared after one failure that logs three codes while the repair waits for a job", async () => {
    const { box, clock, end, fail, nth, restarts } = await start();
    box.pods = [job];
    for (const xid of [119, 120, 79]) {
      await fail({ xid });
      await clock.sleep(4 * minute);
    }
    expect([await end(nth()), restarts()]).toEqual([expect.stringMatching(/^ok: repaired/), cycledOnce]);
  });

  test("sleeps and wakes without its GPU, but GPU pods wake it only after its release", async () => {
    const scale = new Map([
      ["workers", { minAt: () => 0, idle: "10m", airing: "30d", drain: false, node: "delete", by: "lightsout" } as const],
    ]);
    const { box, clock, end, fail, nth, rig, state, world } = await start({ rig: { policy: { scale } } });
    await rig.say("hold-requested", { scope: "machine", name: "gpu-01", reason: "away" });
    world.machine("gpu-01").node.unschedulable = true;
    await fail({ curedBy: "never" });
    await end(nth());
    const sleeps = () => rig.until("it sleeps", () => !box.node.exists);
    await sleeps();
    world.workloads.set("infer", { replicas: 1, gpus: 1 });
    await clock.sleep(5 * minute);
    expect(box.power()).toBe("off");
    world.workloads.set("web", { replicas: 1 });
    await rig.until("other work runs", () => world.workloads.running("web").length);
    expect([state(), world.workloads.running("infer")]).toEqual([aside, []]);

    world.workloads.set("web", { replicas: 0 });
    await sleeps();
    box.gpus.cards[0] = { ...(box.gpus.cards[0] ?? expect.unreachable()), uuid: "GPU-00000000-0000-0000-0000-000000000001" };
    await end(rig.say("gpu-release-requested", { machine }));
    await rig.until("the GPU pod runs", () => world.workloads.running("infer").length);
  });
});

describe("storms and budgets", () => {
  test("sixty machines with one driver are one entry, none is touched, and a person can go on", async () => {
    const { end, listed, ports, rig, world } = await start({ count: 60 });
    for (const { gpus } of world.machines()) gpus.fail({ xid: 119, curedBy: "reboot" });
    await Promise.all(world.machines().map(({ name }) => ports.gpus.inspect(name)));
    const [entry, ...others] = await listed();
    expect([entry?.machines.length, others]).toEqual([60, []]);
    expect(entry?.what).toMatch(/60 machines have GPU faults at once \(60 with driver 580.95.05, 60 with Xid 119/);
    expect(entry?.commands[1]).toMatch(/^lightsout gpus repair gpu-/);
    expect(await end(rig.say("gpu-repair-requested", { machine }))).toMatch(/^ok: repaired/);
    expect(world.machines().filter(({ did, node }) => did.reboot > 0 || keepsGpuPodsOff(node))).toEqual([world.machine(machine)]);
  });

  test.each([
    ["two of three machines with a new driver are a storm", 2, "driver", true],
    ["three machines under one workload are a storm", 3, "workload", true],
    ["three of a workload's thirteen machines are no storm", 3, "large workload", false],
    ["four of a workload's thirteen machines are a storm", 4, "large workload", true],
    ["three machines that share nothing are no storm", 3, "nothing", false],
  ])("of twenty, %s", async (_, count, shares, isStorm) => {
    const { clock, fail, ports, rig, world } = await start({ count: 20 });
    const some = world.machines().slice(0, shares === "large workload" ? 13 : 3);
    for (const box of some) {
      if (shares === "driver") box.gpus.driver = "590.10";
      if (shares.endsWith("workload")) box.pods = [job];
      await ports.gpus.inspect(box.name);
    }
    for (const { name } of some.slice(0, count)) await fail({}, name);
    await clock.sleep(20_000);
    expect((await rig.worker.runs.open()).map(({ guard }) => guard === "gpu-storm")).toEqual(Array(count).fill(isStorm));
  });

  test("the third of six machines with the same fault is held back, although the others are repaired already", async () => {
    const { end, fail, listed, nth, restarts } = await start({ count: 6 });
    for (const name of ["gpu-01", "gpu-03"]) {
      await fail({ xid: 119, curedBy: "reboot" }, name);
      expect(await end(nth(1, name))).toMatch(/^ok: repaired/);
    }
    await fail({ xid: 119, curedBy: "reboot" });
    expect([await listed(), restarts()]).toMatchObject([[{ what: expect.stringContaining("3 with Xid 119") }], none]);
  });

  test("repairs that have used up the fleet's budget keep no lost machine from being recovered", async () => {
    const { box, end, fail, listed, nth } = await start({ count: 6 });
    for (const [index, xid] of [46, 48, 62, 64, 95].entries()) {
      const name = `gpu-0${[1, 3, 4, 5, 6][index]}`;
      await fail({ xid, curedBy: "reboot" }, name);
      if (index < 4) await end(nth(1, name));
    }
    expect(await listed()).toMatchObject([{ id: "held/budget", machines: ["gpu-06"] }]);
    box.hang();
    expect(await end(nth(1, machine, "node-lost"))).toBe("ok");
  });

  test("faults during a storm do not count towards a lemon", async () => {
    const { end, fail, nth, rig, runs } = await start({ lemon: "2/30d" });
    await Promise.all([fail({}, "gpu-01"), fail()]);
    for (const name of ["gpu-01", machine]) await end(rig.say("gpu-repair-requested", { machine: name }));
    const before = (await runs()).length;
    await fail();
    await rig.answer(await nth(before + 1), true);
    expect(await end(nth(before + 1))).toMatch(/^ok: repaired/);
  });

  test("a recovery and a repair use one budget; then GPU pods stay off and a person is asked at once", async () => {
    const { box, end, fail, listed, nth, restarts, state } = await start({ count: 6 });
    box.hang();
    await end(nth(1, machine, "node-lost"));
    await fail({ xid: 119, curedBy: "reboot" });
    await end(nth());
    await fail({ gpu: 1 });
    expect(byId(await listed())).toMatchObject([
      { id: "held/budget", commands: ["lightsout why gpu-02", `lightsout gpus repair ${machine}`, expect.anything()] },
      unprotected,
    ]);
    expect([restarts(), state()]).toEqual([{ ...cycledOnce, reboot: 1 }, aside]);
  });
});

describe("NVSentinel's label", () => {
  const answering = { rig: { policy: { rebootLabel: label } } };

  test("is ignored unless the site asks for it", async () => {
    const { box, clock, rig } = await start();
    box.node.labels[label] = "requested-by-nvsentinel";
    await clock.sleep(2 * minute);
    expect(await rig.runsOf(machine)).toEqual([]);
  });

  test("gets one reboot for each request and is removed, until the budget is used up; its cordon stays", async () => {
    const { box, clock, end, listed, nth, restarts } = await start(answering);
    box.node.unschedulable = true;
    for (const count of [1, 2]) {
      box.node.labels[label] = "requested-by-nvsentinel";
      expect([await end(nth(count, machine, "reboot-request")), restarts().reboot, box.node.labels]).toEqual(["ok", count, {}]);
    }
    box.node.labels[label] = "requested-by-nvsentinel";
    await clock.sleep(10 * minute);
    expect([restarts().reboot, box.node.unschedulable, byId(await listed())]).toMatchObject([
      2,
      true,
      [{ id: "held/budget" }, unprotected],
    ]);
    box.goDown("firmware");
    expect([await end(nth(3, machine, "reboot-request")), box.node.labels]).toEqual(["ok: it was restarted since the request", {}]);
  });

  test.for([
    ["badFile: /etc/a", "cannot boot with its configuration"],
    ["unconfiguredExtension: a", "Talos is still booting"],
  ])("fails without a power cycle if the machine boots with %s", async ([line, reason]) => {
    const { box, end, nth, restarts } = await start(answering);
    box.system.configuration += `${line}\n`;
    box.node.labels[label] = "requested-by-nvsentinel";
    expect(await end(nth(1, machine, "reboot-request"))).toContain(reason);
    expect([restarts(), box.node.unschedulable]).toEqual([{ ...none, reboot: 1 }, true]);
  });

  test("is answered after a refusal that a clock dates before the request", async () => {
    const { box, clock, end, nth, restarts, rig } = await start(answering);
    await rig.say("freeze-requested", { reason: "wait" });
    box.node.labels[label] = "requested-by-nvsentinel";
    const first = await nth(1, machine, "reboot-request");
    clock.set(-20 * minute);
    await rig.say("hold-requested", { scope: "machine", name: machine, reason: "new fan" });
    await rig.say("freeze-released", {});
    expect(await end(first)).toMatch(/^refused/);
    await rig.say("hold-released", { scope: "machine", name: machine });
    await clock.sleep(10 * minute);
    expect([restarts().reboot, box.node.labels]).toEqual([1, {}]);
  });

  test("stays when a person cancels the reboot, and goes with the next restart, so that NVSentinel can ask again", async () => {
    const { box, clock, nth, restarts, rig } = await start(answering);
    await rig.say("trust-changed", { scope: "machine", name: machine, trust: "ask" });
    box.node.labels[label] = "requested-by-nvsentinel";
    await rig.say("run-cancel-requested", { run: await nth(1, machine, "reboot-request") });
    await clock.sleep(10 * minute);
    expect([Object.keys(box.node.labels), (await rig.runsOf(machine)).length]).toEqual([[label], 1]);
    box.goDown("firmware");
    await clock.sleep(5 * minute);
    expect([box.node.labels, restarts().on]).toEqual([{}, 0]);
  });

  test("waits behind a repair that a person has cancelled, and goes with a restart that does not cure the fault", async () => {
    const { at, box, clock, end, fail, nth, restarts, rig, runs } = await start(answering);
    box.pods = [job];
    await fail({ xid: 79, curedBy: "never" });
    await at(await nth(), "its GPU jobs have ended");
    await rig.say("run-cancel-requested", { run: await nth() });
    box.node.labels[label] = "requested-by-nvsentinel";
    await clock.sleep(10 * minute);
    expect([box.node.labels[label], restarts()]).toEqual(["requested-by-nvsentinel", none]);
    box.goDown("firmware");
    await clock.sleep(10 * minute);
    expect([box.node.labels[label], restarts(), (await runs()).length]).toEqual([undefined, none, 1]);
    expect(await end(nth(1, machine, "reboot-request"))).toBe("ok: it was restarted since the request");
  });

  test("on a lost machine is fulfilled by its recovery, and no repair can be ordered meanwhile", async () => {
    const { box, clock, end, nth, restarts, rig } = await start({ ...answering, count: 6 });
    await rig.say("hold-requested", { scope: "machine", name: machine, reason: "looking" });
    box.hang();
    await clock.sleep(5 * minute);
    box.node.labels[label] = "requested-by-nvsentinel";
    expect(await end(rig.say("gpu-repair-requested", { machine }))).toMatch(/^refused: gpu-02 is not responding/);
    await rig.say("hold-released", { scope: "machine", name: machine });
    expect([await end(nth(1, machine, "reboot-request")), restarts()]).toEqual(["ok: it was restarted since the request", cycledOnce]);
  });

  test.each(["before", "after"])("is fulfilled by the repair of the same fault, if it comes %s the restart", async (when) => {
    const { at, box, end, fail, nth, restarts } = await start(answering);
    await fail();
    if (when === "after") await at(await nth(), "soak");
    box.node.labels[label] = "requested-by-nvsentinel";
    expect(await end(nth(1, machine, "reboot-request"))).toBe("ok: it was restarted since the request");
    expect([restarts(), box.node.labels]).toEqual([cycledOnce, {}]);
  });
});

tellEverywhere(
  {
    ...{ spec: gpuRepair, data: { machine, reason: "Xid 119" }, ends: "on", off: 1, on: 1, reboots: 1, looks: 1 },
    facts: { gpus: 2, gpuFaults: { ...settings, soak: "10s" } },
    prepare: (world) => world.machine(machine).gpus.fail({ xid: 119 }),
  },
  [["honest", "crash"]],
);

test.for(["keepGpuPodsOff", "cordon"] as const)("a repair whose %s the API rejects is reported, and retried", async (method) => {
  const { end, fail, listed, nth, ports, restarts, state } = await start();
  const error = new DeviceError("LO_CLUSTER_REFUSED", { target: machine, operation: "patch", effect: "none" }, "denied by a policy");
  const write = vi.spyOn(ports.cluster, method).mockRejectedValue(error);
  await fail();
  expect(await end(nth())).toMatch(/^refused: .*denied by a policy/);
  expect([restarts(), JSON.stringify(await listed())]).toEqual([none, expect.stringContaining("denied by a policy")]);
  write.mockRestore();
  expect([await end(nth(2)), state()]).toEqual([expect.stringMatching(/^ok/), serves]);
});
