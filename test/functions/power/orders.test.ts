import { expect, test } from "vitest";
import { coldStartRequested, driftCheckRequested, powerOnRequested } from "#events";
import drill from "#functions/power/drill.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import powerOn from "#functions/power/power-on.ts";
import { defineFunction } from "#functions/shared/define/define.ts";
import { lastOf, lost, rack, startRig, untouched } from "../rig.ts";

const cycle = (machine: string, more: object = {}) => ["power-cycle", { machine, ...more }] as const;
const controlPlanes = ["cp-1", "cp-2", "cp-3"].map((name) => ({ name, role: "control-plane" as const }));

test("promise 16: a power cycle that is ordered while a recovery has the machine off is fulfilled by that recovery, and says so", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  const recovery = await lost(rig);
  await rig.until("it is off", () => box.did.off === 1);
  const order = await rig.say(...cycle("gpu-02", { hard: true }));
  expect(await rig.ended(recovery)).toBe("ok");
  expect(await rig.ended(order)).toBe("ok");
  expect(await lastOf(rig, order)).toBe(`finished ok: no restart was needed, because run ${recovery} has already restarted gpu-02`);
  expect(box.did).toMatchObject({ off: 1, on: 1 });
});

test("promise 16: two people who order the same power cycle get only one", async () => {
  const rig = await startRig({ machines: rack });
  const first = await rig.say(...cycle("gpu-02"));
  const second = await rig.say(...cycle("gpu-02"), { actor: "bob" });
  expect([await rig.ended(first), await rig.ended(second)]).toEqual(["ok", "ok"]);
  expect(await lastOf(rig, second)).toContain(`no restart was needed, because run ${first} has already restarted gpu-02`);
  expect(rig.world.machine("gpu-02").did).toMatchObject({ off: 1, on: 1 });
});

test("promise 16: a machine that restarts by itself while its power cycle is frozen is not power-cycled after the freeze", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  await rig.say("freeze-requested", { reason: "wait" });
  const order = await rig.say(...cycle("gpu-02", { hard: true }));
  await rig.clock.sleep(60_000);
  box.press("off");
  box.press("on", 1000);
  await rig.clock.sleep(600_000);
  await rig.say("freeze-released", {});
  expect(await rig.ended(order)).toBe("ok");
  expect(await lastOf(rig, order)).toContain("gpu-02 has already restarted outside Lightsout");
  expect(box.writes).toEqual([]);
  expect(box.node.unschedulable).toBe(false);
});

test.for([
  { way: "cut", hard: true, drainMs: 0 },
  { way: "asked over its BMC to shut down", hard: false, drainMs: 10_000 },
  { way: "asked over its own Talos to shut down", hard: false, drainMs: 60_000 },
])("a machine that was off when its power cycle was ordered, and is on by now, is not $way", async ({ drainMs, hard }) => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.bmc.answerMs = 1000;
  rig.world.api.drainMs = drainMs;
  box.press("off");
  const order = await rig.say(...cycle("gpu-02", { hard }));
  box.press("on", 1500);
  expect(await rig.ended(order)).toBe("ok");
  expect(await lastOf(rig, order)).toContain("gpu-02 has already restarted outside Lightsout");
  expect(box.writes).toEqual([]);
});

test("a power cycle that is ordered after a recovery is carried out", async () => {
  const rig = await startRig({ machines: rack });
  await rig.ended(await lost(rig));
  expect(await rig.ended(await rig.say(...cycle("gpu-02")))).toBe("ok");
  expect(rig.world.machine("gpu-02").did).toMatchObject({ off: 2, on: 2 });
});

