import { chmodSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createKey } from "#adapters/http/certificate.ts";
import { createToken, serveHttp } from "#adapters/http/mod.ts";
import { signOwn } from "#adapters/http/self-signed.ts";
import { doctor } from "#config/commands/doctor/doctor.ts";
import { loadConfig } from "#config/load.ts";
import { compose } from "#config/wire/compose.ts";
import { eventually } from "#test/eventually.ts";
import type { RedfishBmc } from "#test/lab/redfish-bmc.ts";
import { complaints, examine, one } from "./examined.ts";

test("finds no problems on a healthy rack, and changes nothing", async () => {
  const { ask, rack } = await examine();
  const checks = await ask();
  expect(complaints(checks)).toEqual([]);
  expect(checks.map(({ subject }) => subject)).toEqual(
    expect.arrayContaining(["configuration", "store", "cluster", "talos", "netboot", "snapshots", "cp-01", "gpu-01"]),
  );
  const bmc = rack.bmcs.get("cp-01");
  const written = bmc?.requests.filter((request) => "path" in request && request.method !== "GET" && !request.path.includes("/Sessions"));
  expect(written).toEqual([]);
  expect([...rack.hosts.values()].map(({ count }) => count)).toEqual(Array(3).fill({ off: 0, on: 0, reset: 0 }));
});

test("says how to create the file if there is none", async () => {
  const [first] = await doctor({ config: "/nowhere/lightsout.yaml", env: {} });
  expect(first).toMatchObject({ subject: "configuration", result: "failure", todo: expect.stringContaining("lightsout init") });
});

test("each problem of the file is a finding with its line", async () => {
  const { ask, file, write } = await examine();
  write({ edit: (yaml) => yaml.replace("trust: auto", "trust: always").replace("patience: 60s", "patience: soon") });
  const checks = await ask();
  const broken = checks.filter(({ subject }) => subject === "configuration");
  expect(broken).toHaveLength(2);
  for (const { name, result } of broken) expect([name.startsWith(`${file}:`), result]).toEqual([true, "failure"]);
});

test("reports a STOP file, a secret that everybody can read, and a missing file", async () => {
  const { ask, folder, write } = await examine();
  writeFileSync(join(folder, "STOP"), "");
  chmodSync(folder, 0o755);
  chmodSync(join(folder, "kubeconfig"), 0o644);
  rmSync(join(folder, "talosconfig"));
  writeFileSync(join(folder, "secret"), "s3cret");
  chmodSync(join(folder, "secret"), 0o604);
  write({ edit: (yaml) => yaml.replace(/\$\{env:LAB_BMC_PASSWORD\}/, `\${file:./secret}`) });
  const found = complaints(await ask()).filter((line) => line.includes("configuration/"));
  expect(found.join("\n").replaceAll(folder, ".")).toMatch(/warning configuration\/STOP file: .\/STOP has existed since/);
  expect(found.filter((line) => line.includes("can be read by every user")).map((line) => /mode (\d+)/.exec(line)?.[1])).toEqual([
    "0604",
    "0644",
  ]);
  expect(found.join()).toContain("talosconfig, the talosconfig, does not exist");
  expect(found.join()).not.toContain("s3cret");
});

test("reports whether another process or a running Lightsout has the store open", async () => {
  const { ask, file, rack } = await examine();
  const { config } = loadConfig(file, { env: rack.env });
  const lightsout = await compose(config, { log: { fact: () => undefined, note: () => undefined }, osAddress: rack.osAddress });
  onTestFinished(() => lightsout.close());
  const listen = new URL(lightsout.url).host;
  const checks = await ask({ listen });
  expect(one(checks, "server", "listener").seen).toContain(`is running at ${lightsout.url}`);
  expect(one(checks, "store", "file")).toMatchObject({
    result: "ok",
    seen: expect.stringContaining(`the Lightsout at ${lightsout.url} says: embedded: SQLite`),
  });
  // The first HTTP request pinned the certificate. The running Lightsout has the store, so it reports the pin.
  expect(one(checks, "cp-01", "certificate").seen).toContain("it matches the pinned fingerprint");
  const bmc = rack.bmcs.get("cp-01") as RedfishBmc;
  const logins = () => bmc.requests.filter(({ method, path }) => method === "POST" && path.includes("/Sessions")).length;
  const before = logins();
  bmc.changeCertificate();
  expect(one(await ask({ listen }), "cp-01", "certificate").result).toBe("failure");
  // If Lightsout does not listen, the pin cannot be read. No password is sent then, because the certificate may be an attacker's.
  const alone = await ask();
  expect(one(alone, "store", "file")).toMatchObject({
    result: "failure",
    seen: expect.stringContaining("has it open, and no Lightsout answers"),
  });
  expect(one(alone, "cp-01", "certificate")).toMatchObject({ result: "warning", seen: expect.stringContaining("no password was sent") });
  expect(logins()).toBe(before);
});

