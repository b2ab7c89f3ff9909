import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { EtcdMember, EtcdStatus } from "#adapters/os/port.ts";
import { planEvent, UnsupportedError } from "#events";
import powerOff from "#functions/power/power-off.ts";
import powerOn from "#functions/power/power-on.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { judgeEtcd } from "#functions/shared/rules/etcd.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";
import coldStart from "#functions/ups/cold-start.ts";
import { stagesOf } from "#functions/ups/rules/stages.ts";
import { lastOf, type Rig, shows, startRig } from "../rig.ts";

const site: readonly FakeMachineOptions[] = [
  ...["gpu-01", "gpu-02", "gpu-03"].map((name) => ({ name, pool: "gpu" })),
  ...["cp-01", "cp-02", "cp-03"].map((name) => ({ name, pool: "control", role: "control-plane" as const })),
  ...["ssd-01", "ssd-02"].map((name) => ({ name, pool: "storage" })),
];
const names = site.map(({ name }) => name);

/** Everything is off, and no API answers before etcd has a majority. */
async function blackout(change: (machine: FakeMachineOptions) => Partial<FakeMachineOptions> = () => ({})): Promise<Rig> {
  const machines = site.map((machine) => ({ ...machine, off: true, ...change(machine) }));
  const rig = await startRig({ machines, etcd: true, functions: [coldStart, powerOn, powerOff, nodeLost] });
  rig.world.policy.coldStart = { pools: ["storage"], stagger: "20s" };
  return rig;
}

const begin = (rig: Rig) => rig.say("cold-start-requested", { reason: "blackout" });
const switched = ({ world }: Rig) =>
  world
    .machines()
    .flatMap(({ name, writes }) => writes.map(({ at, verb }) => ({ name, at, verb })))
    .sort((a, b) => a.at - b.at);

test("with everything off, storage comes first, then control planes, then workers, one after another", async () => {
  const rig = await blackout();
  const run = await begin(rig);
  await rig.answer(run, true);
  await rig.until("etcd has a majority", () => rig.world.etcd.quorate());
  expect(switched(rig).map(({ name }) => name)).toEqual(["ssd-01", "ssd-02", "cp-01", "cp-02", "cp-03"]);
  expect(await rig.ended(run)).toBe("ok");
  const order = switched(rig);
  expect(order.map(({ name }) => name)).toEqual(["ssd-01", "ssd-02", "cp-01", "cp-02", "cp-03", "gpu-01", "gpu-02", "gpu-03"]);
  for (const [index, { at }] of order.slice(1).entries()) expect(at - (order[index]?.at ?? 0)).toBeGreaterThanOrEqual(20_000);
  for (const name of names) expect(rig.world.machine(name).isReady(), name).toBe(true);
  for (const name of names) expect(await rig.runtime.ledger.of(name)).toMatchObject({ want: "on", by: "alice" });
  expect(rig.world.violations()).toEqual([]);
});

test("the request counts a single machine in the singular", async () => {
  const rig = await blackout(({ name }) => ({ off: name === "gpu-01" }));
  const run = await begin(rig);
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  const { ask } = (await rig.journal(run)).find((entry) => entry.is === "asked");
  expect(ask).toBe("Power on 1 machine?");
});

test("machines that are off at trust observe are named in the request, and are not in the order", async () => {
  const rig = await blackout(({ name, pool }) => (pool === "gpu" ? { trust: "observe", off: name !== "gpu-01" } : {}));
  await rig.say("trust-changed", { scope: "machine", name: "gpu-03", trust: "ask" });
  const run = await begin(rig);
  await rig.answer(run, true);
  const { ask, plan } = (await rig.journal(run)).find((entry) => entry.is === "asked");
  expect(ask).toMatch(/^Power on 6 machines.*Skipped at trust observe: gpu-02\./);
  expect([plan.stages.at(-1).machines, plan.on, Object.keys(plan.left)]).toEqual([["gpu-03"], ["gpu-01"], ["gpu-02"]]);
  expect(await rig.ended(run)).toBe("ok");
  expect(await lastOf(rig, run)).toContain("not powered on: gpu-02 (its trust is observe: lightsout trust gpu-02 ask)");
});

test("a site at trust observe is refused without a request, and starts once its trust is raised", async () => {
  const rig = await blackout(() => ({ trust: "observe" }));
  const refused = await begin(rig);
  expect([await rig.ended(refused), await lastOf(rig, refused)]).toEqual(["refused", expect.stringContaining("lightsout trust --pool")]);
  for (const name of ["gpu", "control", "storage"]) await rig.say("trust-changed", { scope: "pool", name, trust: "ask" });
  const run = await begin(rig);
  await rig.answer(run, true);
  expect([await rig.ended(run), switched(rig).length]).toEqual(["ok", names.length]);
});

