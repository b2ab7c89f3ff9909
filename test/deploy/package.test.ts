// @module-tag peer

import { mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { loadAssets } from "#adapters/dashboard/assets.ts";
import { canBoot, inBootedHost } from "#test/peers/booted-host.ts";
import { peerFor } from "#test/peers/peer.ts";
import { forge, version } from "./forge.ts";
import { node, read, root, runIn } from "./install.ts";

const page = read("docs/how-to/write-a-function.md");
const files = [...page.matchAll(/^```ts\n\/\/ (own\/\S+)\n([\s\S]*?)^```$/gm)].map(([, name = "", text = ""]) => ({ name, text }));

/** The package is installed here: outside of the checkout, with a space in the path, and next to the function of the page on functions. */
const home = mkdtempSync(join(tmpdir(), "lightsout package-"));
afterAll(() => rmSync(home, { recursive: true, force: true }));

const packed = `lightsout-${version}.tgz`;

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
  for (const { name, text } of files) writeFileSync(join(home, name), text);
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

test("it has the whole dashboard, and loads it without a warning", async () => {
  const code = `const { loadAssets } = await import("./node_modules/lightsout/dist/adapters/dashboard/assets.js");
    console.log([...(await loadAssets()).files.keys()].sort().join());`;
  const { stderr, stdout } = await run(node, ["--input-type=module", "-e", code]);
  expect([stderr, stdout.trim()]).toEqual(["", [...(await loadAssets()).files.keys()].toSorted().join()]);
});

test("it names the licence of the tables that are made from Talos's source", async () => {
  expect((await run("cat", ["node_modules/lightsout/NOTICE"])).stdout).toContain("mozilla.org/MPL/2.0");
});

test("it takes less than 160 MB with all packages that it needs", async () => {
  const { stdout } = await run("du", ["-sm", "node_modules"]);
  expect(Number.parseInt(stdout, 10)).toBeLessThan(160);
});

test("the function and the tests on the page about functions compile with the types of the package", async () => {
  expect(files.map(({ name }) => name)).toEqual(["own/nic-stuck.ts", "own/disk-ticket.ts", "own/nic-stuck.test.ts", "own/cold-boot.ts"]);
  const options = /^node_modules\/\.bin\/tsc (.+)$/m.exec(page)?.[1];
  await run("sh", ["-c", `"${root}node_modules/.bin/tsc" --typeRoots "${root}node_modules/@types" ${options}`], join(home, "own"));
});

test("it ships the recipes, and functions new writes one with a passing test", async () => {
  expect(readdirSync(join(home, "node_modules/lightsout/deploy/functions"))).toEqual(readdirSync(join(root, "deploy/functions")));
  await run(node, ["node_modules/.bin/lightsout", "functions", "new", "link-down", "--folder", "new"]);
  expect((await run(node, ["--test", "new/link-down.test.ts"])).stdout).toMatch(/pass 1\b[\s\S]*fail 0\b/);
});

test("doctor loads it, reports a function that cannot be loaded, and says where the docs are", async () => {
  const machines = "machines: { desk-01: { serial: CZC8257XNL, bmc: { kind: none } } }";
  writeFileSync(join(home, "lightsout.yaml"), `functions: ./own\nhttp: { listen: "127.0.0.1:0" }\n${machines}\n`);
  const doctor = () => run(node, ["node_modules/.bin/lightsout", "doctor"]);
  const { stdout } = await doctor();
  expect(stdout).toMatch(/functions: .*own has cold-boot, disk-ticket, nic-stuck$/m);
  expect(stdout).toContain(`config/example.yaml are in ${realpathSync(home)}/node_modules/lightsout/\n`);
  writeFileSync(join(home, "own/broken.ts"), "\nexport default {;");
  await expect(doctor()).rejects.toThrow(/✘ functions: .*broken\.ts:2: cannot be loaded/);
});
