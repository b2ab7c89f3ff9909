import { mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, test } from "vitest";
import { createEmbeddedStore, openEmbeddedReader } from "#adapters/embedded/mod.ts";
import { storeFormat } from "#events";
import { newPlace } from "./place.ts";

/** A store with one event, in an earlier format. */
async function oldStore(format: number): Promise<string> {
  const path = await newPlace();
  const store = await createEmbeddedStore({ path, site: "home", diskSpace: { reserve: 0 } });
  await store.log.append("events", "a", "kept");
  await store.close();
  const db = new DatabaseSync(path);
  db.exec(`ALTER TABLE about DROP COLUMN restoring; ${format === 1 ? "DROP TABLE log_runs;" : ""} PRAGMA user_version = ${format}`);
  db.close();
  return path;
}

function contentOf(path: string) {
  const db = new DatabaseSync(path);
  const content = { ...db.prepare("SELECT * FROM pragma_user_version, pragma_application_id, log_events").get() };
  db.close();
  return content;
}

test.for([1, 2])("a migration from format %i leaves a private copy of the old file, and says so", async (format) => {
  const path = await oldStore(format);
  const before = contentOf(path);
  const notes: string[] = [];
  await (await createEmbeddedStore({ path, site: "home", note: (text) => notes.push(text) })).close();
  const copy = `${path}.format-${format}`;
  expect([contentOf(copy), statSync(copy).mode & 0o777]).toEqual([before, 0o600]);
  expect(contentOf(path)).toEqual({ ...before, user_version: storeFormat });
  expect(notes).toEqual([expect.stringContaining(copy)]);
});

test("a store is not migrated if its copy cannot be written, or if it is another site's", async () => {
  const path = await oldStore(2);
  await expect(createEmbeddedStore({ path, site: "hall" })).rejects.toMatchObject({ code: "LO_STORE_SITE" });
  mkdirSync(`${path}.format-2`);
  await expect(createEmbeddedStore({ path, site: "home" })).rejects.toMatchObject({ code: "LO_STORE_COPY" });
  expect(contentOf(path).user_version).toBe(2);
  expect(readdirSync(dirname(path))).toEqual(["store.db", "store.db.format-2"]);
});

test("reading a store of format 1 for a backup leaves it as it is", async () => {
  const path = await oldStore(1);
  const before = readFileSync(path);
  const reader = openEmbeddedReader(path, "home");
  expect([reader.format, await reader.position("runs"), await reader.page("events", 0)]).toMatchObject([1, 0, [{ data: "kept" }]]);
  await reader.close();
  expect(readFileSync(path).equals(before)).toBe(true);
});
