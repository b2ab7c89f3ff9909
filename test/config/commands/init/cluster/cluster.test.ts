import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { expect, test } from "vitest";
import { parse, stringify } from "yaml";
import { loadConfig } from "#config/load.ts";
import { compose } from "#config/wire/compose.ts";
import { forTest } from "#test/contracts/chat/rig.ts";
import { createHost, type Host } from "#test/lab/host.ts";
import { createIpmiBmc } from "#test/lab/ipmi-bmc.ts";
import { createProxmox } from "#test/lab/proxmox.ts";
import { createRedfishBmc } from "#test/lab/redfish-bmc.ts";
import { createTalosAuthority } from "#test/lab/talos-cert.ts";
import { login } from "../run.ts";
import { box, site } from "./site.ts";

type Site = Awaited<ReturnType<typeof site>>;

/** Redfish BMCs for these hosts at 127.18.<net>.1 and up, all on one port. */
async function bmcsOf({ rack: { clock } }: Site, net: number, hosts: readonly Host[]) {
  const start = (host: Host, index: number, port = 0) =>
    forTest(createRedfishBmc({ ...login, host, clock, personality: "supermicro", address: `127.18.${net}.${index + 1}`, port }));
  const first = await start(hosts[0] as Host, 0);
  const rest = await Promise.all(hosts.slice(1).map((host, index) => start(host, index + 1, first.port)));
  return { all: [first, ...rest], port: first.port };
}

/** Whether `before` is what remains of `after` when characters are taken out. */
const isKeptIn = (before: string, after: string) => [...after].reduce((at, next) => at + Number(before[at] === next), 0) === before.length;

test("one command and four answers give a short file, with which nothing differs and nothing is to upgrade", async () => {
  const lab = await site([box("cp-1", { role: "control-plane" }), box("gpu-1", { gpus: 2, model: "Big" }), box("w-1"), box("w-2")]);
  const { rack } = lab;
  rack.kube.addLonghorn({ nodes: ["w-1", "w-2"], volumes: {} });
  // As people install: the name comes from DHCP, the disk is /dev/sda, and the installer is that of the first day.
  rack.talos("w-1").os.config = rack.base("worker");
  const { port } = await bmcsOf(lab, 1, [rack.host("cp-1")]);
  await forTest(createIpmiBmc({ ...login, host: rack.host("gpu-1"), clock: rack.clock, address: "127.18.1.2", port }));

  const { exit, out } = await lab.init(`--scan 127.18.1.0/30 --port ${port} --user lightsout --password-env BMC_PASSWORD`, [..."yyyy"]);
  expect(out).toMatch(new RegExp(`^Reading the cluster \\S+ at ${rack.kube.url}`));
  expect(out).toMatch(/w-2: no BMC or smart plug.*\n.*was written.*\ndoctor: \d+ ok, \d+ warnings?, 0 failures\nNext: lightsout serve/s);
  expect(exit).toBe(0);
  const written = parse(lab.text());
  expect(written).toMatchObject({
    cluster: { kubeconfig: "./lightsout.kubeconfig" },
    storage: "longhorn",
    talos: { version: "v1.13.9", kubernetes: "v1.36.3" },
    defaults: { talos: { schematic: expect.any(String) }, bmc: { user: "lightsout" } },
    pools: { "control-plane": { role: "control-plane" }, gpu: { gpus: 2, talos: { schematic: expect.any(String) } } },
  });
  const { identity, macs } = rack.host("w-2");
  expect(written.machines["w-2"]).toEqual({
    pool: "worker",
    address: "10.0.0.14",
    uuid: identity.uuid,
    serial: identity.serial,
    macs,
    talos: { disk: { serial: "DISK-W-2" }, config: "./machine-configs/w-2.yaml" },
    bmc: { kind: "none" },
  });
  expect(lab.config().machines.map(({ bmc }) => bmc?.address)).toEqual(["127.18.1.1", "127.18.1.2", undefined, undefined]);

  const config = { ...lab.config(), http: { ...lab.config().http, listen: { host: "127.0.0.1", port: 0 } } };
  const lightsout = await forTest(compose(config, { log: { fact: () => undefined, note: () => undefined }, osAddress: rack.osAddress }));
  lab.env.LIGHTSOUT_URL = lightsout.url;
  for (const name of rack.hosts.keys()) expect(await lab.type(`config diff ${name}`)).toMatchObject({ exit: 0 });
  expect(await lab.type("config check")).toMatchObject({ exit: 0 });
  expect((await lab.type("upgrade --all --plan")).out).toContain("would do nothing");
});

