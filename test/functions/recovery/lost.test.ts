import { expect, test } from "vitest";
import { DeviceError } from "#events";
import { leasesOf } from "#functions/shared/steps/other-nodes.ts";
import { lastOf, lost, rack, seenToGo, startRig, untouched } from "../rig.ts";

test("a repeated old event with the same id starts nothing new", async () => {
  const rig = await startRig({ machines: rack });
  rig.world.machine("gpu-02").hang();
  await rig.clock.sleep(60_000);
  await seenToGo(rig);
  const run = await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external", id: "alert-7" });
  expect(await rig.ended(run)).toBe("ok");
  await rig.clock.sleep(3_600_000);
  expect(await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external", id: "alert-7" })).toBe(run);
  await rig.clock.sleep(600_000);
  expect(await rig.runsOf("gpu-02")).toHaveLength(1);
  expect(rig.world.machine("gpu-02").writes).toHaveLength(2);
});

test("promise 4: an old event with a new id, for a healthy node, ends without touching the machine", async () => {
  const rig = await startRig({ machines: rack });
  const run = await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });
  expect(await rig.ended(run)).toBe("ok");
  expect((await rig.lines(run)).slice(-2)).toEqual([
    'done "nothing on it answers" {"is":"returned","why":"Node gpu-02 is Ready"}',
    "finished ok",
  ]);
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
});

test("a node that returns by itself in time is left alone", async () => {
  const rig = await startRig({ machines: rack, watch: true, patience: "5m" });
  await rig.clock.sleep(120_000);
  const box = rig.world.machine("gpu-02");
  box.isolate();
  await rig.until("it is missed", async () => (await rig.runsOf("gpu-02")).length > 0);
  await rig.clock.sleep(60_000);
  box.isolate(false);
  const [run] = await rig.runsOf("gpu-02");
  expect(await rig.ended(run?.run ?? "")).toBe("ok");
  expect(box.did).toEqual(untouched);
  expect((await rig.runtime.incidents.of("gpu-02"))?.state).toBe("closed");
});

test("promise 4: a machine whose kubelet answers is not lost, whatever its Node shows", async () => {
  const rig = await startRig({ machines: rack });
  rig.world.machine("gpu-02").host.kubeletAnswers = true;
  const run = await lost(rig);
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toBe(
    "finished failed: gpu-02 stopped reporting to the cluster, but kubelet answers: TLS, CN=gpu-02. It was not power-cycled. Diagnosis: the kubelet is running, but cannot reach the cluster (its kubelet does not report)",
  );
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
});

test("a machine whose Node is not ready, but not Unknown, is not lost: its power is not touched", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.host.sick = "container runtime is down";
  const run = await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("container runtime is down");
  expect(box.did).toEqual(untouched);
});

test("a firmware update is waited for, and then the recovery continues", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.bmc.activity = { firmwareUpdate: true, raw: "updating BIOS, 40 %" };
  const run = await lost(rig);
  await rig.clock.sleep(15 * 60_000);
  expect(box.did).toEqual(untouched);
  box.bmc.activity = { firmwareUpdate: false, raw: "idle" };
  expect(await rig.ended(run)).toBe("ok");
  expect(box.did).toMatchObject({ off: 1, on: 1 });
});

test("a machine that is booting gets time to finish", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.bmc.activity = { firmwareUpdate: false, booting: true, raw: "POST" };
  const run = await lost(rig);
  await rig.clock.sleep(5 * 60_000);
  box.press("off");
  box.press("on", 1);
  expect(await rig.ended(run)).toBe("ok");
  expect(box.writes).toEqual([]);
});

test("a BMC that is dead like its host makes the run wait for longer than its timeout, and nothing is changed", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.bmc.silent = true;
  const run = await lost(rig);
  await rig.clock.sleep(3 * 3_600_000);
  expect(await rig.summary(run)).toMatchObject({
    status: "waiting",
    stalled: "its BMC cannot be read (gpu-02: activity: no answer in 3 s)",
  });
  expect([box.did, (await rig.summary(run))?.nextWake]).toEqual([untouched, undefined]);

  box.bmc.silent = false;
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(box.did).toMatchObject({ off: 1, on: 1, taint: 1, untaint: 1 });
});

