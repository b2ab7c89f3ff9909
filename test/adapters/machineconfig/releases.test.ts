import { describe, expect, it } from "vitest";
import { parse, stringify } from "yaml";
import { talhelperSection } from "#adapters/cli/imported/talhelper.ts";
import { applyPatch } from "#adapters/machineconfig/compose.ts";
import { withKubernetes } from "#adapters/machineconfig/kubernetes.ts";
import {
  checkMachineConfig,
  composeMachineConfig,
  diffConfig,
  importTalhelper,
  parseDocuments,
  printDocuments,
  schematicId,
} from "#adapters/machineconfig/mod.ts";
import { releaseOf, tables } from "#adapters/machineconfig/release.ts";
import { parseConfig } from "#config/load.ts";
import { kubernetesOf } from "#functions/shared/rules/upgrade/upgrade-path.ts";
import { generated } from "#test/lab/generated-config.ts";

const facts = (version: string) => ({ hostname: "a", role: "worker", installer: { schematic: "a".repeat(64), version } }) as const;
const composed = (version: string, ...patches: string[]) =>
  composeMachineConfig({ base: generated("worker", { documents: [] }), patches, facts: { ...facts(version), disk: { serial: "1" } } }).text;
const problems = (version: string, ...patches: string[]) =>
  checkMachineConfig(composed(version, ...patches), { version }).map(({ code, level }) => `${level} ${code}`);
const document = (kind: string, content: string) => `{apiVersion: v1alpha1, kind: ${kind}, ${content}}`;

describe("the check", () => {
  it("warns of what it does not know in a newer Talos, and passes it on as written", () => {
    const version = `v1.${tables.newest + 1}.0`;
    const patches = ["machine: {later: 1.10}", document("LaterConfig", "mode: 0644")];
    expect(problems(version, ...patches)).toEqual(["warning key-unknown", "warning document-unknown", "warning talos-newer"]);
    expect(composed(version, ...patches)).toMatch(/later: 1\.10\n.*mode: 0644\n/s);
    expect(problems(version, "machine: {token: {$patch: delete}}")).toContain("error secret-missing");
  });

  it.each([9, 10, 11, 12, 13, tables.newest])("takes the same versions of Kubernetes for Talos 1.%i as an upgrade does", (minor) => {
    const version = `v1.${minor}.0`;
    const [oldest, newest] = kubernetesOf(version) ?? [0, 0];
    const found = [oldest - 1, oldest, newest, newest + 1].map((one) => problems(version, `machine: {kubelet: {image: "k:v1.${one}.0"}}`));
    expect(found).toEqual([["error kubernetes-version"], [], [], ["error kubernetes-version"]]);
  });

  it.each([
    [[document("VethConfig", "name: a, peer: {name: b}")], []],
    [[document("RegistryTLSConfig", "name: a, ca: LS0tLS1CRUdJTi")], ["error value-wrong"]],
    [[document("KubeCoreDNSConfig", "enabled: true")], ["error document-foreign"]],
    [
      [document("LinkConfig", "name: a"), document("DummyLinkConfig", "name: a")],
      ["error document-twice", "error document-twice"],
    ],
    [
      [document("VolumeConfig", `name: EPHEMERAL, provisioning: {diskSelector: {match: "disk.size > 1u * GiB && 'a' in disk.symlinks"}}`)],
      [],
    ],
  ])("of a worker with %j finds %j", (patches, found) => {
    expect(problems("v1.14.1", ...patches)).toEqual(found);
  });

  it("names the patch, the key and its right spelling, but no secret that became part of a key", () => {
    expect(() => composed("v1.13.9", "machine: {nodelabels: {}}")).toThrow(
      expect.objectContaining({ message: expect.stringMatching(/^patch 1: .*machine\.nodelabels/), hint: "Write nodeLabels" }),
    );
    expect(() => composed("v1.13.9", "machine: {token:s3cr3t}")).toThrow("machine.token…: This key is not known");
  });
});

