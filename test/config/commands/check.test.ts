import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createCli } from "#adapters/cli/cli.ts";
import { checkFile } from "#config/commands/check/check.ts";
import { compose } from "#config/wire/compose.ts";
import { declaredSite } from "#test/config/declared.ts";
import { generated } from "#test/lab/generated-config.ts";

const site = `
talos: { version: v1.13.9, kubernetes: v1.36.3, talosconfig: ./talosconfig, base: { worker: ./worker.yaml } }
defaults: { talos: { patches: [./all.yaml] } }
machines:
  w-1: { serial: A1, talos: { disk: { serial: S1 } }, bmc: { kind: ipmi, address: 10.0.0.1, user: "\${env:USER_1}", password: "\${file:./w-1}" } }
  w-2: { macs: ["3c:ec:ef:00:00:02"], talos: { disk: { serial: S2 } }, bmc: { kind: wol, password: "\${env:SECURE_ON}" } }
`;
const nodeCheck = "defaults: { checks: { load: { job: /etc/lightsout/load.yaml } } }";
const sops = "machine:\n  token: ENC[AES256_GCM,data:abc,iv:d,tag:e,type:str]\nsops:\n  version: 3.9.0\n";

/** Runs the command on a checkout that everybody may write to, without variables, and without a way to a server. */
async function check(files: Record<string, string | undefined>, ...more: string[]) {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-check-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries({ "lightsout.yaml": site, "all.yaml": "machine: { sysctls: { a.b: '1' } }", ...files })) {
    if (text === undefined) continue;
    writeFileSync(join(folder, name), text);
    chmodSync(join(folder, name), 0o666);
  }
  const lines: string[] = [];
  const print = (line: string) => void lines.push(line.replaceAll(`${folder}/`, ""));
  const fetch = () => expect.fail("it has asked a server");
  const cli = createCli({ out: print, err: print, env: {}, fetch, checkFile: (asked) => checkFile(asked, {}) });
  const code = await cli.run(["config", "check", "--config", join(folder, "lightsout.yaml"), ...more]);
  return { code, text: lines.join("\n") };
}

test.each([
  [undefined, "not here"],
  [sops, "encrypted"],
])("passes without secrets, and names the machines whose base it lacks (%#)", async (base, why) => {
  const { code, text } = await check({ "worker.yaml": base });
  expect(text).toContain(`the machine configuration of w-1, w-2: the base is ${why}`);
  expect(text).toMatch(/the secrets .*SECURE_ON.*w-1.*: config check does not read secrets\n {2}the files talosconfig/);
  expect(text).not.toContain("no known problems");
  expect(code).toBe(0);
});

test("checks whole configurations if the base is there, also with placeholders for its secrets", async () => {
  const base = generated("worker").replace("abcdef.0123456789abcdef", `\${TOKEN}`);
  const { code, text } = await check({ "worker.yaml": base }, "--json");
  expect(JSON.parse(text)).toMatchObject({ ok: true, machines: [{ machine: "w-1" }, { machine: "w-2" }] });
  expect(JSON.parse(text).notChecked[0]).toMatchObject({ what: "the cluster's secrets", machines: ["w-1", "w-2"] });
  expect(code).toBe(0);
  expect(await check({ "worker.yaml": generated("control-plane") })).toEqual({
    code: 1,
    text: expect.stringContaining("Use the other base"),
  });
});

const changed = (from: string, to: string) => ({ "lightsout.yaml": site.replace(from, to) });
const oldServer = "machines:\n  cp-1: { role: control-plane, serial: C1, talos: { kubernetes: v1.35.1 } }";

test.each([
  [{ "lightsout.yaml": undefined }, "The file does not exist"],
  [changed("machines:", "machines: ["), "lightsout.yaml:"],
  [changed("version:", "versoin:"), "lightsout.yaml:2:10: error: talos.versoin"],
  [changed("w-2: {", "w-2: { serial: A1,"), "machines.w-2.serial"],
  [changed("v1.13.9", `"\${env:TALOS}"`), "References are allowed for secrets only"],
  [changed("v1.36.3", "v1.37.0"), "Talos v1.13.9 supports Kubernetes 1.31 to 1.36, but v1.37.0 is declared"],
  [changed("machines:", oldServer), "Kubernetes v1.36.3 is newer than v1.35.1"],
  [{ "all.yaml": "machine: { sysctl: {} }" }, "machine.sysctl"],
  [{ "all.yaml": "machine: {" }, "all.yaml"],
  [{ "all.yaml": undefined }, "The patch all.yaml is not here"],
  [changed("defaults: {", "defaults: { checks: { load: { job: ./load.yaml } },"), "The Job file load.yaml does not exist"],
])("fails for a mistake, also without a base (%#)", async (files, message) => {
  expect(await check(files)).toEqual({ code: 1, text: expect.stringContaining(message) });
  const { code, text } = await check(files, "--json");
  expect([code, JSON.parse(text).ok]).toEqual([1, false]);
});

test.each([{ "all.yaml": sops }, { "all.yaml": undefined, "all.sops.yaml": sops }])("leaves out an encrypted patch (%#)", async (files) => {
  const found = await check({ ...files, "worker.yaml": generated("worker") });
  expect(found).toEqual({ code: 0, text: expect.stringContaining("of w-1, w-2: the patch all.yaml is") });
});

