import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { createCli } from "#adapters/cli/mod.ts";
import { createToken } from "#adapters/http/mod.ts";
import { eventually } from "#test/contracts/store/opened.ts";

const main = fileURLToPath(new URL("../../config/main.ts", import.meta.url));

/** Runs a command in this process. */
async function runHere(args: readonly string[], env: NodeJS.ProcessEnv) {
  const said = { out: "", err: "" };
  const to = (stream: keyof typeof said) => (line: string) => {
    said[stream] += `${line}\n`;
  };
  const never = () => Promise.reject(new Error("people only send requests"));
  const others = { serve: never, demo: never, doctor: never, init: never, schema: never };
  const exit = await createCli({ out: to("out"), err: to("err"), env, terminal: undefined, ...others }).run(args);
  return { exit, ...said };
}

/** `lightsout serve` in a process of its own, and people with `lightsout` and a home folder each. */
function start(config: object) {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-access-"));
  const file = join(folder, "lightsout.yaml");
  const write = (change: object) => writeFileSync(file, JSON.stringify({ ...config, ...change }));
  write({});
  const server = spawn(process.execPath, [main, "serve", "--config", file], { cwd: folder, env: process.env });
  let said = "";
  for (const stream of [server.stdout, server.stderr]) stream.on("data", (chunk) => (said += String(chunk)));
  const ended = new Promise((resolve) => server.once("exit", resolve));
  onTestFinished(async () => {
    server.kill("SIGKILL");
    await ended;
    rmSync(folder, { recursive: true, force: true });
  });
  const person = (name: string) => {
    const env = { PATH: process.env.PATH, NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE, HOME: join(folder, name), NO_COLOR: "1" };
    return async (args: readonly string[], input?: string) => {
      // Only a command that reads the standard input needs a process.
      if (input === undefined) return runHere(args, env);
      const child = spawn(process.execPath, [main, ...args], { env, cwd: folder });
      child.stdin.end(input);
      const [out, err, exit] = await Promise.all([
        text(child.stdout),
        text(child.stderr),
        new Promise<number | null>((resolve) => child.once("exit", resolve)),
      ]);
      return { exit, out, err };
    };
  };
  return { folder, person, server, write, said: () => said };
}

test("two people log in over TLS with Lightsout's own certificate, and neither can wipe a machine or start a fleet alone", async () => {
  const [alice, bob] = [createToken(), createToken()];
  const tokens = [
    { name: "alice", role: "admin", sha256: alice.sha256 },
    { name: "bob", role: "operator", sha256: bob.sha256, expires: "2099-12-31" },
  ];
  const http = { listen: "127.0.0.1:0", tls: "on" };
  const machines = { one: { bmc: { kind: "none" } }, two: { bmc: { kind: "none" } } };
  const scene = start({
    store: { embedded: { path: "./a.db" } },
    http: { ...http, tokens },
    approvals: { fleet: "somebody-else" },
    machines,
  });
  await eventually(() => expect(scene.said()).toMatch(/serves at https:\S+[\s\S]*sha256:[0-9a-f]{64}/));
  const [url = ""] = /https:\/\/[\d.:]+/.exec(scene.said()) ?? [];
  const [fingerprint = ""] = /sha256:[0-9a-f]{64}/.exec(scene.said()) ?? [];

  const [asAlice, asBob] = [scene.person("alice"), scene.person("bob")];
  expect((await asAlice(["machines", "--url", url])).err).toContain("is not trusted");
  const login = ["login", url, "--token-file", "-", "--fingerprint", fingerprint];
  expect(await asAlice(login, alice.token)).toMatchObject({ exit: 0, out: expect.stringContaining("as alice (admin)") });
  expect(await asBob(login, `${bob.token}\n`)).toMatchObject({ exit: 0, out: expect.stringContaining("until 2100-01-01 00:00") });

  const asked = await asAlice(["cold-start", "--wait"]);
  expect(asked).toMatchObject({ exit: 5 });
  const questions = await asBob(["questions", "--json"]);
  const { run } = (JSON.parse(questions.out) as { questions: { run: string; except: string }[] }).questions[0] ?? { run: "" };
  expect(questions.out).toContain('"except": "alice"');
  expect(await asAlice(["approve", run, "--yes"])).toMatchObject({ exit: 1, err: expect.stringContaining("another person must approve") });
  const following = asBob(["show", run, "--follow"]);
  expect(await asBob(["approve", run, "--yes"])).toMatchObject({ exit: 0 });
  expect((await following).out).toContain("bob");

  const listed = await asAlice(["token", "list"]);
  expect(listed.out).toMatch(/alice +admin +never +\d{4}-\S+ \S+ +127\.0\.0\.1 +person\n[\s\S]*bob +operator +2100-01-01/);
  expect(listed.out).not.toContain(bob.sha256);
  expect((await asBob(["token", "list"])).exit).toBe(4);

  // Bob's token is removed: his open streams end, and new requests are refused.
  const next = JSON.parse((await asAlice(["cold-start", "--json"])).out) as { runs: string[] };
  const open = asBob(["show", next.runs[0] ?? "", "--follow"]);
  await eventually(async () => expect((await asAlice(["questions"])).out).toContain("cold-start"));
  const dropped = { http: { ...http, tokens: [tokens[0]] }, approvals: {} };
  scene.write(dropped);
  scene.server.kill("SIGHUP");
  await eventually(() => expect(scene.said()).toContain("was reloaded"));
  expect((await open).exit).toBe(4);
  expect(await asBob(["machines"])).toMatchObject({ exit: 4, err: expect.stringContaining("lightsout login") });
  expect((await asAlice(["machines"])).exit).toBe(0);
  const kept = readFileSync(join(scene.folder, "lightsout-api.pem"), "utf8").split("\n")[1] ?? "none";
  expect(scene.said()).not.toContain(kept);
  for (const { token } of [alice, bob]) expect(scene.said()).not.toContain(token);
});