test("without a yes nothing changes in the cluster, and a later run completes the file", async () => {
  const lab = await site([box("w-1"), box("w-2"), box("w-3", { version: "v1.13.8" })]);
  const { rack } = lab;
  rack.host("w-2").mains(false);
  const { all, port } = await bmcsOf(lab, 2, [rack.host("w-1")]);
  const scan = `--scan 127.18.2.1/32 --kind redfish --port ${port} --user lightsout --yes`;
  const first = await lab.init(scan);
  expect(first).toMatchObject({ exit: 0, out: expect.stringMatching(/w-2: Talos could not be read/) });
  expect(first.out).toContain("create token lightsout");
  expect(rack.kube.requests.filter(({ method, path }) => method !== "GET" && !/reviews$/.test(path))).toEqual([]);
  expect(all[0]?.requests.filter(({ method }) => method !== "GET")).toEqual([]);
  expect(readdirSync(dirname(lab.file))).toEqual(["lightsout.yaml"]);
  expect(lab.machine("w-2")).toMatchObject({ uuid: rack.host("w-2").identity.uuid, macs: [], talos: { version: "v1.13.9" } });
  expect(lab.machine("w-3")?.talos?.version).toBe("v1.13.8");

  const before = lab.text();
  await lab.init("", ["n", "n"]);
  expect(lab.text()).toBe(before);
  await lab.init(`${scan} --accept all`);
  expect(lab.machine("w-1")?.bmc).toMatchObject({ address: "127.18.2.1", tls: { verify: "pin" } });
  await lab.init("", ["y", "n"]);
  expect(lab.config().cluster).toEqual({ kubeconfig: join(dirname(lab.file), "lightsout.kubeconfig") });
});

test("different GPU workers share one pool and keep their own GPUs and images, also if one is added later", async () => {
  const schematic = "ab".repeat(32);
  const workers = [2, 2, 4, 8].map((gpus, at) => box(`gpu-${at}`, { gpus, model: `Model ${gpus}`, ...(gpus === 4 && { schematic }) }));
  const silent = new Set(["gpu-3"]);
  const lab = await site(workers, { osAddress: (node) => (silent.has(node) ? undefined : lab.rack.osAddress(node)) });
  await lab.init();
  silent.clear();
  await lab.init();
  const { machines } = lab.config();
  expect(machines.map(({ gpus, pool }) => `${pool} ${gpus}`)).toEqual(["gpu 2", "gpu 2", "gpu 4", "gpu 8"]);
  expect(machines.map(({ talos }) => talos.schematic.id === schematic)).toEqual([false, false, true, false]);
});

test("a silent worker gets its pool when it answers", async () => {
  const lab = await site([box("gpu-1", { gpus: 1 }), box("w-1"), box("w-2"), box("w-3"), box("w-4")], {
    osAddress: (node) => (silent.has(node) ? undefined : lab.rack.osAddress(node)),
  });
  const silent = new Set(["w-2", "w-3", "w-4"]);
  const pools = () => lab.config().machines.map(({ pool }) => pool);
  await lab.init();
  expect(pools()).toEqual(["gpu", "worker", "default", "default", "default"]);

  silent.clear();
  writeFileSync(
    lab.file,
    lab
      .text()
      .replace(/(w-3:\n +pool: default).*/, "$1")
      .replace(/ {2}w-4:.*/s, ""),
  );
  expect((await lab.init()).out).toContain("\nnew: w-4\n");
  expect(pools()).toEqual(["gpu", "worker", "worker", "default", "worker"]);
  const { machines } = parse(lab.text());
  expect(machines["w-2"].talos).toEqual({ disk: { serial: "DISK-W-2" } });
  expect(machines["w-3"].talos.schematic).toBe(lab.machine("w-1")?.talos?.schematic?.id);
  expect(lab.text()).not.toContain("choose its pool");
});

test("a scan that nobody can agree to writes nothing, and after a no the rest goes on", async () => {
  const lab = await site([box("w-1")]);
  expect(await lab.init("--scan 127.18.6.0/30")).toMatchObject({ exit: 2, out: expect.stringContaining("Add --yes") });
  expect(existsSync(lab.file)).toBe(false);
  const { exit, out } = await lab.init("--scan 127.18.6.0/30", [..."nnn"]);
  expect(out).toMatch(/Nothing was scanned.*Create the account.*Next: lightsout init --cluster/s);
  expect(exit).toBe(0);
});

