import { existsSync, mkdirSync, renameSync, rmSync, utimesSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, onTestFinished, test } from "vitest";
import { createCli } from "#adapters/cli/mod.ts";
import { createEmbeddedStore } from "#adapters/embedded/mod.ts";
import { createToken } from "#adapters/http/token.ts";
import { addToken } from "#config/commands/add-token.ts";
import { backup } from "#config/commands/backup/backup.ts";
import { readPinned } from "#config/commands/doctor/store.ts";
import { chooseConfig } from "#config/commands/service/choose.ts";
import { parseEnvironmentFile } from "#config/commands/service/environment-file.ts";
import { service } from "#config/commands/service/paths.ts";
import { loadConfig } from "#config/load.ts";
import { compose } from "#config/wire/compose.ts";
import { pinKey } from "#events";
import { freePort } from "#test/peers/free-port.ts";
import { createHost } from "./host.ts";

const { config: installed, setupRecord, stateFolder } = service;
const yaml = (site = "home", machine = "desk-01") => `site: ${site}\nmachines: { ${machine}: { bmc: { kind: none } } }\n`;

/** A service that was installed from /site, beside the older folder /lab of another site. */
async function installedHost({ by = "this version", more = "" } = {}) {
  const site = createHost();
  const { at, host, write } = site;
  const listen = `127.0.0.1:${await freePort()}`;
  write("/lab/lightsout.yaml", yaml("lab"));
  write("/site/lightsout.yaml", `${yaml()}functions: ./own\n${more}`);
  write("/site/own/notes.txt");
  write("/empty/notes.txt");
  const openStore = () => createEmbeddedStore({ path: at("/site/lightsout.db"), site: "home", diskSpace: { reserve: 65_536 } });
  await (await openStore()).close();
  expect((await site.install()).exit).toBe(0);
  write(service.secrets, 'SAM_NTFY="of the service"\n');
  if (by === "0.8.0") rmSync(at(setupRecord));

  /** Tests may run as root, so a folder stands in for the unreadable file. */
  function loseAccess() {
    Object.assign(host, { isRoot: false, uid: 54_321 });
    rmSync(at(installed));
    mkdirSync(at(installed));
  }
  async function start() {
    const { config } = loadConfig(at(installed), { env: { STATE_DIRECTORY: at(stateFolder) } });
    const log = { fact: () => undefined, note: () => undefined };
    const lightsout = await compose({ ...config, functions: undefined }, { file: at(installed), listen, log });
    onTestFinished(() => lightsout.close());
    return lightsout;
  }
  function edit(path: string, text: string) {
    write(path, text);
    utimesSync(at(path), new Date(), new Date(Date.now() + 5000));
  }

  /** Unless `isReal` is set, the command only notes the configuration that it is given. */
  async function run(folder: string, line: string, { isReal = false, variables = {} } = {}) {
    const env: Record<string, string> = { LIGHTSOUT_URL: `http://${listen}`, LIGHTSOUT_LISTEN: listen, ...variables };
    const argv = line.split(" ").map((word) => (word.startsWith("/") ? at(word) : word));
    const relative = (text?: string) => text?.replaceAll(at("/"), "/");
    const lines: string[] = [];
    let used: string | undefined;
    const note = async ({ config }) => {
      used = config && relative(resolve(config));
      throw new Error("noted");
    };
    const noting = {
      ...Object.fromEntries(["serve", "record", "support", "checkFile", "copyConfig", "replace", "personLink"].map((hook) => [hook, note])),
      doctor: (asked) => note(asked).catch(() => []),
      init: ({ out }) => note({ config: out }).catch(() => ({ machines: [], left: [] })),
      addToken: (config) => note({ config }),
      store: { backup: (asked) => (asked.denied ? backup(asked, env) : note(asked)), restore: note },
      fetch: async () => Response.json({ site: "home", role: "admin", machines: [] }),
    };
    const real = { addToken: (file, entry) => addToken(file, entry, env), store: { backup: (asked) => backup(asked, env) } };
    const say = (text: string) => void lines.push(relative(text));
    const choose = (request) => chooseConfig(request, Object.assign(host, { env }), argv);
    const cli = createCli({ out: say, err: say, env, columns: 1000, chooseConfig: choose, ...(isReal ? real : noting) });
    const before = process.cwd();
    process.chdir(at(folder));
    const exit = await cli.run(argv).finally(() => process.chdir(before));
    return { exit, text: lines.join("\n"), uses: [used, relative(env.STATE_DIRECTORY), env.SAM_NTFY].filter(Boolean) };
  }
  return { ...site, edit, listen, loseAccess, openStore, run, start };
}

