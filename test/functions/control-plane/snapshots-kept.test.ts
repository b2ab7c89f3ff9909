import { mkdtempSync, rmSync } from "node:fs";
import { cp, readdir, utimes } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createFolderSnapshots } from "#adapters/snapshots/mod.ts";
import { systemClock } from "#events";
import { inChunks, snapshotBytes } from "#test/contracts/snapshots.ts";
import { cluster, endOf } from "../clusters.ts";

const keep = { last: 3, daily: 0, weekly: 0 };
const open = (folder: string) => createFolderSnapshots({ folder, keep, clock: systemClock });
const place = () => {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-snapshots-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
};
const nameOf = (site: string, day: number) => `${site}-2026-11-${String(day).padStart(2, "0")}T10-00-00Z-cp-02.db`;
const storeAll = async (folder: string, site: string, days: readonly number[]) => {
  for (const day of days) {
    await open(folder).store(nameOf(site, day), inChunks(snapshotBytes(String(day % 10), 4)));
    const at = new Date(`2026-11-${String(day).padStart(2, "0")}T10:00:00Z`);
    await utimes(join(folder, nameOf(site, day)), at, at);
  }
};
const left = async (folder: string) => (await readdir(folder)).filter((name) => name.endsWith(".db")).sort();

test("after a copy to another disk, which gives every file a new time, the newest snapshots are kept", async () => {
  const [from, to] = [place(), place()];
  const days = Array.from({ length: 14 }, (_, index) => index + 1);
  await storeAll(from, "lab", days);
  await cp(from, to, { recursive: true });
  // A copy of many files ends in any order.
  for (const day of days) await utimes(join(to, nameOf("lab", day)), new Date(), new Date(Date.now() - day * 1000));
  expect.soft((await open(to).list())[0]?.name, "the newest in the list").toBe(nameOf("lab", 14));
  await open(to).prune();
  expect(await left(to)).toEqual([12, 13, 14].map((day) => nameOf("lab", day)));
});

test("two sites that share a folder keep their own snapshots", async () => {
  const folder = place();
  await storeAll(folder, "lab", [1, 2, 3]);
  await storeAll(folder, "hall", [4, 5, 6]);
  await open(folder).prune();
  expect(await left(folder)).toHaveLength(6);
});

test("a site does not apply its retention to the snapshots of another site", async () => {
  const folder = place();
  await storeAll(folder, "hall", [1, 2, 3, 4]);
  expect(await createFolderSnapshots({ folder, keep, clock: systemClock, site: "lab" }).prune()).toEqual([]);
});

test.each(["works", "is broken"])("the snapshot before a rebuild is not hours old when a member that %s is removed", async (state) => {
  const rig = await cluster();
  if (state === "is broken") rig.world.etcd.of("cp-02")?.errors.push("database is corrupt");
  const run = await rig.say("rebuild-requested", { machine: "cp-02" });
  const { snapshots } = rig.world;
  await rig.answer(run, true);
  await rig.until("it is taken", () => snapshots.kept.size > 0);
  await rig.say("freeze-requested", { reason: "storm" });
  await rig.clock.sleep(20 * 3_600_000);
  await rig.say("freeze-released", {});
  let leftAt = 0;
  await rig.until("it has left", () => {
    leftAt = rig.clock.now();
    return rig.world.etcd.of("cp-02") === undefined;
  });
  const newest = Math.max(...[...snapshots.kept.values()].map(({ record }) => record.at));
  await endOf(rig, run);
  expect((leftAt - newest) / 3_600_000).toBeLessThan(1);
});