test("a BMC that dies during the power-off: a person's word that it happened does not lead to a taint", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.bmc.latencyMs = 20_000;
  const run = await lost(rig);
  await rig.until("the power-off is sent", () => box.writes.length > 0);
  box.bmc.silent = true;
  expect(await rig.ended(run)).toBe("parked");
  await rig.say("run-resume-requested", { run, step: "power off", word: "happened" });
  await rig.clock.sleep(3_600_000);
  expect((await rig.summary(run))?.reason).toContain("no answer in 3 s");
  expect([box.did.taint, box.writes.length]).toEqual([0, 1]);
});

test("a machine that is found off: a person is asked, and after a refusal it stays off", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.press("off");
  await rig.clock.sleep(60_000);
  await seenToGo(rig);
  const run = await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });
  await rig.answer(run, false, "bob");
  expect(await rig.ended(run)).toBe("denied");
  const lines = await rig.lines(run);
  expect(lines.find((line) => line.startsWith("asked"))).toContain("somebody may be working on it");
  expect(lines.at(-1)).toBe("finished denied: Approve powering on: declined by bob");
  expect(box.writes).toEqual([]);
  expect(box.node.unschedulable).toBe(false);
});

test("a machine that is found off: a power loss in the log is not enough without the policy", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.bmc.log = [{ severity: "critical", message: "AC lost", power: "ac-lost" }];
  box.press("off");
  await rig.clock.sleep(60_000);
  await seenToGo(rig);
  const run = await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  expect(box.writes).toEqual([]);
});

test("a machine that is found off: if a person agrees it is fenced and switched on, and its power is not cut", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.press("off");
  await rig.clock.sleep(60_000);
  await seenToGo(rig);
  const run = await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(box.writes.map((write) => write.verb)).toEqual(["power-on"]);
});

for (const [evidence, goesOn] of [
  ["ac-lost", true],
  ["ac-restored", true],
  ["button", false],
  ["turned-off", false],
] as const) {
  test(`a machine that is found off: with the policy and ${evidence} in the log the run ${goesOn ? "continues" : "asks"}`, async () => {
    const rig = await startRig({ machines: rack.map((name) => ({ name, foundOff: "power-on" as const })) });
    const box = rig.world.machine("gpu-02");
    box.bmc.log = [
      { severity: "ok", message: "boot", power: "turned-on", at: "2025-12-01T00:00:00Z" },
      { severity: "critical", message: evidence, power: evidence, at: "2026-01-01T00:00:30Z" },
    ];
    box.press("off");
    await rig.clock.sleep(60_000);
    await seenToGo(rig);
    const run = await rig.say("node-lost", { machine: "gpu-02", openedAt: "2026-01-01T00:02:00Z" });
    if (goesOn) expect(await rig.ended(run)).toBe("ok");
    else await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
    expect(box.writes.map((write) => write.verb)).toEqual(goesOn ? ["power-on"] : []);
  });
}

test("a machine that is found off: a power loss of last month does not count", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, foundOff: "power-on" as const })) });
  const box = rig.world.machine("gpu-02");
  box.bmc.log = [{ severity: "critical", message: "ac restored", power: "ac-restored", at: "2025-12-01T00:00:00Z" }];
  box.press("off");
  await rig.clock.sleep(60_000);
  await seenToGo(rig);
  const run = await rig.say("node-lost", { machine: "gpu-02", openedAt: "2026-01-01T00:02:00Z" });
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  expect(box.writes).toEqual([]);
});

test.each([{ incident: "forged" }, { round: 2 }, { openedAt: "2020-01-01T00:00:00Z" }])(
  "another program cannot claim with %j that Lightsout has seen a loss",
  async (claim) => {
    const rig = await startRig({ machines: rack });
    await expect(rig.say("node-lost", { machine: "gpu-02", ...claim }, { origin: "external" })).rejects.toThrow("may not set");
  },
);

test("a machine that is found off and switched on by somebody during the question: the question ends, and the next loss is recovered", async () => {
  const rig = await startRig({ machines: rack, watch: true });
  await rig.clock.sleep(120_000);
  const box = rig.world.machine("gpu-02");
  box.press("off");
  const asked = async () => (await rig.runsOf("gpu-02")).find(({ status }) => status === "asking");
  await rig.until("it asks", asked);
  const { run = "" } = (await asked()) ?? {};
  box.press("on");
  expect(await rig.ended(run)).toBe("ok");
  expect(box.node.unschedulable).toBe(false);
  expect(box.writes).toEqual([]);
  box.hang();
  await rig.until("it is cut", () => box.writes.length > 0);
  await rig.until("it is back", () => box.isReady());
});

