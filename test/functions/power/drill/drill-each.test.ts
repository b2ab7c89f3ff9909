import { expect, test } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { cluster, controlPlanes, endOf } from "../../clusters.ts";
import { type Rig, startRig, untouched } from "../../rig.ts";
import { inNoTime, operatorOf } from "../../scaling/operator.ts";

const pool = ["gpu-01", "gpu-02", "gpu-03"];

async function start(second: Partial<FakeMachineOptions> = {}): Promise<Rig> {
  const machines = [...pool.map((name) => ({ name, pool: "gpu", ...(name === "gpu-02" && second) })), { name: "other", pool: "rest" }];
  return startRig({ machines, functions: await loadFunctions(undefined) });
}

const order = (rig: Rig) => rig.say("drills-requested", { machines: pool });
const passed = async ({ runtime }: Rig) => (await Promise.all(pool.map((name) => runtime.settings.drill(name)))).map(Boolean);
const reasonOf = async (rig: Rig, run: string) => (await rig.summary(run))?.reason;

/** Runs the command. Time stands still until its run has an entry of the kind `until`. An open question is then approved. */
async function command(rig: Rig, how: { answers?: string[]; until?: "asked" | "decided" }, ...words: string[]) {
  const { until, ...terminal } = how;
  const { asked, run } = await inNoTime(rig, createRig({ real: operatorOf(rig), hooks: { clock: rig.clock }, ...terminal }));
  const ran = run("drill", "--pool", "gpu", ...words);
  if (until) {
    const idOf = async () => (await rig.runsOf("fleet"))[0]?.run ?? "";
    while (!(await rig.journal(await idOf())).some(({ is }) => is === until)) await rig.clock.sleep(1);
    if (until === "asked") await rig.answer(await idOf(), true);
    await rig.ended(await idOf());
  }
  return { ...(await inNoTime(rig, ran)), questions: asked };
}

test.each([
  ["a BMC", {}],
  ["a BMC and outlets", { outlets: 2 }],
  ["only a plug", { withoutBmc: true, outlets: 1 }],
])("one yes drills one machine after the other, also one with %s", async (_, second) => {
  const rig = await start(second);
  const run = await order(rig);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(await passed(rig)).toEqual([true, true, true]);
  const journals = await Promise.all(pool.map(async (name) => rig.journal((await rig.runsOf(name))[0]?.run ?? "")));
  expect(journals.flat().filter(({ is }) => is === "asked")).toEqual([]);
  const times = journals.flat().map(({ at }) => at);
  expect(times).toEqual(times.toSorted((one, other) => one - other));
  expect(rig.world.machine("other").did).toEqual(untouched);
  expect(rig.world.violations()).toEqual([]);
});

test("the first failure ends it, and a repeated order begins with the machines that have not passed", async () => {
  const rig = await start();
  rig.world.machine("gpu-02").host.neverBoots = true;
  const run = await order(rig);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("failed");
  expect(await reasonOf(rig, run)).toMatch(/gpu-02: failed: .*Passed: gpu-01\. Not started: gpu-03/);
  expect(rig.world.machine("gpu-03").did).toEqual(untouched);
  const again = await rig.say("drills-requested", { machines: ["gpu-01", "gpu-03"] });
  await rig.answer(again, false);
  const asked = (await rig.journal(again)).find(({ is }) => is === "asked");
  expect(asked).toMatchObject({ plan: { order: [{ machine: "gpu-03" }, { machine: "gpu-01" }] } });
});

test("a machine is left out if it has no BMC, or is held after the question", async () => {
  const rig = await start({ withoutBmc: true });
  const run = await order(rig);
  await rig.until("the question", async () => (await reasonOf(rig, run))?.includes("Skipped: gpu-02."));
  await rig.say("hold-requested", { scope: "machine", name: "gpu-03", reason: "fans" });
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(await passed(rig)).toEqual([true, false, false]);
});

test("the yes does not cover an outlet that the question did not name", async () => {
  const rig = await start({ outlets: 1 });
  const run = await order(rig);
  await rig.until("the question", async () => (await reasonOf(rig, run))?.includes("the outlets of gpu-02"));
  Object.assign(rig.world.machine("gpu-02").facts.mains?.[0] ?? {}, { name: "another outlet" });
  await rig.answer(run, true);
  await rig.until("its own question", async () => (await rig.runsOf("gpu-02"))[0]?.status === "asking");
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
});

test.each([
  ["y", 0, true],
  ["n", 1, false],
])("drill --pool asks once at a terminal: %s", async (answer, exit, drilled) => {
  const rig = await start();
  const ran = await command(rig, { answers: [answer], until: "decided" });
  expect(ran).toMatchObject({ exit, questions: ["Continue? [y/N] "], out: expect.stringContaining("Drill 3 machines") });
  expect(ran.out.match(/Drill 3 machines/g)).toHaveLength(1);
  expect(await passed(rig)).toEqual([drilled, drilled, drilled]);
});

test("without a terminal, drill --pool leaves its question to `approve`", async () => {
  const rig = await start();
  expect((await command(rig, {})).out).toMatch(/lightsout approve [0-9a-f]{24}/);
  expect(rig.world.machine("gpu-01").did).toEqual(untouched);
});

test.each(["--yes", "--yes --json"])("with %s it waits for an approval, and prints the command for it", async (flags) => {
  const rig = await start();
  const ran = await command(rig, { answers: [], until: "asked" }, ...flags.split(" "));
  const [{ run }] = await rig.runsOf("fleet");
  expect(ran).toMatchObject({ exit: 0, questions: [], err: expect.stringContaining(`lightsout approve ${run}`) });
  expect((await command(rig, {}, "--help")).out.replace(/\s+/g, " ")).toContain("the drill still waits for an approval");
});

test("with --yes and --json it follows the drills, and lists how each has ended", async () => {
  const rig = await start();
  rig.world.machine("gpu-02").host.neverBoots = true;
  const { exit, out } = await command(rig, { until: "asked" }, "--yes", "--json");
  const ends = [
    { machine: "gpu-01", exit: "ok", reason: "ok" },
    { machine: "gpu-02", exit: "failed" },
  ];
  expect([exit, JSON.parse(out)]).toMatchObject([1, { ends, left: ["gpu-03"] }]);
});

const withControlPlanes = async (count: number) =>
  cluster({ machines: [...controlPlanes.slice(0, count), { name: "gpu-01" }], functions: await loadFunctions(undefined) });

test.each([{}, { confirm: "cp-01" }])("one of two control planes is skipped with the advice to add a third (%o)", async (data) => {
  const rig = await withControlPlanes(2);
  const { reason, status } = await endOf(rig, await rig.say("drills-requested", { machines: ["cp-01"], ...data }));
  expect([status, reason]).toEqual(["refused", expect.stringContaining("add a third control plane")]);
  expect(reason).not.toContain("--confirm");
});

test.each([
  [1, "drill-requested", { machine: "cp-01", confirm: "cp-01" }],
  [3, "drills-requested", { machines: ["cp-01"] }],
])("with %i control planes, the suggested drill passes", async (count, type, data) => {
  const rig = await withControlPlanes(count);
  const run = await rig.say(type, data);
  await rig.answer(run, true);
  expect([await rig.ended(run), rig.world.violations()]).toEqual(["ok", []]);
});