test("while the cluster's API does not answer, --hard cuts the power, reports what was skipped, and proves the return later", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.hang();
  rig.world.api.reachable = false;
  const order = await rig.say(...cycle("gpu-02", { hard: true }));
  await rig.until("it was switched on again", () => box.did.on === 1, 120_000);
  await rig.clock.sleep(1_800_000);
  expect((await rig.summary(order))?.status).toBe("waiting");
  rig.world.api.reachable = true;
  expect(await rig.ended(order)).toBe("ok");
  expect(await lastOf(rig, order)).toMatch(/^finished ok: gpu-02 was not cordoned, because the cluster does not answer: /);
  const off = await rig.say("power-off-requested", { machine: "gpu-03", hard: true });
  expect(await rig.ended(off)).toBe("ok");
  expect(rig.world.machine("gpu-03").power()).toBe("off");
});

test("a power cycle that waits for the cluster's API gives way to the next order if the machine is off again", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  rig.world.api.reachable = false;
  const first = await rig.say(...cycle("gpu-02", { hard: true }));
  await rig.until("it was switched on again", () => box.did.on === 1);
  await rig.clock.sleep(600_000);
  box.press("off");
  const second = await rig.say("power-on-requested", { machine: "gpu-02" });
  await rig.until("it is on", () => box.power() === "on", 60_000);
  expect((await rig.summary(first))?.reason).toContain("superseded");
  rig.world.api.reachable = true;
  expect(await rig.ended(second)).toBe("ok");
});

test("while the cluster's API does not answer, an order without --hard is refused at once with the command to use, and leaves nothing in the ledger", async () => {
  const rig = await startRig({ machines: rack });
  rig.world.api.reachable = false;
  for (const type of ["power-cycle", "power-off-requested"]) {
    const before = rig.clock.mono();
    const order = await rig.say(type, { machine: "gpu-02" });
    expect(await rig.ended(order)).toBe("refused");
    expect(rig.clock.mono() - before).toBeLessThan(5000);
    expect(await lastOf(rig, order)).toContain("lightsout power off gpu-02 --hard");
  }
  expect((await rig.runtime.ledger.of("gpu-02")).want).toBeUndefined();
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
});

test("the power of a hung control plane is cut if a person confirms its name, even if etcd does not answer; otherwise the run shows the command", async () => {
  const rig = await startRig({ machines: [...controlPlanes, ...rack.slice(0, 3)], etcd: true });
  for (const name of ["cp-1", "cp-2"]) rig.world.machine(name).hang();
  await rig.clock.sleep(60_000);
  const order = await rig.say(...cycle("cp-1", { hard: true }));
  expect(await rig.ended(order)).toBe("refused");
  expect(await lastOf(rig, order)).toContain("lightsout power cycle cp-1 --hard --confirm cp-1");
  expect(rig.world.machine("cp-1").did).toEqual(untouched);
  expect(await rig.ended(await rig.say(...cycle("cp-1", { hard: true, confirm: "cp-1" })))).toBe("ok");
  expect(rig.world.machine("cp-1").up()).toBe(true);
});

test("promise 15: an order to cut the power replaces a shutdown whose outcome is unknown", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.hang();
  const soft = await rig.say("power-off-requested", { machine: "gpu-02" });
  expect(await rig.ended(soft)).toBe("parked");
  const before = rig.clock.mono();
  const hard = await rig.say("power-off-requested", { machine: "gpu-02", hard: true });
  expect(await rig.ended(hard)).toBe("ok");
  expect(rig.clock.mono() - before).toBeLessThan(60_000);
  expect(await rig.ended(soft)).toBe("superseded");
  expect(box.power()).toBe("off");
});

test("an order is answered with what it waits for, and the command that ends that", async () => {
  const rig = await startRig({ machines: rack });
  const first = await rig.say(...cycle("gpu-02"));
  await rig.until("it has begun", async () => (await rig.journal(first)).length > 3);
  const order = { data: { machine: "gpu-02" }, origin: "operator", source: "test", actor: "bob" } as const;
  expect((await rig.worker.accept({ ...order, type: "power-cycle" })).waits).toEqual([
    `gpu-02 is busy with power-cycle (run ${first}). To cancel that run: lightsout cancel ${first}`,
  ]);
  expect((await rig.worker.accept({ ...order, type: "power-off-requested" })).waits).toBeUndefined();
  await rig.say("freeze-requested", { reason: "wait" });
  expect((await rig.worker.accept({ ...order, type: "power-on-requested" })).waits?.[0]).toBe(
    "all actions are frozen by alice (wait). To resume: lightsout unfreeze",
  );
});