test("adds new Nodes to a file of a person, and keeps every character of it", async () => {
  const lab = await site([box("w-1"), box("w-2"), box("w-3"), box("gpu-1", { gpus: 1 })]);
  const { rack } = lab;
  const mine = `# my rack\r
cluster:   {kubeconfig: ${lab.write("admin", rack.kube.kubeconfig)}}   # mine\r
talos: { version: 1.13.9 }\r
machines:\r
    # under the desk\r
    w-1:\r
        pool: 'small'     # quiet\r
        bmc: { kind: none }   # not its BMC, please\r
    attic: {uuid: ${rack.host("w-2").identity.uuid}, pool: small}\r
# the end`;
  writeFileSync(lab.file, mine, { mode: 0o600 });
  const { port } = await bmcsOf(lab, 3, [rack.host("w-1")]);
  const { out } = await lab.init(`127.18.3.1 --kind redfish --port ${port} --user lightsout --password-env BMC_PASSWORD`, [..."yyn"]);
  expect(isKeptIn(mine, lab.text())).toBe(true);
  expect(lab.text()).toContain("bmc: { kind: none }   # not its BMC, please");
  expect(lab.text().match(/kubernetes:/g)).toHaveLength(1);
  expect(lab.text()).not.toMatch(/[^\r]\n/);
  expect(out).toMatch(/still uses your kubeconfig.*w-1: its BMC was found at 127.18.3.1, but the existing setting was kept/s);
  expect(lab.config().machines.map(({ bmc, gpus, name, node, pool, serial }) => [name, node, pool, gpus, serial, bmc])).toEqual([
    ["w-1", "w-1", "small", 0, "SN-W-1", undefined],
    ["attic", "w-2", "small", 0, "SN-W-2", undefined],
    ["gpu-1", "gpu-1", "gpu", 1, "SN-GPU-1", undefined],
    ["w-3", "w-3", "small", 0, "SN-W-3", undefined],
  ]);
});

test("adds new Nodes to a CSV file, and their pool to the configuration", async () => {
  const lab = await site([box("w-1"), box("gpu-1", { gpus: 1 })]);
  const csv = join(dirname(lab.file), "machines.csv");
  const [mine, lines] = ["# from the inventory\nmachines: ./machines.csv # exported\n", 'name;rack;pool\nw-1;"A 1";\nspare;B;shelf\n'];
  writeFileSync(lab.file, mine, { mode: 0o600 });
  writeFileSync(csv, lines, { mode: 0o600 });
  await lab.init("", ["n", "y"]);
  expect(loadConfig(lab.file, { env: lab.env }).warnings).toEqual([]);
  expect([isKeptIn(mine, lab.text()), isKeptIn(lines, readFileSync(csv, "utf8"))]).toEqual([true, true]);
  expect(lab.config().machines).toMatchObject([
    { name: "w-1", rack: "A 1", serial: "SN-W-1", talos: { base: expect.stringContaining("w-1.yaml") } },
    { name: "spare", rack: "B" },
    { name: "gpu-1", pool: "gpu", gpus: 1, talos: { disk: { serial: "DISK-GPU-1" } } },
  ]);
});

test("a value that machines share identifies nothing, and a BMC of no Node adds no machine", async () => {
  const blade = { identity: { serial: "CHASSIS-7" } };
  const lab = await site([box("a", blade), box("b", blade)]);
  const { clock } = lab.rack;
  const { port } = await bmcsOf(lab, 4, [lab.rack.host("b"), createHost({ name: "other", clock, ...blade })]);
  const { exit, out } = await lab.init(`127.18.4.1 127.18.4.2 127.18.4.3 --kind redfish --port ${port} --user lightsout`);
  expect(lab.config().machines.map(({ bmc, name, serial }) => [name, serial, bmc?.address])).toEqual([
    ["a", undefined, undefined],
    ["b", undefined, "127.18.4.1"],
  ]);
  expect(out).toMatch(
    /127.18.4.3: Redfish does not answer.*127.18.4.2 \(redfish\) was not added.*a, b: another machine has the same serial/s,
  );
  expect(exit).toBe(1);
});

test("a wrong password reaches one BMC only", async () => {
  const lab = await site([box("a"), box("b")]);
  const { all, port } = await bmcsOf(lab, 5, [...lab.rack.hosts.values()]);
  lab.env.BMC_PASSWORD = "a typo";
  const { out } = await lab.init(`127.18.5.1 127.18.5.2 --kind redfish --port ${port} --user lightsout`);
  expect(out).toContain("127.18.5.2 was skipped");
  expect(all[1]?.requests.filter(({ method }) => method !== "GET")).toEqual([]);
});