const ofService = [installed, stateFolder, "of the service"];
const onSite = [
  "doctor",
  "doctor desk-01 --record bmc.json",
  "login --browser --as sam",
  "replace desk-01",
  "store backup home.backup",
  "store restore home.backup",
  "support",
  "token create kim --role viewer",
];
const onFile = ["config check --config lightsout.yaml", "config copy target", "init", "serve"];
const isReal = true;

test("the table has every command that takes a configuration", async () => {
  const commands = await createCli({ out: () => undefined, err: () => undefined, env: {} }).commands();
  const names = commands
    .filter((command) => JSON.stringify(command).includes("--config <file>"))
    .map(({ usage }) => /^[a-z ]*[a-z]/.exec(usage)[0]);
  expect(names.filter((name) => ![...onSite, ...onFile].some((line) => line.startsWith(name)))).toEqual(["service install"]);
});

describe.each(["this version", "0.8.0"])("a service that was installed by %s", (by) => {
  test.each(onSite)("%s acts on the service in its setup folder, or names the command that does", async (line) => {
    const { edit, loseAccess, run } = await installedHost({ by });
    expect((await run("/site", line)).uses).toEqual(ofService);
    expect((await run("/etc/lightsout", line)).uses).toEqual(ofService);
    expect((await run("/lab", `${line} --config ${installed}`)).uses).toEqual(ofService);
    edit("/site/lightsout.yaml", "machines: [");
    expect((await run("/site", line)).uses).toEqual(ofService);
    loseAccess();
    const denied = await run("/site", line);
    expect(denied).toMatchObject({ uses: [], text: expect.stringContaining(`sudo lightsout ${line}`) });
    expect(denied.exit).not.toBe(0);
  });

  test.each([...onFile, ...onSite.map((line) => `${line} --config lightsout.yaml`)])(
    "%s uses the folder's file, and says so",
    async (line) => {
      const { loseAccess, run } = await installedHost({ by });
      const own = { uses: ["/site/lightsout.yaml"], text: expect.stringContaining("uses /site/lightsout.yaml, which the service") };
      expect(await run("/site", line)).toMatchObject(own);
      loseAccess();
      expect(await run("/site", line)).toMatchObject(own);
    },
  );

  test.each([...onSite, ...onFile])("%s ignores the service in the folder of another site", async (line) => {
    const { loseAccess, run } = await installedHost({ by });
    const own = { uses: ["/lab/lightsout.yaml"], text: expect.not.stringContaining("the service") };
    expect(await run("/lab", line)).toMatchObject(own);
    loseAccess();
    expect(await run("/lab", line)).toMatchObject(own);
  });

  test("a later folder with the same site name and other machines keeps its file, and a renamed setup folder does not", async () => {
    const { at, loseAccess, run, write } = await installedHost({ by });
    await sleep(20);
    write("/later/lightsout.yaml", yaml("home", "other-01"));
    renameSync(at("/site"), at("/renamed"));
    expect((await run("/renamed", "doctor")).uses).toEqual(ofService);
    expect((await run("/later", "doctor")).uses).toEqual(["/later/lightsout.yaml"]);
    loseAccess();
    expect((await run("/later", "doctor")).uses).toEqual(["/later/lightsout.yaml"]);
  });

  test.each(["root", "another user"])("%s is warned of edits and a STOP file, but not of the service's own changes", async (who) => {
    const { edit, loseAccess, read, run, start } = await installedHost({ by });
    await start();
    edit(installed, `${read(installed)}grace: 1m\n`);
    if (who !== "root") loseAccess();
    expect((await run("/site", "status", { isReal })).text).not.toContain("no effect");
    edit("/site/lightsout.yaml", `${read("/site/lightsout.yaml")}grace: 2m\n`);
    edit("/site/own/new.ts", "");
    edit("/site/STOP", "");
    for (const line of ["status", "doctor", "reload", "config check"]) {
      const { text } = await run("/site", line, { isReal: line !== "doctor" });
      expect(text).toContain("Your edits of /site/lightsout.yaml, /site/own/new.ts have no effect");
      expect(text).toMatch(/\/site\/STOP has no effect.*sudo touch \/var\/lib\/lightsout\/STOP/s);
    }
    expect(await run("/site", "config check", { isReal })).toMatchObject({ exit: 0, text: expect.stringContaining(installed) });
  });

  test.each(["machines.csv", "later/new.ts"])("an edit of %s, which was copied after the installation, gets a warning", async (name) => {
    const { edit, run, write } = await installedHost({ by });
    const isWarned = async () => (await run("/site", "reload")).text.includes(`Your edits of /site/${name} have no effect`);
    edit(`/site/${name}`, "first");
    expect(await isWarned()).toBe(false);
    write(`/etc/lightsout/${name}`, "first");
    expect(await isWarned()).toBe(false);
    edit(`/site/${name}`, "second");
    expect(await isWarned()).toBe(true);
    edit(`/etc/lightsout/${name}`, "third");
    expect(await isWarned()).toBe(false);
  });

  test("a token and a backup reach the files of a stopped service, and leave the folder's as they are", async () => {
    const { read, run } = await installedHost({ by });
    expect((await run("/site", "token create kim --role admin", { isReal })).text).toContain(`Added kim (admin) to ${installed}`);
    expect([installed, "/site/lightsout.yaml"].map((file) => read(file).includes("kim"))).toEqual([true, false]);
    expect((await run("/site", "store backup one", { isReal })).text).toContain(`from ${stateFolder}/lightsout.db`);
  });

  test("another user gets the service's backup with an admin's token, and none without", async () => {
    const { sha256, token } = createToken();
    const { at, loseAccess, run, start } = await installedHost({
      by,
      more: `http: { tokens: [{ name: me, role: admin, sha256: "${sha256}" }] }`,
    });
    await start();
    loseAccess();
    const refused = await run("/site", "store backup one --token=mistyped", { isReal });
    expect(refused).toMatchObject({ exit: 4, text: expect.stringContaining("sudo lightsout store backup one --token <token>") });
    expect(existsSync(at("/site/one"))).toBe(false);
    const elsewhere = `127.0.0.1:${await freePort()}`;
    for (const [name, variables] of Object.entries({
      address: { LIGHTSOUT_URL: `http://${elsewhere}` },
      login: { LIGHTSOUT_LISTEN: elsewhere },
    })) {
      const { text } = await run("/site", `store backup by-${name} --token ${token}`, { isReal, variables });
      expect(text).toContain(`from ${stateFolder}/lightsout.db`);
    }
  });
});

