import { expect, test } from "vitest";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import { findFalseProofs } from "#functions/recovery/controllers/false-proofs.ts";
import lateReturn from "#functions/recovery/late-return.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import untaint from "#functions/recovery/untaint.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { serves } from "../power/outlets/mains-site.ts";
import { type Rig, startRig } from "../rig.ts";
import { operatorOf } from "../scaling/operator.ts";

const machine = "gpu-02";
const minutes = 60_000;

async function start(watch = []) {
  const machines = ["gpu-01", { name: machine, gpus: 2 }, "gpu-03"];
  const functions = [nodeLost, lateReturn, untaint, powerCycle, powerOff];
  const rig = await startRig({ machines, functions, watch: ["recovery", "late-returns", ...watch] });
  const box = rig.world.machine(machine);
  box.pods = [{ name: "db-0", owner: "StatefulSet/db" }];
  box.volumes = ["pvc-1"];
  await rig.clock.sleep(3 * minutes);
  const reason = async (): Promise<string | undefined> => (await rig.runtime.ledger.of(machine)).quarantine?.reason;
  const attempts = async () => (await rig.runsOf(machine)).filter((run) => run.function === "late-return");
  const plugIn = async (): Promise<void> => {
    box.isolate(false);
    await rig.clock.sleep(3 * minutes);
  };
  return { rig, box, reason, attempts, plugIn };
}

/** The machine's cable is out, and its recovery has timed out. */
async function timedOut(watch = []) {
  const site = await start(watch);
  site.box.isolate();
  await site.rig.until("it is quarantined", site.reason);
  return site;
}

test.each(["auto", "ask"] as const)(
  "with trust %s, a machine that returns late serves again without a person or a second cut",
  async (trust) => {
    const { attempts, box, plugIn, reason, rig } = await timedOut();
    await rig.runtime.settings.setTrust("machine", machine, trust, "alice");
    await plugIn();
    expect([serves(box), await reason(), (await rig.runtime.ledger.of(machine)).left]).toEqual([true, undefined, undefined]);
    expect(box.did).toMatchObject({ off: 1, on: 1, untaint: 1, uncordon: 1 });
    expect(await attempts()).toHaveLength(1);
  },
);

test("the operator is not asked to release a late machine, and `why` reports its return instead of the timeout", async () => {
  const { plugIn, rig } = await timedOut(["attention"]);
  await rig.clock.sleep(minutes);
  expect((await operatorOf(rig).why(machine)).answer).toMatch(/^gpu-02 is quarantined: /);
  await plugIn();
  expect((await operatorOf(rig).why(machine)).answer).toMatch(/^gpu-02 returned late, and is back in service/);
});

/** Sets up an obstacle, and returns a function that removes it. */
type Obstacle = (box: FakeMachine, rig: Rig) => Promise<() => unknown> | (() => unknown);

function setting<Target extends object, Key extends keyof Target>(target: Target, key: Key, value: Target[Key]): () => void {
  const before = target[key];
  target[key] = value;
  return () => {
    target[key] = before;
  };
}

const obstacles: Record<string, Obstacle> = {
  "its boot id has not changed": (box) => setting(box, "bootID", () => `${machine}-boot-1`),
  "Node gpu-02 reports uuid": (box) => setting(box.node, "systemUUID", "4c4c4544-0033-4a10-8051-c7c04f5a3299"),
  "Node gpu-02 is annotated": (box) => setting(box.node, "hold", { reason: "fans" }),
  "its Node still has volume pvc-1": (box) => {
    box.host.detachNeverBegins = true;
    return setting(box, "volumes", ["pvc-1"]);
  },
  "its Node still has pod default/db-0": (box) => {
    box.isolate(false);
    return setting(box, "pods", [{ name: "db-0", terminating: true }]);
  },
  "it is held by alice": async (_, rig) => {
    await rig.say("hold-requested", { scope: "machine", name: machine, reason: "cable" });
    return () => rig.say("hold-released", { scope: "machine", name: machine });
  },
  "it has an unfinished update": async (_, { ports: { restrictions } }) => {
    await restrictions.flashes?.change(machine, (record) => ({ ...record, boot: { name: "BIOS", since: 0 } }));
    return () => restrictions.flashes?.change(machine, () => ({ machine }));
  },
  "its trust is observe": async (_, { runtime: { settings } }) => {
    await settings.setTrust("machine", machine, "observe", "alice");
    return () => settings.setTrust("machine", machine, "auto", "alice");
  },
};

/** These keep only the cordon. */
const keepsNoTaint = ["Node gpu-02 is annotated", "it is held by alice", "it has an unfinished update"];

test.each(Object.entries(obstacles))("it stays out of service while %s, and its quarantine says so", async (why, obstacle) => {
  const { box, plugIn, reason, rig } = await timedOut();
  const remove = await obstacle(box, rig);
  await plugIn();
  expect(await reason()).toContain(`it is back after its recovery timed out, but ${why}`);
  expect(box.did).toMatchObject({ untaint: keepsNoTaint.includes(why) ? 1 : 0, uncordon: 0 });
  const falseProofs = await findFalseProofs(rig.runtime, rig.ports.inventory)();
  expect(falseProofs).toHaveLength(why === "its boot id has not changed" ? 1 : 0);
  await remove();
  await rig.clock.sleep(2 * minutes);
  expect([serves(box), await reason()]).toEqual([true, undefined]);
});