describe("a patch", () => {
  const patched = (base: string, patch: string) => parse(printDocuments(applyPatch(parseDocuments(base), patch, "it", releaseOf())));

  it.each([
    ["op: add, path: /machine/certSANs/1, value: 1.10", ["a", "1.10", "b"]],
    ["op: remove, path: /machine/certSANs/-1", ["a"]],
    ["op: move, from: /machine/certSANs/0, path: /machine/certSANs/-", ["b", "a"]],
    ["op: copy, from: /machine/certSANs/1, path: /machine/certSANs/0", ["b", "a", "b"]],
    ["op: test, path: /machine/certSANs, value: [a, b]", ["a", "b"]],
  ])("with %s gives %j", (operation, certSANs) => {
    expect(patched("machine: {certSANs: [a, b]}", `[{${operation}}]`)).toEqual({ machine: { certSANs } });
  });

  it("that doubles the configuration again and again is refused", () => {
    const copies = Array.from({ length: 40 }, (_, key) => ({ op: "copy", from: "/machine", path: `/machine/k${key}` }));
    expect(() => patched("machine: {}", JSON.stringify(copies))).toThrow("too large");
  });

  it("does not leave the old key beside a new certificate", () => {
    expect(patched("machine: {ca: {crt: YQ==, key: YQ==}}", "machine: {ca: {crt: Yg==}}")).toEqual({ machine: { ca: { crt: "Yg==" } } });
  });
});

it("a machine without a declared disk keeps the disk selector of its base", () => {
  const base = document("UnattendedInstallConfig", "provisioning: {diskSelector: {match: disk.rotational}}");
  expect(composeMachineConfig({ base, facts: facts("v1.14.1") }).text).toContain("match: disk.rotational");
});

it("an upgrade of Kubernetes and a diff respect the spelling of scalars", () => {
  const running = "machine: {sysctls: {a: 1.10}, files: [{permissions: 0o644}]}";
  expect(withKubernetes(running, "kubelet", "v1.36.3")).toContain("a: 1.10\n");
  expect(diffConfig("machine: {sysctls: {a: '1.10'}, files: [{permissions: 420}]}", running)).toEqual([]);
  expect(diffConfig(running.replace("1.10", "1.1"), running)).toMatchObject([{ declared: '"1.1"', running: '"1.10"' }]);
});

it("scalars, kernel arguments and an overlay get from talconfig.yaml into lightsout.yaml", () => {
  const schematic = { overlay: { image: "a", name: "b", options: { c: false } }, customization: { extraKernelArgs: ["net.ifnames=0"] } };
  const node = `hostname: a, ipAddress: 10.0.0.1, installDiskSelector: {serial: 0012}, nodeLabels: {a: 1.10, b: 010}`;
  const cluster = importTalhelper(`{clusterName: a, endpoint: b, nodes: [{${node}, schematic: ${JSON.stringify(schematic)}}]}`);
  const { machines } = parseConfig(stringify(talhelperSection(cluster, ".").section), { file: "lightsout.yaml", folder: "/", env: {} });
  expect(machines[0]?.talos).toMatchObject({
    disk: { serial: "0012" },
    labels: { a: "1.10", b: "010" },
    schematic: { id: schematicId(schematic), kernelArgs: ["net.ifnames=0"] },
  });
});

it.each([
  ["KubeInlineManifestConfig", "name: a, manifest: 'stringData: {a: hunter2}'"],
  ["EnvironmentConfig", "variables: {PROXY_PASS: hunter2}"],
])("a diff hides the content of a %s, like that of the old keys that it replaces", (kind, content) => {
  const declared = document(kind, content);
  const differences = [...diffConfig(declared, declared.replace("hunter2", "hunter3")), ...diffConfig(declared, "")];
  expect(differences).toHaveLength(2);
  expect(JSON.stringify(differences)).not.toContain("hunter");
});
