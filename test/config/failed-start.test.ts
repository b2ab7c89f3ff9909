import { execFile } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { createListeners } from "#adapters/http/mod.ts";
import { listenHint } from "#adapters/listen-hint.ts";
import { loadConfig } from "#config/load.ts";
import { compose, openSiteStore } from "#config/wire/compose.ts";
import { newPlace } from "#test/adapters/embedded/place.ts";

const log = { fact: () => undefined, note: () => undefined };

async function createSite(yaml = "") {
  const file = join(dirname(await newPlace()), "lightsout.yaml");
  writeFileSync(file, `http: { listen: "127.0.0.1:0" }\n${yaml}`, { mode: 0o600 });
  return { file, config: loadConfig(file, { env: {} }).config };
}

async function usedAddress() {
  const other = createServer().listen(0, "127.0.0.1");
  await once(other, "listening");
  onTestFinished(() => void other.close());
  return `127.0.0.1:${other.address().port}`;
}

test("serve names the listener that failed, and exits with 1 although a timer is left", async () => {
  const { file } = await createSite(`netboot: { listen: "${await usedAddress()}" }`);
  const args = ["--import", "data:text/javascript,setInterval(() => {}, 1000)", "config/main.ts", "serve", "--config", file];
  const ended = promisify(execFile)(process.execPath, args, { env: { ...process.env, TMPDIR: dirname(file) } });
  onTestFinished(() => void ended.child.kill("SIGKILL"));
  await expect(ended).rejects.toMatchObject({ code: 1, stderr: expect.stringContaining("netboot.listen") });
});

test("the hint for an address that this host lacks covers a virtual IP", () => {
  expect(listenHint("EADDRNOTAVAIL", "netboot.listen")).toMatch(/netboot\.listen.*ip_nonlocal_bind=1/);
});

test("a worker whose start fails halfway leaves no lease and no consumer", async () => {
  const { config } = await createSite();
  const real = await openSiteStore(config, { log });
  onTestFinished(() => real.close());
  const consumers = { started: 0, stopped: 0 };
  const consume = async (_stream, _filter, name) => {
    if (name === "intake-op") throw new Error("no majority");
    consumers.started += 1;
    return async () => {
      consumers.stopped += 1;
    };
  };
  const shared = { store: { ...real, log: { ...real.log, consume } }, listeners: createListeners(), refused: () => undefined };
  await expect(compose(config, { log, shared })).rejects.toThrow("no majority");
  expect(await real.kv.list("leases")).toEqual([]);
  expect(consumers.started).toBeGreaterThan(0);
  expect(consumers.stopped).toBe(consumers.started);
});