test("a machine that comes back during the question whether to cut its power: the question ends, and a late approval cuts nothing", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, trust: "ask" as const })), watch: true });
  await rig.clock.sleep(120_000);
  const box = rig.world.machine("gpu-02");
  box.isolate();
  const asked = async () => (await rig.runsOf("gpu-02")).find(({ status }) => status === "asking");
  await rig.until("it asks", asked);
  const { run = "" } = (await asked()) ?? {};
  box.isolate(false);
  expect(await rig.ended(run)).toBe("refused");
  expect((await rig.summary(run))?.reason).toContain("there is nothing to recover");
  await rig.clock.sleep(600_000);
  expect(box.writes).toEqual([]);
  expect((await rig.runsOf("gpu-02")).filter(({ status }) => status !== "finished")).toEqual([]);
});

test("a machine that goes off while a run waits for a person counts as found off, and a person is asked again", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, trust: "ask" as const })) });
  const box = rig.world.machine("gpu-02");
  box.hang();
  await rig.clock.sleep(60_000);
  await seenToGo(rig);
  const run = await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });
  await rig.until("it asks for trust", async () => (await rig.summary(run))?.status === "asking");
  await rig.clock.sleep(3 * 3_600_000);
  box.press("off");
  await rig.clock.sleep(60_000);
  await rig.answer(run, true);
  await rig.until("it asks again", async () => (await rig.lines(run)).some((line) => line.startsWith('asked "bring it back"')));
  expect(box.writes).toEqual([]);
});

test("a delay before the power cut does not hide another node that fails right after it", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  const other = rig.world.machine("gpu-03");
  const cluster = rig.world.ports.cluster;
  const cordon = cluster.cordon.bind(cluster);
  Object.assign(cluster, {
    async cordon(...given: Parameters<typeof cordon>) {
      await rig.clock.sleep(3000);
      return cordon(...given);
    },
  });
  box.hang();
  const power = rig.world.ports.power.of("gpu-02");
  const off = power.off.bind(power);
  Object.assign(power, {
    async off(...given: Parameters<typeof off>) {
      const receipt = await off(...given);
      other.hang();
      return receipt;
    },
  });
  const run = await lost(rig);
  expect(await rig.ended(run)).toBe("failed");
  expect(await rig.runtime.settings.freeze()).toBeDefined();
  expect(box.did.taint).toBe(0);
});

test("an API that does not answer for minutes after the power cut does not cause a freeze, because no node could renew its lease", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  const power = rig.world.ports.power.of("gpu-02");
  const off = power.off.bind(power);
  Object.assign(power, {
    async off(...given: Parameters<typeof off>) {
      const receipt = await off(...given);
      void rig.clock.sleep(8000).then(() => {
        rig.world.api.reachable = false;
        return rig.clock.sleep(180_000).then(() => {
          rig.world.api.reachable = true;
        });
      });
      return receipt;
    },
  });
  expect(await rig.ended(await lost(rig))).toBe("ok");
  expect(await rig.runtime.settings.freeze()).toBeUndefined();
  expect(box.did).toMatchObject({ off: 1, on: 1 });
});

test("a node that fails for another reason while the power cut waits does not cause a freeze", async () => {
  const rig = await startRig({ machines: [...rack, "gpu-11"] });
  const { cluster } = rig.world.ports;
  const cordon = cluster.cordon.bind(cluster);
  let held = false;
  Object.assign(cluster, {
    async cordon(...given: Parameters<typeof cordon>) {
      const answer = await cordon(...given);
      if (!held) {
        held = true;
        rig.stopFile = "./STOP";
      }
      return answer;
    },
  });
  const run = await lost(rig);
  await rig.until("it waits for the STOP file", async () => (await rig.summary(run))?.reason.includes("STOP"));
  rig.world.machine("gpu-05").hang();
  await rig.clock.sleep(3_600_000);
  rig.stopFile = undefined;
  expect(await rig.ended(run)).toBe("ok");
  expect(await rig.runtime.settings.freeze()).toBeUndefined();
});

