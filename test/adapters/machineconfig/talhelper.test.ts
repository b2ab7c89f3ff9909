// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are talhelper's variables
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { stringify } from "yaml";
import { talhelperSection } from "#adapters/cli/imported/talhelper.ts";
import { givesNodeName } from "#adapters/machineconfig/kubernetes.ts";
import { createMachineConfigs, emptySchematic, importTalhelper } from "#adapters/machineconfig/mod.ts";
import { parseConfig } from "#config/load.ts";
import { declarationsOf } from "#config/wire/machines.ts";
import { LightsoutError } from "#events";

const head = { clusterName: "lab", endpoint: "https://10.0.0.10:6443", talosVersion: "v1.13.9" };
const owl = { hostname: "owl", ipAddress: "10.0.0.1" };
const id = "ab".repeat(32);
const gvisor = { customization: { systemExtensions: { officialExtensions: ["siderolabs/gvisor"] } } };
const gvisorId = "d9ff89777e246792e7642abd3220a616afb4e49822382e4213a2e528ab826fe5";
const imagePatch = (image: string) => stringify({ machine: { install: { image } } });

/** Imports one node, and loads the section as lightsout.yaml. */
function imported(node: object, cluster: object = {}, around: Parameters<typeof importTalhelper>[1] = {}) {
  const text = stringify({ ...head, nodes: [{ ...owl, ...node }], ...cluster });
  const { notes, section } = talhelperSection(importTalhelper(text, around), ".");
  const config = parseConfig(stringify(section), { file: "lightsout.yaml", folder: "/", env: {} });
  const configs = createMachineConfigs(declarationsOf(config));
  const installers = config.machines.map(({ name }) => (configs.has(name) ? configs.declared(name).installer : undefined));
  return { machines: config.machines, talos: config.machines[0]?.talos, installers, notes: notes.join("\n") };
}

it("gives a node the settings of its group, unless it has its own", () => {
  const worker = { nodeLabels: { group: "worker" }, nodeTaints: { a: "b:NoSchedule" }, schematic: gvisor };
  const networkInterfaces = [
    { deviceSelector: { hardwareAddr: "3C:EC:EF:12:34:01" } },
    { bond: { deviceSelectors: [{ permanentAddr: "3c:ec:ef:12:34:02" }, { hardwareAddr: "3c:ec:*" }] } },
  ];
  const { machines, talos } = imported({ nodeLabels: { count: 2 }, networkInterfaces }, { worker });
  expect(machines[0]?.macs).toEqual(["3c:ec:ef:12:34:01", "3c:ec:ef:12:34:02"]);
  expect([talos?.labels, talos?.taints, talos?.schematic?.id]).toEqual([{ count: "2" }, worker.nodeTaints, gvisorId]);
  expect(imported({ controlPlane: true }, { worker }).machines).toMatchObject([{ role: "control-plane", talos: { taints: {} } }]);
});

