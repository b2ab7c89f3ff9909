// @module-tag peer

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, globSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { loadAssets } from "#adapters/dashboard/assets.ts";
import { addressOf } from "#test/bench/fleet-rig.ts";
import { taughtFunctions } from "#test/docs/taught-functions.ts";
import { canBoot, inBootedHost } from "#test/peers/booted-host.ts";
import { peerFor } from "#test/peers/peer.ts";
import { forge, version } from "./forge.ts";
import { node, read, root, runIn } from "./install.ts";

const page = read("docs/how-to/write-a-function.md");
const files = taughtFunctions(root);

/** The package is installed here: outside of the checkout, with a space in the path, and next to the function of the page on functions. */
const home = mkdtempSync(join(tmpdir(), "lightsout package-"));
afterAll(() => rmSync(home, { recursive: true, force: true }));

const packed = `lightsout-${version}.tgz`;

const configuration = `functions: ./own
http: { listen: "127.0.0.1:0" }
machines: { desk-01: { serial: CZC8257XNL, bmc: { kind: none } } }
`;

const run = (file: string, args: readonly string[], cwd = home) => runIn(cwd, file, args);

beforeAll(async () => {
  await runIn(home, join(root, ".ci/release"), ["package", "."], forge);
  expect(read("README.md")).toContain(`npm install --global ./${packed}\n`);

  // With the versions of the checkout, npm takes every package from the cache that `npm ci` filled.
  const { "": own, ...packages } = JSON.parse(read("package-lock.json")).packages;
  const wanted = { type: "module", dependencies: { lightsout: `file:${packed}` } };
  const lightsout = { version: own.version, resolved: `file:${packed}`, dependencies: own.dependencies, bin: own.bin };
  const lock = { lockfileVersion: 3, packages: { "": wanted, ...packages, "node_modules/lightsout": lightsout } };
  writeFileSync(join(home, "package.json"), JSON.stringify(wanted));
  writeFileSync(join(home, "package-lock.json"), JSON.stringify(lock));
  await run("npm", ["ci", "--omit=dev", "--prefer-offline", "--no-audit", "--no-fund"]);

  mkdirSync(join(home, "own"));
  for (const [name, text] of files) writeFileSync(join(home, "own", name), text);
});

test("an installed package runs the demo, which ends with its proof and prints nothing else", async () => {
  const { stderr, stdout } = await run(node, ["node_modules/.bin/lightsout", "demo", "--json"]);
  expect(stderr).toBe("");
  const result = JSON.parse(stdout);
  expect(result).toMatchObject({
    ok: true,
    machine: "gpu-02",
    function: "node-lost",
    status: "ok",
    powerActions: { off: 1, on: 1 },
    proof: { bootIdChanged: true, ready: true, gpus: ["gpu-02/gpu-0", "gpu-02/gpu-1"] },
    moved: { pod: "db-0", to: "gpu-01" },
  });
  expect(result.hardwareMs).toBeGreaterThan(90_000);
  expect(result.wasteMs).toBeGreaterThanOrEqual(0);
});

test("the checksum of the release is that of the package", async () => {
  expect((await run("sha256sum", ["--check", "SHA256SUMS"])).stdout).toBe(`${packed}: OK\n`);
});

test("it prints its manifests in a folder that has none", async () => {
  const { stdout } = await run("sh", ["-c", "node_modules/.bin/lightsout file rbac.yaml | cat"]);
  expect(stdout).toBe(read("deploy/kubernetes/rbac.yaml"));
});

