import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readLogins, writeLogins } from "#adapters/cli/logins.ts";
import { createCli } from "#adapters/cli/mod.ts";
import { tokenDigest } from "#adapters/http/token.ts";
import { addToken } from "#config/commands/add-token.ts";
import { checkFile } from "#config/commands/check/check.ts";
import { checkServer } from "#config/commands/doctor/server.ts";
import { loadConfig } from "#config/load.ts";
import { warningsOf } from "#config/serve/start.ts";
import { createRig as createCliRig } from "#test/adapters/cli/rig.ts";
import { createRig } from "#test/adapters/http/rig.ts";
import { shellBlocks } from "#test/docs/pages.ts";

const item = (keys: string) => `{ name: old, ${keys}, sha256: ${tokenDigest("old")} }`;
const documented = (heading: string) => shellBlocks("docs/how-to/access.md", heading)[0].trim().replace("lightsout ", "");

/** A configuration file, and a command line whose server always has the file's present tokens. */
function createSite(text = "site: home\n") {
  const env = { HOME: mkdtempSync(join(tmpdir(), "lightsout-token-")) };
  onTestFinished(() => rmSync(env.HOME, { recursive: true }));
  const file = join(env.HOME, "lightsout.yaml");
  writeFileSync(file, text, { mode: 0o600 });
  const load = () => loadConfig(file, { env, offline: { onReference: () => undefined } });
  const fetch = (url, init) => createRig({ tokens: load().config.http.tokens }).app.request(url, init);
  const run = async (line: string) => {
    const lines: string[] = [];
    const out = (one: string) => void lines.push(one);
    const cli = createCli({ out, err: out, env, fetch, terminal: undefined, addToken: (path, entry) => addToken(path, entry, env) });
    return { exit: await cli.run(line.split(" ")), out: lines.join("\n") };
  };
  const create = (line = documented("Create a token")) => run(`${line} --config ${file}`);
  return { env, file, load, run, create, text: () => readFileSync(file, "utf8") };
}

test("under sudo, the owner is told to log in as their own user", async () => {
  const { create, env, run } = createSite();
  Object.assign(env, { SUDO_USER: "sam" });
  const { out } = await create();
  expect(out).not.toContain("Your commands now use it");
  expect(out).toContain("without sudo have no token yet. Log in with your admin token: lightsout login http");
  expect(await run("token list")).toMatchObject({ exit: 0 });
});

test("login without a terminal says how to give the token", async () => {
  const { served, run } = await createCliRig({ app: { tokens: [{ name: "kim", role: "viewer", sha256: tokenDigest("kim") }] } });
  expect(await run("login", served.url)).toMatchObject({ exit: 4, err: expect.stringContaining("--token-file") });
});

test("one command gives a colleague read access, and the owner stays an admin", async () => {
  const { create, run, text } = createSite();
  const { out } = await create();
  expect(out).toMatch(/Also added owner \(admin\)[\s\S]*Warning: Everybody now needs a token/);
  const token = /^ {2}(\S+)$/m.exec(out)?.[1];
  expect(text()).not.toContain(token);
  for (const line of [`machines --token ${token}`, "freeze", "token list"]) expect(await run(line)).toMatchObject({ exit: 0 });
  expect(await run(`freeze --token ${token}`)).toMatchObject({ exit: 4, out: expect.stringContaining("touch STOP") });
});

test("a login to another site is never replaced, and the owner is told to log in", async () => {
  const { create, env } = createSite();
  const logins = { current: "home", sites: { home: { url: "https://other.example", token: "mine" } } };
  await writeLogins(env, logins);
  expect((await create()).out).toContain("Log in with your admin token");
  expect(readLogins(env)).toEqual(logins);
});

test.for([
  "http: # keep\nsite: home\n",
  "http:\r\n  listen: 10.0.0.2:7480     # keep\r\n  tokens: []\r\n",
  `http:\n  tokens:\n    - ${item("role: admin")}   # keep\n`,
  `# keep\nhttp: { tokens: [${item("role: admin")}] }`,
  `# keep\nnotify:\n  heartbeat: \${file:./absent}\n`,
])("the token is added to %j", async (before) => {
  const { create, load, text } = createSite(before);
  const { out } = await create("token create 007 --role operator --program --expires 2999-01-01 --json");
  const added = { name: "007", program: true, expires: Date.parse("2999-01-02"), sha256: tokenDigest(JSON.parse(out).token) };
  expect(load().config.http.tokens).toMatchObject([{ role: "admin" }, added]);
  expect(text()).toContain("# keep");
});

test.for([
  ["token lsit", "needs a name and --role"],
  ["token create old --role viewer", "already has a token named old"],
  ["token create kim --role viewer --expires 2001-01-01", "in the past"],
  ["token create kim --role viewer --expires soon", "neither a day nor a time"],
])("%s changes nothing", async ([line, says]) => {
  const before = `http: { tokens: [${item("role: admin")}] }`;
  const { create, text } = createSite(before);
  expect((await create(line)).out).toContain(says);
  expect(text()).toBe(before);
});

test("without a configuration, the command prints the line to add", async () => {
  expect((await createSite().run(documented("Create a token"))).out).toMatch(
    /name: kim, role: viewer[\s\S]*root needs[\s\S]*not active yet/,
  );
});

test.for(["role: viewer", "role: admin, program: true", "role: admin, expires: 2001-01-01"])(
  "with only %s, the command, doctor, config check and the log warn until there is an admin",
  async (keys) => {
    const { create, env, file, load } = createSite(`http: { tokens: [${item(keys)}] }`);
    const warned = async ({ out }: { out: string }) => {
      const logged: string[] = [];
      logged.push(...warningsOf(load()));
      const doctor = await checkServer(load().config, { host: "127.0.0.1", port: 0 }, { running: undefined, now: Date.now });
      const all = [out, logged, doctor.filter(({ result }) => result === "warning"), (await checkFile({ config: file }, env)).warnings];
      return all.map((one) => JSON.stringify(one).includes("Nobody has a valid admin token"));
    };
    expect(await warned(await create())).toEqual([true, true, true, true]);
    expect(await warned(await create(documented("If you are locked out")))).toEqual([false, false, false, false]);
  },
);