describe("the installer", () => {
  const signed = `f.example/nocloud-installer-secureboot/${id}:v1.13.9`;
  const template = "{{.RegistryURL}}/m/installer{{ if .Secureboot }}-secureboot{{ else }}{{ end }}/{{ .ID }}:{{ .Version }}";
  it.each([
    [{}, {}, `factory.talos.dev/metal-installer/${emptySchematic}:v1.13.9`],
    [{ schematic: { customization: null }, imageSchematic: gvisor }, {}, `factory.talos.dev/metal-installer/${emptySchematic}:v1.13.9`],
    [
      { schematic: gvisor, machineSpec: { mode: "nocloud", secureboot: true } },
      { imageFactory: { registryURL: "f.example" } },
      signed.replace(id, gvisorId),
    ],
    [{}, { imageFactory: { installerURLTmpl: template } }, `factory.talos.dev/m/metal-installer/${emptySchematic}:v1.13.9`],
    [{ schematic: gvisor, talosImageURL: signed.split(":")[0] }, {}, signed],
    [{ talosImageURL: "r.example:5000/me/installer" }, {}, "r.example:5000/me/installer:v1.13.9"],
    [{ schematic: gvisor, patches: [imagePatch(signed)] }, { worker: { patches: [imagePatch("a/b:v1.13.9")] } }, signed],
    [{ patches: [imagePatch("a/b:v1.13.9")] }, { patches: [`[{op: replace, path: /machine/install/image, value: "${signed}"}]`] }, signed],
    [{ patches: [`{kind: UnattendedInstallConfig, installer: {image: "${signed}"}}`] }, {}, signed],
    [{ patches: [imagePatch("ghcr.io/me/installer:v1.13.9-rk1")] }, {}, "ghcr.io/me/installer:v1.13.9-rk1"],
    [
      { overridePatches: true },
      { worker: { patches: [imagePatch(signed)] } },
      `factory.talos.dev/metal-installer/${emptySchematic}:v1.13.9`,
    ],
  ])("is the one that talhelper chooses (%#)", (node, cluster, image) => {
    expect(imported(node, cluster).installers).toEqual([image]);
  });

  it("keeps its registry if other machines have another", () => {
    const nodes = [owl, { hostname: "wren", ipAddress: "10.0.0.2", patches: [imagePatch(signed)] }];
    expect(imported({}, { nodes }).installers).toEqual([`factory.talos.dev/metal-installer/${emptySchematic}:v1.13.9`, signed]);
  });

  it.each([
    [{ patches: [imagePatch("ghcr.io/me/installer:latest")] }, {}, "ghcr.io/me/installer:latest is not carried over"],
    [{ patches: [imagePatch("ENC[AES256_GCM,data:a]x")] }, {}, "its installer … is not carried over"],
    [{}, { imageFactory: { installerURLTmpl: "a/{{ .ID | trunc 8 }}:{{ .Version }}" } }, "a/…:{version} is not carried over"],
    [{}, { imageFactory: { registryURL: "$FACTORY" } }, "${FACTORY}/metal-installer"],
    [{ machineSpec: { secureboot: "$SIGNED" } }, {}, "${SIGNED}"],
    [{ schematic: { customization: { extraKernelArgs: ["log=${LOG}"] } } }, {}, "${LOG}"],
    [{ schematic: "$SCHEMATIC" }, {}, "${SCHEMATIC}"],
    [{ schematic: { customization: { extraKernelArgs: "quiet" } } }, {}, "owl: The schematic's id cannot be computed"],
  ])("is left out and named if it is not known (%#)", (node, cluster, note) => {
    expect(imported(node, cluster)).toMatchObject({ installers: [undefined], notes: expect.stringContaining(note) });
  });

  it("keeps Secure Boot from a patch file whose schematic is not known, and names another version", () => {
    const read = () => imagePatch("factory.talos.dev/metal-installer-secureboot/${ID}:v1.12.0");
    const { notes, talos } = imported({ patches: ["@./a.yaml"] }, {}, { read });
    expect([talos?.secureBoot, talos?.schematic]).toEqual([true, undefined]);
    expect(notes).toMatch(/\{ID\} .* \.\/a\.yaml.*\nowl: its installer has the version v1.12.0/);
  });
});

