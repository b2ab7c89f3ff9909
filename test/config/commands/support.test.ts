import { randomBytes } from "node:crypto";
import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startLab } from "#config/commands/demo/lab.ts";
import { doctor } from "#config/commands/doctor/doctor.ts";
import { writeBundle } from "#config/commands/support/support.ts";
import { jsonSchema } from "#config/schema/json.ts";
import { atLevel } from "#config/serve/log-level.ts";
import { terminalLog } from "#config/serve/logging.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { shellBlocks } from "#test/docs/pages.ts";
import { memoryFolder } from "#test/memory-folder.ts";

async function createSite(hooks = {}) {
  const folder = memoryFolder("lightsout-support-");
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const env: Record<string, string> = {};
  const support = (options) => {
    const paths = ["config", "out", "log"].map((key) => [key, options[key] && resolve(folder, options[key])]);
    return writeBundle({ ...options, ...Object.fromEntries(paths) }, { env, doctor: async () => [], ...hooks });
  };
  const rig = await createRig({ hooks: { support } });
  const planted = new Map<string, string>();
  return {
    ...rig,
    env,
    planted,
    write(name, content) {
      writeFileSync(join(folder, name), typeof content === "string" ? content : JSON.stringify(content), { mode: 0o600 });
    },
    /** A new secret, in a form that no pattern recognises. */
    plant(kind: string): string {
      const secret = `Z9${randomBytes(6).toString("hex")}`;
      planted.set(secret, kind);
      return secret;
    },
    /** Runs the command, and checks that no planted secret is in the file or the output. */
    async bundle(...args: string[]) {
      const { exit, out } = await rig.run("support", "--json", ...args);
      expect(exit, out).toBe(0);
      const { file } = JSON.parse(out);
      const text = readFileSync(file, "utf8");
      expect(statSync(file).mode & 0o777).toBe(0o600);
      rmSync(file);
      const leaked = [...planted].filter(([secret]) => spellings(secret).some((spelling) => (text + out).includes(spelling)));
      expect(leaked.map(([, kind]) => kind)).toEqual([]);
      return { text, ...JSON.parse(text) };
    },
  };
}

const spellings = (secret: string) => [secret, btoa(secret).replaceAll("=", ""), Buffer.from(secret).toString("hex")];
const echoOf = (site) => [...site.planted.keys()].flatMap(spellings).map((secret) => `rejected ${secret} today`);

/** The path of every value that must be a reference to a secret. 0 stands for an item of a list. */
function secretPaths(schema, path = []) {
  if (typeof schema !== "object") return [];
  if (schema.pattern?.startsWith("^\\$\\{(env|file):")) return [path];
  return [
    ...Object.entries(schema.properties ?? {}).flatMap(([key, part]) => secretPaths(part, [...path, key])),
    ...secretPaths(schema.additionalProperties, [...path, "one"]),
    ...secretPaths(schema.items, [...path, 0]),
    ...[schema.anyOf, schema.oneOf, schema.allOf].flat().flatMap((part) => secretPaths(part, path)),
  ];
}

/** Sets a value, unless another form of the same key is in the way. */
function put(into, [key, ...rest], value): boolean {
  if (typeof into !== "object" || Array.isArray(into) !== (key === 0)) return false;
  into[key] ??= rest.length === 0 ? value : rest[0] === 0 ? [] : {};
  return rest.length === 0 ? into[key] === value : put(into[key], rest, value);
}

test.each(["variable", "file", "literal"])("no secret of the schema is in the bundle, given as a %s", async (form) => {
  let paths = [...new Map(secretPaths(jsonSchema()).map((path) => [path.join("."), path])).values()];
  expect(paths.map((path) => path.join("."))).toEqual(
    expect.arrayContaining(["defaults.bmc.kg", "store.nats.eventKeys.0", "people.one.ntfy"]),
  );
  while (paths.length > 0) {
    const site = await createSite();
    const config = { site: "attic" };
    paths = paths.filter((path, index) => {
      const secret = site.plant(path.join("."));
      site.env[`V${index}`] = secret;
      site.write(`f${index}`, `${secret}\n`);
      const value = { variable: `\${env:V${index}}`, file: `\${file:f${index}}`, literal: secret }[form];
      return !put(config, path, value) && site.planted.delete(secret);
    });
    site.write("lightsout.yaml", config);
    site.write("log", echoOf(site).join("\n"));
    site.operator.begin("run-1");
    site.operator.write("run-1", ...echoOf(site).map((error) => ({ is: "failed", step: "log in", attempt: 1, error })));
    const { configuration, log, server } = await site.bundle("--log", "log");
    expect(configuration.written.site).toBe("attic");
    expect([...new Set(log)]).toEqual(["rejected (hidden) today"]);
    expect(server.runs[0].journal.at(-1).error).toBe("rejected (hidden) today");
  }
});