test("a CR at the end of the password's variable is no part of it", async () => {
  const lab = await site([box("a")]);
  const { port } = await bmcsOf(lab, 7, [lab.rack.host("a")]);
  lab.env.BMC_PASSWORD = `${login.password}\r`;
  expect(await lab.init(`127.18.7.1 --kind redfish --port ${port} --user lightsout`)).toMatchObject({ exit: 0 });
  expect(lab.machine("a")?.bmc).toMatchObject({ address: "127.18.7.1" });
});

test("finds the Nodes among the VMs of Proxmox", async () => {
  const lab = await site([box("vm")]);
  const user = "lightsout@pve!power";
  const hosts = [createHost({ name: "nas", clock: lab.rack.clock }), lab.rack.host("vm")];
  const { port, vms } = await forTest(createProxmox({ ...login, user, hosts }));
  await lab.init(`127.0.0.1 --kind proxmox --port ${port} --user ${user} --password-env BMC_PASSWORD`);
  expect(lab.config().machines).toMatchObject([{ name: "vm", bmc: { kind: "proxmox", vmid: vms[1]?.vmid } }]);
});

test("gives each VM of a Proxmox cluster the address of its own host", async () => {
  const lab = await site([box("a"), box("b")]);
  const user = "lightsout@pve!power";
  const proxmox = await forTest(createProxmox({ ...login, user, hosts: ["a", "b"].map(lab.rack.host) }));
  proxmox.rights.add("Sys.Audit");
  proxmox.vms[1].node = "pve2";
  proxmox.ips.set("pve1", "127.0.0.2").set("pve2", "127.0.0.3");
  for (const [node, address] of proxmox.ips) await proxmox.listenOn(node, { address, port: proxmox.port });
  const { out } = await lab.init(`127.0.0.2 127.0.0.3 --kind proxmox --port ${proxmox.port} --user ${user} --password-env BMC_PASSWORD`);
  expect(
    lab.config().machines.map(({ bmc }) => bmc?.address),
    out,
  ).toEqual(["127.0.0.2", "127.0.0.3"]);
});

test("keeps Secure Boot, platform and an installer of one's own", async () => {
  const lab = await site([box("signed"), box("own")]);
  const [signed, own] = [lab.rack.talos("signed").os, lab.rack.talos("own").os];
  Object.assign(signed.running(), { secureBoot: true, platform: "nocloud" });
  Object.assign(own.running(), { schematic: undefined });
  own.config = own.config?.replace(/factory\.talos\.dev\/\S+/, "ghcr.io/me/installer:v1.13.9-zfs");
  await lab.init();
  expect(lab.machine("signed")?.talos).toMatchObject({ secureBoot: true, platform: "nocloud" });
  expect(lab.machine("own")?.talos).toMatchObject({ secureBoot: false, installer: "ghcr.io/me/installer:{version}-zfs" });
});

test("takes its logins as kubectl and talosctl do, and refuses another cluster", async () => {
  const lab = await site([box("w-1")]);
  const { clusters, contexts, users, "current-context": current } = parse(lab.rack.kube.kubeconfig);
  const { "certificate-authority-data": ca, server } = clusters[0].cluster;
  lab.write("b/ca.pem", Buffer.from(ca, "base64").toString());
  lab.env.KUBECONFIG = [
    "/no/such/file",
    lab.write("a/config", stringify({ contexts, users, "current-context": current })),
    lab.write(
      "b/config",
      stringify({ "current-context": "other", clusters: [{ ...clusters[0], cluster: { server, "certificate-authority": "ca.pem" } }] }),
    ),
  ].join(delimiter);
  expect(await lab.init("--context nowhere")).toMatchObject({ exit: 1, out: expect.stringContaining(`--context: ${current}`) });
  expect(await lab.init("--talosconfig /no/such/file")).toMatchObject({ exit: 1 });
  expect(existsSync(lab.file)).toBe(false);

  lab.env.TALOSCONFIG = lab.write("foreign", createTalosAuthority().talosconfig(["os:admin"]));
  expect((await lab.init("", ["y"])).out).toContain("the talosconfig belongs to another cluster");
  expect(lab.config().talos?.talosconfig).toBeUndefined();
  await lab.init(`--talosconfig ${lab.write("ours", lab.rack.talosconfig)}`);
  expect(lab.machine("w-1")).toMatchObject({ serial: "SN-W-1", talos: { schematic: { id: expect.any(String) } } });

  const elsewhere = [{ ...clusters[0], cluster: { server: "https://127.0.0.1:0" } }];
  const other = lab.write("other", stringify({ clusters: elsewhere, contexts, users, "current-context": current }));
  expect(await lab.init(`--kubeconfig ${other}`)).toMatchObject({
    exit: 1,
    out: expect.stringContaining(`is for the cluster at ${server}`),
  });
});