test("warns once of an encrypted base, and fails for a template that is not YAML", async () => {
  const encrypted = await check({ "worker.yaml": sops });
  expect(encrypted.text.match(/warning: worker.yaml is encrypted with SOPS.*\n.*lightsout init --cluster/g)).toHaveLength(1);
  const template = await check({ "worker.yaml": "machine:\n  {% if a %}\n  type: worker\n  {% endif %}\n" });
  expect(template).toEqual({ code: 1, text: expect.stringMatching(/worker.yaml is a Jinja template.*\n.*lightsout init --cluster/) });
});

test("names the machines whose installer it cannot check", async () => {
  const { text } = await check({ "worker.yaml": generated("worker") });
  expect(text).toContain("the installer of w-1, w-2: no schematic or installer is declared");
});

test("checks one machine, a CSV file, and the example", async () => {
  expect((await check({}, "w-2")).text).toContain("the machine configuration of w-2:");
  expect(await check({}, "w-3")).toEqual({ code: 1, text: expect.stringContaining("The file has no machine w-3") });
  const csv = await check({ "lightsout.yaml": "machines: ./m.csv", "m.csv": "name,serial\nowl,A1\n" });
  expect(csv).toEqual({ code: 0, text: expect.stringContaining("of owl: Talos is not declared") });
  expect((await check({ "lightsout.yaml": readFileSync("config/example.yaml", "utf8") })).code).toBe(0);
});

test("without --config, the server names the machines that it leaves out", async () => {
  const machines = [{ name: "owl", serial: "A1" }];
  const { config } = await declaredSite({ machines, pools: {}, talos: { kubernetes: "v1.36.3" } });
  const lightsout = await compose(config, { log: { fact: () => undefined, note: () => undefined } });
  onTestFinished(() => lightsout.close());
  const lines: string[] = [];
  const cli = createCli({ out: (line) => lines.push(line), err: expect.fail, env: { LIGHTSOUT_URL: lightsout.url } });
  expect(await cli.run(["config", "check"])).toBe(0);
  expect(lines.join("\n")).toContain("Not checked:\n  the machine configuration of owl: talos.version is not declared");
});

test("warns of a grace that is too short to work, and passes", async () => {
  const { code, text } = await check({ "lightsout.yaml": `${site}grace: 1s\n` });
  expect(text).toMatch(/warning: grace: grace is 1s, .* uses 15s\n {2}→ Set grace: 15s or more/);
  expect(code).toBe(0);
  expect((await check({ "lightsout.yaml": `${site}grace: 15s\n` })).text).not.toContain("warning");
});

test.each(["repair: reboot", "gpuFaults: reboot", "offFor: 20s"])("says where a key of machines belongs: %s", async (line) => {
  const { code, text } = await check({ "lightsout.yaml": `${site}${line}\n` });
  expect(text).toContain("is not a known key\n  → Move this key to defaults, a pool or a machine");
  expect(code).toBe(1);
});

test.each([undefined, generated("worker")])("names every patch that is wrong (%#)", async (base) => {
  const patches = { "all.yaml": "machine: { sysctl: {} }", "good.yaml": "machine: {}", "more.yaml": "machine: {" };
  const { code, text } = await check({ ...changed("./all.yaml", "./all.yaml, ./good.yaml, ./more.yaml"), ...patches, "worker.yaml": base });
  expect([code, text.match(/\w+(?=\.yaml)/g).filter((name) => `${name}.yaml` in patches)]).toEqual([1, ["all", "more"]]);
});

test("warns of a power cycle that nothing can do, and passes", async () => {
  const { code, text } = await check(changed("defaults: {", "defaults: { repair: power-cycle,"));
  expect(text).toContain("warning: repair: power-cycle is allowed, but no BMC or outlet can power off w-2\n  → Set bmc or mains");
  expect(code).toBe(0);
  expect((await check(changed("defaults: {", "defaults: { repair: reboot,"))).text).not.toContain("warning");
});

test.each([
  [
    "defaults: { bootTime: 8m }\npatience: 3m",
    "patience: the grace period is shorter than bootTime",
    "defaults: { bootTime: 3m }\npatience: 3m",
  ],
  [
    "upgrade: { propose: true }",
    "upgrade.propose: no version or configuration is declared",
    "upgrade: { propose: true }\ntalos: { version: v1.13.9 }",
  ],
  [nodeCheck, "checks: without a cluster, the checks of w-1 cannot pass", `${nodeCheck}\ncluster: { kubeconfig: ./kubeconfig }`],
])("warns of %j, and passes", async (settings, warning, mended) => {
  const withIt = (text) => check({ "lightsout.yaml": `${text}\nmachines: { w-1: { serial: A1 } }` });
  expect(await withIt(settings)).toEqual({ code: 0, text: expect.stringContaining(`warning: ${warning}`) });
  expect(await withIt(mended)).toEqual({ code: 0, text: expect.not.stringContaining(warning) });
});

test("warns of a name that no extension can have, and says that it does not know which exist", async () => {
  const { text } = await check(changed("patches:", "extensions: ['iscsi-tools intel-ucode', siderolabs/iscsi-tols], patches:"));
  expect(text).toMatch(/warning: extensions: .* is not the name of an extension/);
  expect(text).toMatch(/the extensions .*siderolabs\/iscsi-tols.*: only the Image Factory knows which exist/);
});