test("an order that was carried out only in part is reported until a run has brought the machine into the wanted state", async () => {
  const tidies = defineFunction(
    { id: "tidies", on: driftCheckRequested, uses: [], acts: ["settle-node"], timeout: "1m" },
    async () => undefined,
  );
  const rig = await startRig({ machines: rack, functions: [powerOff, powerOn, powerCycle, tidies] });
  const box = rig.world.machine("gpu-02");
  box.pods = [{ name: "db-0", owner: "StatefulSet/db", blockedBy: "db-pdb" }];
  const said = async () => rig.runtime.ledger.of("gpu-02");
  const denied = await rig.say("power-off-requested", { machine: "gpu-02" });
  await rig.answer(denied, false);
  expect(await rig.ended(denied)).toBe("denied");
  await rig.until("the order is withdrawn", async () => (await said()).want === undefined);
  const order = await rig.say(...cycle("gpu-02", { hard: true }));
  await rig.until("its power is cut", () => box.power() === "off");
  await rig.say("run-cancel-requested", { run: order });
  expect(await rig.ended(order)).toBe("cancelled");
  await rig.until("it says so", async () => (await said()).partly !== undefined);
  expect(await said()).toMatchObject({ want: "on", partly: expect.stringMatching(/^power-cycle ended with status cancelled: /) });
  // A run that only changes objects in the cluster settles no order.
  expect(await rig.ended(await rig.say("drift-check-requested", { machine: "gpu-02" }))).toBe("ok");
  expect(await said()).toMatchObject({ want: "on", partly: expect.any(String) });
  await rig.say("hold-released", { scope: "machine", name: "gpu-02" });
  expect(await rig.ended(await rig.say("power-on-requested", { machine: "gpu-02" }))).toBe("ok");
  expect(await said()).toMatchObject({ want: "on" });
  expect((await said()).partly).toBeUndefined();
});

test("a machine that hangs while it is meant to be off is meant to be on after an order that finds it on", async () => {
  const rig = await startRig({ machines: rack, functions: [powerOff, powerOn] });
  const box = rig.world.machine("gpu-02");
  await rig.ended(await rig.say("power-off-requested", { machine: "gpu-02" }));
  box.host.neverBoots = true;
  box.press("on");
  await rig.clock.sleep(60_000);
  expect(await rig.ended(await rig.say("power-on-requested", { machine: "gpu-02" }))).toBe("failed");
  await rig.clock.sleep(60_000);
  expect(await rig.runtime.ledger.of("gpu-02")).toMatchObject({ want: "on", partly: expect.stringContaining("did not rejoin") });
  expect((await rig.runtime.ledger.of("gpu-02")).cut).toMatchObject({ over: true });
});

test("a drill that finds a machine off leaves the order to be off in force", async () => {
  const rig = await startRig({ machines: rack, functions: [powerOff, drill] });
  await rig.ended(await rig.say("power-off-requested", { machine: "gpu-02" }));
  const run = await rig.say("drill-requested", { machine: "gpu-02" });
  expect(await rig.ended(run)).toBe("failed");
  await rig.clock.sleep(60_000);
  expect(await rig.runtime.ledger.of("gpu-02")).toMatchObject({ want: "off" });
});

