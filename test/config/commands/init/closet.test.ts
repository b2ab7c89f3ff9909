import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, test } from "vitest";
import { Failure } from "#adapters/cli/mod.ts";
import { usualPorts } from "#config/commands/init/probe.ts";
import { readSubnet, scan } from "#config/commands/init/scan.ts";
import { loadConfig } from "#config/load.ts";
import { createPins } from "#config/wire/pins.ts";
import { openStore } from "#config/wire/stores.ts";
import { systemClock } from "#events";
import { steadyClock } from "#events/testing/mod.ts";
import { forTest } from "#test/contracts/chat/rig.ts";
import { createAmtBmc } from "#test/lab/amt-bmc.ts";
import { createHost } from "#test/lab/host.ts";
import { startOutlets } from "#test/lab/outlets.ts";
import { createPikvm } from "#test/lab/pikvm.ts";
import { createProxmox } from "#test/lab/proxmox.ts";
import { createRack } from "#test/lab/rack.ts";
import { createRedfishBmc } from "#test/lab/redfish-bmc.ts";
import { env, login, newFile, run as runInit } from "./run.ts";

const clock = systemClock;
// AMT gets one request a second, and a scan pauses.
const run: typeof runInit = (file, port, more) => runInit(file, port, { around: { clock: steadyClock(100) }, ...more });
const hostOf = (name: string) => createHost({ name, clock });
const machinesOf = (file: string) => loadConfig(file, { env, unset: true }).config.machines;

async function amt(name: string, more: Partial<Parameters<typeof createAmtBmc>[0]> = {}) {
  const host = hostOf(name);
  return { host, bmc: await forTest(createAmtBmc({ host, clock, ...login, ...more })) };
}

async function dell(name = "r740") {
  const host = hostOf(name);
  const bmc = await forTest(createRedfishBmc({ ...login, host, clock, personality: "dell" }));
  const add = (file: string, more: Parameters<typeof run>[2] = {}) => run(file, bmc.port, { kind: "redfish", add: true, ...more });
  return { host, bmc, add };
}