test.each([
  ["valid", ""],
  ["invalid", "trust: maybe"],
  ["not YAML", "trust: [ask"],
])("secrets of kubeconfig, talosconfig and machine configurations are hidden if the configuration is %s", async (state, mistake) => {
  const site = await createSite();
  const { plant, write } = site;
  write("kubeconfig", { users: [{ user: { token: plant("kube token"), "client-key-data": plant("kube key") } }] });
  write("talosconfig", { contexts: { a: { key: plant("talos key") } } });
  write("worker.yaml", { machine: { token: plant("join token") }, cluster: { secretboxEncryptionSecret: plant("secretbox") } });
  const files = [{ content: `a = 1\nb = "${plant("file")}"` }];
  write("patch.yaml", { machine: { files, install: { extraKernelArgs: [`x=${plant("kernel argument")}`] } } });
  site.env.BEAT = `https://example.test/ping/${plant("URL path")}?a=${plant("URL query")}`;
  write("log", echoOf(site).join("\n"));
  write(
    "lightsout.yaml",
    `# ${plant("comment")}
cluster: { kubeconfig: ./kubeconfig }
talos: { talosconfig: ./talosconfig, base: { worker: ./worker.yaml } }
notify: { heartbeat: "\${env:BEAT}" }
cni: { command: [helm, ${plant("command")}] }
machines: { w-01: { serial: CZC8257XNL, bmc: { kind: none }, talos: { patches: [./patch.yaml] } } }
${mistake}`,
  );
  const { configuration } = await site.bundle("--log", "log");
  expect(configuration.problems).toMatchObject(state === "valid" ? [] : [{ line: 7 }]);
});

test("secrets in URLs, misplaced values, event data and crash text are hidden", async () => {
  const { bundle, operator, plant, write } = await createSite();
  write("lightsout.yaml", {
    store: `nats://me:${plant("URL password")}@example.test`,
    storage: { http: [{ url: `https://example.test/${plant("path")}?a=${plant("query")}` }] },
    defaults: { bmc: { pasword: plant("misspelled key"), port: plant("wrong key"), [`password:${plant("no space")}`]: null } },
  });
  const pem = `-----BEGIN PRIVATE KEY-----\n${plant("PEM")}\n-----END PRIVATE KEY-----`;
  write("log", `${pem}\nBearer ${plant("header")} db_password=${plant("setting")} mqtt://me:${plant("logged URL")}@example.test\nthe end`);
  const data = { machine: "r740-01", deep: [{ any: plant("event data") }] };
  const line = `Kernel panic ${plant("crash text")}`;
  const { why } = operator;
  operator.why = async (name) => ({ ...(await why(name)), lastCrash: { outage: 1, line }, answer: `Crashed: ${line}` });
  operator.set({ frozen: { by: "me", since: "", reason: `log in with ${plant("typed reason")}` } });
  operator.begin("run-1");
  operator.write(
    "run-1",
    { is: "started", event: { type: "own-event", data } },
    { is: "done", step: "read", result: { state: "off", text: plant("step result") } },
    { is: "asked", plan: [plant("plan")] },
    { is: "failed", error: `r740-01 rejected ${data.deep[0].any}` },
  );
  const { text } = await bundle("--log", "log");
  for (const kept of ["pasword", "the end", "Crashed: (hidden)", '"state": "off"', "r740-01 rejected (hidden)"])
    expect(text).toContain(kept);
});

