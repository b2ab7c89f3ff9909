import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, test } from "vitest";
import { stringify } from "yaml";
import { createMachineConfigs, parseDocuments, patchDocuments, printDocuments } from "#adapters/machineconfig/mod.ts";
import { checkFile } from "#config/commands/check/check.ts";
import { loadConfig } from "#config/load.ts";
import { declarationsOf } from "#config/wire/machines.ts";
import { baseConfig } from "#test/lab/rack-config.ts";
import { env, newFile, run } from "./run.ts";

const card = (address: string, more: object = {}) => ({ interface: "eno1", addresses: [address], ...more });
const network = (...interfaces: object[]) => ({ machine: { network: { interfaces } } });
const link = (address: string, kind = "LinkConfig") => ({ apiVersion: "v1alpha1", kind, name: "eno1", addresses: [{ address }] });
const base = (...patch: Record<string, unknown>[]) => printDocuments(patchDocuments(parseDocuments(baseConfig("worker")), patch));

/** A site with `w-03`, and with `w-04` as a plain `init --add` leaves it. It has no talosconfig, so nothing is contacted. */
function site(files: Record<string, string>, sibling: object, more: { added?: object; machines?: string } = {}) {
  const machines = more.machines ?? {
    "w-03": { address: "10.0.20.13", ...sibling },
    "w-04": { macs: ["3c:ec:ef:00:00:04"], ...more.added },
  };
  const file = newFile(stringify({ talos: { version: "v1.13.9", base: { worker: "./worker.yaml" } }, machines }));
  const path = (name: string) => join(dirname(file), name);
  for (const [name, text] of Object.entries({ "worker.yaml": base(), ...files })) writeFileSync(path(name), text, { mode: 0o600 });
  const config = () => loadConfig(file, { env }).config;
  return {
    path,
    init: (flags: Parameters<typeof run>[2]) => run(file, undefined, { addresses: [], add: true, name: "w-04", ...flags }).made,
    added: () => config().machines[1],
    render: async () => (await createMachineConfigs(declarationsOf(config())).render("w-04")).text,
    state: () => [readFileSync(file, "utf8"), ...readdirSync(dirname(file))],
    async problems() {
      const { machines: checked } = await checkFile({ config: file, machine: "w-04" }, env);
      const all = checked.flatMap(({ problems }) => problems).filter(({ code }) => code !== "disk-by-name");
      return all.map(({ level, message }) => `${level}: ${message}`);
    },
  };
}

const asBase = { talos: { config: "./w-03.yaml" } };
const asPatch = { talos: { patches: ["./w-03.yaml"] } };
const forms = [
  ["a base", base(network(card("10.0.20.13/24"))), asBase],
  ["what talosctl get prints", stringify({ metadata: { id: "v1alpha1" }, spec: base(network(card("10.0.20.13/24"))) }), asBase],
  ["a VLAN", stringify(network({ interface: "eno1", vlans: [{ vlanId: 20, addresses: ["10.0.20.13/24"] }] })), asPatch],
  ["a LinkConfig", stringify(link("10.0.20.13/24")), asPatch],
  ["a /32", stringify(network(card("10.0.20.13/32"))), asPatch],
  ["a JSON patch", JSON.stringify([{ op: "add", path: "/machine/network", value: { interfaces: [card("10.0.20.13/24")] } }]), asPatch],
] as const;

