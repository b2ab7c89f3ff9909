import { spawn } from "node:child_process";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { hostname } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createToken } from "#adapters/http/token.ts";
import { checkBackup, decodeBackup, encodeBackup } from "#config/backup/format.ts";
import { eventually } from "#test/eventually.ts";
import { kill } from "#test/peers/child.ts";
import { freePort } from "#test/peers/free-port.ts";
import { movesContract } from "./moves.ts";
import { embedded, newSite } from "./site.ts";

movesContract("embedded to embedded", embedded, embedded);

async function smallBackup() {
  const site = await newSite(embedded);
  const store = await site.open();
  await store.log.append("dead", "door", { reason: "ü" });
  await store.kv.put("ledger", "a", { machine: "a" }, 0);
  await store.close();
  const { file } = await site.backup();
  return { site, file, bytes: readFileSync(file) };
}

/** Writes the backup again with another header, and with a checksum that fits. */
async function withHeader(file: string, header: object): Promise<void> {
  const [first, ...rest] = await Array.fromAsync(decodeBackup(ReadableStream.from([readFileSync(file)]), file));
  writeFileSync(file, Buffer.concat(await Array.fromAsync(encodeBackup(ReadableStream.from([{ ...first, ...header }, ...rest])))));
}

test("a backup is refused wherever it is cut or changed, and if anything follows it", async () => {
  const { bytes } = await smallBackup();
  const codeOf = (...parts: Uint8Array[]) =>
    checkBackup(ReadableStream.from(parts), "it").then(
      () => "accepted",
      ({ code }) => code,
    );
  const codes = new Set([await codeOf(bytes, Buffer.from("\n")), await codeOf(bytes, bytes)]);
  for (const [at, byte] of bytes.entries()) {
    codes.add(await codeOf(bytes.subarray(0, at)));
    codes.add(await codeOf(bytes.with(at, byte ^ 1)));
  }
  expect(codes).toEqual(new Set(["LO_BACKUP_DAMAGED"]));
  expect(await codeOf(...[...bytes].map((byte) => Uint8Array.of(byte)))).toBe("accepted");
});

test.for([
  ["cut off", (file, bytes) => writeFileSync(file, bytes.subarray(0, -20)), "LO_BACKUP_DAMAGED", /is truncated/],
  ["another file", (file) => writeFileSync(file, "SQLite format 3\0"), "LO_BACKUP_DAMAGED", /is not a backup of Lightsout/],
  ["newer", (file) => withHeader(file, { format: 99 }), "LO_STORE_NEWER", /format is 99/],
  ["of another site", (file) => withHeader(file, { site: "hall" }), "LO_STORE_SITE", /site hall, not home/],
  [
    "of workers elsewhere",
    (file) => withHeader(file, { workers: [{ host: "rack-b" }] }),
    "LO_STORE_SERVING",
    /may still be running: on rack-b/,
  ],
  [
    "of a worker whose process lives",
    (file) => withHeader(file, { workers: [{ host: hostname(), pid: process.ppid }] }),
    "LO_STORE_SERVING",
    /may still be running: as process/,
  ],
])("a backup that is %s is refused before the store is created", async ([, spoil, code, message]) => {
  const { bytes, file } = await smallBackup();
  await spoil(file, bytes);
  const fresh = await newSite(embedded);
  expect(await fresh.restore(file)).toMatchObject({ exit: 1, error: { code, message: expect.stringMatching(message) } });
  expect(readdirSync(fresh.folder)).toEqual(["lightsout.yaml"]);
  expect((await fresh.restore(file, "--stopped")).exit).toBe(code === "LO_STORE_SERVING" ? 0 : 1);
});

test("a backup replaces no file, and creates no store", async () => {
  const { bytes, file, site } = await smallBackup();
  expect(await site.backup(file)).toMatchObject({ exit: 1, error: { code: "LO_BACKUP_FILE" } });
  expect(readFileSync(file)).toEqual(bytes);
  expect(await site.backup(join(site.folder, "no", "folder"))).toMatchObject({ exit: 1, error: { code: "LO_BACKUP_FILE" } });
  const unused = await newSite(embedded);
  expect(await unused.backup()).toMatchObject({ exit: 1, error: { code: "LO_STORE_ABSENT" } });
  expect(readdirSync(unused.folder)).toEqual(["lightsout.yaml"]);
});

test.for([
  ["breaks off", (reply, bytes) => reply.write(bytes.subarray(0, -20), () => reply.destroy()), /closed the connection/],
  ["ends early", (reply, bytes) => reply.end(bytes.subarray(0, -20)), /is truncated/],
  ["has no such route", (reply) => reply.writeHead(404).end('{"code":"LO_HTTP_PATH","detail":"Unknown path"}'), /too old/],
])("a server that %s leaves no file", async ([, answer, message]) => {
  const { bytes } = await smallBackup();
  const [site, port] = [await newSite(embedded), await freePort()];
  const server = createServer((_, reply) => answer(reply, bytes));
  await new Promise((resolve) => server.listen(port, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  const { error } = await site.run("backup", join(site.folder, "backup"), "--url", `http://127.0.0.1:${port}`);
  expect([error.message, readdirSync(site.folder)]).toEqual([expect.stringMatching(message), ["lightsout.yaml"]]);
});

test("while Lightsout serves, an admin gets a backup, which is restored only after it has stopped", async () => {
  const [admin, operator] = [createToken(), createToken()];
  const tokens = `[{ name: ana, role: admin, sha256: "${admin.sha256}" }, { name: sam, role: operator, sha256: "${operator.sha256}" }]`;
  const site = await newSite(embedded, { more: `http: { tokens: ${tokens} }` });
  const main = new URL("../../../../config/main.ts", import.meta.url).pathname;
  const env = { ...site.env, NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE };
  const server = spawn(process.execPath, [main, "serve"], { cwd: site.folder, env });
  onTestFinished(() => kill(server));
  await new Promise((resolve) => server.stdout.on("data", (text) => String(text).includes("serves at") && resolve(text)));
  const url = `http://${site.env.LIGHTSOUT_LISTEN}`;
  const file = join(site.folder, "backup");

  expect(await site.backup(file)).toMatchObject({ exit: 4 });
  expect(await site.backup(file, "--token", operator.token)).toMatchObject({ exit: 4, error: { code: "LO_HTTP_FORBIDDEN" } });
  expect(readdirSync(site.folder).filter((name) => name.startsWith("backup"))).toEqual([]);
  expect(await site.backup(file, "--token", admin.token)).toMatchObject({ exit: 0, site: "home" });
  expect(await site.run("backup", `${file}-2`, "--url", url, "--token", admin.token)).toMatchObject({ exit: 0, site: "home" });
  await eventually(async () => {
    const answer = await fetch(`${url}/v1/audit?what=backup`, { headers: { authorization: `Bearer ${admin.token}` } });
    expect((await answer.json()).entries).toMatchObject([{ who: "ana" }, { who: "ana" }]);
  });

  const fresh = await newSite(embedded);
  const refused = { exit: 1, error: { code: "LO_STORE_SERVING", message: expect.stringContaining(`process ${server.pid}`) } };
  expect(await fresh.restore(file, "--stopped")).toMatchObject(refused);
  expect(existsSync(fresh.config.store.path)).toBe(false);
  await kill(server);
  expect(await fresh.restore(file)).toMatchObject({ exit: 0 });
});