test("says which open runs another revision would restart, whether a Lightsout has the store open or not", async () => {
  const { ask, file, folder, rack, write } = await examine();
  const own = (revision: number) => `import { defineFunction, drillRequested } from "lightsout";
    export default defineFunction({ id: "drill", revision: ${revision}, on: drillRequested, uses: [], timeout: "1h" }, async ({ step }) => {
      await step.approve("agree", { ask: "Now?", plan: {}, within: "1h" });
    });`;
  mkdirSync(join(folder, "own"), { mode: 0o700 });
  const declare = (revision: number) => writeFileSync(join(folder, "own", "drill.mjs"), own(revision), { mode: 0o600 });
  declare(7);
  write({ edit: (yaml) => `${yaml}\nfunctions: ./own\n` });
  const { config } = loadConfig(file, { env: rack.env });
  const lightsout = await compose(config, { log: { fact: () => undefined, note: () => undefined }, osAddress: rack.osAddress });
  onTestFinished(() => lightsout.close());
  const { runs } = await lightsout.worker.accept({
    type: "drill-requested",
    data: { machine: "gpu-01" },
    origin: "operator",
    source: "test",
  });
  await eventually(async () => expect((await lightsout.worker.runs.get(runs[0] ?? ""))?.status).toBe("asking"));
  const listen = new URL(lightsout.url).host;
  const checks = await ask({ listen });
  expect(checks.filter(({ name }) => name === "functions")).toMatchObject([
    { result: "ok", seen: expect.stringContaining("has drill; this replaces the function drill") },
    { result: "warning", seen: expect.stringContaining('drill.mjs:2: the id "drill"'), todo: expect.stringContaining("replaces: true") },
  ]);
  expect(one(checks, "store", "open runs")).toMatchObject({
    result: "ok",
    seen: expect.stringContaining("would continue normally"),
  });
  declare(8);
  const restarts = { result: "warning", seen: `drill of gpu-01 (run ${runs[0]}) would restart, and repeat its approval requests` };
  expect(one(await ask({ listen }), "store", "open runs")).toMatchObject(restarts);
  await lightsout.close();
  expect(one(await ask(), "store", "open runs")).toMatchObject(restarts);
});

test("with a token the doctor reads site and store from a running Lightsout that requires tokens", async () => {
  const { ask, file, rack, write } = await examine();
  const { sha256, token } = createToken();
  write({ edit: (yaml) => yaml.replace("http:\n", `http:\n  tokens: [{ name: me, role: viewer, sha256: ${sha256} }]\n`) });
  const { config } = loadConfig(file, { env: rack.env });
  const lightsout = await compose(config, { log: { fact: () => undefined, note: () => undefined }, osAddress: rack.osAddress });
  onTestFinished(() => lightsout.close());
  const listen = new URL(lightsout.url).host;
  const stranger = await ask({ listen });
  expect(one(stranger, "server", "listener")).toMatchObject({ result: "ok", seen: expect.stringContaining("LIGHTSOUT_TOKEN") });
  expect(one(stranger, "store", "file")).toMatchObject({ result: "warning", todo: expect.stringContaining("LIGHTSOUT_TOKEN") });
  const known = await ask({ listen, env: { ...rack.env, LIGHTSOUT_TOKEN: token } });
  expect(one(known, "server", "listener").seen).toMatch(/^Lightsout \S+ is running at .* and is healthy$/);
  expect(one(known, "store", "file")).toMatchObject({ result: "ok", seen: expect.stringContaining("says: embedded: SQLite") });
  write({ store: "{ embedded: { path: ./other.db } }" });
  expect(one(await ask({ listen }), "server", "listener")).toMatchObject({
    result: "warning",
    seen: expect.stringContaining("another Lightsout"),
  });
});