test("a person's power-off takes over from a run that waits for a guard, and the machine ends off without a quarantine", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.pods = [{ name: "web-0", owner: "StatefulSet/web" }];
  const cycle = await rig.say("power-cycle", { machine: "gpu-02" });
  await rig.until("it is cordoned", () => box.node.unschedulable);
  rig.stopFile = "./STOP";
  await rig.until("it waits for the STOP file", async () => (await rig.summary(cycle))?.reason.includes("STOP"));
  const off = await rig.say("power-off-requested", { machine: "gpu-02", hard: true });
  await rig.clock.sleep(60_000);
  rig.stopFile = undefined;
  expect(await rig.ended(cycle)).toBe("superseded");
  expect(await rig.ended(off)).toBe("ok");
  expect((await rig.runtime.ledger.of("gpu-02")).quarantine).toBeUndefined();
  expect(box.power()).toBe("off");
});

test("power-on works while the cluster's API does not answer, and is proven when it answers again", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  expect(await rig.ended(await rig.say("power-off-requested", { machine: "gpu-02", hard: true }))).toBe("ok");
  rig.world.api.reachable = false;
  const run = await rig.say("power-on-requested", { machine: "gpu-02" });
  await rig.until("it is on", () => box.power() === "on");
  await rig.clock.sleep(60_000);
  rig.world.api.reachable = true;
  expect(await rig.ended(run)).toBe("ok");
  expect(box.node.unschedulable).toBe(false);
});

test("if another node fails right after the power cut, everything is frozen and nothing is tainted", async () => {
  const rig = await startRig({ machines: rack });
  const [box, other] = [rig.world.machine("gpu-02"), rig.world.machine("gpu-04")];
  box.bmc.refuses = () => {
    other.press("off", 1000);
    return undefined;
  };
  const run = await lost(rig);
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("the wrong machine may have lost power");
  expect(box.did.taint).toBe(0);
  expect(await rig.runtime.settings.freeze()).toMatchObject({ by: "Lightsout", reason: expect.stringContaining("gpu-02") });
  expect((await rig.runtime.ledger.of("gpu-02")).quarantine?.reason).toContain("the wrong machine may have lost power");
  expect(box.power()).toBe("off");
});

test("a machine that a person switches off in the same minute does not cause a freeze", async () => {
  const rig = await startRig({ machines: rack });
  const [box, other] = [rig.world.machine("gpu-02"), rig.world.machine("gpu-04")];
  let ordered: Promise<string> | undefined;
  box.bmc.refuses = () => {
    ordered ??= rig.say("power-off-requested", { machine: "gpu-04", hard: true });
    return undefined;
  };
  expect(await rig.ended(await lost(rig))).toBe("ok");
  expect(await rig.ended((await ordered) ?? "")).toBe("ok");
  expect(other.power()).toBe("off");
  expect(await rig.runtime.settings.freeze()).toBeUndefined();
  expect(box.did).toMatchObject({ off: 1, taint: 1, on: 1 });
});

test("a machine without a BMC is not cordoned, because it cannot be recovered: a person is asked to restart it", async () => {
  const rig = await startRig({ machines: [...rack.filter((name) => name !== "gpu-02"), { name: "gpu-02", withoutBmc: true }] });
  const run = await lost(rig);
  await rig.pass(5);
  expect(rig.world.machine("gpu-02").did.cordon).toBe(0);
  expect(await rig.runtime.incidents.of("gpu-02")).toMatchObject({ manualFence: { stage: "check", cause: "no-bmc", run } });
});

test("a machine that is switched on while it is tainted: the taint is removed and the new boot is verified", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.volumes = ["pvc-1"];
  box.host.detachNeverBegins = true;
  const run = await lost(rig);
  await rig.until("it is tainted", () => box.did.taint === 1);
  box.press("on", 20_000);
  expect(await rig.ended(run)).toBe("ok");
  expect((await rig.lines(run)).join("\n")).toContain("take the taint back at once");
  expect([box.node.taintedAt, box.node.unschedulable]).toEqual([undefined, false]);
  expect(box.writes.map((write) => write.verb)).toEqual(["force-off"]);
  expect((await rig.runtime.ledger.of("gpu-02")).quarantine).toBeUndefined();
});

