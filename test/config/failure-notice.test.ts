import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, join } from "node:path";
import { json } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { loadConfig } from "#config/load.ts";
import { createFailureNotice } from "#config/serve/failure-notice.ts";
import { LightsoutError } from "#events";
import { steadyClock } from "#events/testing/mod.ts";
import { newPlace } from "#test/adapters/embedded/place.ts";

const webhook = (url: string) => `{ webhook: { url: "\${env:${url}}", secret: "\${env:SECRET}" } }`;
const valid = `people: { sam: ${webhook("HOOK")} }`;
/** Only sam can be notified: kim's address is missing, and vic is not on the list. */
const invalid = `trust: sometimes
people: { kim: ${webhook("UNSET")}, sam: ${webhook("HOOK")}, vic: ${webhook("HOOK")} }
notify: { urgent: [kim, sam] }`;

async function createSite(yaml: string) {
  const folder = dirname(await newPlace());
  const file = join(folder, "lightsout.yaml");
  writeFileSync(file, yaml, { mode: 0o600 });
  const hook = { status: 200, messages: [] };
  const server = createServer(async (request, response) => {
    const { data } = await json(request);
    if (hook.status === 200) hook.messages.push(JSON.stringify(data));
    response.writeHead(hook.status).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const env = { HOOK: `http://127.0.0.1:${server.address().port}/`, SECRET: "0123456789abcdef".repeat(2), TMPDIR: folder };
  const notice = () => createFailureNotice(file, { env, log: { note: () => undefined }, clock: steadyClock(1000) });
  const start = (work = async () => loadConfig(file, { env })) => notice().starting(work, new AbortController().signal);
  return { env, file, folder, hook, notice, start };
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
  const serve = async () => {
    const child = spawn(process.execPath, ["config/main.ts", "serve", "--config", file], {
      env: { ...env, LIGHTSOUT_LISTEN: "127.0.0.1:0" },
    });
    onTestFinished(() => void child.kill("SIGKILL"));
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (chunk) => {
        output += chunk;
      });
    await expect.poll(() => output, { timeout: 90_000 }).toContain("serves at");
    return child;
  };
  const first = await serve();
  // SQLite reports a write beyond the limit for file sizes as an I/O error.
  execFileSync("/usr/bin/prlimit", [`--pid=${first.pid}`, "--fsize=1024"]);
  expect(await once(first, "exit")).toEqual([1, null]);
  expect(hook.messages).toEqual([expect.stringMatching(/cannot write to its store.*disk I\/O error/)]);
  await serve();
});