test.each([{ ok: true }, { ok: true, site: "lab" }])("another program that answers %j is not taken for Lightsout", async (body) => {
  const { ask } = await examine([]);
  const { close, url } = await serveHttp(
    { fetch: () => Response.json(body), guarded: false, endStreams: () => undefined },
    { listen: "127.0.0.1:0" },
  );
  onTestFinished(close);
  expect(one(await ask({ listen: new URL(url).host }), "server", "listener").result).toBe("failure");
});

test("says what is missing without Talos and without a cluster", async () => {
  const { ask, write } = await examine();
  write({ more: { talos: undefined, cluster: undefined } });
  const checks = await ask();
  expect(one(checks, "etcd", "health")).toMatchObject({ result: "warning", todo: expect.stringContaining("talos.talosconfig") });
  expect(one(checks, "gpu-01", "sign of life")).toMatchObject({ result: "warning", todo: expect.stringContaining("tcp:22") });
});

test("reports a damaged store, and a store of another site", async () => {
  const { ask, file, folder, rack, write } = await examine();
  const { config } = loadConfig(file, { env: rack.env });
  const lightsout = await compose(config, { log: { fact: () => undefined, note: () => undefined }, osAddress: rack.osAddress });
  await lightsout.close();
  expect(one(await ask(), "store", "file").seen).toContain("its pages are intact, schema 3, journal wal");
  write({ edit: (yaml) => yaml.replace("site: lab", "site: other") });
  expect(one(await ask(), "store", "file")).toMatchObject({ result: "failure", seen: expect.stringContaining("belongs to site lab") });
  writeFileSync(
    join(folder, "lightsout.db"),
    "no database, and more than a hundred bytes of it so that SQLite has something to read".repeat(20),
  );
  expect(one(await ask(), "store", "file")).toMatchObject({ result: "failure", seen: expect.stringContaining("is damaged") });
});

test("reports a port that another program uses", async () => {
  const { ask, rack } = await examine();
  const taken = new URL(rack.assets.url).host;
  expect(one(await ask({ listen: taken }), "server", "listener")).toMatchObject({
    result: "failure",
    seen: expect.stringContaining("EADDRINUSE"),
  });
});

test("recognises the running Lightsout by its certificate, and reports tokens that expire and TLS that is off", async () => {
  const { ask, file, folder, rack, write } = await examine();
  const token = (name: string, role: string, more: object = {}) => ({ name, role, sha256: createToken().sha256, ...more });
  const http = (more: object) => ({ more: { http: { listen: "127.0.0.1:0", ...more } } });
  write(http({ tls: "on" }));
  expect(one(await ask(), "server", "TLS")).toMatchObject({
    result: "ok",
    seen: expect.stringContaining("creates the key and certificate on first start"),
  });
  const { config } = loadConfig(file, { env: rack.env });
  const lightsout = await compose(config, { log: { fact: () => undefined, note: () => undefined }, osAddress: rack.osAddress });
  onTestFinished(() => lightsout.close());
  const checks = await ask({ listen: new URL(lightsout.url).host });
  expect(one(checks, "server", "TLS").seen).toContain(lightsout.fingerprint);
  expect(one(checks, "server", "listener").seen).toContain(`is running at ${lightsout.url}`);
  // A program that has the port but not the key is not this Lightsout.
  rmSync(join(folder, "lightsout-api.pem"));
  writeFileSync(join(folder, "lightsout-api.pem"), signOwn(createKey(), { names: [], now: Date.now(), days: 1 }), { mode: 0o600 });
  expect(one(await ask({ listen: new URL(lightsout.url).host }), "server", "listener").result).toBe("failure");

  const tokens = [token("anna", "admin"), token("ben", "operator", { expires: "2026-01-10" })];
  write({ more: { http: { listen: "0.0.0.0:0", tls: "off", tokens }, people: {}, approvals: { wipes: "somebody-else" } } });
  const server = async (day: string) =>
    complaints(await ask({ now: () => Date.parse(day) })).filter((line) => /server\/(access|TLS)/.test(line));
  expect(await server("2026-01-01")).toEqual([
    "warning server/access: the token ben expires on 2026-01-11, in 10 days",
    expect.stringMatching(/^warning server\/TLS: off, and 0\.0\.0\.0:0 is reachable from other hosts/),
  ]);
  expect(await server("2026-02-01")).toEqual([
    "warning server/access: the token ben expired on 2026-01-11",
    expect.stringMatching(/^failure server\/access: approvals\.wipes requires the approval of a second person/),
    expect.stringContaining("server/TLS"),
  ]);
});
