// @module-tag peer

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { delimiter, dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { startLab } from "#config/commands/demo/lab.ts";
import { openNats } from "#config/commands/demo/nats.ts";
import { read } from "#test/docs/pages.ts";
import { startParts } from "#test/lab/parts.ts";
import { memoryFolder } from "#test/memory-folder.ts";
import { startNatsServer } from "./nats-server.ts";
import { missing, namedPeer, peer } from "./peer.ts";

const server = peer("nats-server");
const cli = namedPeer("NATS_CLI") ?? missing("nats", "Go: go install github.com/nats-io/natscli/nats@v0.2.4, and name it in NATS_CLI");
const lightsout = `"${process.execPath}" "${fileURLToPath(import.meta.resolve("#config/main.ts"))}"`;
const patiently = (check) => vi.waitFor(check, { timeout: 400_000, interval: 200 });

/** A shell in an empty home folder, with both programs on its PATH. */
function openShell() {
  const cwd = memoryFolder("lightsout-nats-demo-");
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  const PATH = [dirname(cli), dirname(server), process.env.PATH].join(delimiter);
  const options = { cwd, env: { ...process.env, PATH, HOME: cwd, XDG_CONFIG_HOME: cwd, LIGHTSOUT_LISTEN: "127.0.0.1:0" } };
  return {
    type: async (command) => (await promisify(execFile)("sh", ["-c", command], options)).stdout,
    start(command) {
      const started = { child: spawn("sh", ["-c", `exec ${command} 2>&1`], options), said: "" };
      started.child.stdout.on("data", (chunk) => (started.said += chunk));
      onTestFinished(() => void started.child.kill());
      return started;
    },
  };
}

test.skipIf(!server || !cli)("the commands that demo --nats prints work as typed", { timeout: 600_000 }, async () => {
  const { start, type } = openShell();
  const demo = start(`${lightsout} demo --nats`);
  await patiently(() => expect(demo.said).toMatch(/in\.scale-up-requested.*\n/));
  const [subscribe, ...requests] = demo.said.match(/(?<=^ {2})nats .*/gm);
  expect(read("README.md")).toContain("`npm start -- --nats`");
  const subscriber = start(subscribe);
  await patiently(() => expect(subscriber.said).toContain("Subscribing on"));

  const runs = [];
  for (const request of requests) runs.push(...JSON.parse(/^\{.*/m.exec(await type(request))[0]).runs);
  const resultOf = (run) =>
    subscriber.said
      .match(/^\{.*\n/gm)
      ?.map((line) => JSON.parse(line).data)
      .find((data) => data.run === run);
  await patiently(() => expect(runs.map(resultOf), demo.said).not.toContain(undefined));
  expect(runs.map(resultOf), demo.said).toMatchObject([
    { function: "node-lost", machine: "gpu-01", status: "ok" },
    { function: "power-cycle", machine: "worker-01", status: "ok" },
    { function: "upgrade", machine: "gpu-02", status: "ok" },
    { function: "scale-up", status: "ok" },
  ]);

  await patiently(() => expect(demo.said).toContain("gpu-03 wake: finished ok"));

  expect(await type(requests[1].replace(/ -H .*/, ""))).toContain('"accepted":false');
  const [, url] = /serves at (\S+)/.exec(demo.said);
  await patiently(async () => expect(await type(`${lightsout} --url ${url} dead list`)).toMatch(/ power-cycle .* only an operator/));

  demo.child.kill("SIGTERM");
  expect(await once(demo.child, "exit")).toEqual([0, null]);
  await patiently(() => expect(subscriber.said).toMatch(/Disconnected/));
});

test.skipIf(!server || !cli)("on a given server the demo has its own subjects, and a site's refusal names its key", async () => {
  const { type } = openShell();
  const nats = await startNatsServer(server);
  onTestFinished(nats.close);
  const open = () => startParts((parts) => openNats(`nats://${nats.url}`, parts));
  const { lab, lines } = await open();
  expect(lab.site).toMatch(/^demo-/);
  const log = { fact: () => undefined, note: () => undefined };
  const secret = { env: { KEY: "Zq81".repeat(400) }, more: { ...lab.more, secrets: { key: `\${env:KEY}` } } };
  const site = await startLab({ log, site: lab.site, ...secret });
  onTestFinished(site.close);
  const request = lines.find((line) => line.includes(".power-cycle.")).replace("{}", JSON.stringify({ reason: secret.env.KEY }));
  await patiently(async () => expect(await type(request)).toContain("set nats.operatorEvents to true"));
  await patiently(async () => expect(await site.lightsout.store.log.read("dead", ">")).not.toEqual([]));
  const [letter] = await site.lightsout.store.log.read("dead", ">");
  expect(letter.data.event.body).toBe('{"reason":"‹secret:key›"}');

  await nats.kill();
  await expect(open()).rejects.toThrow(/--nats: .*cannot be reached/);
});

test("without nats-server or a usable URL, the demo says what it needs", async () => {
  vi.stubEnv("PATH", import.meta.dirname);
  onTestFinished(() => void vi.unstubAllEnvs());
  await expect(startParts((parts) => openNats(true, parts))).rejects.toMatchObject({
    message: "--nats: nats-server is not on your PATH",
    hint: expect.stringContaining("apt install nats-server"),
  });
  await expect(startParts((parts) => openNats("upgrade", parts))).rejects.toThrow("takes a nats:// or tls:// URL");
});