describe("a variable", () => {
  const talenv = [
    '---\nA: S1 # a comment\nexport B="${A}2"\nEMPTY:\nLATER: no\nSECRET: plain\nOPENED: ENC[AES256_GCM,data:a]\n',
    "LATER: 'S$3'\nSECRET: ENC[AES256_GCM,data:a]\nsops:\n  version: 3.9.0\n",
  ];
  const env = { A: "no", SHELLS: "S4", OPENED: "S5" };
  const withSerial = (serial: string) => imported({ installDiskSelector: { serial } }, {}, { talenv, env });

  it.each([
    ["${A}", "S1"],
    ["$A-x", "S1-x"],
    ["$B", "S12"],
    ["$LATER", "S$3"],
    ["$$A", "$A"],
    ["${A:-x}${A=x}${A:?x}", "S1S1S1"],
    ["${EMPTY:=x}${A:+y}", "xy"],
    ["${NONE-$A}${NONE+y}", "S1", "defaults are used: NONE"],
    ["$SHELLS$OPENED", "S4S5", "environment of this command: SHELLS, OPENED"],
  ])("%s is filled in", (written, serial, note = "") => {
    expect(withSerial(written)).toMatchObject({ talos: { disk: { serial } }, notes: expect.stringContaining(note) });
  });

  it.each([
    ["${NONE}", "NONE"],
    ["S$NONE", "NONE"],
    ["$constructor", "constructor"],
    ["${EMPTY}", "EMPTY"],
    ["${SECRET:-x}", "SECRET"],
    ["${NONE:-$OTHER}", "OTHER"],
    ["${NONE:-${A}}", "NONE"],
    ["${A", "A"],
    ["${version}", "version"],
  ])("%s is named, and its key is left out", (written, name) => {
    const { notes, talos } = withSerial(written);
    expect(talos?.disk).toBeUndefined();
    expect(notes).toContain(`\${${name}} comes from the environment and has no value`);
    expect(notes).toMatch(/Keys of owl .*: installDiskSelector/);
  });

  it("may stand for any YAML, and does not count in a comment", () => {
    const text = `${stringify(head)}# $NONE\nnodes: [{hostname: a, ipAddress: \${IP}, controlPlane: $CP, nodeLabels: $L}] # \${NONE}\n`;
    const { machines, notes } = importTalhelper(text, { env: { IP: "10.0.0.1", CP: "true", L: "{a: b}" } });
    expect(machines).toMatchObject([{ address: "10.0.0.1", role: "control-plane", labels: { a: "b" } }]);
    expect(notes.join()).not.toContain("NONE");
  });
});

it("names every key that it does not carry over, also those that it has never heard of", () => {
  const node = {
    futureKey: 1,
    installDiskSelector: { serial: "S1", size: "> 1TB" },
    machineSpec: { arch: "arm64", useUKI: true },
    nodeLabels: { a: "b", c: "{{ .MachineConfig.MachineType }}" },
  };
  const cluster = { imageFactory: { registryURL: "f.example", protocol: "http" }, worker: { schematic: gvisor, volumes: [] }, Nodes: [] };
  expect(imported(node, cluster).notes.match(/(?<=^Keys of .*: ).*/gm)).toEqual([
    "endpoint, imageFactory.protocol, worker.volumes, Nodes",
    "futureKey, installDiskSelector.size, machineSpec.useUKI, nodeLabels.c",
  ]);
});

it("makes a machine of each address if they have no host name, and else names the further ones", () => {
  const node = { ipAddress: "10.0.0.1, 10.0.0.2,fd00::1", installDiskSelector: { serial: "S1" } };
  const flock = imported({ ...node, ignoreHostname: true });
  expect(flock.machines.map(({ address, name, talos }) => [name, address, talos?.base, talos?.disk])).toEqual([
    ["owl-1", "10.0.0.1", "/clusterconfig/lab-owl.yaml", undefined],
    ["owl-2", "10.0.0.2", "/clusterconfig/lab-owl.yaml", undefined],
  ]);
  expect(flock.notes).toMatch(/not carried over: fd00::1\n.*Set node:/);
  expect(imported(node).notes).toContain("not carried over: 10.0.0.2, fd00::1");
});

it("declares what patches make of host name, disk and labels", () => {
  const patches = ["machine: {network: {hostname: n1}, install: {diskSelector: {serial: S2}}, nodeLabels: {a: c}}"];
  const { machines } = imported({ patches, installDiskSelector: { serial: "S1" }, nodeLabels: { a: "b" } });
  expect(machines).toMatchObject([{ name: "owl", node: "n1", talos: { disk: { serial: "S2" }, labels: { a: "c" } } }]);
});

it("names a Node as Talos registers it", () => {
  const hostname = "Owl.home.example";
  expect(imported({ hostname }).machines).toMatchObject([
    { name: "owl.home.example", node: "owl", talos: { base: "/clusterconfig/lab-Owl.home.example.yaml" } },
  ]);
  expect(givesNodeName([], hostname, "owl")).toBe(true);
  const patches = ["machine: {kubelet: {registerWithFQDN: true}}"];
  expect(imported({ hostname, patches }).machines).toMatchObject([{ node: "owl.home.example" }]);
});

