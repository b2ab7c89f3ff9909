import { generateKeyPairSync } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createEmbeddedStore } from "#adapters/embedded/mod.ts";
import { createPins } from "#config/wire/pins.ts";
import { systemClock } from "#events";
import { commonName, keyPem, makeCertificate } from "#test/lab/certificate.ts";
import { createIpmiBmc } from "#test/lab/ipmi-bmc.ts";
import { createPikvm } from "#test/lab/pikvm.ts";
import { createProxmox } from "#test/lab/proxmox.ts";
import { createRedfishBmc, type RedfishBmc } from "#test/lab/redfish-bmc.ts";
import { useSteadyTimeouts } from "#test/steady-timeouts.ts";
import { complaints, type Examined, examine, one } from "./examined.ts";

const logins = (bmc: unknown) =>
  (bmc as RedfishBmc).requests.filter(({ method, path }) => method === "POST" && path.includes("/Sessions")).length;

/** Puts another BMC into the place of a machine's. */
function replaceBmc({ rack, write }: Examined, name: string, port: number, bmc: { close(): Promise<void> }) {
  onTestFinished(() => bmc.close());
  const before = rack.bmcs.get(name)?.port;
  write({ edit: (yaml) => yaml.replace(`port: ${before}\n`, `port: ${port}\n`) });
}

const login = (rack: Examined["rack"]) => ({ clock: systemClock, user: "lightsout", password: rack.env.LAB_BMC_PASSWORD ?? "" });

test("a wrong password is tried once, and reported for each machine", async () => {
  const { ask, rack } = await examine();
  const checks = await ask({ env: { LAB_BMC_PASSWORD: "wr0ng" } });
  expect(one(checks, "cp-01", "BMC")).toMatchObject({ result: "failure", todo: expect.stringContaining("user and password") });
  expect(one(checks, "gpu-01", "BMC")).toMatchObject({ result: "failure", seen: expect.stringContaining("password is wrong") });
  expect(logins(rack.bmcs.get("cp-01"))).toBe(1);
  expect(JSON.stringify(checks)).not.toContain("wr0ng");
});

test("checks only the machines that are named and in the rack, and refuses names that are unknown", async () => {
  const { ask, rack, write } = await examine();
  write({ moreOf: ({ name }) => ({ rack: name === "worker-01" ? "b" : "a" }) });
  const checks = await ask({ machines: ["gpu-01", "worker-01"], rack: "a" });
  expect(one(checks, "gpu-01", "BMC").result).toBe("ok");
  expect(checks.filter(({ subject }) => subject === "cp-01" || subject === "worker-01")).toEqual([]);
  expect(logins(rack.bmcs.get("cp-01"))).toBe(0);
  await expect(ask({ rack: "z" })).rejects.toThrow("No machine is in rack z");
  await expect(ask({ machines: ["gpu-1"] })).rejects.toMatchObject({ code: "LO_UNKNOWN_MACHINE", hint: "Did you mean gpu-01?" });
});

test("reports a BMC that belongs to another machine", async () => {
  const { ask, rack } = await examine();
  for (const name of ["cp-01", "gpu-01"]) rack.host(name).faults.reports = { uuid: "11111111-2222-4333-8444-555555555555" };
  const checks = await ask();
  for (const name of ["cp-01", "gpu-01"])
    expect(one(checks, name, "identity")).toMatchObject({ result: "failure", seen: expect.stringContaining("11111111") });
});

test("warns if the BMC reports none of the MAC addresses in the inventory", async () => {
  const { ask, rack, write } = await examine();
  const [mac] = rack.host("cp-01").macs;
  write({ edit: (yaml) => yaml.replace(mac, "02:00:00:12:34:56") });
  expect(one(await ask(), "cp-01", "macs")).toMatchObject({ result: "warning", seen: expect.stringContaining(`the BMC reports ${mac}`) });
});

test("says what to write if the inventory has no uuid and no serial", async () => {
  const { ask, rack, write } = await examine();
  const { serial, uuid } = rack.host("cp-01").identity;
  const known = (line: string) => line.includes(uuid) || line.includes(serial);
  write({
    edit: (yaml) =>
      yaml
        .split("\n")
        .filter((line) => !known(line))
        .join("\n"),
  });
  expect(one(await ask(), "cp-01", "identity")).toMatchObject({ result: "warning", todo: `Set uuid: ${uuid} for cp-01` });
});