test("a cordon that a person has set meanwhile stays", async () => {
  const { box, plugIn, reason } = await timedOut();
  box.node.cordonedBy = undefined;
  await plugIn();
  expect([box.node.unschedulable, box.node.taintedAt, await reason()]).toEqual([true, undefined, undefined]);
});

test("a freeze delays the return, and a cancelled return is not retried", async () => {
  const { attempts, box, plugIn, reason, rig } = await timedOut();
  await rig.say("freeze-requested", { reason: "audit" });
  await plugIn();
  await rig.say("run-cancel-requested", { run: (await attempts())[0]?.run });
  await rig.clock.sleep(minutes);
  await rig.say("freeze-released", {});
  await rig.clock.sleep(10 * minutes);
  expect([box.did.untaint, (await attempts()).length, await reason()]).toEqual([0, 1, expect.stringContaining("cancelled")]);
});

test("a machine that fails verification stays cordoned until it passes", async () => {
  const { attempts, box, plugIn, reason, rig } = await timedOut();
  box.host.gpusLateMs = 600 * minutes;
  await plugIn();
  await rig.ended((await attempts())[0]?.run ?? "");
  await rig.clock.sleep(5 * minutes);
  expect([box.node.unschedulable, await reason()]).toEqual([true, expect.stringContaining("not Ready with 2 GPUs")]);
  box.host.gpusLateMs = 0;
  await rig.clock.sleep(2 * minutes);
  expect([serves(box), await reason(), (await attempts()).length]).toEqual([true, undefined, 2]);
});

test("a recovery that timed out waiting for GPUs is finished too", async () => {
  const { box, reason, rig } = await start();
  box.hang();
  box.host.gpusLateMs = 30 * minutes;
  await rig.until("it is quarantined", reason);
  await rig.until("its quarantine ends", async () => !(await reason()));
  expect(serves(box)).toBe(true);
});

test("a machine that is lost again is no longer described as back", async () => {
  const { box, plugIn, reason, rig } = await timedOut();
  const before = await reason();
  box.node.hold = { reason: "cable" };
  await plugIn();
  box.isolate();
  await rig.clock.sleep(2 * minutes);
  expect(await reason()).toBe(before);
});

test.each(["cordon", "taint"] as const)("a machine that returns after its recovery was cancelled at its %s serves again", async (mark) => {
  const { box, plugIn, rig } = await start();
  box.host.detachNeverBegins = true;
  const { cordon } = rig.ports.cluster;
  rig.ports.cluster.cordon = async (...given) => {
    const whose = await cordon(...given);
    if (mark === "cordon") rig.stopFile = "STOP";
    return whose;
  };
  box.isolate();
  await rig.until(`it has the ${mark}`, () => (mark === "cordon" ? rig.stopFile : box.did.taint));
  const run = (await rig.runsOf(machine))[0]?.run ?? "";
  await rig.say("run-cancel-requested", { run });
  expect([await rig.ended(run), box.node.unschedulable]).toEqual(["cancelled", true]);
  rig.stopFile = undefined;
  box.volumes = [];
  if (mark === "taint") box.press("on");
  await plugIn();
  expect([serves(box), box.did.off]).toEqual([true, mark === "taint" ? 1 : 0]);
});

test.each(["power-off-requested", "node-retired"])("after %s, a fenced machine that is started loses only its taint", async (type) => {
  const { box, rig } = await start();
  box.press("off");
  await rig.until("it is tainted", () => box.did.taint);
  await rig.clock.sleep(minutes);
  await rig.say(type, { machine });
  await rig.clock.sleep(5 * minutes);
  expect(box.node.taintedAt).toBeDefined();
  await rig.say("freeze-requested", { reason: "audit" });
  box.press("on");
  await rig.clock.sleep(5 * minutes);
  expect(box.node.taintedAt).toBeDefined();
  await rig.say("freeze-released", {});
  await rig.clock.sleep(2 * minutes);
  expect([box.node.taintedAt, box.node.unschedulable]).toEqual([undefined, true]);
});

test("a cordon that a recovery has only inherited stays", async () => {
  const { attempts, box, plugIn, reason, rig } = await start();
  box.pods = [{ name: "db-0", owner: "StatefulSet/db", blockedBy: "db" }];
  const run = await rig.say("power-cycle", { machine });
  await rig.until("it is cordoned", () => box.did.cordon);
  // During a freeze, a cancelled run leaves its cordon.
  rig.stopFile = "STOP";
  await rig.say("run-cancel-requested", { run });
  await rig.ended(run);
  rig.stopFile = undefined;
  box.isolate();
  await rig.until("it is quarantined", reason);
  await plugIn();
  expect([await attempts(), box.node.taintedAt, box.node.unschedulable]).toEqual([[], undefined, true]);
  expect(await reason()).toContain("power-cycle has cordoned it");
});
