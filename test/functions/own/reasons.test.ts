// When a function's restart is skipped, called off, or repeated only with approval.
import { describe, expect, test } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import { openTriggers } from "#config/wire/triggers.ts";
import * as lo from "#functions/mod.ts";
import { crashEverywhere, createFakeTime, createFakeWorld, testRun } from "#functions/testing/mod.ts";
import { assemble } from "../assemble.ts";
import { lastOf, lost, type Rig, rack, startRig, untouched } from "../rig.ts";

const machine = "gpu-02";
const minutes = 60_000;
const stuck = lo.defineMachineEvent("stuck");
const builtin = await loadFunctions(undefined);
const budget = { perMachine: ["9/6h"], fleet: "9/24h" };
const alertmanager = { tls: {}, match: {}, machineLabels: ["node"], alerts: { Stuck: { event: "stuck", match: {}, data: {} } } };
const acting = { uses: ["inventory", "power", "cluster", "talos"], acts: ["cordon", "force-off", "power-on"], aim: "on" };
const protectedPod = { name: "db-0", owner: "StatefulSet/db", blockedBy: "db" };

const own = (handler, options = {}) => lo.defineFunction({ id: "own", apiVersion: 2, on: stuck, timeout: "1d", ...options }, handler);
async function restart({ event, step }) {
  await step.restart("restart", event.data.machine ?? machine);
  return "it was restarted";
}
async function bootCold({ event: { data }, ports, step }) {
  const bootId = await step.read("note its boot id", async () => (await ports.cluster.node(data.machine))?.bootID ?? null);
  await lo.takeOutOfService(data.machine, step, ports, false);
  await step.act("power off", lo.forceOff(data.machine, ports));
  await step.act("power on", lo.powerOn(data.machine, ports));
  await lo.proveReturned(data.machine, step, ports, bootId);
  await lo.uncordon(data.machine, step, ports);
}
const afterChange = (handler) => async (context) => {
  await context.step.sleep("wait for the window", "10m");
  await context.step.run("stage a setting", () => undefined);
  await handler(context);
};
const ways = [
  ["step.restart", restart, {}],
  ["its own acts", bootCold, acting],
] as const;

async function start(spec, box = {}) {
  const machines = rack.slice(0, 6).map((name) => ({ name, ...box }));
  const rig = await startRig({ machines, functions: [...builtin, spec], budget });
  await rig.clock.sleep(minutes);
  const began = rig.clock.now();
  const alert = async (status, { name = machine, since = began } = {}) => {
    const { alerts } = openTriggers({ alertmanager }, { worker: rig.worker, inventory: rig.ports.inventory, readinessOf: () => "true" });
    const handled = await alerts({
      alerts: [{ status, labels: { alertname: "Stuck", node: name }, startsAt: new Date(since).toISOString() }],
    });
    return handled[0].runs?.[0];
  };
  return { rig, alert, box: rig.world.machine(machine) };
}
const report = (rig: Rig) => rig.say("stuck", { machine }, { origin: "external" });
const boots = (box) => Number(box.bootID().split("-").at(-1));
const asking = async ({ worker }: Pick<Rig, "worker">) => (await worker.runs.open()).filter(({ status }) => status === "asking");
async function expectInService(rig: Rig) {
  await rig.until("all runs end", async () => (await rig.worker.runs.open(machine)).length === 0, minutes);
  const { left, quarantine } = await rig.runtime.ledger.of(machine);
  expect([rig.world.machine(machine).node.unschedulable, left, quarantine]).toEqual([false, undefined, undefined]);
}

