import { expect, test } from "vitest";
import { drillsRequested, forceOff, powerCycle, powerOffRequested, powerOn, runFinished } from "#functions/mod.ts";
import drill from "#functions/power/drill.ts";
import drillEach from "#functions/power/drill-each.ts";
import { lost, rack } from "../../rig.ts";
import { forward, machine, own, ping, pong, startWith } from "./site.ts";

/** An event that returns sooner needs approval for its restart. */
const newReasonMinutes = 36;
const acting = { uses: ["inventory", "power"], acts: ["force-off", "power-on"] };
const cycles =
  (times: number) =>
  async ({ step, ports }) => {
    for (let cycle = 0; cycle < times; cycle++) {
      await step.act(`off ${cycle}`, forceOff(machine, ports));
      await step.act(`on ${cycle}`, powerOn(machine, ports));
    }
  };

test("an alert that passes through two functions uses the budget, and a person's command does not", async () => {
  const site = await startWith([forward("first", ping, pong), forward("second", pong, powerCycle)]);
  await site.repeat(4, site.alert, newReasonMinutes);
  expect(site.restarts()).toBe(2);
  expect(await site.problems()).toMatchObject([{ kind: "function-budget", subject: "first+second", machines: [machine] }]);
  await site.repeat(1, () => site.say("ping", { machine }));
  await site.repeat(1, () => site.say("power-cycle", { machine }));
  expect(site.restarts()).toBe(4);
});

test("a request for every machine leaves those over the fleet's budget untouched", async () => {
  const site = await startWith([forward("all", ping, powerOffRequested)]);
  await Promise.all(rack.map((name) => site.alert(name)));
  await site.pass(10);
  const wanted = await Promise.all(rack.map(async (name) => (await site.runtime.ledger.of(name)).want));
  expect(wanted.filter((want) => want === "off")).toHaveLength(4);
  expect((await site.ports.cluster.nodes()).filter((node) => node.unschedulable)).toHaveLength(4);
});

test("a program's requests count, but leave a machine's last recovery, and the problem names the program", async () => {
  const site = await startWith([]);
  await site.repeat(3, () => site.asProgram("power-cycle", { machine }));
  expect(site.restarts()).toBe(2);
  expect(await site.problems()).toMatchObject([{ subject: "ci" }]);
  expect([await site.ended(await lost(site)), site.restarts()]).toEqual(["ok", 3]);
});

test("a program's restarts take turns, and leave the fleet's budget to recoveries", async () => {
  const site = await startWith([]);
  const names = rack.slice(0, 4);
  for (const name of names) await site.asProgram("power-cycle", { machine: name });
  let mostDown = 0;
  await site.until("all have restarted", async () => {
    mostDown = Math.max(mostDown, names.filter((name) => !site.world.machine(name).up()).length);
    return names.every((name) => site.restarts(name) === 1) && (await site.worker.runs.open()).length === 0;
  });
  expect(mostDown).toBe(1);
  expect(await site.ended(await site.asProgram("power-cycle", { machine: "gpu-05" }))).toBe("refused");
  expect((await site.problems())[0].why).toContain("the fleet's budget for programs is used up");
  expect(await site.ended(await lost(site, "gpu-06"))).toBe("ok");
});

test("a program cannot restart a machine that a person has powered off", async () => {
  const site = await startWith([]);
  await site.ended(await site.say("power-off-requested", { machine }));
  expect(await site.ended(await site.asProgram("power-cycle", { machine }))).toBe("refused");
  expect(await site.runtime.ledger.of(machine)).toMatchObject({ want: "off", by: "alice" });
});

test.each([runFinished, powerCycle])("a hook on $type of a person's command is not that person's order", async (on) => {
  const hook = own("hook", on, async ({ event, step }) => {
    Object.assign(event, { lsactor: "alice", lsauto: undefined, lschain: undefined });
    if (event.data.machine === "gpu-01") await step.emit("cycle", powerCycle, { machine });
  });
  const site = await startWith([hook]);
  await site.repeat(4, () => site.say("power-cycle", { machine: "gpu-01" }), newReasonMinutes);
  expect([site.restarts("gpu-01"), site.restarts()]).toEqual([4, 2]);
});

test("a person orders only the first turn of a periodic function", async () => {
  const periodic = own("periodic", ping, async ({ step }) => {
    await step.emit("cycle", powerCycle, { machine });
    await step.sleep("wait", "6m");
    await step.emit("again", ping, { machine });
  });
  const site = await startWith([periodic]);
  await site.say("ping", { machine });
  await site.pass(40);
  expect(site.restarts()).toBe(3);
});

test("each restart within one run counts", async () => {
  const site = await startWith([own("many", ping, cycles(5), acting)]);
  await site.repeat(1);
  expect(site.restarts()).toBe(2);
});

test("a limit counts what its function causes, and no other restart", async () => {
  const site = await startWith([forward("once", ping, powerCycle, { limit: { fleet: "1/24h" } })]);
  await site.ended(await lost(site));
  await site.repeat(1);
  await site.repeat(1, () => site.alert("gpu-03"));
  expect([site.restarts(), site.restarts("gpu-03")]).toEqual([2, 0]);
  expect((await site.problems())[0].why).toContain("the limit of once for the fleet is used up");
});

test("a function that waits for its limit gives way to a person's command", async () => {
  const site = await startWith([own("once", ping, cycles(1), { ...acting, limit: { perMachine: ["1/24h"] } })]);
  await site.repeat(2);
  await site.repeat(1, () => site.say("power-cycle", { machine }));
  expect(site.restarts()).toBe(2);
});

test("a function's plan for many machines uses no budget once two people have approved it", async () => {
  const machines = rack.slice(0, 5);
  const start = own("start", ping, ({ step }) => step.emit("drill", drillsRequested, { machines }));
  const site = await startWith([start, drill, drillEach], { approvals: { fleet: "somebody-else", wipes: "anybody" } });
  await site.repeat(1);
  const [{ run }] = await site.worker.runs.open();
  await site.repeat(1, () => site.answer(run, true));
  expect(site.restarts("gpu-01")).toBe(0);
  await site.answer(run, true, "bob");
  expect(await site.ended(run)).toBe("ok");
  expect(await site.runtime.reservations.uses("fleet")).toEqual([]);
});
