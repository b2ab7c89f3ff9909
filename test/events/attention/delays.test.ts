import { expect, onTestFinished, test } from "vitest";
import { keepAttention } from "#events";
import { startRig } from "#test/functions/rig.ts";

const minutes = 60_000;
const problem = { kind: "cluster", severity: "normal", what: "It lasts", machines: [], commands: [], afterMs: 5 * minutes };

async function start(more = {}) {
  const { clock, runtime } = await startRig({ machines: ["a"] });
  const keep = () => keepAttention({ runtime, placeOf: () => undefined, problems: { cluster: async () => site.problems }, ...more });
  const site = {
    runtime,
    problems: [problem],
    async idsAfter(count) {
      await clock.sleep(count * minutes);
      return (await runtime.attention.all()).map(({ id }) => id).toSorted();
    },
    async reload(downMinutes = 0) {
      await stop();
      await clock.sleep(downMinutes * minutes);
      stop = keep();
    },
  };
  let stop = keep();
  onTestFinished(() => stop());
  return site;
}

test("reloads do not restart a delay", async () => {
  const site = await start();
  for (let reloads = 0; reloads < 3; reloads += 1) {
    expect(await site.idsAfter(1.6)).toEqual([]);
    await site.reload();
  }
  expect(await site.idsAfter(0.3)).toEqual(["cluster"]);
});

test.for([4, 60])("a problem of %i minutes keeps its age if its source misses it right after a reload", async (age) => {
  const site = await start();
  await site.idsAfter(age);
  site.problems = [];
  await site.reload();
  await site.idsAfter(1);
  site.problems = [problem];
  expect(await site.idsAfter(1.5)).toEqual(["cluster"]);
});

test("a delay restarts when its problem has ended, and after a long stop", async () => {
  const site = await start();
  await site.idsAfter(1);
  site.problems = [];
  await site.idsAfter(2.5);
  site.problems = [problem];
  await site.reload();
  expect(await site.idsAfter(4)).toEqual([]);
  await site.reload(60);
  expect(await site.idsAfter(4)).toEqual([]);
  expect(await site.idsAfter(1.1)).toEqual(["cluster"]);
});

test("entries of an earlier release keep their age, and end with their cause", async () => {
  const site = await start();
  await site.idsAfter(1);
  const old = { severity: "normal", what: "Old", machines: [], commands: ["lightsout doctor"], since: "2020-01-01T00:00:00.000Z" };
  await site.runtime.attention.sync(
    "cluster",
    ["cluster", "taint/a"].map((id) => ({ ...old, id })),
  );
  await site.idsAfter(2);
  expect(await site.runtime.attention.all()).toMatchObject([{ id: "cluster", kind: "cluster", since: old.since }]);
});

test("a site's own sources and its own amendments are listed beside typed problems", async () => {
  const entry = (id) => ({ id, severity: "normal", what: id, machines: [], commands: ["./fix it"] });
  const diagnose = async ({ due }) => ({ amended: new Map(due.map((one) => [one.id, { ...one, why: "heat" }])), found: [entry("fan")] });
  const site = await start({ sources: { room: async () => [entry("door")] }, own: () => [entry("mine")], diagnose });
  expect(await site.idsAfter(6)).toEqual(["cluster", "door", "fan", "mine"]);
  expect(await site.runtime.attention.all()).toContainEqual({ ...entry("door"), why: "heat", since: expect.any(String) });
});

test("brief silences of different BMCs neither add up to a problem, nor keep one listed", async () => {
  const site = await start();
  let count = 0;
  const idsAfterSilences = async (...lasting) => {
    for (let round = 0; round < 4; round += 1) {
      count += 1;
      site.problems = [{ ...problem, kind: "bmc", machines: [`m${count}`, ...lasting] }];
      await site.idsAfter(2);
    }
    return site.idsAfter(0);
  };
  expect([await idsAfterSilences(), await idsAfterSilences("dead"), await idsAfterSilences()]).toEqual([[], ["bmc"], []]);
});
