import { chmodSync, existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { doctor } from "#config/commands/doctor/doctor.ts";
import { loadConfig } from "#config/load.ts";
import { systemClock } from "#events";
import { editorErrors } from "#test/config/editor.ts";
import { createHost, type HostIdentity } from "#test/lab/host.ts";
import { createIpmiBmc } from "#test/lab/ipmi-bmc.ts";
import { createRedfishBmc } from "#test/lab/redfish-bmc.ts";
import { type PersonalityName, personalities } from "#test/lab/redfish-personalities.ts";
import { env, login, newFile, run } from "./run.ts";

async function redfish(personality: PersonalityName = "dell", identity: Partial<HostIdentity> = {}) {
  const host = createHost({ name: `m-${personality}`, clock: systemClock, identity });
  const bmc = await createRedfishBmc({ ...login, host, clock: systemClock, personality });
  onTestFinished(() => bmc.close());
  return { host, bmc, fingerprint: bmc.fingerprint().replaceAll(":", "").toLowerCase() };
}

async function ipmi(identity: Partial<HostIdentity> = {}, guidOrder: "smbios" | "rfc" | "ipmi" = "smbios") {
  const host = createHost({ name: "m-ipmi", clock: systemClock, identity });
  const bmc = await createIpmiBmc({ ...login, host, clock: systemClock, userPrivilege: 3, guidOrder });
  onTestFinished(() => bmc.close());
  return { host, bmc };
}

const complaintsOf = async (file: string) => (await doctor({ config: file, env })).filter(({ result }) => result === "failure");

test.each(Object.keys(personalities) as PersonalityName[])(
  "writes a valid file for %s, and the doctor finds no failures",
  async (personality) => {
    const { bmc, fingerprint, host } = await redfish(personality);
    const file = newFile();
    const { machines, variables } = await run(file, bmc.port, { name: "gpu-01", kind: personality === "hpe" ? "ilo" : "redfish" }).made;
    const { serial, uuid } = host.identity;
    expect(machines).toMatchObject([
      { name: "gpu-01", kind: "redfish", fingerprint, uuid, serial, power: "On", macs: host.macs, notes: [] },
    ]);
    expect(variables).toEqual([]);
    expect(statSync(file).mode & 0o777).toBe(0o600);
    const { config } = loadConfig(file, { env });
    expect(config).toMatchObject({
      trust: "observe",
      machines: [{ name: "gpu-01", uuid, serial, macs: host.macs, bmc: { kind: "redfish", tls: { verify: "pin", pin: fingerprint } } }],
    });
    expect(await complaintsOf(file)).toEqual([]);
    const text = readFileSync(file, "utf8");
    expect(text).not.toContain(login.password);
    expect(editorErrors(text)).toEqual([]);
    const schema = /^# yaml-language-server: \$schema=(\S+)\n/.exec(text)?.[1] ?? "";
    expect(JSON.parse(readFileSync(new URL(schema, pathToFileURL(file)), "utf8"))).toMatchObject({ title: "lightsout.yaml" });
    expect(bmc.requests.filter(({ method, path }) => method !== "GET" && !path.includes("Sessions"))).toEqual([]);
    expect(readdirSync(join(file, ".."))).toEqual(["lightsout.yaml"]);
  },
);

test.each([
  ["9b0c1c5e-5d0f-4a6e-8c93-0d0a5d7c2f11", "rfc"],
  ["9b0c1c5e-5d0f-4a6e-8c93-0d0a5d7c2f11", "smbios"],
  ["4c4c4544-0056-3510-8033-b7c04f4a4e32", "rfc"],
  ["d41f8a00-8c2b-11e9-8000-3cecef4a0401", "ipmi"],
] as const)("writes the uuid %s as dmidecode shows it, from a BMC with the byte order %s", async (uuid, order) => {
  const file = newFile();
  await run(file, (await ipmi({ uuid }, order)).bmc.port, { name: "ws-01", kind: "ipmi" }).made;
  expect(readFileSync(file, "utf8")).toContain(uuid);
});

test("writes a valid file for IPMI, and the doctor finds no failures", async () => {
  const { bmc, host } = await ipmi();
  const file = newFile();
  const { made, said } = run(file, bmc.port, { name: "ws-01" });
  expect((await made).machines).toMatchObject([
    { kind: "ipmi", uuid: host.identity.uuid, serial: host.identity.serial, power: expect.stringContaining("on") },
  ]);
  expect(said).toEqual(["127.0.0.1 speaks IPMI 2.0, cipher suites 3, 17"]);
  expect(await complaintsOf(file)).toEqual([]);
});

test("a placeholder uuid is not written; the serial is", async () => {
  const { bmc, host } = await redfish("supermicro", { uuid: "00020003-0004-0005-0006-000700080009" });
  const file = newFile();
  const { machines } = await run(file, bmc.port).made;
  expect(machines[0]).toMatchObject({ serial: host.identity.serial, notes: [expect.stringContaining("placeholder")] });
  expect(machines[0]).not.toHaveProperty("uuid");
  expect(loadConfig(file, { env }).config.machines[0]).not.toHaveProperty("uuid");
  expect(await complaintsOf(file)).toEqual([]);
});

test("at a terminal it asks for missing values, shows the fingerprint, and says which variable to set", async () => {
  const { bmc, fingerprint } = await redfish();
  const file = newFile();
  const answers = ["127.0.0.1", "yes", "", login.password, "gpu-07"];
  const { made, questions, said } = run(file, bmc.port, { addresses: [], answers, env: {}, passwordEnv: "GPU_PASSWORD" });
  expect(await made).toMatchObject({ machines: [{ name: "gpu-07" }], variables: ["GPU_PASSWORD"] });
  expect(said.join("\n")).toContain(`its certificate: sha256 ${fingerprint}`);
  expect(questions.map((question) => question.split(/[ :]/)[0])).toEqual(["Address", "Is", "Account", "The", "Name"]);
  expect(questions[2]).toContain("Account on 127.0.0.1");
  expect(loadConfig(file, { env: { GPU_PASSWORD: login.password } }).config.machines[0]?.name).toBe("gpu-07");
  expect(readFileSync(file, "utf8")).not.toContain(login.password);
});

test("sends no password to a BMC whose certificate is not trusted, and writes nothing", async () => {
  const { bmc } = await redfish();
  const file = newFile();
  await expect(run(file, bmc.port, { kind: "redfish", answers: ["no"], name: "gpu-01" }).made).rejects.toMatchObject({
    code: "LO_CLI_FAILED",
    message: expect.stringContaining("not trusted"),
  });
  await expect(run(file, bmc.port, { kind: "redfish", pin: "ab".repeat(32) }).made).rejects.toThrow("not the one in --pin");
  expect(bmc.requests.filter(({ method }) => method === "POST")).toEqual([]);
  expect(existsSync(file)).toBe(false);
  await run(file, bmc.port, { kind: "redfish", pin: `SHA256:${bmc.fingerprint()}` }).made;
  expect(existsSync(file)).toBe(true);
});

const only = { kind: "redfish" } as const;

test("suggests the IP address if a BMC answers 400 to its host name", async () => {
  const { bmc } = await redfish();
  bmc.intercept = ({ headers }) => (headers.host?.startsWith("localhost") ? { status: 400 } : undefined);
  await expect(run(newFile(), bmc.port, { ...only, addresses: ["localhost"] }).made).rejects.toMatchObject({
    message: expect.stringContaining("answered 400"),
    hint: expect.stringContaining("IP address"),
  });
});

test("reports a wrong password, an address that does not answer, and values that are missing in a script", async () => {
  const { bmc } = await redfish();
  const file = newFile();
  const wrong = run(file, bmc.port, { ...only, env: { BMC_PASSWORD: "wr0ng" } }).made;
  await expect(wrong).rejects.toMatchObject({
    code: "LO_BMC_AUTH",
    message: expect.not.stringContaining("wr0ng"),
    hint: expect.stringContaining("password"),
  });
  await expect(run(file, 1).made).rejects.toMatchObject({ code: "LO_INIT_SILENT", hint: expect.stringContaining("IPMI over LAN") });
  await expect(run(file, bmc.port, { ...only, env: {} }).made).rejects.toMatchObject({
    code: "LO_CLI_USAGE",
    message: expect.stringContaining("BMC_PASSWORD is not set"),
  });
  await expect(run(file, bmc.port, { ...only, passwordEnv: "not-a-name" }).made).rejects.toMatchObject({ code: "LO_CLI_USAGE" });
  await expect(run(file, bmc.port, { kind: "drac" }).made).rejects.toMatchObject({
    code: "LO_CLI_USAGE",
    hint: expect.stringContaining("redfish"),
  });
  await expect(run(file, bmc.port, { ...only, addresses: ["https://10.0.0.1/"] }).made).rejects.toMatchObject({ code: "LO_CLI_USAGE" });
  await expect(run(file, bmc.port, { ...only, addresses: [] }).made).rejects.toMatchObject({ code: "LO_CLI_USAGE" });
  await expect(run(file, bmc.port, { ...only, name: "GPU 1" }).made).rejects.toMatchObject({ code: "LO_CONFIG" });
  await expect(run(join(file, "not", "there.yaml"), bmc.port).made).rejects.toMatchObject({ code: "LO_INIT_FILE" });
  expect(existsSync(file)).toBe(false);
});

test("does not overwrite an existing file, and adds machines in the style of the file", async () => {
  const [one, other, third] = [await redfish("dell"), await redfish("hpe"), await ipmi()];
  const file = newFile();
  await expect(run(file, one.bmc.port, { ...only, add: true }).made).rejects.toMatchObject({ code: "LO_INIT_ABSENT" });
  const before = `# The rack in the cellar.
site: cellar   # never change it
trust: observe
machines:
  # The old one.
  old-01:
    serial: 0012   # keeps its zeros
    bmc: { kind: ipmi, address: 10.0.0.9, user: ADMIN, password: "\${env:SOMEBODY_ELSES}" }
`;
  writeFileSync(file, before);
  chmodSync(file, 0o640);
  await expect(run(file, one.bmc.port).made).rejects.toMatchObject({ code: "LO_INIT_EXISTS" });
  expect(readFileSync(file, "utf8")).toBe(before);

  await run(file, one.bmc.port, { ...only, add: true, name: "gpu-01" }).made;
  await run(file, other.bmc.port, { ...only, add: true }).made;
  const text = readFileSync(file, "utf8");
  for (const kept of ["# The rack in the cellar.", "# never change it", "# The old one.", "serial: 0012   # keeps its zeros"])
    expect(text).toContain(kept);
  const { config } = loadConfig(file, { env: { ...env, SOMEBODY_ELSES: "x" } });
  expect(config.machines.map(({ name, serial }) => [name, serial])).toEqual([
    ["old-01", "0012"],
    ["gpu-01", one.host.identity.serial],
    ["machine-01", other.host.identity.serial],
  ]);
  expect(statSync(file).mode & 0o777).toBe(0o640);
  expect((await run(file, one.bmc.port, { ...only, add: true }).made).machines).toMatchObject([{ name: "gpu-01", completed: [] }]);
  expect(readFileSync(file, "utf8")).toBe(text);

  writeFileSync(file, "site: cellar\nmachines:\n  - name: old-01 # a list\n");
  await run(file, third.bmc.port, { kind: "ipmi", add: true, name: "machine-01" }).made;
  expect(loadConfig(file, { env }).config.machines.map(({ name }) => name)).toEqual(["old-01", "machine-01"]);
  expect(readFileSync(file, "utf8")).toContain("# a list");
  writeFileSync(file, "site: cellar\nmachines: {}\n");
  await run(file, third.bmc.port, { kind: "ipmi", add: true }).made;
  expect(loadConfig(file, { env }).config.machines).toHaveLength(1);
  writeFileSync(file, "site: cellar\ntrust: always\n");
  await expect(run(file, third.bmc.port, { kind: "ipmi", add: true }).made).rejects.toMatchObject({
    code: "LO_CONFIG",
    message: expect.stringContaining(":2:"),
  });
});

test("machines are added to the CSV file that the configuration names, with the columns that they need", async () => {
  const { bmc, host } = await redfish();
  const file = newFile();
  const csv = join(file, "..", "machines.csv");
  const yaml = "defaults: { domains: [switch:1] }\nmachines: ./machines.csv\n";
  writeFileSync(file, yaml);
  writeFileSync(csv, "\uFEFFName;pool;macs\r\nold-01;gpu;b0:7b:25:00:01:01", { mode: 0o640 });
  const made = await run(file, bmc.port, { ...only, add: true, name: "gpu-01" }).made;
  expect(made).toMatchObject({ file, csv });
  expect(readFileSync(file, "utf8")).toBe(yaml);
  expect(readFileSync(csv, "utf8").split("\r\n").slice(0, 2)).toEqual([
    "\uFEFFName;pool;macs;uuid;serial;bmc.kind;bmc.address;bmc.port;bmc.user;bmc.password;bmc.tls.pin",
    "old-01;gpu;b0:7b:25:00:01:01;;;;;;;;",
  ]);
  expect(statSync(csv).mode & 0o777).toBe(0o640);
  const { machines } = loadConfig(file, { env }).config;
  expect(machines.map(({ macs, name, serial }) => ({ macs, name, serial }))).toEqual([
    { name: "old-01", macs: ["b0:7b:25:00:01:01"], serial: undefined },
    { name: "gpu-01", macs: host.macs, serial: host.identity.serial },
  ]);
  expect(await complaintsOf(file)).toEqual([]);
  expect((await run(file, bmc.port, { ...only, add: true }).made).machines).toMatchObject([{ name: "gpu-01", completed: [] }]);
});

test("adds several machines at once, or none if one fails", async () => {
  const host = createHost({ name: "m-1", clock: systemClock });
  const first = await createIpmiBmc({ ...login, host, clock: systemClock });
  onTestFinished(() => first.close());
  const file = newFile();
  await expect(run(file, first.port, { kind: "ipmi", addresses: ["127.0.0.1", "127.0.0.2"] }).made).rejects.toThrow("127.0.0.2");
  expect(existsSync(file)).toBe(false);
  // The same box under two names has one uuid.
  await run(file, first.port, { kind: "ipmi", addresses: ["127.0.0.1", "localhost"] }).made;
  expect(loadConfig(file, { env }).config.machines).toHaveLength(1);
});