describe.each(ways)("a restart by %s", (_, handler, options) => {
  test("is needless for an alert that started before the machine's recovery", async () => {
    const { alert, box, rig } = await start(own(handler, options));
    await rig.ended(await lost(rig));
    expect([await rig.ended(await alert("firing")), boots(box)]).toEqual(["ok", 2]);
  });

  test.for([
    ["an approval", 2, { trust: "ask" }],
    ["a drain", 2, {}],
    ["a question about a pod", 12, {}],
  ])("is called off if its alert is resolved during %s", async ([, waited, keys]) => {
    const { alert, box, rig } = await start(own(handler, options), keys);
    box.pods = [protectedPod];
    const run = await alert("firing");
    await rig.clock.sleep(waited * minutes);
    await alert("resolved");
    await expectInService(rig);
    expect([box.did.off, await lastOf(rig, run)]).toEqual([0, "finished ok: no restart was needed, because the alert was resolved"]);
  });

  test("is called off while it waits for its turn, but not after the power is cut", async () => {
    const { alert, box, rig } = await start(own(handler, options));
    const first = rig.world.machine("gpu-01");
    const ahead = await alert("firing", { name: "gpu-01" });
    await rig.until("it is off", () => first.did.off === 1);
    await alert("firing");
    await rig.clock.sleep(5000);
    for (const name of ["gpu-01", machine]) await alert("resolved", { name });
    await expectInService(rig);
    expect([await rig.ended(ahead), boots(first), first.node.unschedulable, box.did]).toEqual(["ok", 2, false, untouched]);
  });

  test("is called off if the machine restarts during the drain", async () => {
    const { box, rig } = await start(own(handler, options));
    box.pods = [protectedPod];
    await report(rig);
    await rig.clock.sleep(minutes);
    box.panic(10_000, "firmware");
    await rig.clock.sleep(5 * minutes);
    await expectInService(rig);
    expect(box.did.off).toBe(0);
  });

  test("still applies the function's change after an earlier restart and a resolved alert", async () => {
    const { alert, box, rig } = await start(own(afterChange(handler), options));
    const run = await alert("firing");
    await rig.clock.sleep(minutes);
    box.panic(10_000, "firmware");
    await alert("resolved");
    expect([await rig.ended(run), boots(box)]).toEqual(["ok", 3]);
  });

  test("that did not help makes one question, also on another instance, which is withdrawn when the event stops", async () => {
    const { box, rig } = await start(own(handler, options));
    const { clock, runtime, world } = rig;
    await rig.ended(await report(rig));
    await report(rig);
    await clock.sleep(minutes);
    const [question] = await asking(rig);
    expect(question?.reason).toMatch(/^The restart of gpu-02 by own \(run \w+\) did not help: stuck was reported again/);
    await rig.worker.stop();
    const { worker } = assemble({ store: runtime.store, clock, world, functions: runtime.specs });
    await worker.start();
    for (let sent = 0; sent < 2; sent++) {
      await report({ ...rig, say: (type, data) => worker.accept({ type, data, origin: "external", source: "test" }) });
      await clock.sleep(20 * minutes);
      expect(await asking({ worker })).toMatchObject([{ run: question?.run }]);
      expect((await worker.runs.open()).filter((run) => run.function === "own")).toHaveLength(1);
    }
    await clock.sleep(11 * minutes);
    expect([await worker.runs.open(), boots(box)]).toEqual([[], 2]);
    await worker.stop();
  });

  test("is repeated after an approval, and not asked about again after a refusal until the event has paused", async () => {
    const { box, rig } = await start(own(handler, options));
    await rig.ended(await report(rig));
    for (const approve of [true, false]) {
      const run = await report(rig);
      await rig.until("it asks", async () => (await asking(rig)).length > 0);
      await rig.answer((await asking(rig))[0].run, approve);
      expect([await rig.ended(run), boots(box)]).toEqual([approve ? "ok" : "denied", 3]);
    }
    const later = await report(rig);
    expect([await rig.ended(later), await lastOf(rig, later)]).toEqual(["denied", expect.stringContaining("did not help")]);
    await rig.clock.sleep(30 * minutes);
    expect([await rig.ended(await report(rig)), boots(box)]).toEqual(["ok", 4]);
  });

  test.for(["oldest", "newest"])("leaves no cordon if its %s run is cancelled during the drain", async (which) => {
    const { box, rig } = await start(own(handler, options));
    box.pods = [protectedPod];
    const run = await report(rig);
    await rig.clock.sleep(minutes);
    const child = (await rig.worker.runs.open()).find((one) => one.run !== run)?.run;
    await rig.say("run-cancel-requested", { run: which === "oldest" ? run : (child ?? run) });
    await expectInService(rig);
    expect([await rig.ended(run), box.did.off]).toEqual(["cancelled", 0]);
  });
});

test("an alert's start counts at most an hour back", async () => {
  const { alert, box, rig } = await start(own(restart));
  await rig.ended(await rig.say("power-cycle", { machine }));
  await rig.clock.sleep(61 * minutes);
  expect([await rig.ended(await alert("firing")), boots(box)]).toEqual(["ok", 3]);
});

