// Repeated and simultaneous events for a site's own functions.
import { describe, expect, test } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import * as lo from "#functions/mod.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { assemble } from "../assemble.ts";
import { lastOf, lost, type Rig, rack, shows, startRig, untouched } from "../rig.ts";

const machine = "gpu-02";
const minutes = 60_000;
const stuck = lo.defineMachineEvent("stuck");
const builtin = await loadFunctions(undefined);
const acting = { uses: ["inventory", "power", "cluster", "talos"], acts: ["cordon", "force-off", "power-on"], aim: "on" };

const own = (handler, options = {}) => lo.defineFunction({ id: "own", apiVersion: 2, on: stuck, timeout: "1d", ...options }, handler);
async function bootCold({ event: { data }, ports, step }) {
  const bootId = await step.read("note its boot id", async () => (await ports.cluster.node(data.machine))?.bootID ?? null);
  await lo.takeOutOfService(data.machine, step, ports, false);
  await step.act("power off", lo.forceOff(data.machine, ports));
  await step.sleep("let it discharge", "1m");
  await step.act("power on", lo.powerOn(data.machine, ports));
  await lo.proveReturned(data.machine, step, ports, bootId);
  await lo.uncordon(data.machine, step, ports);
}
/** Neither cordons nor waits for the boot. */
async function flip({ event: { data }, ports, step }) {
  await step.act("power off", lo.forceOff(data.machine, ports));
  await step.act("power on", lo.powerOn(data.machine, ports));
}
const restart = ({ event, step }) => step.restart("restart", event.data.machine).then(() => undefined);
const emit =
  (type, more = {}) =>
  ({ event, step }) =>
    step.emit("request", type, { machine: event.data.machine, ...more });
const delayed = (handler) => async (context) => {
  await context.step.sleep("think", "10m");
  await handler(context);
};
const ways = [
  ["its own acts", bootCold, acting],
  ["acts without a cordon", flip, acting],
  ["step.restart", restart, {}],
  ["an emitted power cycle", emit(lo.powerCycle), {}],
  ["an emitted reboot", emit(lo.machineRebootRequested), {}],
] as const;

async function start(functions, options = {}) {
  const budget = { perMachine: ["9/6h"], fleet: "9/24h" };
  return await startRig({ machines: rack, functions: [...builtin, ...[functions].flat()], budget, ...options });
}
const alert = (rig: Rig, name = machine, type = "stuck") => rig.say(type, { machine: name }, { origin: "external" });
const boots = ({ world }: Pick<Rig, "world">, name = machine) => Number(world.machine(name).bootID().split("-").at(-1));
const settled = (rig: Rig) =>
  rig.clock.sleep(1000).then(() => rig.until("all runs end", async () => (await rig.worker.runs.open()).length === 0));
async function mostDown(rig: Rig): Promise<number> {
  let most = 0;
  for (let look = 0; look < 240; look++) {
    await rig.clock.sleep(5000);
    most = Math.max(most, rig.world.machines().filter((box) => !box.isReady() || box.node.unschedulable).length);
  }
  return most;
}

describe.each(ways)("a restart by %s", (_, handler, options) => {
  test("happens once for three events, and again for a later one", async () => {
    const rig = await start(own(handler, options));
    for (let sent = 0; sent < 3; sent++) await alert(rig);
    await rig.clock.sleep(10 * minutes);
    expect([boots(rig), await rig.worker.runs.open()]).toEqual([2, []]);
    const needless = (await rig.runsOf(machine)).filter(({ outcome }) => outcome?.code === "needless");
    const reason = expect.stringMatching(/^ok: no restart was needed, because run \w+ has already restarted gpu-02$/);
    expect(needless).toMatchObject([{ reason }, { reason }]);
    await rig.clock.sleep(30 * minutes);
    await alert(rig);
    await rig.clock.sleep(10 * minutes);
    expect(boots(rig)).toBe(3);
  });

  test.for(["a person", "the machine"])("is needless if %s restarts it while the function waits", async (who) => {
    const rig = await start(own(delayed(handler), options));
    const box = rig.world.machine(machine);
    if (who === "a person") await rig.say("power-cycle", { machine });
    await alert(rig);
    await rig.clock.sleep(minutes);
    if (who === "the machine") box.panic(10_000, "firmware");
    await settled(rig);
    expect([boots(rig), box.did.cordon]).toEqual([2, who === "a person" ? 1 : 0]);
  });

  test("takes turns with those of other machines", async () => {
    const rig = await start(own(handler, options));
    const names = rack.slice(0, 3);
    await Promise.all(names.map((name) => rig.say("stuck", { machine: name })));
    expect(await mostDown(rig)).toBe(1);
    expect(names.map((name) => boots(rig, name))).toEqual([2, 2, 2]);
  });
});