describe("every kind of box", () => {
  test("Intel AMT without TLS gets no password until a person accepts that", async () => {
    const { bmc, host } = await amt("elite", { tls: "plain", settings: { failsFirst: true } });
    const file = newFile();
    await expect(run(file, bmc.port, { kind: "amt" }).made).rejects.toMatchObject({ hint: expect.stringContaining("--plain") });
    expect(bmc.requests).toEqual([]);
    await run(file, bmc.port, { kind: "amt", plain: true }).made;
    const { serial } = host.identity;
    expect(machinesOf(file)).toMatchObject([{ serial, macs: host.macs, bmc: { kind: "amt", tls: { verify: "plain" } } }]);
  });

  test("Proxmox lists its VMs, and those that are chosen become machines, each once", async () => {
    const hosts = ["talos-a", "talos-b", "Windows"].map(hostOf);
    const user = "lightsout@pve!power";
    const { port } = await forTest(createProxmox({ hosts, user, password: login.password }));
    const file = newFile();
    const flags = { kind: "proxmox", user };
    await expect(run(file, port, flags).made).rejects.toMatchObject({ hint: expect.stringContaining("101 (talos-b)") });
    await expect(run(file, port, { ...flags, vm: ["9000"] }).made).rejects.toThrow('has no VM "9000"');
    const [vm] = (await run(file, port, { ...flags, vm: ["talos-b"] }).made).machines;
    expect(vm?.notes).toEqual([expect.stringMatching(/issued by .*PVE Cluster Manager CA.*pve-root-ca.pem/)]);
    const answers = ["", login.password, "100, 101", ""];
    const { made, said } = run(file, port, { kind: "proxmox", add: true, answers });
    expect((await made).machines).toMatchObject([{ name: "talos-a" }, { name: "talos-b", completed: [] }]);
    expect(said).toContain("  101 talos-b, running; it is in the file as talos-b");
    expect(machinesOf(file)).toMatchObject([
      { name: "talos-b", uuid: hosts[1]?.identity.uuid, bmc: { vmid: 101 } },
      { name: "talos-a", uuid: hosts[0]?.identity.uuid, bmc: { vmid: 100 } },
    ]);
  });

  test("each VM gets the address of its own host, if that host answers", async () => {
    const user = "lightsout@pve!power";
    const proxmox = await forTest(createProxmox({ hosts: ["a", "b"].map(hostOf), user, password: login.password }));
    proxmox.rights.add("Sys.Audit");
    proxmox.vms[1].node = "pve2";
    proxmox.ips.set("pve1", "127.0.0.2").set("pve2", "127.0.0.3");
    await proxmox.listenOn("pve1", { address: "127.0.0.2", port: proxmox.port });
    await (await proxmox.listenOn("pve2", { address: "127.0.0.3", port: proxmox.port })).close();
    const file = newFile();
    await run(file, proxmox.port, { kind: "proxmox", user, vm: ["a", "b"] }).made;
    expect(machinesOf(file).map(({ bmc }) => bmc.address)).toEqual(["127.0.0.2", "127.0.0.1"]);
  });

  test("a VM is not taken for its host, and the token goes only to the certificate that the file has for that host", async () => {
    const user = "lightsout@pve!power";
    const { port } = await forTest(createProxmox({ hosts: ["a", "b"].map(hostOf), user, password: login.password }));
    const file = newFile(`machines:\n  pve: { address: 127.0.0.1, bmc: { kind: wol }, macs: ["02:00:00:00:00:01"] }\n`);
    const flags = { kind: "proxmox", user, add: true };
    await run(file, port, { ...flags, vm: ["a"] }).made;
    expect(machinesOf(file).map(({ name }) => name)).toEqual(["pve", "a"]);
    writeFileSync(file, readFileSync(file, "utf8").replace(/pin: \w+/, `pin: ${"ab".repeat(32)}`));
    await expect(run(file, port, { ...flags, vm: ["b"] }).made).rejects.toThrow("is not the one that was pinned before");
  });

  test("a plug that has got another address does not become a second outlet", async () => {
    const { id, port } = await forTest(startOutlets("shelly", [hostOf("pi")]));
    const file = newFile(`machines:\n  pi: { mains: { kind: shelly, address: 10.0.30.13, id: ${id} } }\n`);
    await expect(run(file, port, { kind: "shelly", add: true, feeds: "pi" }).made).rejects.toThrow("has at 10.0.30.13, for pi");
  });

  test("a PiKVM cannot tell which machine it switches, so a person says it", async () => {
    const { port } = await forTest(createPikvm({ ...login, host: hostOf("a"), ports: [hostOf("b")] }));
    const file = newFile("machines:\n  nuc: { serial: G6BE9 }\n");
    const flags = { kind: "pikvm", add: true, system: "SwitchPort0" };
    await expect(run(file, port, flags).made).rejects.toThrow("may be a new machine or nuc");
    await expect(run(file, port, { add: true }).made).rejects.toMatchObject({ hint: expect.stringMatching(/SwitchPort0.*--system/) });
    await run(file, port, { ...flags, name: "nuc" }).made;
    expect(machinesOf(file)).toMatchObject([{ name: "nuc", bmc: { kind: "redfish", system: "SwitchPort0" } }]);
  });

  test.each(["yaml", "csv"])("a plug and two outlets of a PDU become mains in a %s file, and nothing is switched", async (form) => {
    const shelly = await forTest(startOutlets("shelly", [hostOf("pi")]));
    const pdu = await forTest(startOutlets("apc", [undefined, undefined], { password: login.password }));
    const file = newFile(form === "csv" ? "machines: ./machines.csv\n" : "machines:\n  r740: # the loud one\n");
    writeFileSync(join(dirname(file), "machines.csv"), "name,gpus\nr740,2\n", { mode: 0o600 });
    const plug = { add: true, kind: "shelly" };
    await expect(run(file, shelly.port, { ...plug, feeds: "r74" }).made).rejects.toMatchObject({ hint: expect.stringContaining("r740?") });
    await run(file, shelly.port, { ...plug, name: "pi" }).made;
    expect((await run(file, shelly.port, plug).made).machines).toMatchObject([{ name: "pi", completed: [] }]);
    await expect(run(file, shelly.port, { ...plug, feeds: "r740" }).made).rejects.toThrow("The same");
    const answers = ["1", "", login.password, "r740", "2", "r74", "no", "r740", ""];
    await run(file, pdu.port, { add: true, kind: "apc", answers }).made;
    expect(machinesOf(file)).toMatchObject([
      { name: "r740", mains: [1, 2].map((outlet) => ({ kind: "apc", outlet, id: pdu.id })) },
      { name: "pi", mains: [{ kind: "shelly", id: shelly.id }] },
    ]);
    expect([...shelly.relays, ...pdu.relays].flatMap(({ orders }) => orders)).toEqual([]);
    if (form === "yaml") expect(readFileSync(file, "utf8")).toContain("# the loud one");
  });

  test("a Shelly that redirects to HTTPS is pinned there, and its password goes to no other certificate", async () => {
    const { https, port } = await forTest(startOutlets("shelly", [undefined, undefined], { https: true, password: login.password }));
    const [file, flags] = [newFile(), { kind: "shelly", user: "admin", name: "pi" }];
    await run(file, https?.plainPort, flags).made;
    expect(machinesOf(file)).toMatchObject([{ mains: [{ port, tls: { verify: "pin", pin: https?.fingerprint } }] }]);
    writeFileSync(file, readFileSync(file, "utf8").replace(/pin: "?\w+"?/, `pin: ${"ab".repeat(32)}`));
    await expect(run(file, port, { ...flags, add: true, outlet: "1" }).made).rejects.toThrow("is not the one that was pinned before");
  });

  test("a Shelly that the file has without TLS gets a note with its pin", async () => {
    const { https, port } = await forTest(startOutlets("shelly", [undefined], { https: true }));
    const file = newFile(`machines:\n  pi: { mains: { kind: shelly, address: 127.0.0.1, port: ${port} } }\n`);
    const { machines } = await run(file, port, { kind: "shelly", add: true }).made;
    expect(machines[0]?.notes).toEqual([expect.stringContaining(`pin: ${https?.fingerprint}`)]);
  });

  test("plugs and Home Assistant are looked for at each of their usual ports", () => {
    expect([usualPorts("shelly"), usualPorts("homeassistant")]).toEqual([
      [443, 80],
      [8123, 80],
    ]);
  });

  test("Home Assistant's switch becomes mains", async () => {
    const { port } = await forTest(startOutlets("homeassistant", [hostOf("pi")], { password: login.password }));
    const file = newFile();
    await run(file, port, { kind: "homeassistant", plain: true, outlet: "switch.outlet_1", name: "pi" }).made;
    expect(machinesOf(file)).toMatchObject([{ mains: [{ entity: "switch.outlet_1", tls: { verify: "plain" } }] }]);
  });
});

