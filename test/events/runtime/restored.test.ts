import { expect, test } from "vitest";
import { noteRestored, runResumeRequested } from "#events";
import { createRig, type Rig } from "./rig.ts";
import { cycle, pressed } from "./toy.ts";

const rest = "the rest of its work";

/** Treats all that the store has now as a backup. */
const restore = async ({ store }: Rig) =>
  noteRestored(store, { position: await store.log.position("events"), backupAt: "2026-01-01T00:00:00.000Z" });
const say = (rig: Rig, id: string, word: string) => rig.send(runResumeRequested, { run: rig.run(cycle, id), step: rest, word });

/** Starts a worker, and returns how the run is listed an hour later. */
async function anHourLater(rig: Rig, id: string) {
  const life = await rig.spawn({ functions: [cycle] });
  await rig.clock.sleep(3_600_000);
  const summary = await life.worker.runs.get(rig.run(cycle, id));
  await life.worker.stop();
  return summary;
}

const parked = { status: "parked", step: rest, reason: expect.stringContaining("restored from a backup of 2026-01-01") };

test.for([0, 1, 2])("a run that has sent %i acts sends no more after a restore, however often workers change", async (sent) => {
  const rig = createRig();
  const id = await rig.send(pressed, { machine: "box" });
  if (sent > 0) {
    const life = await rig.spawn({ functions: [cycle] });
    await rig.until(() => rig.box.writes.length === sent);
    life.kill();
  }
  await restore(rig);
  expect([await anHourLater(rig, id), await anHourLater(rig, id)]).toMatchObject([parked, parked]);
  expect(rig.box.writes).toHaveLength(sent);
  expect((await rig.entries(cycle, id)).filter(({ is }) => is === "interrupted")).toHaveLength(1);
});

test("on a person's word a restored run begins anew, and an event after the restore needs no word", async () => {
  const rig = createRig();
  const old = await rig.send(pressed, { machine: "box" });
  await restore(rig);
  const fresh = await rig.send(pressed, { machine: "box" });
  expect(await anHourLater(rig, fresh)).toMatchObject({ status: "finished", reason: "ok" });
  await say(rig, old, "did-not-happen");
  expect(await anHourLater(rig, old)).toMatchObject({ status: "finished", reason: "ok" });
  expect(rig.box.did).toEqual({ off: 2, on: 2 });
});

test("a word that is in the backup does not count, because the run may have followed it", async () => {
  const rig = createRig();
  const id = await rig.send(pressed, { machine: "box" });
  await restore(rig);
  await anHourLater(rig, id);
  await say(rig, id, "did-not-happen");
  await restore(rig);
  expect(await anHourLater(rig, id)).toMatchObject(parked);
  expect(rig.box.writes).toEqual([]);
});

test("a run that began anew after one restore is interrupted by the next", async () => {
  const rig = createRig();
  const id = await rig.send(pressed, { machine: "box" });
  await restore(rig);
  await anHourLater(rig, id);
  await say(rig, id, "did-not-happen");
  const life = await rig.spawn({ functions: [cycle] });
  await rig.until(() => rig.box.writes.length === 1);
  life.kill();
  await restore(rig);
  expect(await anHourLater(rig, id)).toMatchObject(parked);
  expect(rig.box.writes).toHaveLength(1);
});