test.each(["refuses", "never gets"])(
  "an order whose event the store %s leaves nothing in the ledger, and the machine is recovered as before",
  async (how) => {
    const rig = await startRig({ machines: rack });
    const { log } = rig.runtime.store;
    const { append } = log;
    const order = { type: "power-off-requested", data: { machine: "gpu-02" }, origin: "operator", source: "test", actor: "alice" } as const;
    const id = "an-order";
    log.append = async (stream, ...rest) => {
      if (stream === "events") throw new Error("no answer");
      return append(stream, ...rest);
    };
    if (how === "refuses") await expect(rig.worker.accept({ ...order, id })).rejects.toThrow("no answer");
    log.append = append;
    // Its worker died after it wrote the ledger and before it stored the event.
    const since = new Date(rig.clock.now()).toISOString();
    if (how === "never gets") await rig.runtime.ledger.change("gpu-02", (now) => ({ ...now, want: "off", since, event: id, before: {} }));
    await rig.clock.sleep(6 * 60_000);
    expect((await rig.runtime.ledger.of("gpu-02")).want).toBeUndefined();
  },
);

test("promise 16: only a person can change what a person ordered: an event of a run does not switch on a machine that somebody wants off", async () => {
  const wakes = defineFunction({ id: "wakes", on: coldStartRequested, uses: [], timeout: "1h" }, ({ step }) =>
    step.emit("wake it", powerOnRequested, { machine: "gpu-02" }),
  );
  const rig = await startRig({ machines: rack, functions: [powerOff, powerOn, powerCycle, wakes] });
  await rig.ended(await rig.say("power-off-requested", { machine: "gpu-02", reason: "new fans" }));
  await rig.ended(await rig.say("cold-start-requested", {}));
  const emitted = async () => (await rig.runsOf("gpu-02")).find((run) => run.function === "power-on");
  await rig.until("its run has ended", async () => (await emitted())?.status === "finished");
  expect((await emitted())?.reason).toContain("alice requested power off (new fans)");
  expect(await rig.runtime.ledger.of("gpu-02")).toMatchObject({ want: "off", by: "alice" });
  expect(rig.world.machine("gpu-02").power()).toBe("off");
});

test("an order to switch on that is cancelled during a freeze leaves the machine as it was", async () => {
  const rig = await startRig({ machines: rack });
  await rig.ended(await rig.say("power-off-requested", { machine: "gpu-02" }));
  await rig.say("freeze-requested", { reason: "wait" });
  const order = await rig.say("power-on-requested", { machine: "gpu-02" });
  await rig.clock.sleep(60_000);
  await rig.say("run-cancel-requested", { run: order });
  expect(await rig.ended(order)).toBe("cancelled");
  await rig.say("freeze-released", {});
  expect(await rig.runtime.ledger.of("gpu-02")).toMatchObject({ want: "off" });
  expect((await rig.runtime.ledger.of("gpu-02")).quarantine).toBeUndefined();
  expect(await rig.ended(await rig.say("power-on-requested", { machine: "gpu-02" }))).toBe("ok");
  expect(rig.world.machine("gpu-02").node.unschedulable).toBe(false);
});

test("a machine stays off for its configured minimum time, whichever run restarts it", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, offFor: name === "gpu-03" ? "45s" : "10s" }) as const) });
  const between = (machine: string) => {
    const [off, on] = rig.world.machine(machine).writes;
    return (on?.at ?? 0) - (off?.at ?? 0);
  };
  await rig.ended(await rig.say(...cycle("gpu-03", { hard: true })));
  expect(between("gpu-03")).toBeGreaterThanOrEqual(45_000);
  await rig.ended(await lost(rig, "gpu-02"));
  expect(between("gpu-02")).toBeGreaterThanOrEqual(10_000);
});

test("a machine that restarts by itself while its recovery waits for it is not power-cycled by an order that waited in the meantime", async () => {
  const rig = await startRig({ machines: rack, patience: "10m" });
  const box = rig.world.machine("gpu-02");
  const recovery = await lost(rig);
  const order = await rig.say(...cycle("gpu-02"));
  await rig.clock.sleep(60_000);
  box.press("off");
  box.press("on", 1000);
  expect(await rig.ended(recovery)).toBe("ok");
  expect(await rig.ended(order)).toBe("ok");
  expect(await lastOf(rig, order)).toContain("gpu-02 has already restarted outside Lightsout");
  expect(box.writes).toEqual([]);
});

