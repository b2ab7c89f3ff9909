// @module-tag peer

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { parseConfig } from "#config/load.ts";
import { startServing } from "#config/serve/live-reload.ts";
import { startConfiguredNats } from "#test/peers/nats-server.ts";
import { peer } from "#test/peers/peer.ts";
import { codeBlocks, shellBlocks } from "./pages.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
const page = "docs/how-to/two-hosts.md";

test("the commands on the page on NATS start three workers on one server", async (context) => {
  const program = peer("nats-server");
  if (program === undefined) return context.skip("there is no nats-server");
  const folder = mkdtempSync(join(tmpdir(), "lightsout-nats-page-"));
  context.onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(join(folder, "lightsout"), `#!/bin/sh\nexec "${process.execPath}" "${root}config/main.ts" "$@"\n`, { mode: 0o700 });
  execFileSync("sh", ["-euc", shellBlocks(page, "1. Set up the server")[0]], {
    cwd: folder,
    env: { PATH: `${folder}${delimiter}${process.env.PATH}`, NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE },
  });

  const written = readFileSync(join(folder, "nats-server.conf"), "utf8");
  const server = await startConfiguredNats(program, (data) => written.replace("/var/lib/nats", data));
  context.onTestFinished(() => server.close());
  const yaml = codeBlocks(page, "2. Start the instances", "yaml")[0].replace("10.0.10.5:4222", server.url);
  const config = parseConfig(`${yaml}\nhttp: { listen: "127.0.0.1:0" }\n`, { file: page, folder, env: {} });
  const notes: string[] = [];
  const log = { fact: () => undefined, note: (_: string, message: string) => void notes.push(message) };
  for (let started = 0; started < 3; started += 1) {
    const { close, lightsout } = await startServing(config, { log });
    context.onTestFinished(close);
    const health = await fetch(`${lightsout.url}/healthz`);
    expect(health.status).toBe(200);
    expect(await lightsout.store.kv.list("leases")).toHaveLength(started + 1);
  }
  expect(notes.filter((note) => note.includes("NATS"))).toEqual([]);
});