it("gives no machine the MAC addresses that its group lists for all", () => {
  const worker = { networkInterfaces: [{ deviceSelector: { hardwareAddr: "3c:ec:ef:12:34:01" } }] };
  const { machines } = imported({}, { worker, nodes: [owl, { hostname: "wren", ipAddress: "10.0.0.2" }] });
  expect(machines.map(({ macs }) => macs)).toEqual([[], []]);
});

it("follows filenameTmpl, or asks for the file", () => {
  const worker = { filenameTmpl: "{{ .Role }}/{{.IPAddress}}.yaml" };
  expect(imported({}, { worker }).talos?.base).toBe("/clusterconfig/worker/10.0.0.1.yaml");
  const { notes, talos } = imported({ filenameTmpl: '{{ printf "%s" .Hostname }}.yaml' });
  expect([talos?.base, notes]).toEqual([undefined, expect.stringContaining("owl: set talos.config")]);
});

it.each([
  ["", /clusterName and endpoint are missing/],
  ["clusterName: a", /: endpoint is missing/],
  ["clusterName: a\nendpoint: b", /nodes is not a list/],
  ["clusterName: a\nendpoint: b\nnodes: [{hostname: x}]", /nodes\[0\] has no hostname or no ipAddress/],
  ["clusterName: a\nendpoint: b\nnodes: [{hostname: x, ipAddress: 1.1.1.1}, {hostname: x, ipAddress: 1.1.1.2}]", /two nodes are called x/],
  ["clusterName: a\nendpoint: b\nnodes: [{hostname: x, ipAddress: 1.1.1.1, controlPlane: $CP}]", /controlPlane of x is \$\{CP\}/],
  ["clusterName: [", /talconfig.yaml cannot be read/],
  ["clusterName: *a", /aliases/],
  [`a: ${"[".repeat(70)}${"]".repeat(70)}`, /nested/],
])("refuses %j, and does not send the user to talosctl", (text, message) => {
  const refusal = { message: expect.stringMatching(message), hint: expect.not.stringContaining("talosctl") };
  expect(() => importTalhelper(text)).toThrow(expect.objectContaining(refusal));
});

it("notes a version that is not pinned, and a patch that it cannot read", () => {
  expect(imported({ patches: [{ a: 1 }] }, { talosVersion: undefined }).notes).toMatch(/not pinned.*\n.*patches of owl is not a string/);
});

it("imports any file or refuses it with a reason", () => {
  const word = fc.constantFrom(
    ..."clusterName endpoint nodes hostname ipAddress controlPlane worker patches schematic customization extraKernelArgs networkInterfaces deviceSelector nodeLabels kernelModules name talosImageURL machineSpec mode filenameTmpl $A bond".split(
      " ",
    ),
  );
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof(
      { maxDepth: 5 },
      word,
      fc.boolean(),
      fc.constant(null),
      fc.array(tie("tree"), { maxLength: 3 }),
      fc.dictionary(word, tie("tree"), { maxKeys: 5 }),
    ),
  }));
  const node = fc.dictionary(word, tree, { maxKeys: 5 }).map((more) => ({ ...more, hostname: "x", ipAddress: "1.1.1.1" }));
  const config = fc
    .tuple(fc.dictionary(word, tree), fc.array(node, { maxLength: 1 }))
    .map(([more, nodes]) => ({ ...more, clusterName: "a", endpoint: "b", nodes }));
  fc.assert(
    fc.property(
      fc.oneof(
        config.map((one) => JSON.stringify(one)),
        tree.map((one) => JSON.stringify(one)),
        fc.string(),
      ),
      (text) => {
        try {
          expect(importTalhelper(text).machines).toEqual(expect.any(Array));
        } catch (error) {
          expect(error).toBeInstanceOf(LightsoutError);
        }
      },
    ),
    { numRuns: 200 },
  );
});