test("a cancellation during a freeze leaves the cordon, and reports it", async () => {
  const { box, rig } = await start(own(bootCold, acting));
  box.pods = [protectedPod];
  const run = await report(rig);
  await rig.clock.sleep(minutes);
  await rig.say("freeze-requested", { reason: "audit" });
  await rig.say("run-cancel-requested", { run });
  await rig.ended(run);
  const { left, quarantine } = await rig.runtime.ledger.of(machine);
  expect([box.node.unschedulable, left?.run, quarantine]).toEqual([true, run, undefined]);
});

test("with trust ask, one approval repeats a restart", async () => {
  const { box, rig } = await start(own(bootCold, acting), { trust: "ask" });
  for (let sent = 0; sent < 2; sent++) {
    const run = await report(rig);
    await rig.answer(run, true);
    expect(await rig.ended(run)).toBe("ok");
  }
  expect(boots(box)).toBe(3);
});

test.for([
  ["a limit", { limit: { perMachine: ["5/1h"] } }, "stuck", () => ({ machine })],
  ["a schedule", { on: lo.defineSchedule("tick", "* * * * *") }, "tick", () => ({ at: "2026-01-01T00:00:00Z" })],
])("a function with %s repeats its restart without approval", async ([, options, type, data]) => {
  const { box, rig } = await start(own(restart, options));
  for (let sent = 0; sent < 2; sent++) await rig.ended(await rig.say(type, data()));
  expect(boots(box)).toBe(3);
});

test("testRun asks before it repeats a restart, as a site does", async () => {
  const time = createFakeTime({ turns: 0 });
  const world = createFakeWorld(time.clock(), { machines: [machine] });
  const options = { data: { machine }, ports: { ...world.ports }, time };
  const { store } = await testRun(own(restart), options);
  const { reason } = await testRun(own(restart), { ...options, store });
  expect([boots(world.machine(machine)), reason]).toEqual([2, expect.stringContaining("stuck has not been reported for 30")]);
});

describe("wherever the instance crashes", () => {
  const scenario = (meanwhile, pods = [protectedPod]) => ({
    world(clock) {
      const world = createFakeWorld(clock, { machines: [machine] });
      world.machine(machine).pods = pods;
      return world;
    },
    ports: ({ ports }) => ({ ...ports }),
    data: { machine },
    meanwhile,
  });
  const send = (worker, type, data, more = {}) => worker.accept({ type, data, origin: "operator", source: "test", actor: "sam", ...more });

  test("a cancellation removes the cordon", async () => {
    const cancel = (worker, run, clock) => clock.sleep(3 * minutes).then(() => send(worker, "run-cancel-requested", { run }));
    await crashEverywhere(own(bootCold, acting), scenario(cancel), ({ status, world }) => {
      const { did, node } = world.machine(machine);
      expect([status, did.off, node.unschedulable]).toEqual(["cancelled", 0, false]);
    });
  });

  test("a resolved alert removes the cordon, and a repeated event restarts nothing", async () => {
    // The tested run only keeps the history going while the others work.
    const waiting = lo.defineFunction({ id: "wait", on: lo.defineMachineEvent("wait") }, ({ step }) => step.sleep("wait", "20m"));
    const slow = async ({ event, ports, step }) => {
      await lo.cordon(machine, step, ports);
      if (event.lssince) await step.sleep("think", "4m");
      await step.act("power off", lo.forceOff(machine, ports));
      await step.act("power on", lo.powerOn(machine, ports));
      await lo.uncordon(machine, step, ports);
    };
    async function meanwhile({ runtime: { bus } }, _, clock) {
      const publish = (id, provenance = {}) => bus.publish(stuck, { machine }, { id, source: "test", provenance });
      await publish("alert", { lssince: new Date(clock.now()).toISOString() });
      await clock.sleep(3 * minutes);
      await bus.publish(lo.alertEnded, { event: "alert" }, { id: "alert", source: "test" });
      for (const id of ["first", "second"]) await clock.sleep(5 * minutes).then(() => publish(id));
    }
    const others = [{ ...own(slow, acting), isTested: true }];
    const at = ({ index }) => index % 3 === 0;
    await crashEverywhere(
      waiting,
      { ...scenario(meanwhile, []), others },
      ({ world }) => {
        const { did, node } = world.machine(machine);
        expect(did.off).toBeLessThanOrEqual(1);
        expect(did.uncordon).toBeGreaterThanOrEqual(1);
        expect(node.unschedulable && did.on === 1).toBe(false);
      },
      { at },
    );
  });
});