test("takes what Kubernetes knows of Nodes without Talos, and declares no Talos for them", async () => {
  const lab = await site([box("w-1")]);
  const { metadata, status, ...node } = lab.rack.kube.node("w-1");
  const name = `debian.${"long.".repeat(12)}example`;
  const nodeInfo = { ...status.nodeInfo, osImage: "Debian GNU/Linux 12", systemUUID: "03000200-0400-0500-0006-000700080009" };
  const addresses = [{ type: "InternalIP", address: "127.18.6.1" }];
  lab.rack.kube.put("nodes", { ...node, metadata: { ...metadata, name }, status: { ...status, addresses, nodeInfo } });
  lab.env.TALOSCONFIG = "/no/such/file";
  expect(await lab.init()).toMatchObject({ exit: 0, out: expect.stringMatching(/Skipping Talos.*Next: .* --scan </s) });
  const { machines, talos } = parse(lab.text());
  expect([talos, machines.debian]).toEqual([undefined, { pool: "worker", address: "127.18.6.1", node: name }]);
  expect(lab.machine("w-1")).toMatchObject({ uuid: lab.rack.host("w-1").identity.uuid, talos: { version: "v1.13.9" } });
});

test("the answer f, or --follow later, makes the machines follow", async () => {
  const asked = await site([box("w-1"), box("w-2")]);
  expect((await asked.init("", ["n", "f"])).out).toMatch(/tuppr.*answer f/);
  expect(parse(asked.text()).defaults.talos.follow).toBe(true);
  expect(asked.machine("w-2")?.talos).toMatchObject({ follow: true, hasOwnBase: true });

  const later = await site([box("w-1"), box("w-2")]);
  await later.init("", ["n", "y"]);
  expect(later.machine("w-1")?.talos?.follow).toBeUndefined();
  writeFileSync(later.file, later.text().replace(/^( +)config: .*w-2.yaml/m, "$&\n$1follow: false"));
  expect(await later.init("--follow")).toMatchObject({ exit: 0, out: expect.stringContaining("was written") });
  expect(later.config().machines.map(({ talos }) => talos?.follow)).toEqual([true, undefined]);
});

const { password, user } = login;

test.each([
  ["Enter takes the previous password for all", "--user lightsout", [password, ""], password],
  ["Enter also takes the account", "", [user, password, user, ""], password],
  ["a script still answers for each vendor", "", [user, password, "", password, user, password, "", "another"], "another"],
  ["a BMC that rejects the shared password is left out", "--user lightsout", [password, ""], "unknown"],
])("BMCs of four vendors: %s", async (_, flags, logins, lastPassword) => {
  const planes = ["cp-01", "cp-02"].map((name) => box(name, { role: "control-plane" }));
  const machines = [...planes, box("gpu-01", { gpus: 4 }), box("gpu-02", { gpus: 2, model: "Big" }), box("worker-01"), box("worker-02")];
  const lab = await site(machines);
  delete lab.env.BMC_PASSWORD;
  const { clock, host } = lab.rack;
  const { port } = await bmcsOf(lab, 21, [host("cp-01"), host("cp-02")]);
  const bmcOf = (name: string, number: number) => ({ ...login, host: host(name), clock, address: `127.18.21.${number}`, port });
  await forTest(createRedfishBmc({ ...bmcOf("gpu-01", 3), personality: "dell" }));
  await forTest(createRedfishBmc({ ...bmcOf("gpu-02", 4), personality: "hpe" }));
  await forTest(createIpmiBmc({ ...bmcOf("worker-01", 5), password: lastPassword }));

  const answers = ["y", ...logins, "y", "y"];
  const addresses = [1, 2, 3, 4, 5].map((number) => `127.18.21.${number}`).join(" ");
  const { exit, out } = await lab.init(`${addresses} --port ${port} ${flags}`, answers);
  const isRejected = lastPassword === "unknown";
  expect([exit, answers], out).toEqual([isRejected ? 1 : 0, []]);
  const saved = lab.config().machines.flatMap(({ bmc }) => bmc?.password.reveal() ?? []);
  expect(saved).toEqual([password, password, password, password, ...(isRejected ? [] : [lastPassword])]);
  expect(out).toContain("pool gpu: gpu-01, gpu-02");
});