test("a release that was shown to a person yesterday does not end anything that was set since", async () => {
  const rig = await startRig({ machines: rack });
  const hold = { scope: "machine", name: "gpu-02" };
  const shown = new Date(rig.clock.now()).toISOString();
  await rig.clock.sleep(60_000);
  await rig.say("hold-requested", { ...hold, reason: "new fans" });
  await rig.say("freeze-requested", { reason: "wait" });
  await rig.say("hold-released", { ...hold, asOf: shown });
  await rig.say("freeze-released", { asOf: shown });
  const { settings } = rig.runtime;
  expect([(await settings.holds(rig.clock.now())).length, (await settings.freeze())?.reason]).toEqual([1, "wait"]);
  const now = new Date(rig.clock.now()).toISOString();
  await rig.say("hold-released", { ...hold, asOf: now });
  await rig.say("freeze-released", { asOf: now });
  expect([await settings.holds(rig.clock.now()), await settings.freeze()]).toEqual([[], undefined]);
});

test("a release that arrives a second time, however late, counts as the first one", async () => {
  const rig = await startRig({ machines: rack });
  const hold = { scope: "machine", name: "gpu-02" };
  const held = async () => (await rig.runtime.settings.holds(rig.clock.now())).map(({ reason }) => reason);
  await rig.say("hold-requested", { ...hold, reason: "new fans" });
  await rig.say("hold-released", hold, { id: "mine" });
  await rig.say("hold-requested", { ...hold, reason: "new disks" });
  await rig.clock.sleep(3_600_000);
  await rig.say("hold-released", hold, { id: "mine" });
  expect(await held()).toEqual(["new disks"]);
  await rig.say("hold-released", hold, { id: "another" });
  expect(await held()).toEqual([]);
});

test("an order that cuts the power does not wait for a recovery that waits for the cluster", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  const recovery = await lost(rig);
  await rig.until("the recovery has switched it on", () => box.did.on === 1);
  rig.world.api.reachable = false;
  await rig.until("the recovery waits", async () => (await rig.summary(recovery))?.status === "waiting");
  await rig.clock.sleep(60_000);
  box.hang();
  await rig.say(...cycle("gpu-02", { hard: true }));
  await rig.until("its power is cut again", () => box.did.off === 2, 120_000);
  expect((await rig.summary(recovery))?.reason).toContain("superseded");
});

test("a machine that was just switched off stays off for its minimum time, although somebody orders it on", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, offFor: "45s" as const })) });
  const box = rig.world.machine("gpu-02");
  expect(await rig.ended(await rig.say("power-off-requested", { machine: "gpu-02", hard: true }))).toBe("ok");
  expect(await rig.ended(await rig.say("power-on-requested", { machine: "gpu-02" }))).toBe("ok");
  const [off, on] = box.writes;
  expect((on?.at ?? 0) - (off?.at ?? 0)).toBeGreaterThanOrEqual(45_000);
});

test("a power cycle that is ordered while the machine boots after another one names that one", async () => {
  const rig = await startRig({ machines: rack });
  const first = await rig.say(...cycle("gpu-02", { hard: true }));
  await rig.until("it is on again", () => rig.world.machine("gpu-02").did.on === 1);
  await rig.clock.sleep(5000);
  const second = await rig.say(...cycle("gpu-02"), { actor: "bob" });
  expect([await rig.ended(first), await rig.ended(second)]).toEqual(["ok", "ok"]);
  expect(await lastOf(rig, second)).toBe(`finished ok: no restart was needed, because run ${first} has already restarted gpu-02`);
  expect(rig.world.machine("gpu-02").did).toMatchObject({ off: 1, on: 1 });
});