describe("a scan", () => {
  test.each([
    ["8.8.8.0/24", "public"],
    ["172.32.0.0/24", "public"],
    ["10.0.0.0/8", "16,777,216 addresses"],
    ["0.0.0.0/0", "too many"],
    ["10.0.0.0/33", "not an IPv4 subnet"],
    ["fd00::/120", "not an IPv4 subnet"],
    ["10.0.0.1", "not an IPv4 subnet"],
  ])("refuses %s", (subnet, why) => {
    expect(() => readSubnet(subnet)).toThrow(why);
  });

  test("asks four addresses a second, but not that of the network or its broadcast", async () => {
    const { addresses, name } = readSubnet("192.168.1.77/24");
    let now = 0;
    const sleep = async (ms: number) => {
      now += ms;
    };
    const seen = await scan(addresses, async (address) => `${address} at ${now}`, { ...clock, sleep });
    expect([name, seen[0], seen.at(-1)]).toEqual(["192.168.1.0/24", "192.168.1.1 at 0", "192.168.1.254 at 63250"]);
  });

  /** A plug and three EliteDesks in 127.17.x.0/29, all on one port. */
  async function subnet(net: number) {
    const at = (last: number) => `127.17.${net}.${last}`;
    const plug = await forTest(startOutlets("shelly", [undefined], { address: at(1), password: "of-the-plug" }));
    const desks = await Promise.all([2, 3, 4].map((last) => amt(`desk-${last}`, { address: at(last), port: plug.port })));
    const file = newFile();
    const start = (more: Parameters<typeof run>[2]) => run(file, plug.port, { addresses: [], scan: `${at(0)}/29`, ...more });
    return { at, plug, desks: desks.map(({ bmc }) => bmc), file, start };
  }

  test("sends nothing before a person agrees, and no password to a box that is not accepted", async () => {
    const { desks, file, plug, start } = await subnet(1);
    await expect(start({}).made).rejects.toMatchObject({ hint: expect.stringContaining("--yes") });
    await expect(start({ answers: [""] }).made).rejects.toThrow("Nothing was scanned");
    expect(plug.web?.requests).toEqual([]);
    const first = ["y", login.user, login.password, "elite-01"];
    const answers = ["y", ...first, "", "y", "Elite 3", "elite-03", "y", "of-the-plug", "elite-03"];
    expect(await start({ answers }).made).toMatchObject({
      left: [{ kind: "amt", todo: "lightsout init 127.17.1.3 --add" }],
      secretFiles: [expect.stringMatching(/amt-password$/), expect.stringMatching(/shelly-password$/)],
    });
    expect(machinesOf(file)).toMatchObject([
      { name: "elite-01", bmc: { kind: "amt", tls: { verify: "pin" } } },
      { name: "elite-03", mains: [{ kind: "shelly" }] },
    ]);
    expect([desks[1]?.requests, desks[1]?.failedLogins()]).toEqual([[], 0]);
  });

  test("without a terminal adds only what --accept names, and keeps the BMCs' password from a plug", async () => {
    const { at, desks, file, plug, start } = await subnet(2);
    const flags = { yes: true, accept: [at(1), at(3), at(6)] };
    const { left } = await start(flags).made;
    expect(machinesOf(file).map(({ bmc }) => bmc?.address)).toEqual([at(3)]);
    expect(left.map(({ address, error }) => [address, error])).toEqual([
      [at(6), expect.stringContaining("no BMC")],
      [at(2), undefined],
      [at(4), undefined],
      [at(1), expect.stringContaining("SHELLY_PASSWORD is not set")],
    ]);
    expect(desks.map(({ requests }) => requests.length > 0)).toEqual([false, true, false]);
    expect(plug.web?.requests.filter(({ headers }) => headers.authorization)).toEqual([]);
  });

  test("tries a wrong password on one box only", async () => {
    const { at, desks, file, start } = await subnet(3);
    const { left } = await start({ kind: "amt", yes: true, accept: [2, 3, 4].map(at), env: { BMC_PASSWORD: "wr0ng" } }).made;
    expect(desks.map((desk) => desk.failedLogins())).toEqual([1, 0, 0]);
    expect(left[1]?.error).toBe(`${at(3)} was skipped, because ${at(2)} rejected the same credentials`);
    expect(existsSync(file)).toBe(false);
  });

  test("keeps the boxes that were accepted before Ctrl+C, and goes on from there", async () => {
    const { at, file, start } = await subnet(4);
    const interrupted = new Failure("failed", "Interrupted", { code: "LO_CLI_INTERRUPTED" });
    const flags = { kind: "amt", yes: true, user: login.user, passwordEnv: "BMC_PASSWORD" };
    await expect(start({ ...flags, answers: ["y", "elite-01", "y", interrupted] }).made).rejects.toBe(interrupted);
    expect(machinesOf(file).map(({ name }) => name)).toEqual(["elite-01"]);
    expect(readdirSync(dirname(file))).toEqual(["lightsout.yaml"]);
    const { made, said } = start({ ...flags, add: true });
    expect((await made).left.map(({ address }) => address)).toEqual([at(3), at(4)]);
    expect(said).toContain(`${at(2)} is in the file, for elite-01`);
  });

  test("a PDU that speaks SNMP v3 is found without a secret, and is added with an account", async () => {
    const { port } = await forTest(startOutlets("raritan", [undefined], { password: login.password }));
    const [file, flags] = [newFile(), { addresses: [], scan: "127.0.0.1/32", yes: true }];
    expect((await run(file, port, flags).made).left).toMatchObject([{ kind: "raritan" }]);
    await run(file, port, { ...flags, answers: ["y", "1", "lightsout", login.password, "pi", "y", ""] }).made;
    expect(readFileSync(file, "utf8")).toMatch(/user: lightsout\s+password: \$\{file:raritan-password\}/);
  });

  test("keeps the servers' password from a PiKVM", async () => {
    const { port } = await forTest(createPikvm({ ...login, host: hostOf("a") }));
    const flags = { addresses: [], scan: "127.0.0.1/32", yes: true, passwordEnv: "BMC_PASSWORD" };
    const { secretFiles } = await run(newFile(), port, { ...flags, answers: ["y", login.user, login.password, "kvm"] }).made;
    expect(secretFiles).toEqual([expect.stringMatching(/pikvm-password$/)]);
  });
});

