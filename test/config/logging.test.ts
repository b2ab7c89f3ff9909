import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Writable } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { createPrinter } from "#adapters/cli/mod.ts";
import { jsonLog, terminalLog } from "#config/serve/logging.ts";
import type { Fact } from "#events";
import { evil, foreign } from "#test/adapters/cli/evil.ts";
import { temporaryFolder } from "#test/adapters/netboot/rig.ts";
import { createRack } from "#test/lab/rack.ts";

const root = new URL("../../", import.meta.url).pathname;
const run = { run: "run-1", function: "node-lost", key: `gpu-01${evil}` };
const facts: readonly Fact[] = [
  { is: "outcome", step: evil, result: "done", seen: evil, attempt: 1, position: 1 },
  { is: "failed", step: "look", attempt: 1, error: evil.repeat(1000) },
  { is: "parked", step: "off", reason: evil, undo: [], position: 1 },
];

test("the log at a terminal has only our own colours, one line for each entry, and no endless lines", () => {
  vi.stubEnv("FORCE_COLOR", "1");
  onTestFinished(() => void vi.unstubAllEnvs());
  const said: string[] = [];
  const log = terminalLog(createPrinter(new Writable({ write: (chunk, _encoding, done) => done(void said.push(String(chunk))) })));
  for (const fact of facts) log.fact(run, fact);
  log.note("error", evil);
  expect(foreign(said.join(""))).toEqual([]);
  expect(said.join("").match(/\n/g)).toHaveLength(4);
  expect(said[0]).toContain("\u001b[32m✔\u001b[39m");
  expect(said[0]).not.toContain("\u001b[32m✔ all is well");
  expect(said[1]?.length).toBeLessThan(2100);
  expect(said[1]).toMatch(/… \(\d+ more characters\)\n$/);
});

test("the JSON log cannot control a terminal that shows it, and can be parsed without loss", () => {
  const said: string[] = [];
  const log = jsonLog({ write: (line) => void said.push(line) });
  for (const fact of facts) log.fact(run, fact);
  log.note("warn", "refused", { reason: evil });
  expect(foreign(said.join(""))).toEqual([]);
  expect(said.join("").match(/\n/g)).toHaveLength(4);
  expect(said.map((line) => JSON.parse(line))).toMatchObject([{ key: run.key, step: evil }, {}, {}, { reason: evil, msg: "refused" }]);
});

test("texts from a hostile BMC in the output of serve do not control the terminal", async () => {
  const rack = await createRack({ machines: [{ name: "gpu-01", bmc: "dell", model: "R740" }], scale: 20 });
  onTestFinished(() => rack.close());
  rack.host("gpu-01").faults.reports = { serial: evil };
  const folder = await temporaryFolder();
  const yaml = rack.yaml({ store: "embedded", listen: "127.0.0.1:0", more: { trust: "observe" }, moreOf: () => ({ uuid: undefined }) });
  writeFileSync(join(folder, "lightsout.yaml"), yaml);
  // `script` gives the program a terminal of its own.
  const command = `${process.execPath} ${join(root, "config/main.ts")} serve`;
  // Either of them has Node show no colours.
  const { CI: _, NO_COLOR: __, ...env } = process.env;
  const child = spawn("script", ["-qec", command, "/dev/null"], { cwd: folder, env: { ...env, ...rack.env, TERM: "xterm-256color" } });
  onTestFinished(() => void child.kill("SIGKILL"));
  const ended = once(child, "close");
  let said = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    said += text;
  });
  const shows = (text: string) => expect.poll(() => said, { timeout: 60_000 }).toContain(text);
  await shows("lightsout drill <machine>");
  const url = /serves at (http:[\w:/.]+)/.exec(said)?.[1];
  const body = JSON.stringify({ type: "power-cycle", data: { machine: "gpu-01" } });
  await fetch(`${url}/v1/events`, { method: "POST", headers: { "content-type": "application/json" }, body });
  await shows("identity says refuse");
  // Ctrl-C.
  child.stdin.end("\u0003");
  await ended;
  expect(said).toContain("belongs to another machine");
  expect(said).toContain("\u001b[1m");
  expect(foreign(said.replaceAll("^C", ""))).toEqual([]);
});

test("console output of libraries and fatal errors cannot control the terminal either", async () => {
  const folder = await temporaryFolder();
  writeFileSync(join(folder, "lightsout.yaml"), 'http: { listen: "127.0.0.1:0" }\nmachines: [{ name: desk-01 }]\n');
  // Causes a bug as soon as the program has started.
  const text = JSON.stringify(evil);
  const defect = `setInterval(() => { if (process.listenerCount("uncaughtException") > 0) { console.log(${text}); throw new Error(${text}); } }, 5)`;
  const args = ["--import", `data:text/javascript,${encodeURIComponent(defect)}`, join(root, "config/main.ts"), "serve"];
  const { status, stderr } = spawnSync(process.execPath, args, { cwd: folder, encoding: "utf8" });
  expect(status).toBe(1);
  expect(stderr).toMatch(/^lightsout: stopped by a bug: evil.*\n +at /m);
  expect(foreign(stderr)).toEqual([]);
});

test("only the printer that cleans each line writes to the terminal", () => {
  const folders = ["adapters", "config", "events", "functions"];
  const files = folders.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).flatMap((file) =>
      /\.[jt]s$/.test(file) ? [join(folder, file)] : [],
    ),
  );
  const writes = /\bconsole[.[](?!ts")\w|(?<!child\.)\bstd(out|err)\b(?!\.(columns|isTTY))|writeSync\([12]|destination\(/;
  const writers = files.filter((file) => writes.test(readFileSync(join(root, file), "utf8").replace(/^\s*(\/\/|\/?\*).*$/gm, "")));
  // The plain programs print their own message if Node is missing or too old.
  expect(writers.sort()).toEqual([
    "adapters/cli/terminal.ts",
    "config/bin.js",
    "config/ensure.js",
    "config/main.ts",
    "config/node.js",
    "config/prepare.js",
    "config/serve/logging.ts",
  ]);
});