test("BMCs that do not answer or hang do not stop other checks", async () => {
  const { ask, rack } = await examine();
  rack.host("gpu-01").faults.bmcDead = true;
  (rack.bmcs.get("cp-01") as RedfishBmc).intercept = () => "hang";
  onTestFinished(() => {
    (rack.bmcs.get("cp-01") as RedfishBmc).intercept = undefined;
  });
  useSteadyTimeouts();
  const checks = await ask({ withinMs: 1500 });
  expect(one(checks, "gpu-01", "BMC").result).toBe("failure");
  expect(one(checks, "cp-01", "BMC").result).toBe("failure");
  expect(one(checks, "cluster", "permissions").result).toBe("ok");
  expect(one(checks, "cp-01", "Talos").result).toBe("ok");
});

test("asks the BMCs side by side", async () => {
  const { ask, rack } = await examine(["gpu-01", "gpu-02"].map((name) => ({ name, bmc: "dell", model: "PowerEdge R740" })));
  const order: string[] = [];
  for (const [name, bmc] of rack.bmcs) (bmc as RedfishBmc).intercept = () => void order.push(name);
  await ask();
  // Each BMC gets half of the requests. One after the other, the first quarter would all go to one BMC.
  expect(new Set(order.slice(0, order.length / 4)).size).toBe(2);
});

test("reports a certificate that has expired, and one that expires soon", async () => {
  const examined = await examine();
  const { ask, rack, write } = examined;
  const host = rack.host("cp-01");
  const shown = (days: readonly [number, number]) => {
    const key = generateKeyPairSync("ec", { namedCurve: "P-256" });
    const subject = [commonName("old BMC")];
    return {
      key: keyPem(key.privateKey),
      cert: makeCertificate({ subject, issuer: subject, subjectKey: key.publicKey, issuerKey: key.privateKey, days, usage: "server" }),
    };
  };
  for (const [days, said] of [
    [[-400, -2], "it expired on"],
    [[-1, 12], "it expires on"],
  ] as const) {
    const bmc = await createRedfishBmc({ ...login(rack), host, personality: "dell", tls: shown(days) });
    replaceBmc(examined, "cp-01", bmc.port, bmc);
    const found = complaints(await ask());
    expect(found).toEqual([expect.stringContaining(`warning cp-01/certificate: ${said}`)]);
    write({});
  }
});

test("sends no password to a BMC with another certificate than the configured or pinned one", async () => {
  const { ask, folder, rack, write } = await examine();
  const bmc = rack.bmcs.get("cp-01") as RedfishBmc;
  const store = await createEmbeddedStore({ path: join(folder, "lightsout.db"), site: "lab" });
  await createPins(store).set("cp-01", bmc.fingerprint().replaceAll(":", "").toLowerCase());
  await store.close();
  expect(one(await ask(), "cp-01", "certificate")).toMatchObject({
    result: "ok",
    seen: expect.stringContaining("it matches the pinned fingerprint"),
  });
  bmc.changeCertificate();
  const before = logins(bmc);
  expect(one(await ask(), "cp-01", "certificate")).toMatchObject({
    result: "failure",
    seen: expect.stringMatching(/, but \w+ is pinned$/),
  });
  write({ edit: (yaml) => yaml.replace("kind: redfish\n", `kind: redfish\n      tls: { pin: ${"ab".repeat(32)} }\n`) });
  expect(one(await ask(), "cp-01", "certificate")).toMatchObject({
    result: "failure",
    seen: expect.stringContaining(`${"ab".repeat(32)} is pinned`),
  });
  expect(logins(bmc)).toBe(before);
});

test("does not pin certificates", async () => {
  const { ask, folder } = await examine();
  const path = join(folder, "lightsout.db");
  const store = await createEmbeddedStore({ path, site: "lab" });
  await store.close();
  await ask();
  const again = await createEmbeddedStore({ path, site: "lab" });
  expect(await createPins(again).get("cp-01")).toBeUndefined();
  await again.close();
});

test("reports accounts with too many or too few rights, an old cipher suite, and a wrong clock", async () => {
  const examined = await examine();
  const { ask, rack } = examined;
  const host = rack.host("cp-01");
  host.faults.bmcClockAheadMs = -3_600_000;
  for (const [role, said] of [
    ["Administrator", "warning cp-01/account: lightsout is Administrator, which has more permissions than needed"],
    ["ReadOnly", "failure cp-01/account: lightsout is ReadOnly, which is not allowed to control power"],
  ] as const) {
    const bmc = await createRedfishBmc({ ...login(rack), host, personality: "hpe", role });
    replaceBmc(examined, "cp-01", bmc.port, bmc);
    expect(complaints(await ask())).toEqual([said, expect.stringMatching(/^warning cp-01\/clock: the BMC is 1h.* behind this host$/)]);
    examined.write({});
  }
  host.faults.bmcClockAheadMs = 0;
  const bmc = await createIpmiBmc({ ...login(rack), host: rack.host("gpu-01"), suites: [3] });
  replaceBmc(examined, "gpu-01", bmc.port, bmc);
  expect(complaints(await ask())).toEqual([
    "warning gpu-01/account: lightsout is administrator, which has more permissions than needed",
    "warning gpu-01/cipher suite: 3 (SHA-1)",
  ]);
});

