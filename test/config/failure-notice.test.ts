import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, join } from "node:path";
import { json } from "node:stream/consumers";
import { expect, onTestFinished, type TestContext, test, vi } from "vitest";
import { loadConfig } from "#config/load.ts";
import { createFailureNotice } from "#config/serve/failure-notice.ts";
import { LightsoutError } from "#events";
import { createFakeTime, steadyClock } from "#events/testing/mod.ts";
import { newPlace } from "#test/adapters/embedded/place.ts";
import { startNatsServer } from "#test/peers/nats-server.ts";
import { peerFor } from "#test/peers/peer.ts";

const webhook = (url: string) => `{ webhook: { url: "\${env:${url}}", secret: "\${env:SECRET}" } }`;
const valid = `people: { sam: ${webhook("HOOK")} }`;
/** Only sam can be notified: kim's address is missing, and vic is not on the list. */
const invalid = `trust: sometimes
people: { kim: ${webhook("UNSET")}, sam: ${webhook("HOOK")}, vic: ${webhook("HOOK")} }
notify: { urgent: [kim, sam] }`;

async function createSite(yaml: string, atEnd = onTestFinished) {
  const folder = dirname(await newPlace(atEnd));
  const file = join(folder, "lightsout.yaml");
  writeFileSync(file, yaml, { mode: 0o600 });
  const hook = { status: 200, messages: [], calls: [] };
  const server = createServer(async (request, response) => {
    if (request.method === "GET") {
      hook.calls.push(request.url);
      return response.end();
    }
    const { data } = await json(request);
    if (hook.status === 200) hook.messages.push(JSON.stringify(data));
    response.writeHead(hook.status).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  atEnd(() => void server.close());
  const env = { HOOK: `http://127.0.0.1:${server.address().port}/`, SECRET: "0123456789abcdef".repeat(2), TMPDIR: folder };
  const notice = (clock = steadyClock(1000)) => createFailureNotice(file, { env, log: { note: () => undefined }, clock });
  const start = (work = async () => loadConfig(file, { env })) => notice().starting(work, new AbortController().signal);
  return { atEnd, env, file, folder, hook, notice, start };
}

/** Starts `lightsout serve`, and returns its process and URL when it answers. */
async function serve({ atEnd = onTestFinished, env, file }) {
  const child = spawn(process.execPath, ["config/main.ts", "serve", "--config", file], {
    env: { ...env, LIGHTSOUT_LISTEN: "127.0.0.1:0", NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE },
  });
  atEnd(() => void child.kill("SIGKILL"));
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (chunk) => {
      output += chunk;
    });
  await vi.waitFor(() => expect(output).toMatch(/serves at \S+\n/), { timeout: 90_000 });
  return Object.assign(child, { url: /serves at (\S+)/.exec(output)[1] });
}

test("a failed start notifies once, is resolved by a stable start, and the next failure notifies again", async () => {
  const { hook, notice, start } = await createSite(invalid);
  for (const status of [500, 200, 200, 200]) {
    hook.status = status;
    await expect(start()).rejects.toMatchObject({ code: "LO_CONFIG" });
    await notice().resolveWhenStable()();
  }
  expect(hook.messages).toEqual([expect.stringMatching(/cannot start.*trust/)]);
  const stop = notice().resolveWhenStable();
  await expect.poll(() => hook.messages.at(-1), { timeout: 30_000 }).toContain("works again");
  await stop();
  await expect(start()).rejects.toThrow();
  expect(hook.messages.slice(2)).toEqual([expect.stringContaining("cannot start")]);
});

test("it notifies once although the state folder cannot be written", async () => {
  const { env, folder, hook, start } = await createSite(invalid);
  env.STATE_DIRECTORY = join(folder, "absent");
  await expect(start()).rejects.toThrow();
  await expect(start()).rejects.toThrow();
  expect(hook.messages).toHaveLength(1);
});

test("if no folder can be written, the process retries by itself", async () => {
  const { env, folder, hook, start } = await createSite(valid);
  Object.assign(env, { STATE_DIRECTORY: join(folder, "absent"), TMPDIR: join(folder, "absent") });
  let attempts = 0;
  expect(await start(async () => (++attempts < 4 ? Promise.reject(new Error("read-only file system")) : "started"))).toBe("started");
  expect(hook.messages).toHaveLength(1);
});

test("a second start beside a running Lightsout notifies nobody", async () => {
  const { hook, start } = await createSite(valid);
  await expect(start(() => Promise.reject(new LightsoutError("LO_STORE_OWNED", "in use")))).rejects.toThrow("in use");
  expect(hook.messages).toEqual([]);
});

test.runIf(existsSync("/usr/bin/prlimit"))("after an I/O error, serve notifies and exits, and its store opens again", async () => {
  const { env, file, hook } = await createSite(valid);
  const first = await serve({ env, file });
  // SQLite reports a write beyond the limit for file sizes as an I/O error.
  execFileSync("/usr/bin/prlimit", [`--pid=${first.pid}`, "--fsize=1024"]);
  expect(await once(first, "exit")).toEqual([1, null]);
  expect(hook.messages).toEqual([expect.stringMatching(/cannot write to its store.*disk I\/O error/)]);
  await serve({ env, file });
});

/** One process that has started. Unless it is stopped, the next one takes it for crashed. */
async function startProcess({ notice }, clock = createFakeTime().clock()) {
  onTestFinished(clock.kill);
  const [stop, own] = [new AbortController(), notice(clock)];
  const crashes = await own.starting(async (given) => given, stop.signal);
  return { clock, crashes, notice: own, stop: () => stop.abort(), beats: () => crashes.allowsHeartbeat(120_000, stop.signal) };
}

test("clean restarts and failed starts are no crashes, and delay no heartbeat", async () => {
  const site = await createSite(valid);
  for (let starts = 0; starts < 5; starts += 1) {
    await expect(site.start(() => Promise.reject(new LightsoutError("LO_STORE_OWNED", "in use")))).rejects.toThrow();
    const { beats, crashes, stop } = await startProcess(site);
    expect([await beats(), crashes.problems()]).toEqual([true, []]);
    stop();
  }
  expect(site.hook.messages).toEqual([]);
});

test("a start that fails sends no heartbeat", async () => {
  const round = new AbortController();
  let allowed: Promise<boolean>;
  const start = async (crashes) => {
    allowed = crashes.allowsHeartbeat(120_000, round.signal);
    throw new Error("the port is in use");
  };
  await expect((await createSite(valid)).start(start)).rejects.toThrow();
  round.abort();
  expect(await allowed).toBe(false);
});

test("repeated crashes notify once and delay the heartbeat, until a process has run for ten minutes", async () => {
  const site = await createSite(valid);
  const seen = [];
  for (let starts = 0; starts < 5; starts += 1) seen.push([await (await startProcess(site)).beats(), site.hook.messages.length]);
  expect(seen).toEqual([
    [true, 0],
    [false, 0],
    [false, 0],
    [false, 1],
    [false, 1],
  ]);

  const { beats, clock, crashes, notice } = await startProcess(site);
  await clock.sleep(120_000);
  crashes.noteUptime();
  expect([await beats(), crashes.problems()]).toEqual([true, [expect.objectContaining({ kind: "crash-loop", severity: "urgent" })]]);
  await clock.sleep(480_000);
  const stop = notice.resolveWhenStable();
  await expect
    .poll(() => site.hook.messages, { timeout: 30_000 })
    .toEqual([expect.stringContaining("keeps restarting"), expect.stringContaining("works again")]);
  await stop();
  expect(crashes.problems()).toEqual([]);

  const afterOneCrash = await startProcess(site);
  expect([await afterOneCrash.beats(), afterOneCrash.crashes.problems()]).toEqual([true, []]);
});

/** Kills `serve` three times while a function's step is executing. */
async function killThreeTimes({ expect, onTestFinished }: TestContext, store: string): Promise<void> {
  const site = await createSite(
    `site: home\ngrace: 10m\n${store}\nfunctions: ./own\n${valid}\nnotify: { heartbeat: "\${env:HOOK}" }`,
    onTestFinished,
  );
  const { env, folder, hook } = site;
  mkdirSync(join(folder, "own"), { mode: 0o700 });
  const source = `import { defineFunction, defineMachineEvent } from "lightsout";
    export default defineFunction({ id: "mine", apiVersion: 2, on: defineMachineEvent("ping") }, async ({ step }) => {
      await step.run("work", () => fetch("${env.HOOK}work").then(() => new Promise(() => {})), { timeout: "10m" });
    });`;
  writeFileSync(join(folder, "own", "mine.ts"), source, { mode: 0o600 });
  appendFileSync(site.file, "\nmachines: [{ name: desk-01, serial: CZC8257XNL }]");
  const calls = (path: string): number => hook.calls.filter((one) => one === path).length;
  const until = (seen: () => unknown) => expect.poll(seen, { timeout: 90_000 });
  const post = (path: string, body: object) =>
    fetch(server.url + path, { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) });
  const get = async (path: string) => (await fetch(server.url + path)).json();

  let server = await serve(site);
  await until(() => calls("/")).toBeGreaterThan(0);
  expect((await post("/v1/events", { type: "ping", data: { machine: "desk-01" } })).ok).toBe(true);
  let beats = 0;
  for (let kills = 1; kills <= 3; kills += 1) {
    await until(() => calls("/work")).toBe(kills);
    server.kill("SIGKILL");
    await once(server, "exit");
    beats ||= calls("/");
    server = await serve(site);
  }
  await until(async () => JSON.stringify(await get("/v1/status"))).toMatch(/keeps restarting/);
  await until(() => hook.messages.join()).toMatch(/mine of desk-01 is paused: Lightsout crashed 3 times/);
  expect(hook.messages.filter((message) => message.includes("keeps restarting"))).toHaveLength(1);
  expect([calls("/work"), calls("/")]).toEqual([3, beats]);

  const [{ run }] = (await get("/v1/runs?status=parked")).runs;
  expect((await post(`/v1/runs/${run}/resume`, { word: "did-not-happen" })).ok).toBe(true);
  await until(() => calls("/work")).toBe(4);
  expect((await post(`/v1/runs/${run}/cancel`, {})).ok).toBe(true);
  await until(async () => (await get(`/v1/runs/${run}`)).summary.status).toBe("finished");
}

// Both tests mostly wait until the lease of a killed instance has expired.
test.concurrent("promise 22: serve reports that it keeps restarting, and parks the run that was executing", (context) =>
  killThreeTimes(context, ""));

test.concurrent("promise 22: so it does with a real nats-server as the store", { tags: "peer", timeout: 300_000 }, async (context) => {
  const nats = await startNatsServer(peerFor(context, "nats-server"));
  context.onTestFinished(() => nats.close());
  await killThreeTimes(context, `store: nats://${nats.url}`);
});