test("in a folder without a configuration, doctor checks the service as its user, and no token is added", async () => {
  const { commands, run } = await installedHost();
  expect((await run("/empty", "doctor")).uses).toEqual(ofService);
  expect(commands.at(-1)).toBe("become 999:998");
  expect(await run("/empty", "token create kim --role viewer")).toMatchObject({ uses: [], text: expect.stringContaining("not active") });
});

test("STATE_DIRECTORY, a running serve or a removed service selects the folder's own files", async () => {
  const { at, openStore, run } = await installedHost();
  expect((await run("/site", "doctor", { variables: { STATE_DIRECTORY: "/state" } })).uses).toEqual(["/site/lightsout.yaml", "/state"]);
  const store = await openStore();
  expect((await run("/site", "doctor").finally(() => store.close())).uses).toEqual(["/site/lightsout.yaml"]);
  rmSync(at(service.unit));
  expect((await run("/site", "doctor")).uses).toEqual(["/site/lightsout.yaml"]);
});

test("a file that is saved again without a change is no edit", async () => {
  const { edit, loseAccess, read, run } = await installedHost();
  edit("/site/lightsout.yaml", read("/site/lightsout.yaml"));
  loseAccess();
  expect((await run("/site", "doctor")).text).not.toContain("no effect");
});

test("init in the setup folder trusts the certificates that the service has pinned", async () => {
  const { at, listen, start } = await installedHost();
  await (await start()).store.kv.put("settings", pinKey("desk-01"), "ab12", 0);
  const usual = { ...service };
  onTestFinished(() => void Object.assign(service, usual));
  Object.assign(service, { unit: at(service.unit), configFolder: at(service.configFolder) });
  const { config } = loadConfig(at("/site/lightsout.yaml"), { env: {} });
  expect(await readPinned(config, { LIGHTSOUT_LISTEN: listen })).toEqual(new Map([["desk-01", "ab12"]]));
});

test.each([
  ["A=b#c  \r\n", "b#c"],
  ["# B=c\n; C=d\n A = it's", "it's"],
  ["A='b\\\nB=c'", "b\\\nB=c"],
  [String.raw`A="\"b\" \$c \\d \n"`, String.raw`"b" $c \d \n`],
  ["A=b\\\nc\\ ", "bc "],
  ["A=old\nA=", ""],
])("secrets.env with %j", (text, value) => {
  expect(parseEnvironmentFile(text)).toEqual({ A: value });
});