/** Reserves this UDP port, so that no BMC of another test answers there. Returns false if the port is in use. */
async function silent(port: number): Promise<boolean> {
  const socket = createSocket("udp4").bind(port, "127.0.0.1");
  const bound = await once(socket, "listening").then(
    () => true,
    () => false,
  );
  if (bound) onTestFinished(() => void socket.close());
  return bound;
}

test("reports a BMC of another kind than the configured one", async () => {
  let examined = await examine();
  while (!(await silent(examined.rack.bmcs.get("cp-01")?.port ?? 0))) examined = await examine();
  const { ask, write } = examined;
  const swapped = (yaml: string) =>
    yaml.replace("kind: redfish", "kind: both").replace("kind: ipmi", "kind: redfish").replace("kind: both", "kind: ipmi");
  write({ edit: swapped });
  useSteadyTimeouts();
  const checks = await ask({ withinMs: 3000 });
  expect(one(checks, "gpu-01", "BMC")).toMatchObject({
    result: "failure",
    todo: expect.stringContaining("The device supports IPMI: set kind: ipmi"),
  });
  expect(one(checks, "cp-01", "BMC")).toMatchObject({
    result: "failure",
    todo: expect.stringContaining("The device supports Redfish (Dell"),
  });
});

test("says what Proxmox, a PiKVM and Wake-on-LAN can do and prove, and what is wrong with them", async () => {
  const { ask, rack, write } = await examine(["vm", "kvm", "mini"].map((name) => ({ name, bmc: "none", model: "Box" })));
  const { password } = login(rack);
  const proxmox = await createProxmox({ hosts: [rack.host("vm")], user: "lightsout@pve!power", password });
  const pikvm = await createPikvm({ host: rack.host("kvm"), user: "admin", password });
  onTestFinished(async () => void (await Promise.all([proxmox.close(), pikvm.close()])));
  proxmox.rights.delete("VM.PowerMgmt");
  const at = { address: "127.0.0.1", password: `\${env:LAB_BMC_PASSWORD}` };
  const bmcs: Record<string, object> = {
    vm: { kind: "proxmox", ...at, port: proxmox.port, user: "lightsout@pve!power", vmid: 100 },
    kvm: { kind: "redfish", ...at, port: pikvm.port, user: "admin" },
    mini: { kind: "wol" },
  };
  write({ moreOf: ({ name }) => ({ bmc: bmcs[name] }) });
  const checks = await ask();
  expect(one(checks, "vm", "abilities").seen).toContain("confirms power-on, power-off, identity");
  expect(one(checks, "vm", "account")).toMatchObject({ result: "failure", todo: expect.stringContaining("VM.PowerMgmt") });
  expect(one(checks, "vm", "certificate renewal")).toMatchObject({ result: "warning", todo: expect.stringContaining("pve-root-ca.pem") });
  expect(one(checks, "kvm", "abilities").seen).toContain("its reading cannot confirm that the machine is off");
  expect(one(checks, "kvm", "identity").seen).toContain("run a drill to verify");
  expect(one(checks, "mini", "BMC").seen).toContain("power on (");
  expect(complaints(checks).filter((line) => / (kvm|mini)\//.test(line))).toEqual([expect.stringContaining("mini/magic packets")]);
  pikvm.looseLeds.add("0");
  expect(one(await ask(), "kvm", "BMC")).toMatchObject({ result: "warning", todo: expect.stringContaining("wire") });
});

test("checks the BMC and the liveness of a hypervisor, and expects no Node or Talos", async () => {
  const { ask, rack, write } = await examine();
  const alive = `tcp:${rack.osAddress("gpu-01").kubeletPort}`;
  const host = { role: "hypervisor", address: "127.0.0.1", node: "pve1", carriesLightsout: false, alive, talos: undefined };
  write({ moreOf: ({ name }) => (name === "gpu-01" ? host : {}) });
  const checks = (await ask()).filter(({ subject }) => subject === "gpu-01");
  expect(complaints(checks)).toEqual([]);
  expect(one(checks, "gpu-01", "identity").result).toBe("ok");
  expect(JSON.stringify(checks)).toMatch(/tcp:\S+ responds/);
  expect(checks.map(({ name }) => name).join()).not.toMatch(/node|talos/i);
});