describe("init --like", () => {
  test.for(forms)("replaces the static address in %s", async ([, text, keys]) => {
    const { init, problems, render } = site({ "w-03.yaml": text }, keys);
    await init({ like: "w-03", address: "10.0.20.14", disk: "S4" });
    expect(await render()).toContain("10.0.20.14/");
    expect(await render()).not.toContain("10.0.20.13");
    expect(await problems()).toEqual([]);
  });

  test("replaces what names the sibling itself, keeps what names it as a server, and keeps the copy private", async () => {
    const own = {
      machine: {
        certSANs: ["10.0.20.13", "w-03.example.com", "10.0.20.130", "10.0.20.14"],
        kubelet: { nodeIP: { validSubnets: ["10.0.20.13/32"] } },
        network: {
          hostname: "w-03.example.com",
          interfaces: [{ deviceSelector: { hardwareAddr: "3c:ec:ef:00:00:03" }, addresses: ["10.0.20.13/24"] }],
        },
      },
      cluster: { controlPlane: { endpoint: "https://10.0.20.13:6443" } },
    };
    const { init, path } = site({ "w-03.yaml": base(own) }, asBase);
    await init({ like: "w-03", address: "10.0.20.14" });
    const copy = readFileSync(path("machine-configs/w-04.yaml"), "utf8");
    expect(copy.match(/\S*(10\.0\.20\.13|w-03|00:00:03|FILL-IN)\S*/g)).toEqual(["10.0.20.130", "https://10.0.20.13:6443"]);
    expect(copy).toContain("hostname: w-04.example.com");
    expect(copy).toContain("3c:ec:ef:00:00:04");
    expect(statSync(path("machine-configs/w-04.yaml")).mode & 0o777).toBe(0o600);
    expect(readFileSync(path("machine-configs/.gitignore"), "utf8")).toBe("*\n");
  });

  test("copies the kind of machine, but no permission, place or disk", async () => {
    const talos = { disk: { serial: "S3" }, labels: { host: "w-03", fast: null }, patches: ["./common.yaml"] };
    const sibling = { pool: "big", gpus: 2, trust: "auto", disposable: true, rack: "r1", talos };
    const { added, init, path } = site({ "common.yaml": "machine: { sysctls: { vm.swappiness: '1' } }" }, sibling);
    const { install } = await init({ like: "w-03" });
    expect(added()).toMatchObject({ pool: "big", gpus: 2, trust: "observe", disposable: false });
    expect(added()?.talos).toMatchObject({ labels: { host: "w-04", fast: "" }, patches: [path("common.yaml")] });
    expect(added()?.rack).toBeUndefined();
    expect(install?.missing.map(({ key }) => key)).toEqual(["address", "netboot", "talos.talosconfig", "talos.disk"]);
  });

  test("leaves blanks for addresses that are not given, which block the configuration until a later run fills them", async () => {
    const cards = network(card("FD00:5:0::13/64", { interface: "eno2" }), card("10.0.20.13/22"));
    const { init, problems, render } = site({ "w-03.yaml": stringify(cards) }, asPatch);
    await init({ like: "w-03" });
    expect(await problems()).toEqual([expect.stringContaining("FILL-IN(address 2 in fd00:5::/64), FILL-IN(address 1 in 10.0.20.0/22)")]);
    await expect(render()).rejects.toThrow("still has FILL-IN");
    await init({ address: "10.0.21.14" });
    await init({ like: "w-03", address: "10.0.21.14,fd00:5::14" });
    expect(await render()).toMatch(/fd00:5::14\/64.*10\.0\.21\.14\/22/s);
  });

  test("asks for the address and the network card, and copies no key or data disk", async () => {
    const text = printDocuments([
      {
        apiVersion: "v1alpha1",
        kind: "LinkAliasConfig",
        name: "a",
        selector: { match: 'mac(link.permanent_addr) == "3c:ec:ef:00:00:03"' },
      },
      { apiVersion: "v1alpha1", kind: "WireguardConfig", name: "wg0", privateKey: "c2VjcmV0" },
      { apiVersion: "v1alpha1", kind: "UserVolumeConfig", name: "d", provisioning: { diskSelector: { match: 'disk.serial == "D3"' } } },
    ]);
    const { init, path } = site({ "w-03.yaml": text }, asPatch, { added: { macs: ["3c:ec:ef:00:00:04", "3c:ec:ef:00:00:05"] } });
    const { install } = await init({ like: "w-03", answers: ["10.0.20.14", "3c:ec:ef:00:00:05", ""] });
    expect(install?.missing.slice(-2).map(({ key }) => key)).toEqual(["FILL-IN(WireGuard key 1)", "FILL-IN(data disk 1)"]);
    expect(readFileSync(path("w-04.yaml"), "utf8").match(/3c:[\w:]+|c2Vj|D3/g)).toEqual(["3c:ec:ef:00:00:05"]);
  });

  test.for([
    [{ like: "w-3" }, 'no machine "w-3"'],
    [{ like: "w-04" }, "copy of itself"],
    [{ address: "10.0.20.13" }, "The same address"],
    [{ address: "10.0.20.14,10.0.30.13" }, "10.0.30.13 is also an address of w-03"],
    [{ address: "10.9.9.9" }, "no place for 10.9.9.9"],
    [{ address: "10.0.20.999" }, "not a host name"],
    [{ disk: "/dev/sda" }, "does not identify a disk"],
  ] as const)("refuses %j and writes nothing", async ([flags, message]) => {
    const { init, state } = site(
      { "w-03.yaml": base(network(card("10.0.20.13/24"), card("10.0.30.13/24", { interface: "eno2" }))) },
      asBase,
    );
    const before = state();
    await expect(init({ like: "w-03", ...flags })).rejects.toThrow(message);
    expect(state()).toEqual(before);
  });

  test("overwrites no file, and writes none with --plan", async () => {
    const { init, path, state } = site({ "w-03.yaml": stringify(link("10.0.20.13/24")) }, asPatch);
    const before = state();
    expect((await init({ like: "w-03", plan: true })).install?.files).toEqual([path("w-04.yaml")]);
    expect(state()).toEqual(before);
    writeFileSync(path("w-04.yaml"), "# mine");
    await expect(init({ like: "w-03" })).rejects.toThrow("w-04.yaml already exists");
  });

  test.for([{}, { machines: "./machines.csv" }])("writes to the inventory %j, and --disk corrects a disk", async (more) => {
    const csv = "name,address,pool,talos.patches\nw-03,10.0.20.13,big,./w-03.yaml\nw-04,,,\n";
    const files = { "w-03.yaml": stringify(link("10.0.20.13/24")), "machines.csv": csv };
    const { added, init, path } = site(files, { pool: "big", ...asPatch }, more);
    await init({ like: "w-03", address: "10.0.20.14", disk: "S4" });
    await init({ disk: "naa.5002" });
    expect(added()).toMatchObject({ pool: "big", talos: { disk: { wwid: "naa.5002" }, patches: [path("w-04.yaml")] } });
  });
});