test.for([10, 50, 90])("a change of instance after %i s neither repeats a restart nor hands out a second turn", async (seconds) => {
  const rig = await start(own(bootCold, acting));
  const { clock, runtime, world } = rig;
  await Promise.all([machine, machine, "gpu-01", "gpu-01"].map((name) => alert(rig, name)));
  const most = mostDown(rig);
  await clock.sleep(seconds * 1000);
  await rig.worker.stop();
  const { worker } = assemble({ store: runtime.store, clock, world, functions: runtime.specs });
  await worker.start();
  expect([await most, boots(rig), boots(rig, "gpu-01"), await worker.runs.open()]).toEqual([1, 2, 2, []]);
  await worker.stop();
});

test("a function's own restarts do not make its next one needless", async () => {
  const ladder = async (context) => {
    await context.step.restart("reboot", machine, { how: "reboot" });
    await context.step.restart("cycle", machine);
    await bootCold(context);
    await context.step.emit("once more", lo.machineRebootRequested, { machine });
  };
  const rig = await start(own(ladder, acting));
  await alert(rig);
  await settled(rig);
  await settled(rig);
  expect(boots(rig)).toBe(5);
});

test("a restart by a grandchild does not count either", async () => {
  const next = lo.defineMachineEvent("next");
  const first = async (context) => {
    await emit(next)(context);
    await delayed(restart)(context);
  };
  const rig = await start([own(first), own(restart, { id: "next", on: next })]);
  expect([await rig.ended(await alert(rig)), boots(rig)]).toEqual(["ok", 3]);
});

test("a person's command and an emitted upgrade are not fulfilled by a restart", async () => {
  const on = lo.defineCommand("boot", { role: "operator", description: "Boot", args: { machine: lo.z.string() } });
  const upgrading = own(delayed(emit(lo.upgradeRequested, { version: "v1.14.0" })));
  const rig = await start([own(bootCold, { ...acting, id: "command", on }), upgrading]);
  await Promise.all([alert(rig), rig.say("chat-boot", { machine }), rig.say("chat-boot", { machine })]);
  await rig.clock.sleep(9 * minutes);
  expect(boots(rig)).toBe(3);
  await rig.clock.sleep(20 * minutes);
  expect((await rig.runsOf(machine)).findLast((run) => run.function === "upgrade")).toMatchObject({
    reason: expect.not.stringContaining("no restart"),
  });
});

