import { describe, expect, test } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import { cordon, defineCommand, defineFunction, defineMachineEvent, type FunctionSpec, planEvent, uncordon, z } from "#functions/mod.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { lastOf, type Rig, rack, startRig, untouched } from "../rig.ts";
import { scaleOf } from "../scaling/site.ts";

const machine = "gpu-02";
const stuck = defineMachineEvent("stuck");
const budget = { perMachine: ["1/24h"] };
const base = { id: "own", apiVersion: 2, on: stuck, timeout: "30s" } as const;
const claiming = { acts: ["cordon"], uses: ["inventory", "cluster"] } as const;

const restarting = (options: object, declared: object = {}) =>
  defineFunction({ ...base, ...declared }, async ({ event, step }) => void (await step.restart("restart", event.data.machine, options)));
const start = async (own: FunctionSpec, box: object = {}) =>
  startRig({
    machines: rack.map((name) => ({ name, ...box })),
    functions: [...(await loadFunctions(undefined)), own],
    budget,
  });
const alert = (rig: Rig, name = machine) => rig.say("stuck", { machine: name }, { origin: "external" });
const boots = ({ world }: Pick<Rig, "world">) => Number(world.machine(machine).bootID().split("-").at(-1));
async function childOf(rig: Rig): Promise<string> {
  const find = async () => (await rig.runsOf(machine)).findLast((run) => run.function !== "own")?.run;
  await rig.until("the restart has a run", find);
  return (await find()) ?? "";
}

describe.each(["power-cycle", "reboot"])("step.restart by %s", (how) => {
  test("drains, restarts and uncordons, for longer than the caller's timeout", async () => {
    const rig = await start(restarting({ how }));
    const box = rig.world.machine(machine);
    box.pods = [{ name: "web-1", owner: "ReplicaSet/web" }];
    expect(await rig.ended(await alert(rig))).toBe("ok");
    expect([boots(rig), box.did.on, box.pods, box.node.unschedulable]).toEqual([2, how === "reboot" ? 0 : 1, [], false]);
  });

  test("counts against the budget even if a person's token sends the alert", async () => {
    const rig = await start(restarting({ how }));
    expect(await rig.ended(await rig.say("stuck", { machine }))).toBe("ok");
    const second = await rig.say("stuck", { machine });
    expect(await rig.ended(second)).toBe("refused");
    const mentions = (await rig.lines(second)).filter((line) => line.includes("budget is used up"));
    expect(mentions).toEqual([expect.stringMatching(/^finished refused: the request to cordon gpu-02 was refused by budget/)]);
    expect([boots(rig), await rig.worker.runs.open()]).toEqual([2, []]);
  });

  test("counts against the caller's limit", async () => {
    const rig = await start(restarting({ how }, { limit: { fleet: "1/24h" } }));
    expect([await rig.ended(await alert(rig, "gpu-01")), await rig.ended(await alert(rig)), boots(rig)]).toEqual(["ok", "refused", 1]);
  });

  test("is cancelled if a freeze outlasts its option within", async () => {
    const rig = await start(restarting({ how, within: "10m" }));
    await rig.say("freeze-requested", { reason: "audit" });
    const run = await alert(rig);
    expect([await rig.ended(run), await lastOf(rig, run)]).toEqual(["refused", expect.stringMatching(/within 10m: .*frozen/)]);
    expect([boots(rig), await rig.worker.runs.open()]).toEqual([1, []]);
  });

  test("restarts once for two alerts at the same time", async () => {
    const rig = await start(restarting({ how }));
    for (const run of [await alert(rig), await alert(rig)]) expect(await rig.ended(run)).toBe("ok");
    expect(boots(rig)).toBe(2);
  });

  test.for([{ trust: "observe" }, { off: true }])("leaves a machine with %j alone", async (box) => {
    const rig = await start(restarting({ how }), box);
    expect(await rig.ended(await alert(rig))).toBe("refused");
    expect(rig.world.machine(machine).did).toEqual(untouched);
    expect((await rig.runtime.ledger.of(machine)).want).toBeUndefined();
  });

  test.for(["delete", "keep"])("leaves a sleeping machine asleep, with node: %s", async (node) => {
    const rig = await start(restarting({ how }));
    Object.assign(rig.world.policy, { scale: scaleOf({ node }) });
    await rig.ports.scheduling.watch(() => undefined);
    expect(await rig.ended(await rig.say("sleep-requested", { machine }))).toBe("ok");
    const box = rig.world.machine(machine);
    const before = { ...box.did };
    const run = await alert(rig);
    expect([await rig.ended(run), await lastOf(rig, run)]).toEqual(["refused", expect.stringContaining(`${machine} is off`)]);
    const { asleep, quarantine, want } = await rig.runtime.ledger.of(machine);
    expect([box.did, want, asleep, quarantine]).toEqual([before, "off", true, undefined]);
    expect(await rig.ended(await rig.say("wake-requested", { machine }))).toBe("ok");
    expect(box.node.unschedulable).toBe(false);
  });

  test("fails if the machine does not return", async () => {
    const rig = await start(restarting({ how }));
    rig.world.machine(machine).host.neverBoots = true;
    const run = await alert(rig);
    expect(await rig.ended(run)).toBe("failed");
    expect(await lastOf(rig, run)).toContain(`lightsout show ${await childOf(rig)}`);
  });

  test("restarts once wherever the instance crashes, although the caller claims the machine", async () => {
    const scenario = {
      world: (clock) => createFakeWorld(clock, { machines: [machine] }),
      ports: ({ ports }) => ({ ...ports }),
      data: { machine },
      // A shutdown that was never sent cannot be told from one that hangs, so the runbook asks.
      async meanwhile(worker, _, clock) {
        await clock.sleep(15 * 60_000);
        for (const { run, status, step } of await worker.runs.open()) {
          const data = { run, step, word: "did-not-happen" };
          if (status === "parked")
            await worker.accept({ type: "run-resume-requested", data, origin: "operator", source: "test", actor: "sam" });
        }
      },
    };
    const histories = await crashEverywhere(restarting({ how }, claiming), scenario, ({ status, world }) => {
      expect([status, boots({ world }), world.machine(machine).node.unschedulable, world.violations()]).toEqual(["ok", 2, false, []]);
    });
    expect(histories.length).toBeGreaterThan(20);
  });
});