test("a plan that leaves etcd without a majority is refused before the request, and its advice works", async () => {
  const rig = await blackout(({ name }) => (name === "cp-02" ? { trust: "observe" } : {}));
  await rig.say("hold-requested", { scope: "machine", name: "cp-03", reason: "new fans" });
  const why = /1 of 3 etcd voters would run.*cp-02 \(its trust is observe: lightsout trust cp-02 ask\).*cp-03 \(held/;
  const [plan] = await planEvent(rig.runtime, { type: "cold-start-requested", data: {}, origin: "operator", source: "test" });
  expect(plan.stops).toMatch(why);
  const refused = await begin(rig);
  expect([await rig.ended(refused), await lastOf(rig, refused), switched(rig)]).toEqual(["refused", expect.stringMatching(why), []]);
  await rig.say("trust-changed", { scope: "machine", name: "cp-02", trust: "ask" });
  const run = await begin(rig);
  await rig.answer(run, true);
  expect([await rig.ended(run), rig.world.machine("gpu-03").isReady()]).toEqual(["ok", true]);
});

test("a held control plane that runs counts as a voter, and a removed one is not missed", async () => {
  const withHeld = await blackout(({ name }) => ({ off: name !== "cp-02" }));
  const withRemoved = await blackout();
  for (const name of ["cp-02", "cp-03"]) {
    await withHeld.say("hold-requested", { scope: "machine", name, reason: "new fans" });
    await withRemoved.runtime.ledger.change(name, (entry) => ({ ...entry, want: "off", removed: true }));
  }
  for (const rig of [withHeld, withRemoved]) await shows(rig, await begin(rig), "Power on 6 machines");
});

test("if etcd gets no majority, the request names the control plane that was skipped", async () => {
  const rig = await blackout(({ name }) => (name === "cp-02" ? { trust: "observe" } : {}));
  rig.world.machine("cp-03").host.neverBoots = true;
  const run = await begin(rig);
  await rig.answer(run, true);
  await shows(rig, run, "Start cp-02 (its trust is observe");
});

test("with nothing to power on, nobody is asked", async () => {
  const rig = await blackout(() => ({ off: false }));
  const run = await begin(rig);
  expect(await rig.ended(run)).toBe("ok");
  expect(await lastOf(rig, run)).toContain("no machine needed to be powered on");
  expect((await rig.journal(run)).filter(({ is }) => is === "asked")).toEqual([]);
});

test("the complete order is shown before anything is done, with the machines that are left alone", async () => {
  const rig = await blackout((machine) => (machine.name === "gpu-01" ? { off: false } : {}));
  await rig.say("hold-requested", { scope: "machine", name: "gpu-02", reason: "new fans" });
  await rig.say("power-off-requested", { machine: "gpu-03", reason: "not needed" });
  await rig.runtime.ledger.change("ssd-02", (now) => ({ ...now, quarantine: { reason: "smells of smoke", run: "r", since: "today" } }));
  const run = await begin(rig);
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  const asked = (await rig.journal(run)).find((entry) => entry.is === "asked");
  expect(asked).toMatchObject({
    ask: "Power on 4 machines, 20s apart, in this order?",
    plan: {
      stages: [
        { name: "pool storage", machines: ["ssd-01"], etcd: false },
        { name: "control planes", machines: ["cp-01", "cp-02", "cp-03"], etcd: true },
        { name: "workers", machines: [], etcd: false },
      ],
      on: ["gpu-01"],
      left: {
        "gpu-02": "held by alice (machine gpu-02): new fans",
        "gpu-03": "alice requested power off (not needed)",
        "ssd-02": "quarantined since today: smells of smoke",
      },
    },
  });
  expect(switched(rig).filter(({ verb }) => verb === "power-on")).toEqual([]);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  for (const name of ["gpu-02", "gpu-03", "ssd-02"]) expect(rig.world.machine(name).power(), name).toBe("off");
  expect(await rig.runtime.ledger.of("gpu-03")).toMatchObject({ want: "off" });
});

test("nothing is switched on if a person refuses the order", async () => {
  const rig = await blackout();
  const run = await begin(rig);
  await rig.answer(run, false);
  expect(await rig.ended(run)).toBe("denied");
  expect(switched(rig)).toEqual([]);
});

test("a machine that is held or meant to be off after the approval is left alone", async () => {
  const rig = await blackout();
  const run = await begin(rig);
  await rig.answer(run, true);
  await rig.until("it begins", () => switched(rig).length > 0);
  await rig.say("hold-requested", { scope: "pool", name: "gpu", reason: "too hot" });
  expect(await rig.ended(run)).toBe("ok");
  for (const name of ["gpu-01", "gpu-02", "gpu-03"]) expect(rig.world.machine(name).did.on, name).toBe(0);
  expect(rig.world.machine("cp-03").isReady()).toBe(true);
});

test("machines that do not come back are named at the end and do not delay the others", async () => {
  const rig = await blackout();
  for (const name of ["ssd-02", "gpu-01"]) rig.world.machine(name).host.neverBoots = true;
  rig.world.machine("gpu-02").bmc.silent = true;
  const run = await begin(rig);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("failed");
  const last = (await lastOf(rig, run)) ?? "";
  expect(last).toContain("3 of 8 machines did not come back: ssd-02 (failed: ssd-02 is on, but did not rejoin the cluster in time");
  expect(last).toContain("gpu-02 (parked: ");
  for (const name of ["cp-01", "cp-02", "cp-03", "ssd-01", "gpu-03"]) expect(rig.world.machine(name).isReady(), name).toBe(true);
});

test("a control plane that stays off does not stop the workers while etcd has a majority", async () => {
  const rig = await blackout();
  rig.world.machine("cp-02").host.neverBoots = true;
  const run = await begin(rig);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("1 of 8 machines did not come back: cp-02");
  expect(rig.world.machine("gpu-03").isReady()).toBe(true);
});

test("without a majority of etcd nothing more is switched on until a person has repaired it and agrees", async () => {
  const rig = await blackout();
  for (const name of ["cp-02", "cp-03"]) rig.world.machine(name).host.neverBoots = true;
  const run = await begin(rig);
  await rig.answer(run, true);
  await rig.until("it asks again", async () => (await rig.lines(run)).some((entry) => entry.startsWith('asked "look at etcd again"')));
  expect((await lastOf(rig, run)) ?? "").toContain("etcd has no quorum: no control plane reports the etcd members");
  expect(switched(rig).some(({ name }) => name.startsWith("gpu"))).toBe(false);
  for (const name of ["cp-02", "cp-03"]) {
    rig.world.machine(name).host.neverBoots = false;
    rig.world.machine(name).press("off");
    rig.world.machine(name).press("on", 5000);
  }
  await rig.answer(run, true);
  await rig.ended(run);
  for (const name of names) expect(rig.world.machine(name).isReady(), name).toBe(true);
});

test("if a person refuses to check etcd again, the cold start ends and the workers stay off", async () => {
  const rig = await blackout();
  for (const name of ["cp-02", "cp-03"]) rig.world.machine(name).host.neverBoots = true;
  const run = await begin(rig);
  await rig.answer(run, true);
  await rig.until("it asks again", async () => (await rig.lines(run)).some((entry) => entry.startsWith('asked "look at etcd again"')));
  await rig.answer(run, false);
  expect(await rig.ended(run)).toBe("denied");
  expect(switched(rig).some(({ name }) => name.startsWith("gpu"))).toBe(false);
});

test("storage nodes whose Talos needs a control plane to answer are waited for only as long as a boot takes", async () => {
  const rig = await blackout((machine) => (machine.pool === "storage" ? { bootTime: "90s" } : {}));
  const silent = ["ssd-01", "ssd-02"].map((name) => rig.world.machine(name));
  for (const box of silent) box.isolate();
  const run = await begin(rig);
  await rig.answer(run, true);
  await rig.until("the control planes follow", () => switched(rig).some(({ name }) => name === "cp-01"));
  const [first] = switched(rig);
  const third = switched(rig)[2];
  expect((third?.at ?? 0) - (first?.at ?? 0)).toBeLessThan(200_000);
  for (const box of silent) box.isolate(false);
  expect(await rig.ended(run)).toBe("ok");
});

test("a machine without a BMC is named before anything begins, because a person has to switch it on", async () => {
  const rig = await blackout();
  const { power } = rig.world.ports;
  const { of } = power;
  Object.assign(power, {
    of(name: string) {
      if (name === "gpu-03") throw new UnsupportedError(name, "power", "no BMC is declared");
      return of(name);
    },
  });
  const run = await begin(rig);
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  const asked = (await rig.journal(run)).find((entry) => entry.is === "asked");
  expect(asked?.is === "asked" && asked.plan).toMatchObject({ left: { "gpu-03": "no BMC: power it on manually" } });
});

test("a plan with everything off shows what would be done", async () => {
  const rig = await blackout();
  const planned = await planEvent(rig.runtime, {
    ...{ type: "cold-start-requested", data: {}, origin: "operator", source: "test", actor: "alice" },
  });
  expect(planned[0]?.stops).toBeUndefined();
  expect(planned.map(({ function: id, steps }) => [id, steps.filter(({ what }) => what.startsWith("emits")).length])).toEqual([
    ["cold-start", 8],
  ]);
});

test("power-on: the state of a Node from before the blackout does not prove that the machine is back", async () => {
  const rig = await startRig({ machines: [...names], functions: [powerOn, powerOff] });
  const box = rig.world.machine("gpu-01");
  rig.world.api.reachable = false;
  box.press("off");
  box.host.neverBoots = true;
  const run = await rig.say("power-on-requested", { machine: "gpu-01" });
  await rig.until("it is on", () => box.did.on === 1);
  // Its Node still reads Ready, because the cluster has not noticed the outage yet.
  rig.world.api.reachable = true;
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("did not rejoin the cluster in time");
});

test("power-on: while the API does not answer, the time for the return of the machine does not run", async () => {
  const rig = await startRig({ machines: [...names], functions: [powerOn, powerOff] });
  const box = rig.world.machine("gpu-01");
  expect(await rig.ended(await rig.say("power-off-requested", { machine: "gpu-01", hard: true }))).toBe("ok");
  rig.world.api.reachable = false;
  const run = await rig.say("power-on-requested", { machine: "gpu-01" });
  await rig.clock.sleep(3_600_000);
  expect(box.power()).toBe("on");
  rig.world.api.reachable = true;
  expect(await rig.ended(run)).toBe("ok");
  expect(box.node.unschedulable).toBe(false);
});

describe("the order of a cold start", () => {
  const machine = (name: string, pool: string, role: "worker" | "control-plane" = "worker") => ({ name, pool, role });

  test("etcd must serve after the last stage that has a control plane", () => {
    const machines = [
      machine("a", "mixed", "control-plane"),
      machine("b", "mixed"),
      machine("c", "other", "control-plane"),
      machine("d", "gpu"),
    ];
    expect(stagesOf(machines, ["mixed", "gpu"])).toEqual([
      { name: "pool mixed", machines: ["a", "b"], etcd: false },
      { name: "pool gpu", machines: ["d"], etcd: false },
      { name: "control planes", machines: ["c"], etcd: true },
    ]);
  });

  test("every machine is in exactly one stage, and no stage is empty", () => {
    const some = fc.array(
      fc.record({ name: fc.uuid(), pool: fc.constantFrom("a", "b", "c"), role: fc.constantFrom("worker", "control-plane") }),
    );
    fc.assert(
      fc.property(some, fc.uniqueArray(fc.constantFrom("a", "b", "z")), (machines, pools) => {
        const stages = stagesOf(machines as Parameters<typeof stagesOf>[0], pools);
        expect(stages.flatMap((stage) => stage.machines).sort()).toEqual(machines.map(({ name }) => name).sort());
        expect(stages.every((stage) => stage.machines.length > 0)).toBe(true);
        const any = machines.some(({ role }) => role === "control-plane");
        expect(stages.filter(({ etcd }) => etcd)).toHaveLength(any ? 1 : 0);
      }),
    );
  });
});

describe("the health of etcd", () => {
  const member = (id: string, change: Partial<EtcdMember> = {}): EtcdMember => ({
    id,
    name: `cp-${id}`,
    learner: false,
    peerUrls: [],
    ...change,
  });
  const status = (id: string, change: Partial<EtcdStatus> = {}): EtcdStatus => ({
    ...{ member: id, leader: "1", learner: false, errors: [], dbSize: 1, raftIndex: 1n, raftApplied: 1n },
    ...change,
  });
  const three = [member("1"), member("2"), member("3")];

  test("is whole if every voter has started, answers and follows one leader; learners do not count", () => {
    const members = [...three, member("4", { learner: true, name: "" })];
    expect(judgeEtcd({ members, statuses: ["1", "2", "3"].map((id) => status(id)) })).toEqual({
      is: "whole",
      why: "all 3 etcd voters are healthy",
    });
  });

  test("is a majority while more than half of the voters serve, and names the others", () => {
    expect(judgeEtcd({ members: three, statuses: [status("1"), status("2")] })).toEqual({
      is: "majority",
      why: "2 of 3 etcd voters are healthy, missing cp-3",
    });
    expect(judgeEtcd({ members: [...three, member("4", { name: "" })], statuses: ["1", "2", "3"].map((id) => status(id)) }).why).toContain(
      "missing 4, which has not started",
    );
  });

  test.each([
    ["no member answers", undefined, []],
    ["there is no member", [], []],
    ["one of three answers", three, [status("1")]],
    ["no member knows a leader", three, ["1", "2", "3"].map((id) => status(id, { leader: undefined }))],
    ["the members follow different leaders", three, ["1", "2", "3"].map((id) => status(id, { leader: id }))],
    ["the members have errors", three, ["1", "2", "3"].map((id) => status(id, { errors: ["etcdserver: no space"] }))],
    ["half of four serve", [...three, member("4")], [status("1"), status("2")]],
    ["two answers come from the same member", three, [status("1"), status("1")]],
    ["the answers come from unknown members", three, [status("7"), status("8"), status("9")]],
  ])("is none if %s", (_, members, statuses) => {
    expect(judgeEtcd({ members, statuses }).is).toBe("none");
  });
});
