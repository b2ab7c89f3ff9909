import { expect, test } from "vitest";
import { layOut } from "#adapters/cli/layout.ts";
import { newsLines, rolloutLines } from "#adapters/cli/rollout.ts";
import { planEvent } from "#events";
import { createRollouts } from "#functions/operator/rollouts.ts";
import { sentenceOf } from "#functions/operator/story.ts";
import { traitsById } from "#functions/shared/rules/traits.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { startSite } from "../repair/diagnosis/site.ts";
import { startRig } from "../rig.ts";

const data = { version: "v1.14.0" };

async function start() {
  const machines = ["w-1", "w-2", "w-3", "w-4", "w-5", "held", { name: "new", talos: "v1.14.0" }];
  const rig = await startRig({
    machines,
    functions: [rollout, upgrade],
    policy: { upgrade: { soak: "10m", within: "20m", maxUnavailable: 2 } },
  });
  await rig.say("hold-requested", { scope: "machine", name: "held", reason: "new fans" });
  const rollouts = createRollouts({ runtime: rig.runtime, runs: rig.worker.runs, ports: rig.ports });
  const table = async (run: string) => rollouts.rollout(await rig.summary(run));
  const states = async (run: string) =>
    (await table(run))?.rows
      .slice(0, 5)
      .map(({ state }) => state)
      .join(" ");
  return { rig, rollouts, table, states };
}

test("the plan is a table, the same before the order and in its question", async () => {
  const { rig, rollouts, table } = await start();
  const [plan] = await planEvent(rig.runtime, { type: "rollout-requested", data, origin: "operator", source: "test", actor: "alice" });
  const planned = rollouts.planned(plan);
  expect(layOut(rolloutLines(planned), { columns: 120, now: 0 }).slice(1, -1)).toEqual([
    "w-1      v1.13.9  v1.14.0  planned     canary",
    ...[2, 3, 4, 5].map((at) => `w-${at}      v1.13.9  v1.14.0  planned`),
    "held                       left alone  held by alice (machine held): new fans",
    "new      v1.14.0  v1.14.0  up to date",
    "",
  ]);
  expect(planned.says).toMatch(/^5 machines, up to 2 workers at a time \(maxUnavailable\), about/);
  const run = await rig.say("rollout-requested", data);
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  expect(await table(run)).toEqual(planned);
  expect((await rollouts.queued()).size).toBe(0);
});

test("the table follows each machine, and the time left is close once the canary is done", async () => {
  const { rig, rollouts, states, table } = await start();
  const run = await rig.say("rollout-requested", data);
  await rig.answer(run, true);
  await rig.until("the canary soaks", async () => (await states(run)) === "soaking queued queued queued queued");
  const [soaking, at] = [await table(run), rig.clock.now()];
  expect([...(await rollouts.queued())]).toEqual([2, 3, 4, 5].map((n) => [`w-${n}`, { run, of: "upgrade", to: "v1.14.0" }]));
  await rig.until("two are under way", async () => (await states(run)) === "done under-way under-way queued queued");
  expect(newsLines(soaking, await table(run))[0]).toMatch(/^w-1 done \(1 of 5 done, about \d+m left\)$/);
  await rig.ended(run);
  expect(Math.abs(rig.clock.now() - at - soaking.leftMs)).toBeLessThan(60_000);
  expect(await table(run)).toMatchObject({ done: 5, total: 5, says: "5 of 5 done" });
  expect((await rollouts.queued()).size).toBe(0);
});

test("the table says which machine failed, and which were not started", async () => {
  const { rig, states, table } = await start();
  rig.world.machine("w-2").system.faults.pullFails = "manifest unknown";
  const run = await rig.say("rollout-requested", data);
  await rig.answer(run, true);
  await rig.ended(run);
  expect(await states(run)).toBe("done failed done not-started not-started");
  const { rows, says } = await table(run);
  expect([says, rows[1].note]).toEqual(["2 of 5 done, 1 failed", expect.stringContaining("manifest unknown")]);
});

test("a cause that several machines share is shown once", async () => {
  const { rig, table } = await start();
  for (const name of ["w-2", "w-3"]) rig.world.machine(name).system.faults.pullFails = "manifest unknown";
  const run = await rig.say("rollout-requested", data);
  await rig.answer(run, true);
  const before = await table(run);
  await rig.ended(run);
  const after = await table(run);
  const outcome = sentenceOf(await rig.summary(run), traitsById(rig.runtime.specs));
  const text = layOut([...newsLines(before, after), ...rolloutLines(after, outcome), outcome], { columns: 1000, now: 0 }).join("\n");
  expect(text.match(/manifest unknown/g)).toHaveLength(1);
  expect(outcome).toMatch(/w-\d: failed: same cause as w-\d/);
  expect(layOut(rolloutLines(after), { columns: 1000, now: 0 }).join()).toContain("manifest unknown");
});

test("a machine that goes on after its rollout is cancelled is shown as its own run stands", async () => {
  const { rig, states } = await start();
  const run = await rig.say("rollout-requested", data);
  await rig.answer(run, true);
  await rig.until("the canary restarts", () => rig.world.machine("w-1").did.reboot === 1);
  await rig.say("run-cancel-requested", { run });
  await rig.ended(run);
  expect(await states(run)).toMatch(/^under-way not-started/);
  await rig.clock.sleep(1_800_000);
  expect(await states(run)).toMatch(/^done not-started/);
});

test("a sick machine is named in the plan, and goes after the healthy ones like it", async () => {
  const site = await startSite({ machines: ["g-1", "g-2", "g-3"].map((name) => ({ name, gpus: 2 })), functions: [rollout, upgrade] });
  site.box("g-1").gpus.fail({ xid: 79, curedBy: "never" });
  await site.pass(20);
  const run = await site.say("rollout-requested", data);
  await site.until("it asks", async () => (await site.summary(run))?.status === "asking");
  const summary = await site.summary(run);
  const { rows } = await createRollouts({ runtime: site.runtime, runs: site.worker.runs, ports: site.ports }).rollout(summary);
  expect(rows.map(({ machine, note }) => [machine, note])).toEqual([
    ["g-2", "canary"],
    ["g-3", undefined],
    ["g-1", expect.stringMatching(/^sick: .*GPU/)],
  ]);
  expect(summary.reason).toContain("Already unhealthy, and may stop the rollout unless held: g-1.");
});

test("a machine that is silent while it restarts shows no error", async () => {
  const { rig, table } = await start();
  const run = await rig.say("rollout-requested", { ...data, machines: ["w-1"] });
  const notes = new Set();
  await rig.until("it has ended", async () => {
    if (!rig.world.machine("w-1").up()) notes.add((await table(run))?.rows[0].note);
    return (await rig.summary(run))?.status === "finished";
  });
  expect([...notes]).toEqual(["os-reboot on w-1", "Wait for the machine to boot"]);
});
