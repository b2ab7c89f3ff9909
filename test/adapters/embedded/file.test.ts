import { chmod, open, readdir, readlink, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, test } from "vitest";
import { sharedFileSystem } from "#adapters/embedded/disk-space.ts";
import { createEmbeddedStore, inspectStore, openEmbeddedFiller, openEmbeddedReader } from "#adapters/embedded/mod.ts";
import { eventually, gate, range } from "#test/contracts/store/opened.ts";
import { newPlace } from "./place.ts";

const openAt = (path: string, site = "test") => createEmbeddedStore({ path, site, diskSpace: { reserve: 65_536 } });

function edit(path: string, sql: string): void {
  const db = new DatabaseSync(path);
  db.exec(sql);
  db.close();
}

test("refuses a file of a newer version and leaves it unchanged", async () => {
  const path = await newPlace();
  await (await openAt(path)).close();
  edit(path, "PRAGMA user_version = 99");
  await expect(openAt(path)).rejects.toMatchObject({ code: "LO_STORE_NEWER", message: expect.stringMatching(/store\.db.*format is 99/) });
  edit(path, "PRAGMA user_version = 3");
  await (await openAt(path)).close();
});

test("refuses a damaged file, with its name and a way to save what is readable", async () => {
  const path = await newPlace();
  const store = await openAt(path);
  for (const index of Array.from({ length: 300 }, (_, each) => each)) await store.log.append("events", `a.${index}`, "x".repeat(500));
  await store.close();
  const file = await open(path, "r+");
  const { size } = await stat(path);
  await file.write(Buffer.alloc(8_192, 0xa5), 0, 8_192, Math.floor(size / 8_192) * 4_096);
  await file.close();
  await expect(openAt(path)).rejects.toMatchObject({
    code: "LO_STORE_CORRUPT",
    message: expect.stringContaining(`${path} is damaged`),
    hint: expect.stringMatching(/lightsout store restore.*no holds/),
  });
});

test.for(["", "S"])("refuses a file that was cut to %j and keeps its log, but a backup can be restored into it", async (content) => {
  const path = await newPlace();
  await writeFile(path, content);
  await writeFile(`${path}-wal`, "log");
  await expect(openAt(path)).rejects.toMatchObject({ code: "LO_STORE_CORRUPT", hint: expect.stringContaining("lightsout store restore") });
  expect(() => inspectStore(path, { site: "test", keys: [] })).toThrow("is empty");
  expect(() => openEmbeddedReader(path, "test")).toThrow("is empty");
  expect((await stat(`${path}-wal`)).size).toBe(3);
  const filler = await openEmbeddedFiller({ path, site: "test", diskSpace: { reserve: 0 } });
  await filler.finish();
  await filler.store.close();
  await (await openAt(path)).close();
});

test("refuses a file that is not a database, or that belongs to another program or site", async () => {
  const text = await newPlace();
  await writeFile(text, "these are not the bytes you are looking for\n".repeat(100));
  await expect(openAt(text)).rejects.toMatchObject({ code: "LO_STORE_CORRUPT" });
  const foreign = await newPlace();
  edit(foreign, "CREATE TABLE recipes (name TEXT)");
  await expect(openAt(foreign)).rejects.toMatchObject({ code: "LO_STORE_FOREIGN", message: expect.stringContaining(foreign) });
  const other = await newPlace();
  await (await openAt(other, "berlin")).close();
  await expect(openAt(other, "paris")).rejects.toThrow("belongs to site berlin, not paris");
});

test("refuses a path that cannot be written, and names the missing permission", async () => {
  const path = await newPlace();
  await writeFile(path, "");
  await expect(openAt(join(path, "under-a-file.db"))).rejects.toMatchObject({ code: "LO_STORE_ACCESS" });
  await expect(openAt(path.slice(0, path.lastIndexOf("/")))).rejects.toMatchObject({ code: "LO_STORE_ACCESS" });
});

test("recognizes network file systems by their numbers, signed or not, and accepts local ones", () => {
  expect(sharedFileSystem(0x6969)).toBe("NFS");
  expect(sharedFileSystem(0xff534d42)).toBe("CIFS");
  expect(sharedFileSystem(0xff534d42 | 0)).toBe("CIFS");
  for (const local of [0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x2fc12fc1]) expect(sharedFileSystem(local)).toBeUndefined();
});

test("does not deliver a record that is purged after it was read ahead", async () => {
  const { log } = await openAt(await newPlace());
  for (const index of range(3)) await log.append("events", `a.${index}`, index);
  const seen: unknown[] = [];
  const work = gate();
  await log.consume("events", ">", "slow", async (record) => {
    seen.push(record.data);
    await work.opened;
  });
  await eventually(() => expect(seen).toEqual([0]));
  await log.purge("events", "a.1");
  work.open();
  await eventually(() => expect(seen).toEqual([0, 2]));
});

const modes = async (path: string) => {
  const names = (await readdir(dirname(path))).toSorted();
  return Object.fromEntries(await Promise.all(names.map(async (name) => [name, (await stat(join(dirname(path), name))).mode & 0o777])));
};

test("only its owner can read a new store", async () => {
  const path = join(dirname(await newPlace()), "new", "store.db");
  const { log } = await openAt(path);
  await log.append("events", "a.b", "secret");
  expect(await modes(path)).toEqual({ "store.db": 0o600, "store.db-wal": 0o600, "store.db.reserve": 0o600 });
  expect((await stat(dirname(path))).mode & 0o777).toBe(0o700);
});

test("removes the access of other users to a store and logs that, but does not change the mode of another program's file", async () => {
  const path = await newPlace();
  await (await openAt(path)).close();
  await chmod(path, 0o644);
  const notes: string[] = [];
  const store = await createEmbeddedStore({ path, site: "test", diskSpace: { reserve: 65_536 }, note: (text) => notes.push(text) });
  await store.log.append("events", "a.b", "secret");
  expect(Object.values(await modes(path))).toEqual([0o600, 0o600, 0o600]);
  expect(notes[0]).toBe(`${path} could be read by other users of this host (mode 0644); now only its owner can read it`);
  await store.close();

  const foreign = await newPlace();
  edit(foreign, "CREATE TABLE recipes (name TEXT)");
  await chmod(foreign, 0o644);
  await expect(openAt(foreign)).rejects.toMatchObject({ code: "LO_STORE_FOREIGN" });
  expect(await modes(foreign)).toMatchObject({ "store.db": 0o644 });
});

test.skipIf(process.platform !== "linux")("needs no temporary file, which a read-only container could not create", async () => {
  // SQLite keeps such a file open, without a name.
  const nameless = async () => {
    const opened = await Promise.all((await readdir("/proc/self/fd")).map((fd) => readlink(`/proc/self/fd/${fd}`).catch(() => "")));
    return opened.filter((path) => path.endsWith("(deleted)"));
  };
  const before = await nameless();
  const store = await openAt(await newPlace());
  await Promise.all(range(2000).map((index) => store.log.append("dead", `a.${index}`, "x".repeat(300))));
  await store.log.trim("dead", 1500);
  const after = await nameless();
  await store.close();
  expect(after.filter((path) => !before.includes(path))).toEqual([]);
});