test("it sets up its service, which needs a Node outside the home folders, and restarts it only after an upgrade", async (context) => {
  const nspawn = peerFor(context, "systemd-nspawn", "systemd-container");
  if (!(await canBoot(nspawn))) return context.skip("this host cannot boot a container");
  const prefix = dirname(dirname(realpathSync(node)));
  const out = await inBootedHost(
    nspawn,
    `mkdir -p /root/.nvm /opt/node "/opt/100% mine" /root/site && cd /root/site
mount --bind ${prefix} /root/.nvm && mount --bind ${prefix} /opt/node
# A Node from conda-forge looks for this file where it was installed, which may be a home folder.
printf '[Service]\\nEnvironment=OPENSSL_CONF=/dev/null\\n' | install -D /dev/stdin /etc/systemd/system/lightsout.service.d/node.conf
cp -a /opt/lightsout/node_modules "/opt/100% mine/" && chmod -R a+rX "/opt/100% mine"
echo 'machines: { desk-01: { serial: CZC8257XNL, bmc: { kind: none } } }' > lightsout.yaml
install() { "$1/bin/node" "/opt/100% mine/node_modules/.bin/lightsout" service install > "/out/$2" 2>&1; echo "exit $?" >> "/out/$2"; }
install /root/.nvm nvm
install /opt/node first
install /opt/node second
touch "/opt/100% mine/node_modules/lightsout/config/bin.js"
install /opt/node upgraded
echo 'machines: 5' > /etc/lightsout/lightsout.yaml && systemctl stop lightsout
install /opt/node broken`,
    home,
  );
  expect(out.get("nvm")).toMatch(/cannot start Node.js from \/root\/.nvm\/bin\/node.*exit 1/s);
  expect(out.get("first")).toMatch(/^Run useradd .*The service is running\..*exit 0/s);
  expect(out.get("second")).toMatch(/Nothing was changed\nexit 0/);
  expect(out.get("upgraded")).toMatch(
    /^Note: .*\nRun systemctl daemon-reload\nRun systemctl restart lightsout\nThe service is running\..*\n.*\nexit 0/,
  );
  expect(out.get("broken")).toMatch(/lightsout.yaml:1:.*The service exited while it was starting.*exit 1/s);
});

describe("served from outside node_modules, as in the container image", () => {
  const site = join(home, "site");
  const program = join(home, "opt/config/bin.js");
  const imports = `import { defineEvent, defineFunction, defineMachineEvent, z } from "lightsout";\nimport * as own from "zod";`;
  /** The handler's body is on line 4. */
  const source = (id: string, body: string, on = `defineMachineEvent("${id}")`) =>
    `${imports}\nexport default defineFunction({ id: "${id}", apiVersion: 2, on: ${on} }, async ({ event }) => {\n${body}\n});`;
  const schema = "own.object({ count: z.int(), label: own.string() })";
  const functions = {
    parses: source("parses", 'z.string().transform(JSON.parse).parse("{");'),
    grows: source("grows", "for (const kept = []; ; ) kept.push(Buffer.alloc(2 ** 20, 1));"),
    counts: source(
      "counts",
      'return "counted " + event.data.count;',
      `defineEvent("counts", { origin: "external", schema: ${schema}, key: () => "all" })`,
    ),
  };
  let server: ChildProcess;
  let url = "";
  let stderr = "";

  beforeAll(async () => {
    cpSync(join(home, "node_modules/lightsout"), join(home, "opt"), { recursive: true });
    mkdirSync(join(site, "own"), { recursive: true });
    for (const [name, text] of Object.entries(functions)) writeFileSync(join(site, "own", `${name}.ts`), text);
    writeFileSync(join(site, "lightsout.yaml"), `${configuration}functionLimits: { memory: 300 }\n`);
    server = spawn(node, [program, "serve"], { cwd: site, env: { HOME: site } });
    server.stderr?.on("data", (text) => {
      stderr += text;
    });
    url = await addressOf(server).catch((error) => Promise.reject(new Error(`${error.message}\n${stderr}`)));
  });

  afterAll(async () => {
    server.kill();
    if (server.exitCode === null) await once(server, "exit");
  });

  /** All that the command prints, also if it fails. */
  const emit = (...args: string[]) =>
    runIn(site, node, [program, "emit", ...args, "--wait"], { HOME: site, LIGHTSOUT_URL: url }).then(({ stdout }) => stdout, String);

  test("it has the whole dashboard, and loads it without a warning", async () => {
    const [folder] = /assets\/\w+/.exec(await (await fetch(url)).text());
    for (const path of (await loadAssets()).files.keys()) expect((await fetch(`${url}/${folder}/${path}`)).status, path).toBe(200);
    expect(stderr).toBe("");
  });

  test("a function's schema may mix Lightsout's z with the site's own zod", async () => {
    expect(await emit("counts", "count:=3", "label=a")).toContain("counted 3");
    expect(await emit("counts", "count=three", "label=a")).toMatch(/count.*number/);
  });

  test("a function that fails in a bundled library, or passes its memory limit, is reported with its own file and line", async () => {
    expect(await emit("parses", "machine=desk-01")).toContain("own/parses.ts:4)");
    expect(await emit("grows", "machine=desk-01")).toMatch(/more than 300 MiB.*own\/grows\.ts:4\)/s);
  });
});

