import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createToken } from "#adapters/http/token.ts";
import { doctor } from "#config/commands/doctor/doctor.ts";
import { readPinned } from "#config/commands/doctor/store.ts";
import { service } from "#config/commands/service/host.ts";
import { loadForStart } from "#config/serve/start.ts";
import { compose } from "#config/wire/compose.ts";
import { pinKey } from "#events";
import { embedded, newSite } from "../backup/site.ts";

const warnings = [expect.stringMatching(/lightsout\.db may be out of date/)];

/** A setup folder with a store, and a service in another temporary folder. */
async function installed({ name = "home", more = "" } = {}) {
  const [setup, live] = [await newSite(embedded, { more }), await newSite(embedded, { name, more })];
  await (await setup.open()).close();
  const usual = { ...service };
  onTestFinished(() => void Object.assign(service, usual));
  Object.assign(service, { unit: join(live.folder, "unit"), config: live.file, stateFolder: live.folder });
  writeFileSync(service.unit, "");
  async function start(listen = setup.env.LIGHTSOUT_LISTEN) {
    const lightsout = await compose(live.config, { listen, log: { fact: () => undefined, note: () => undefined } });
    onTestFinished(() => lightsout.close());
    return lightsout;
  }
  return { setup, live, start, stale: join(setup.folder, "lightsout.db"), current: join(live.folder, "lightsout.db") };
}

test.each([true, false])("a backup in the setup folder comes from the service (its configuration is readable: %s)", async (isReadable) => {
  const { current, live, setup, start } = await installed();
  if (!isReadable) Object.assign(service, { config: live.folder });
  await start();
  expect(await setup.backup()).toMatchObject({ exit: 0, from: current });
});

test("a service that has moved to another address is found through the login", async () => {
  const { current, live, setup, start } = await installed();
  setup.env.LIGHTSOUT_URL = (await start(live.env.LIGHTSOUT_LISTEN)).url;
  const before = process.cwd();
  process.chdir(setup.folder);
  expect(await setup.run("backup", "backup").finally(() => process.chdir(before))).toMatchObject({ exit: 0, from: current });
});

test("if the service refuses, no backup is written, and the next step works", async () => {
  const { sha256, token } = createToken();
  const { current, setup, start } = await installed({ more: `http: { tokens: [{ name: me, role: admin, sha256: "${sha256}" }] }` });
  const { url } = await start();
  const file = join(setup.folder, "backup");
  expect((await setup.backup(file)).error.hint).toContain(`--url ${url}`);
  expect(existsSync(file)).toBe(false);
  expect(await setup.run("backup", file, "--url", url, "--token", token)).toMatchObject({ exit: 0, from: current });
});

test("while the service is stopped, backup, restore and doctor work, with a warning", async () => {
  const { setup, stale } = await installed();
  const made = await setup.backup();
  expect(made).toMatchObject({ exit: 0, from: stale, warnings });
  expect(await (await newSite(embedded)).restore(made.file)).toMatchObject({ exit: 0, warnings });
  const checks = await doctor({ config: setup.file, env: setup.env, listen: setup.env.LIGHTSOUT_LISTEN });
  expect(checks).toContainEqual(expect.objectContaining({ subject: "store", name: "service", result: "warning" }));
});

test("serve warns before it opens the setup folder's store", async () => {
  const { setup } = await installed();
  const notes: string[] = [];
  loadForStart(setup.file, { env: setup.env, log: { note: (_, text) => void notes.push(text) } });
  expect(notes).toEqual(warnings);
});

test("pinned certificates are read from the service", async () => {
  const { setup, start } = await installed({ more: "machines: { desk-01: { bmc: { kind: none } } }" });
  await (await start()).store.kv.put("settings", pinKey("desk-01"), "ab12", 0);
  expect(await readPinned(setup.config, setup.env)).toEqual(new Map([["desk-01", "ab12"]]));
});

test.each(["another site", "STATE_DIRECTORY"])("with %s, the folder's store is saved without a warning", async (reason) => {
  const { setup, stale, start } = await installed({ name: reason === "another site" ? "lab" : "home" });
  if (reason === "STATE_DIRECTORY") setup.env.STATE_DIRECTORY = setup.folder;
  await start();
  const made = await setup.backup();
  expect([made.from, made.warnings]).toEqual([stale, undefined]);
});