describe("turns", () => {
  const other = lo.defineMachineEvent("too-hot");
  /** Keeps gpu-01 off for an hour. */
  const slow = own(async ({ event: { data }, ports, step }) => {
    await step.act("power off", lo.forceOff(data.machine, ports));
    await step.sleep("stay off", "1h");
    await step.act("power on", lo.powerOn(data.machine, ports));
  }, acting);
  async function queued() {
    const rig = await start([slow, own(emit(lo.powerOffRequested), { id: "too-hot", on: other })]);
    await alert(rig, "gpu-01");
    await rig.clock.sleep(minutes);
    const run = await alert(rig);
    await shows(rig, run, "is restarting gpu-01, and upgrade.maxUnavailable is 1");
    return { rig, run };
  }

  test.for([2, { percent: 20 }])("allow maxUnavailable %j at once", async (maxUnavailable) => {
    const rig = await start(own(restart));
    Object.assign(rig.world.policy.upgrade, { maxUnavailable });
    await Promise.all(rack.slice(0, 5).map((name) => alert(rig, name)));
    expect(await mostDown(rig)).toBe(2);
  });

  test.for([machine, "gpu-03"])("do not delay the recovery of %s", async (name) => {
    const { rig } = await queued();
    rig.world.machine(name).hang();
    await rig.clock.sleep(minutes);
    await rig.runtime.incidents.open(name, "seen to go", rig.clock.now());
    await rig.until("it is back", () => boots(rig, name) === 2 && rig.world.machine(name).isReady(), 15 * minutes);
  });

  test.for([machine, "gpu-03"])("do not delay a function's power-off of %s", async (name) => {
    const { rig } = await queued();
    await alert(rig, name, "too-hot");
    await rig.until("it is off", () => rig.world.machine(name).did.off === 1, 5 * minutes);
  });

  test("do not delay a person's power cycle", async () => {
    const { rig, run } = await queued();
    await rig.say("power-cycle", { machine });
    await rig.until("it has restarted", () => boots(rig) === 2, 5 * minutes);
    expect(await rig.ended(run)).toBe("superseded");
  });

  test("pass on when the run ahead is cancelled", async () => {
    const { rig, run } = await queued();
    await rig.say("run-cancel-requested", { run: (await rig.summary(run))?.behind });
    await rig.until("it is off", () => rig.world.machine(machine).did.off === 1, 2 * minutes);
  });

  test("are not held by a run that waits for approval, nor by a machine that is down", async () => {
    const asking = async (context) => {
      if (context.event.data.machine === "gpu-01") {
        await lo.cordon("gpu-01", context.step, context.ports);
        await context.step.approve("go on", { ask: "Go on?", plan: {}, within: "1d" });
      }
      await bootCold(context);
    };
    const rig = await start(own(asking, acting));
    rig.world.machine("gpu-03").hang();
    await alert(rig, "gpu-01");
    await rig.clock.sleep(2 * minutes);
    await alert(rig);
    await rig.until("it has restarted", () => boots(rig) === 2, 5 * minutes);
  });
});

describe("budgets", () => {
  test.for([1, 2])("a function gets all %i restarts of a machine, and one recovery is left", async (count) => {
    const rig = await start(own(restart), { budget: { perMachine: [`${count}/24h`] } });
    for (let sent = 0; sent < count; sent++) {
      await rig.clock.sleep(30 * minutes);
      expect(await rig.ended(await alert(rig))).toBe("ok");
    }
    expect(await rig.ended(await alert(rig))).toBe("refused");
    const run = await lost(rig);
    await rig.until("it is recovered", async () => (await lastOf(rig, run)) === "finished ok");
    await shows(rig, await lost(rig), "gpu-02's budget is used up");
  });

  test("functions and recoveries do not share the fleet's budget", async () => {
    const rig = await start(own(restart), { budget: { fleet: "1/24h" } });
    expect(await rig.ended(await alert(rig, "gpu-01"))).toBe("ok");
    const refused = await alert(rig, "gpu-03");
    await shows(rig, refused, "the fleet's budget for your functions is used up (1/24h");
    const run = await lost(rig);
    await rig.until("it is recovered", async () => (await lastOf(rig, run)) === "finished ok");
  });

  test("uses that 0.5.0 has stored still count", async () => {
    const rig = await start(own(restart), { budget: { perMachine: ["1/24h"] } });
    await rig.runtime.reservations.reserve(`machine/${machine}`, "old", rig.clock.now(), () => true);
    expect(await rig.ended(await alert(rig))).toBe("refused");
    await shows(rig, await lost(rig), "gpu-02's budget is used up (1/24h, by runs old)");
  });

  test("a function's battery-off uses the budget, and takes no machine from a person's run", async () => {
    const rig = await start(own(emit(lo.batteryOffRequested, { reason: "too hot" })), { budget: {} });
    const cycle = await rig.say("power-cycle", { machine });
    await Promise.all(rack.map((name) => alert(rig, name)));
    await rig.clock.sleep(15 * minutes);
    expect([await rig.ended(cycle), rig.world.machines().filter((box) => !box.up()).length]).toEqual(["ok", 4]);
  });

  test("a function's battery-off gives way to that of the UPS", async () => {
    const rig = await start(own(emit(lo.batteryOffRequested, { reason: "too hot" })), { machines: [{ name: machine, trust: "ask" }] });
    await alert(rig);
    await rig.clock.sleep(minutes);
    const [asking] = await rig.worker.runs.open();
    await rig.runtime.bus.publish(lo.batteryOffRequested, { machine, reason: "on battery" }, { id: "ups", source: "lightsout/test/ups" });
    expect([asking?.status, await rig.ended(asking?.run ?? "")]).toEqual(["asking", "superseded"]);
  });

  test("a function's request for a recovery does not pass for a person's", async () => {
    const rig = await start(own(emit(lo.recoveryRequested)));
    rig.world.machine(machine).hang();
    await rig.clock.sleep(minutes);
    await alert(rig);
    await rig.clock.sleep(10 * minutes);
    expect(await rig.worker.runs.open()).toMatchObject([{ function: "recover", guard: "lost" }]);
    expect(rig.world.machine(machine).did).toEqual(untouched);
  });
});