describe("config check", () => {
  test.for(forms)("finds a sibling's address in %s", async ([, text, keys]) => {
    const { problems } = site({ "w-03.yaml": text }, keys, { added: structuredClone(keys) });
    expect(await problems()).toEqual(["error: 10.0.20.13 is also an address of w-03"]);
  });

  test("finds another spelling and a host name, also without the base", async () => {
    const own = printDocuments([link("FD00:0::0013/64"), { machine: { network: { hostname: "w-03.example.com" } } }]);
    const added = { talos: { config: "./absent.yaml", patches: ["./own.yaml"] } };
    const { problems } = site({ "w-03.yaml": stringify(link("fd00::13/64")), "own.yaml": own }, asPatch, { added });
    expect(await problems()).toEqual([
      "error: fd00::13 is also an address of w-03",
      "warning: w-03.example.com is the host name of w-03. Lightsout sets w-04 instead",
    ]);
  });

  test.for([
    ["an anycast address", link("10.9.9.9/32", "DummyLinkConfig"), {}],
    ["a link-local address", link("169.254.2.53/32"), {}],
    ["an unchecked place", link("10.9.9.9/24"), { unchecked: ["LinkConfig/eno1.addresses.address"] }],
    ["an address that a patch removes", link("10.9.9.9/24"), { patches: ["./w-03.yaml", "./delete.yaml"] }],
  ] as const)("accepts %s", async ([, document, talos]) => {
    const files = {
      "w-03.yaml": stringify(document),
      "delete.yaml": "{apiVersion: v1alpha1, kind: LinkConfig, name: eno1, $patch: delete}",
    };
    const { problems } = site(files, asPatch, { added: { talos: { patches: ["./w-03.yaml"], ...talos } } });
    expect((await problems()).filter((one) => one.startsWith("error"))).toEqual([]);
  });
});