test("a reboot needs no BMC", async () => {
  const rig = await start(restarting({ how: "reboot" }), { withoutBmc: true });
  const run = await alert(rig);
  expect([await rig.ended(run), await lastOf(rig, run), boots(rig)]).toEqual(["ok", "finished ok", 2]);
});

test("two callers that claim each other's machine both finish, and can act afterwards", async () => {
  const own = defineFunction({ ...base, ...claiming }, async ({ event, ports, step }) => {
    await step.restart("restart", event.data.machine === machine ? "gpu-01" : machine);
    await cordon(event.data.machine, step, ports);
    await uncordon(event.data.machine, step, ports);
  });
  const rig = await start(own);
  for (const run of await Promise.all([machine, "gpu-01"].map((name) => rig.say("stuck", { machine: name }))))
    expect(await rig.ended(run)).toBe("ok");
  expect(boots(rig)).toBe(2);
});

test("a caller that has acted fails at once", async () => {
  const own = defineFunction({ ...base, ...claiming }, async ({ ports, step }) => {
    await cordon(machine, step, ports);
    await step.restart("restart", machine);
  });
  const rig = await start(own);
  const run = await alert(rig);
  expect([await rig.ended(run), await lastOf(rig, run)]).toEqual(["failed", expect.stringContaining("before your own actions")]);
});

test("with trust ask, an operator's command restarts, and a viewer's needs approval", async () => {
  for (const role of ["operator", "viewer"] as const) {
    const on = defineCommand("kick", { role, description: "Restart", args: { machine: z.string() } });
    const rig = await start(restarting({}, { on }), { trust: "ask" });
    const run = await rig.say("chat-kick", { machine });
    if (role === "viewer") await rig.answer(await childOf(rig), false);
    expect([await rig.ended(run), boots(rig)]).toEqual(role === "viewer" ? ["denied", 1] : ["ok", 2]);
    await rig.stop();
  }
});

test("cancelling the caller cancels a restart that waits", async () => {
  const rig = await start(restarting({}), { trust: "ask" });
  const run = await alert(rig);
  const child = await childOf(rig);
  await rig.say("run-cancel-requested", { run });
  expect([await rig.ended(run), await rig.ended(child)]).toEqual(["cancelled", "cancelled"]);
  expect(await lastOf(rig, child)).toContain(`by run ${run}: the parent run was cancelled`);
});

test("a restart that has begun outlasts its option within", async () => {
  const rig = await start(restarting({ within: "10s" }));
  expect(await rig.ended(await alert(rig))).toBe("ok");
});

test.for([{ how: "kexec" }, { within: 5 }, { hard: true }])("the options %j are refused by name", async (options) => {
  const rig = await start(restarting(options));
  const run = await alert(rig);
  expect([await rig.ended(run), await lastOf(rig, run)]).toEqual(["failed", expect.stringContaining(Object.keys(options).join())]);
});

test("a plan has the runbook's steps and the guards' objections", async () => {
  const rig = await start(restarting({}), { trust: "ask" });
  const [plan] = await planEvent(rig.runtime, { type: "stuck", data: { machine }, origin: "operator", actor: "sam", source: "test" });
  expect(plan?.steps.map(({ step }) => step)).toContain("restart: power on");
  expect(plan?.stops).toContain("trust says ask");
  expect(rig.world.machine(machine).did).toEqual(untouched);
});

test("a handler that catches a refused restart continues, wherever the instance crashes", async () => {
  const own = defineFunction(base, async ({ step }) => {
    const why = await step.restart("restart", machine).catch((error) => error.message);
    return await step.run("report", () => why);
  });
  const scenario = {
    world: (clock) => createFakeWorld(clock, { machines: [{ name: machine, off: true }] }),
    ports: ({ ports }) => ({ ...ports }),
    data: { machine },
  };
  await crashEverywhere(own, scenario, ({ reason, status }) => expect([status, reason]).toEqual(["ok", expect.stringContaining("is off")]));
});