describe("skipIfRunning", () => {
  const ticket = (options = {}) => own(({ step }) => step.sleep("wait", "10m"), { skipIfRunning: true, ...options });
  const reasons = async (rig: Rig) =>
    (await Array.fromAsync(rig.worker.runs.newest())).map(({ reason }) => reason.split(",")[0]).toSorted();

  test("skips events for the same key on every instance, and names the open run", async () => {
    const rig = await start(ticket());
    const { clock, runtime, world } = rig;
    const { worker } = assemble({ store: runtime.store, clock, world, functions: runtime.specs });
    await worker.start();
    await Promise.all([machine, machine, machine, "gpu-01"].map((name) => alert(rig, name)));
    await clock.sleep(minutes);
    await worker.stop();
    const [open] = await rig.worker.runs.open(machine);
    const late = await alert(rig);
    await rig.ended(late);
    expect((await rig.summary(late))?.outcome).toMatchObject({
      code: "needless",
      detail: `skipped, because run ${open?.run} of own for gpu-02 had not finished`,
    });
    await settled(rig);
    await rig.ended(await alert(rig));
    expect(await reasons(rig)).toEqual(["ok", "ok", "ok", "ok: skipped", "ok: skipped", "ok: skipped"]);
    expect(await runtime.store.kv.list("reservations")).toEqual([]);
  });

  test("skips a tick while the last one runs", async () => {
    const rig = await start(ticket({ on: lo.defineSchedule("tick", "* * * * *") }));
    for (const at of ["2026-01-01T00:00:00Z", "2026-01-01T00:01:00Z"]) await rig.say("tick", { at });
    await settled(rig);
    expect(await reasons(rig)).toEqual(["ok", "ok: skipped"]);
  });

  test("lets a function continue its work by an event", async () => {
    const again = async ({ event, step }) => {
      const reason = `${event.data.reason ?? ""}+`;
      if (reason.length < 4) await step.emit("again", stuck, { machine, reason });
      await step.sleep("wait", "1m");
    };
    const rig = await start(own(again, { skipIfRunning: true }));
    await alert(rig);
    await settled(rig);
    expect(await reasons(rig)).toEqual(["ok", "ok", "ok", "ok"]);
  });

  test("never skips the open run itself, wherever the instance crashes", async () => {
    const scenario = { world: (clock) => createFakeWorld(clock, { machines: [machine] }), ports: () => ({}), data: { machine } };
    const done = own(({ step }) => step.run("work", () => "done"), { skipIfRunning: true });
    const histories = await crashEverywhere(done, scenario, ({ reason, status }) => expect([status, reason]).toEqual(["ok", "done"]));
    expect(histories.length).toBeGreaterThan(3);
  });

  test("must be a boolean", () => {
    expect(() => ticket({ skipIfRunning: "no" })).toThrow('skipIfRunning of own is "no", not true or false');
  });
});