test("its modules export what their sources do, share their classes, and give readable stack traces", async () => {
  const code = `import * as main from "lightsout";
    import * as testing from "lightsout/testing";
    try {
      testing.createFakeWorld(testing.createFakeTime().clock(), { machines: [] }).machine("none");
    } catch (error) {
      const names = [main, testing].map(Object.keys);
      const { message } = main.z.string().safeParse(1).error.issues[0];
      console.log(JSON.stringify({ names, message, isShared: error instanceof main.LightsoutError, stack: error.stack }));
    }`;
  const { stack, ...found } = JSON.parse((await run(node, ["--input-type=module", "-e", code])).stdout);
  const sources = [await import("#functions/mod.ts"), await import("#functions/testing/mod.ts")];
  const names = sources.map((exports) => Object.keys(exports).toSorted());
  expect(found).toEqual({ names, message: "Invalid input: expected string, received number", isShared: true });

  const [, file, line] = /^ +at \w[\w.]* .*?\((file:.*):(\d+):\d+\)$/m.exec(stack);
  const lines = readFileSync(new URL(file), "utf8").split("\n").slice(0, Number(line));
  expect(lines.at(-1)).toMatch(/^\s*throw new LightsoutError\("LO_UNKNOWN_MACHINE"/);
  expect(lines.findLast((text) => text.startsWith("// "))).toBe("// functions/testing/fakes.ts");
});

test("it names the licences of the tables that are made from Talos's source, and of every bundled package", () => {
  const shipped = (path: string) => readFileSync(join(home, "node_modules/lightsout", path), "utf8");
  expect(shipped("NOTICE")).toContain("mozilla.org/MPL/2.0");
  const code = globSync("dist/**/*.js", { cwd: join(home, "node_modules/lightsout") }).map(shipped);
  const bundled = new Set(Array.from(code.join("\n").matchAll(/^\/\/ \S*node_modules\/((?:@[^/]+\/)?[^/]+)/gm), ([, name]) => name));
  expect([...bundled]).toEqual(expect.arrayContaining(["@bufbuild/protobuf", "sonic-boom", "zod"]));
  const sections = shipped("dist/THIRD-PARTY-LICENSES.txt").split(/^-{80}\n/m);
  for (const name of bundled) expect(sections.find((text) => text.startsWith(`${name} `))).toMatch(/copyright/i);
});

test("it takes less than 160 MB with all packages that it needs", async () => {
  const { stdout } = await run("du", ["-sm", "node_modules"]);
  expect(Number.parseInt(stdout, 10)).toBeLessThan(160);
});

test("the function and the tests on the page about functions compile with the types of the package", async () => {
  expect([...files.keys()].toSorted()).toEqual([
    "canary-rollout.test.ts",
    "canary-rollout.ts",
    "cold-boot.ts",
    "disk-ticket.ts",
    "nic-stuck.test.ts",
    "nic-stuck.ts",
    "nightly-power.ts",
  ]);
  const options = /^node_modules\/\.bin\/tsc (.+)$/m.exec(page)?.[1];
  await run("sh", ["-c", `"${root}node_modules/.bin/tsc" --typeRoots "${root}node_modules/@types" ${options}`], join(home, "own"));
});

test("it ships the recipes, and functions new writes one with a passing test", async () => {
  expect(readdirSync(join(home, "node_modules/lightsout/deploy/functions"))).toEqual(readdirSync(join(root, "deploy/functions")));
  await run(node, ["node_modules/.bin/lightsout", "functions", "new", "link-down", "--folder", "new"]);
  expect((await run(node, ["--test", "new/link-down.test.ts"])).stdout).toMatch(/pass 1\b[\s\S]*fail 0\b/);
});

test("doctor loads it, reports a function that cannot be loaded, and says where the docs are", async () => {
  writeFileSync(join(home, "lightsout.yaml"), configuration);
  const doctor = () => run(node, ["node_modules/.bin/lightsout", "doctor"]);
  const { stdout } = await doctor();
  expect(stdout).toMatch(/functions: .*own has canary-rollout, cold-boot, disk-ticket, nic-stuck, nightly-power$/m);
  expect(stdout).toContain(`config/example.yaml are in ${realpathSync(home)}/node_modules/lightsout/\n`);
  writeFileSync(join(home, "own/broken.ts"), "\nexport default {;");
  await expect(doctor()).rejects.toThrow(/✘ functions: .*broken\.ts:2: cannot be loaded/);
});
