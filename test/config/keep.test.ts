import { expect, test } from "vitest";
import { parseConfig } from "#config/load.ts";
import { retentionOf } from "#config/wire/stores.ts";
import { systemClock } from "#events";
import { createRig } from "#test/events/runtime/rig.ts";
import { embedded, newSite } from "./commands/backup/site.ts";

const day = 86_400_000;
const keepOf = (text: string) => parseConfig(`keep: { ${text} }`, { file: "lightsout.yaml", folder: "/", env: {} }).keep;

test.for([
  ["", 1],
  ["audit: 40d", 1],
  ["audit: 400d", 2],
  ["audit: forever", 2],
])("with keep: { %s } the embedded store has %i events after 100 days", async ([text, count]) => {
  let ahead = 0;
  const site = await newSite(embedded, { more: `keep: { ${text} }` });
  const { log } = await site.open({ ...systemClock, now: () => Date.now() + ahead, mono: () => ahead });
  await log.append("events", "old", {});
  ahead = 100 * day;
  await log.append("events", "new", {});
  expect(await log.read("events", ">")).toHaveLength(count);
});

test.for([
  ["", 0],
  ["deadLetters: 400d", 10_001],
  ["deadLetters: forever", 10_001],
])("with keep: { %s }, %i of 10,001 dead letters are left after 100 days", async ([text, count]) => {
  const rig = createRig();
  for (let n = 0; n <= 10_000; n += 1) await rig.store.log.append("dead", `n${n}`, {});
  await rig.clock.sleep(100 * day);
  await rig.spawn({ functions: [], keep: retentionOf(keepOf(text)) });
  await rig.clock.sleep(3_700_000);
  expect((await rig.store.log.read("dead", ">")).length).toBe(count);
});

test("journals are kept as long as the audit log that reads them, and never shorter than usual", () => {
  const days = ["7d", "400d", "forever"].map((time) => retentionOf(keepOf(`audit: ${time}`)).finishedMs / day);
  expect(days).toEqual([90, 400, Number.POSITIVE_INFINITY]);
});

test.for(["audit: 0", "audit: 1d", "audit: never", "deadLetters: 90", "deadLetters: 99999d"])("keep: { %s } is refused", (text) => {
  expect(() => keepOf(text)).toThrow(/or (write )?forever/);
});