describe("--add completes a machine", () => {
  test("from Nightwatch, with the login that the file has, and changes no other line", async () => {
    const { add, bmc, host } = await dell();
    const before = `site: cellar      # aligned
defaults:                  # for all
  bmc: {user: "\${env:NW_USER}", password: "\${env:NW_PASSWORD}"}
machines:
  # The loud one.
  gpu-01:         # top shelf
    gpus: 2       # for now
    bmc:
      kind: redfish
      address: 127.0.0.1
      port: ${bmc.port}
`;
    const file = newFile(before);
    await expect(add(file, { addresses: [], env: { NW_USER: login.user } }).made).resolves.toMatchObject({
      left: [{ error: expect.stringContaining("NW_PASSWORD") }],
    });
    expect(bmc.requests.filter(({ method }) => method === "POST")).toEqual([]);
    const { machines } = await add(file, { addresses: [], env: { NW_USER: login.user, NW_PASSWORD: login.password } }).made;
    expect(machines).toMatchObject([{ name: "gpu-01", completed: ["uuid", "serial", "macs", "bmc"] }]);
    expect(readFileSync(file, "utf8").slice(0, before.length)).toBe(before);
    expect(machinesOf(file)).toMatchObject([{ uuid: host.identity.uuid, macs: host.macs, bmc: { tls: { verify: "pin" } } }]);
  });

  test("but sends no password to another certificate than the one that Lightsout has pinned on first use", async () => {
    const { add, bmc } = await dell();
    const own = `{ kind: redfish, address: 127.0.0.1, port: ${bmc.port}, user: ${login.user}, password: "\${env:BMC_PASSWORD}" }`;
    const file = newFile(`store: { embedded: { path: ./s.db } }\nmachines:\n  a: { serial: SN-r740, bmc: ${own} }\n`);
    const store = await openStore(loadConfig(file, { env }).config.store, "default", clock);
    await createPins(store).set("a", "ab".repeat(32));
    await expect(add(file).made).rejects.toThrow("cannot be read");
    await store.close();
    await expect(add(file).made).rejects.toThrow("is not the one that was pinned before");
    expect(bmc.requests.filter(({ method }) => method === "POST")).toEqual([]);
    await add(file, { pin: bmc.fingerprint() }).made;
    expect(machinesOf(file)).toMatchObject([{ bmc: { tls: { verify: "pin" } } }]);

    bmc.changeCertificate();
    await expect(add(file).made).rejects.toThrow("the certificate changed");
    await add(file, { pin: bmc.fingerprint() }).made;
    expect(readFileSync(file, "utf8")).toContain(bmc.fingerprint().replaceAll(":", "").toLowerCase());
  });

  test("from talhelper, also before its talosconfig exists", async () => {
    const { add } = await dell();
    const file = newFile("talos: { talosconfig: ./talosconfig }\nmachines:\n  a: { address: 10.0.0.11 }\n");
    const { made, said } = add(file, { name: "a" });
    expect((await made).machines).toMatchObject([{ name: "a", serial: "SN-r740" }]);
    expect(said[0]).toMatch(/^Cannot read uuids from Talos.*ENOENT/);
  });

  test("from talhelper, which Talos tells from the others", async () => {
    const rack = await forTest(createRack({ machines: ["a", "b"].map((name) => ({ name, bmc: "ipmi", model: "X11" })), scale: 1, clock }));
    const file = newFile("talos: { talosconfig: ./talosconfig }\nmachines:\n  a: { address: 10.0.0.11 }\n  b: { address: 10.0.0.12 }\n");
    writeFileSync(join(dirname(file), "talosconfig"), rack.talosconfig, { mode: 0o600 });
    const flags = { kind: "ipmi", add: true, around: rack, env: { BMC_PASSWORD: rack.env.LAB_BMC_PASSWORD ?? "" } };
    const moved = { ...rack, osAddress: (name: string) => rack.osAddress(name === "a" ? "b" : "a") };
    const { left } = await run(file, rack.bmcs.get("b")?.port, { ...flags, addresses: [], around: moved }).made;
    expect(left[0]?.todo).toContain("the Node at its address is b");
    await run(file, rack.bmcs.get("b")?.port, flags).made;
    expect(machinesOf(file).map(({ bmc, name, serial }) => [name, serial, bmc?.kind])).toEqual([
      ["a", "SN-A", undefined],
      ["b", "SN-B", "ipmi"],
    ]);
  });

  test("whose own address has Intel AMT, once a person accepts it", async () => {
    const { bmc, host } = await amt("elite");
    const file = newFile("machines:\n  elite: { address: 127.0.0.1 }\n  r740: { address: 127.0.0.2 }\n");
    const flags = { addresses: [], add: true };
    const { made, said } = run(file, bmc.port, flags);
    expect(await made).toMatchObject({ machines: [], left: [{ kind: "amt" }] });
    expect([bmc.requests, said[0]]).toEqual([[], expect.stringContaining("No power control is configured for r740 yet")]);
    await run(file, bmc.port, { ...flags, accept: ["127.0.0.1"] }).made;
    expect(machinesOf(file)).toMatchObject([{ name: "elite", serial: host.identity.serial, bmc: { kind: "amt" } }, { name: "r740" }]);
  });

  test("that has the same uuid, serial, MAC or address", async () => {
    const { add, host } = await dell();
    const { serial, uuid } = host.identity;
    for (const key of [`uuid: ${uuid}`, `serial: ${serial}`, `macs: ["${host.macs[0]?.toUpperCase()}"]`, "address: 127.0.0.1"]) {
      const file = newFile(`machines:\n  - name: other\n  - { name: it, ${key} }\n`);
      await add(file).made;
      expect(machinesOf(file), key).toMatchObject([{ name: "other" }, { name: "it", uuid, serial, bmc: { kind: "redfish" } }]);
    }
  });

  test("but never guesses", async () => {
    const { add, host } = await dell();
    const [mac, serial] = [`macs: ["${host.macs[0]}"]`, `serial: ${host.identity.serial}`];
    for (const [machines, name, why] of [
      [`a: { ${mac} }, b: { ${serial} }`, undefined, "matches more than one machine: a by its MAC address and b by its serial"],
      [`a: { ${mac}, serial: X1 }`, undefined, "matches a by its MAC address, but reports serial"],
      ["a: { serial: X1 }", "a", "matches a by its name, but reports serial"],
      [`a: { ${serial} }`, "b", "matches a by its serial, not b"],
      [`a: { bmc: { kind: ipmi, address: 10.0.10.21, user: u, password: '\${env:BMC_PASSWORD}' } }`, "a", "a has another bmc"],
      ["a: {}, b: {}", undefined, "may be a new machine or a, b"],
      ["a: &same { gpus: 1 }, b: *same", "a", "the anchor &same"],
    ] as const) {
      const before = `machines: { ${machines} }\n`;
      const file = newFile(before);
      await expect(add(file, name && { name }).made).rejects.toThrow(why);
      expect(readFileSync(file, "utf8")).toBe(before);
    }
  });

  test("and suggests checking the address if a new name is given for a known BMC", async () => {
    const { add, host } = await dell();
    const file = newFile(`machines: { a: { serial: ${host.identity.serial} } }\n`);
    await expect(add(file, { name: "b" }).made).rejects.toMatchObject({ hint: expect.stringContaining("Check the address") });
  });

  test("and does not overwrite what a person has saved meanwhile", async () => {
    const { add } = await dell();
    const file = newFile("machines: { a: {} }\n");
    const say = () => writeFileSync(file, "machines: { b: {} }\n");
    await expect(add(file, { name: "a", say }).made).rejects.toThrow("changed while init was running");
    expect(machinesOf(file)).toMatchObject([{ name: "b" }]);
  });
});
