import { chmodSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { createKey, fingerprintOf, type KeyPair, readPair } from "#adapters/http/certificate.ts";
import { createApp, serveHttp } from "#adapters/http/mod.ts";
import { signOwn } from "#adapters/http/self-signed.ts";
import { createFakeOperator, finishedFact } from "#test/adapters/http/operator.ts";
import { tokens } from "#test/adapters/http/rig.ts";
import { createRig } from "./rig.ts";

const day = 86_400_000;
const issue = (key = createKey(), from = Date.now(), days = 3650): KeyPair => ({
  key,
  cert: signOwn(key, { names: ["127.0.0.1"], now: from, days }),
});
const print = (pair: KeyPair) => fingerprintOf(readPair(pair));

/** A Lightsout with an untrusted certificate, and a person with a separate folder. */
async function start(options: { pair?: KeyPair; answers?: readonly string[]; env?: Record<string, string>; listen?: string } = {}) {
  const { pair = issue() } = options;
  const folder = mkdtempSync(join(tmpdir(), "lightsout-login-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const seen: (string | undefined)[] = [];
  const operator = createFakeOperator();
  const app = createApp(operator, { tokens, onUse: (token) => void seen.push(token) });
  const served = await serveHttp(app, { listen: "127.0.0.1:0", certificate: pair });
  onTestFinished(() => served.close());
  const rig = await createRig({
    hooks: { env: { HOME: folder, ...options.env } },
    ...(options.answers && { answers: options.answers }),
  });
  const file = join(folder, ".config", "lightsout", "logins.json");
  return { ...rig, operator, file, folder, pair, seen, served, url: served.url };
}

describe("login", () => {
  it("shows the key's fingerprint, asks for the token without showing it, and all later commands use this server", async () => {
    const { asked, file, pair, run, seen, url } = await start({ answers: ["y", "operator-token"] });
    const login = await run("login", url);
    expect(login).toMatchObject({ exit: 0, out: expect.stringContaining(print(pair)) });
    expect(login.out).toContain(`Logged in to test at ${url} as operator-name (operator)`);
    expect(asked).toEqual(["Do the fingerprints match? [y/N] ", "Token: "]);
    expect([statSync(file).mode & 0o777, statSync(join(file, "..")).mode & 0o777]).toEqual([0o600, 0o700]);
    expect(await run("machines")).toMatchObject({ exit: 0, out: expect.stringContaining("r740-01") });
    expect([...new Set(seen)]).toEqual(["operator-name"]);
    expect((await run("sites")).out).toMatch(new RegExp(`\\* +test +${url} +sha256:`));
    expect((await run("logout")).exit).toBe(0);
    expect(readFileSync(file, "utf8")).not.toContain("operator-token");
  });

  it("does not trust an unknown key after a no, or without a terminal", async () => {
    const told = await start({ answers: ["", "operator-token"] });
    expect(await told.run("login", told.url)).toMatchObject({ exit: 1, err: expect.stringContaining("not trusted") });
    const alone = await start({ env: { LIGHTSOUT_TOKEN: "operator-token" } });
    expect(await alone.run("login", alone.url)).toMatchObject({ exit: 2, err: expect.stringContaining("--fingerprint") });
    expect([told.seen, alone.seen]).toEqual([[], []]);
  });

  it("accepts a token file and the printed fingerprint in scripts, and refuses any other fingerprint", async () => {
    const { folder, pair, run, seen, url } = await start();
    const file = join(folder, "token");
    writeFileSync(file, "viewer-token\n");
    const login = (fingerprint: string) => run("login", url, "--token-file", file, "--fingerprint", fingerprint);
    expect(await login(print(issue()))).toMatchObject({ exit: 3, err: expect.stringContaining("Nothing was sent") });
    expect(seen).toEqual([]);
    expect(await login(print(pair))).toMatchObject({ exit: 0, out: expect.stringContaining("as viewer-name (viewer)") });
    expect((await run("machines")).exit).toBe(0);
  });

  it("stores nothing if the token is wrong", async () => {
    const { pair, run, url } = await start({ env: { LIGHTSOUT_TOKEN: "guessed" } });
    expect((await run("login", url, "--fingerprint", print(pair))).exit).toBe(4);
    expect((await run("sites")).out).toBe("You are not logged in anywhere: lightsout login <url>");
  });

  it("sends no token over an unencrypted connection", async () => {
    const { run } = await start({ answers: ["y", "operator-token"] });
    expect(await run("login", "http://10.0.0.5:7480")).toMatchObject({ exit: 2, err: expect.stringContaining("not encrypted") });
  });
});

describe("a server that is known by its key", () => {
  const loggedIn = async (pair?: KeyPair) => {
    const scene = await start({ ...(pair && { pair }), answers: ["y", "operator-token"] });
    expect((await scene.run("login", scene.url)).exit).toBe(0);
    scene.seen.length = 0;
    return scene;
  };

  it("may renew its certificate or let it expire", async () => {
    const key = createKey();
    const scene = await loggedIn(issue(key));
    scene.served.renew(issue(key, Date.now() - 20 * day, 10));
    expect((await scene.run("machines")).exit).toBe(0);
  });

  it("gets no request if its key has changed, and the message says what changed and what to do", async () => {
    const { pair, run, seen, served, url } = await loggedIn();
    const other = issue();
    served.renew(other);
    const refused = await run("machines");
    expect(refused).toMatchObject({ exit: 3, err: expect.stringContaining(`The key of ${url} has changed`) });
    expect(refused.err).toContain(print(other));
    expect(refused.err).toContain(print(pair));
    expect(refused.err).toContain("lightsout login");
    expect(seen).toEqual([]);
  });

  it("is followed over the same pinned connection", async () => {
    const { operator, run, seen, served } = await loggedIn();
    operator.begin("run-1");
    operator.write("run-1", { is: "done", step: "look at it" }, finishedFact());
    expect(await run("show", "run-1", "--follow")).toMatchObject({ exit: 0, out: expect.stringContaining("look at it") });
    served.renew(issue());
    seen.length = 0;
    expect((await run("show", "run-1", "--follow")).err).toContain("has changed");
    expect(seen).toEqual([]);
  });
});

describe("several sites", () => {
  it("a site at a new address gets a second login, and its old name after a logout", async () => {
    const [old, moved] = [await start(), await start()];
    const login = async ({ pair, url }: typeof old) =>
      JSON.parse((await old.run("--json", "login", url, "--fingerprint", print(pair), "--token", "admin-token")).out).name;
    const site = await login(old);
    const second = `${site}@${new URL(moved.url).host}`;
    expect([await login(moved), await login(moved)]).toEqual([second, second]);
    expect(JSON.parse((await old.run("--json", "sites")).out).sites).toMatchObject([
      { name: site, url: old.url, current: false },
      { name: second, url: moved.url, current: true },
    ]);
    await old.run("logout", site);
    expect(await login(moved)).toBe(site);
  });

  it("are chosen by name or URL; options and environment take precedence, and each token goes only to its own server", async () => {
    const { pair, run, seen, url, folder } = await start();
    const other = await start({ env: { HOME: folder } });
    const login = (to: string, key: KeyPair, name: string, token: string) =>
      run("login", to, "--fingerprint", print(key), "--name", name, "--token", token);
    expect((await login(url, pair, "one", "viewer-token")).exit).toBe(0);
    expect((await login(other.url, other.pair, "two", "admin-token")).exit).toBe(0);
    expect((await login(other.url, other.pair, "one", "admin-token")).err).toContain("Choose another name");
    seen.length = 0;
    other.seen.length = 0;
    await run("questions");
    await run("--site", "one", "questions");
    await run("--url", url, "questions");
    await run("sites", url);
    await run("questions");
    expect([seen, other.seen]).toEqual([["viewer-name", "viewer-name", "viewer-name"], ["admin-name"]]);
    expect((await run("--site", "three", "machines")).err).toContain("You are logged in to: one, two");
    expect((await run("logout", "--site", "two")).out).toBe("Logged out of two");
  });

  it("are not read from a file that other users can open", async () => {
    const { file, pair, run, url } = await start({ env: { LIGHTSOUT_TOKEN: "viewer-token" } });
    await run("login", url, "--fingerprint", print(pair));
    chmodSync(file, 0o644);
    expect(await run("machines")).toMatchObject({ exit: 2, err: expect.stringContaining(`chmod 600 ${file}`) });
  });
});

describe("without a login", () => {
  it("an untrusted certificate is refused with the hint to log in", async () => {
    const { run, seen, url } = await start();
    expect(await run("--url", url, "--token", "viewer-token", "machines")).toMatchObject({
      exit: 3,
      err: expect.stringContaining("lightsout login"),
    });
    expect(seen).toEqual([]);
  });

  it("plain HTTP to a server with TLS fails at once, and the hint names https", async () => {
    const { run, url } = await start();
    expect(await run("--url", url.replace("https", "http"), "machines")).toMatchObject({
      exit: 3,
      err: expect.stringContaining("use https://"),
    });
  });

  it("a server without TLS is reported as such", async () => {
    const plain = createServer((socket) => socket.end("nothing")).listen(0, "127.0.0.1");
    await new Promise((resolve) => plain.once("listening", resolve));
    onTestFinished(() => void plain.close());
    const { run } = await start({ answers: ["y", "t"] });
    const { port } = plain.address() as { port: number };
    expect(await run("login", `https://127.0.0.1:${port}`)).toMatchObject({ exit: 3, err: expect.stringContaining("does not speak TLS") });
  });
});

it("sites does not call a login without TLS trusted", async () => {
  const { run } = await start();
  await run("login", (await createRig()).served.url);
  expect((await run("sites")).out).toMatch(/http:\S+ +none \(not encrypted\)/);
});