test("a BMC that reports off while the kubelet answers belongs to another machine: nothing is tainted", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  const run = await lost(rig);
  await rig.until("it is off", () => box.did.off === 1);
  box.host.kubeletAnswers = true;
  expect(await rig.ended(run)).toBe("refused");
  expect(await lastOf(rig, run)).toContain("the BMC is wrong or belongs to another machine");
  expect(box.did.taint).toBe(0);
});

test("volumes that are never detached: the wait ends after a time limit, and the run continues while the machine is off", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.volumes = ["pvc-1"];
  box.host.detachNeverBegins = true;
  const run = await lost(rig);
  expect(await rig.ended(run)).toBe("ok");
  const [off, on] = box.writes;
  expect((on?.at ?? 0) - (off?.at ?? 0)).toBeGreaterThan(360_000);
});

test("a machine that does not come back in time is not power-cycled again, stays cordoned, and a person is told", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.host.neverBoots = true;
  const run = await lost(rig);
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("It will not be power-cycled again");
  await rig.clock.sleep(3_600_000);
  expect(box.writes.map((write) => write.verb)).toEqual(["force-off", "power-on"]);
  const { quarantine, left } = await rig.runtime.ledger.of("gpu-02");
  expect(quarantine?.reason).toContain("did not rejoin the cluster in time");
  expect(left?.obligations.map((open) => open.kind).sort()).toEqual(["cordon", "out-of-service-taint"]);
});

test("a machine that boots without all its GPUs stays cordoned, and the message says how many were expected", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, gpus: 2 })) });
  const box = rig.world.machine("gpu-02");
  box.host.gpusMissing = 1;
  const run = await lost(rig);
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("did not become Ready with 2 GPUs in time");
  expect(box.node).toMatchObject({ unschedulable: true, taintedAt: undefined });
  expect((await rig.runtime.ledger.of("gpu-02")).quarantine).toBeDefined();
});

test("after the release of a quarantine, the next run takes over and removes what was left", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.host.neverBoots = true;
  const failed = await lost(rig);
  expect(await rig.ended(failed)).toBe("failed");
  // With its incident open, another round of recovery would begin beside what people do.
  await rig.runtime.incidents.close("gpu-02", rig.clock.now());
  box.host.neverBoots = false;
  box.press("off");
  const refused = await rig.say("power-on-requested", { machine: "gpu-02" });
  expect(await rig.ended(refused)).toBe("refused");
  expect(await lastOf(rig, refused)).toContain("quarantined since");
  expect(box.power()).toBe("off");

  await rig.say("hold-released", { scope: "machine", name: "gpu-02" });
  expect((await rig.runtime.ledger.of("gpu-02")).quarantine).toBeUndefined();
  const run = await rig.say("power-on-requested", { machine: "gpu-02" });
  expect(await rig.ended(run)).toBe("ok");
  expect(await rig.lines(run)).toContain("inherited cordon, out-of-service-taint");
  expect(box.node).toMatchObject({ unschedulable: false, taintedAt: undefined, cordonedBy: undefined });
  const ledger = await rig.runtime.ledger.of("gpu-02");
  expect([ledger.left, ledger.quarantine]).toEqual([undefined, undefined]);
});

test("noting the leases of a thousand Nodes does not compare each with every other", async () => {
  const names = Array.from({ length: 1000 }, (_, index) => `gpu-${index}`);
  const nodes = async () => names.map((name) => ({ name, leaseRenewed: "2026-01-01T00:00:00Z" }));
  let reads = 0;
  const others = new Proxy(names.slice(1), { get: (target, key) => ++reads && Reflect.get(target, key) });
  const leases = await leasesOf(others, { cluster: { nodes } } as never, new AbortController().signal);
  expect(Object.keys(leases)).toEqual(names.slice(1));
  expect(reads).toBeLessThan(5000);
});

test("a Node that may not be read fails the run with that reason", async () => {
  const rig = await startRig({ machines: rack });
  const run = await lost(rig);
  const about = { target: "gpu-02", operation: "read node", effect: "none" } as const;
  rig.world.ports.cluster.node = () => Promise.reject(new DeviceError("LO_CLUSTER_REFUSED", about, "forbidden"));
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("it cannot be checked: gpu-02: read node: forbidden");
});