test("without a server or a configuration, the bundle says what is missing; no file is overwritten", async () => {
  const { bundle, run, served, write } = await createSite();
  await served.close();
  const { host, missing, version } = await bundle();
  expect(`${version} ${host.node}`).toMatch(/^[\d.]+ [\d.]+$/);
  expect(missing.join("\n")).toMatch(/the configuration .*\nthe server's state: Cannot connect to Lightsout.*\nthe doctor checks/);
  write("taken", "mine");
  expect(await run("support", "--out", "taken")).toMatchObject({ exit: 1, err: expect.stringContaining("already exists") });
  expect(await run("support", "--log", "absent")).toMatchObject({ exit: 1, err: expect.stringContaining("Cannot read the log") });
});

test("it warns if it cannot read a secret to search for", async () => {
  const { env, run, write } = await createSite();
  write("lightsout.yaml", { notify: { heartbeat: `\${env:BEAT}` } });
  expect((await run("support", "--out", "first")).out).toContain("some of your secrets could not be read");
  env.BEAT = "https://example.test/ping";
  expect((await run("support", "--out", "second")).out).not.toContain("Warning");
});

test("with 10,000 machines and a long log, the bundle stays small and covers the machines with problems", async () => {
  const checked: string[] = [];
  const site = await createSite({ doctor: async ({ machines }) => void checked.push(...machines) });
  const names = Array.from({ length: 10_000 }, (_, index) => `m${index}`);
  for (const name of names) site.env[`B_${name}`] = `of-${name}-only`;
  site.planted.set("of-m7777-only", "a password per machine");
  site.write("machines.csv", `name,serial\n${names.map((name) => `${name},CZC8${name}X`).join("\n")}`);
  const bmc = { kind: "ipmi", address: "<name>.example.test", user: "me", password: `\${env:B_<name>}` };
  site.write("lightsout.yaml", { machines: "./machines.csv", defaults: { bmc } });
  site.write("log", `${"an old line of the log, which is long\n".repeat(100_000)}last of-m7777-only`);
  site.operator.inventory = () => names.map((name) => ({ name, pool: "default" }));
  site.operator.status = async () => ({
    problems: names.toReversed().map((name) => ({ machines: [name] })),
    unprotected: [{ machines: names }],
  });
  const { log, server, text } = await site.bundle("--log", "log");
  expect(checked).toEqual(names.slice(-20));
  expect(server.status.problems).toContain("(9800 omitted)");
  expect(log.at(-1)).toBe("last (hidden)");
  expect(text.length).toBeLessThan(1_500_000);
});

test("the how-to collects a running site, with its checks and debug log", async () => {
  const lines: string[] = [];
  const log = atLevel(
    "debug",
    terminalLog((line) => lines.push(line)),
  );
  onTestFinished(log.close);
  const machines = [
    { name: "cp-01", bmc: "dell", model: "Box", role: "control-plane" },
    { name: "gpu-01", bmc: "ipmi", model: "Box" },
  ];
  const { close, file, lightsout, rack } = await startLab({ log, machines });
  onTestFinished(close);
  const { env, osAddress } = rack;
  const site = await createSite({ env, doctor: (options) => doctor({ ...options, env, osAddress, listen: new URL(lightsout.url).host }) });
  site.planted.set(env.LAB_BMC_PASSWORD, "BMC password");
  await site.run("power", "on", "gpu-01", "--reason", site.plant("reason"), "--wait", "--url", lightsout.url);
  expect((await site.run("show", "gpu-01", "--url", lightsout.url)).out).toContain("power-on");
  await site.run("config", "diff", "gpu-01", "--url", lightsout.url);
  site.write("lightsout.log", lines.join("\n"));
  for (const heading of ["Write a support bundle", "Add a debug log"]) {
    const args = shellBlocks("docs/troubleshooting/start.md", heading).join().trim().split("\n").at(-1).split(" ").slice(2);
    const bundle = await site.bundle(...args, "--config", file, "--url", lightsout.url);
    expect(bundle.missing).toEqual([]);
    expect(bundle.doctor["gpu-01"]).toContainEqual(expect.objectContaining({ result: "ok" }));
    expect(bundle.server.runs.map(({ summary }) => summary.function)).toContain("power-on");
    expect(bundle.text.includes("gpu-01 talos.")).toBe(args.includes("--log"));
  }
});
