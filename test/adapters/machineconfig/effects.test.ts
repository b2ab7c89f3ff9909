import { expect, test } from "vitest";
import { checkMachineConfig } from "#adapters/machineconfig/check.ts";
import { effectsOf, needsOfState } from "#adapters/machineconfig/effects.ts";
import { redact } from "#adapters/machineconfig/redact.ts";

const machine = (keys = "") => `version: v1alpha1\nmachine: {type: worker, ${keys}}\n`;
const plain = machine();
const document = (kind: string, keys: string) => `${plain}---\n{apiVersion: v1alpha1, kind: ${kind}, ${keys}}\n`;
const file = (path: string, op = "create") => machine(`files: [{path: ${path}, op: "${op}", content: x}]`);
const module = machine("kernel: {modules: [{name: zfs}]}");
const extension = document("ExtensionServiceConfig", "name: nut-client, environment: [A=b]");
const auth = machine("registries: {config: {ghcr.io: {auth: {password: x}}}}");

test.each([
  ["v1.9.6", plain, `${plain}cluster: {etcd: {extraArgs: {a: b}}}`, ["cluster.etcd"]],
  ["v1.13.9", plain, machine("sysctls: {a: b}, kubelet: {extraArgs: {a: b}}"), []],
  ["v1.13.9", plain, auth, ["machine.registries.config.*.auth"]],
  ["v1.14.0", plain, auth, []],
  ["v1.14.0", plain, file("/var/a"), ["machine.files"]],
  ["v1.14.0", plain, file("/etc/cri/conf.d/20-customization.part"), []],
  ["v1.14.0", plain, machine("udev: {rules: [a]}"), []],
  ["v1.13.9", plain, document("EnvironmentConfig", "variables: {A: b}"), ["EnvironmentConfig"]],
  ["v1.14.0", plain, document("SecurityProfileConfig", "workloadIsolation: true"), ["SecurityProfileConfig"]],
  ["v1.13.9", plain, document("VolumeConfig", "name: EPHEMERAL, provisioning: {maxSize: 9GiB}"), ["VolumeConfig"]],
  ["v1.13.9", plain, module, []],
  ["v1.13.9", module, plain, ["removed or changed kernel modules"]],
  ["v1.14.0", module, document("KernelModuleConfig", "name: zfs"), []],
  ["v1.14.0", module, document("KernelModuleConfig", "name: zfs, parameters: [a=1]"), ["removed or changed kernel modules"]],
  ["v1.13.9", plain, extension, []],
  ["v1.13.9", extension, plain, ["removed ExtensionServiceConfig"]],
])("settings that take effect at boot, case %#", (version, running, wanted, atBoot) => {
  expect(effectsOf(wanted, running, version)).toEqual({ atBoot, volumes: [], isComplete: true });
});

const luks = (keys = "{slot: 0, nodeID: {}}") => `{provider: luks2, keys: [${keys}]}`;
const ephemeral = (keys?: string) => document("VolumeConfig", `name: EPHEMERAL, encryption: ${luks(keys)}`);
const data = (keys = "") => document("UserVolumeConfig", `name: data, ${keys}`);

test.each([
  [plain, ephemeral(), ["encrypt EPHEMERAL"]],
  [plain, document("VolumeConfig", "name: STATE, encryption: {keys: [{slot: 0, nodeID: {}}]}"), ["encrypt STATE"]],
  [plain, machine(`systemDiskEncryption: {state: ${luks()}}`), ["encrypt STATE"]],
  [ephemeral(), plain, ["decrypt EPHEMERAL"]],
  [machine(`systemDiskEncryption: {ephemeral: ${luks()}}`), ephemeral(), []],
  [ephemeral(), ephemeral("{slot: 0, tpm: {}}"), ["replace-keys EPHEMERAL"]],
  [ephemeral("{static: {passphrase: a}}"), ephemeral("{static: {passphrase: b}}"), ["replace-keys EPHEMERAL"]],
  [ephemeral(), ephemeral("{nodeID: {}}, {slot: 1, tpm: {}}"), []],
  [plain, data(`encryption: ${luks()}`), []],
  [data(), data(`encryption: ${luks()}`), ["encrypt u-data"]],
  [data(), data("filesystem: {type: ext4}"), ["filesystem u-data"]],
  [data(), data("filesystem: {type: xfs}"), []],
])("changes that break a volume, case %#", (running, wanted, expected) => {
  expect(effectsOf(wanted, running, "v1.13.9").volumes.map(({ change, volume }) => `${change} ${volume}`)).toEqual(expected);
});

test.each([
  ["/etc/multipath.conf", "create", true],
  ["/variable/a", "create", true],
  ["/etc/cri/conf.d/21-other.part", "create", true],
  ["/etc/kubernetes/manifests/more/pod.yaml", "create", true],
  ["/var/a", "", true],
  ["/var/a", "replace", true],
  ["/var/etc/a", "create", false],
  ["/etc/cri/conf.d/20-customization.part", "create", false],
  ["/etc/kubernetes/manifests/pod.yaml", "create", false],
  ["/etc/nfsmount.conf", "overwrite", false],
])("the file %s with op %j stops the boot: %s", (path, op, stops) => {
  const problems = checkMachineConfig(file(path, op), { version: "v1.13.9" });
  expect(problems.some(({ code, level }) => code === "file-stops-boot" && level === "error")).toBe(stops);
});

test("a log line keeps the names of flags and loses their values", () => {
  const config = machine('kubelet: {extraArgs: {max-pod: hunter2, labels: "a=s3cret,b=c"}}');
  expect(redact('invalid argument "hunter2" for "--max-pod", s3cret', config)).toBe(
    'invalid argument "(hidden)" for "--max-pod", (hidden)',
  );
});

const encrypted = (key: string) => `encryption: {provider: luks2, keys: [{slot: 0, nodeID: {}}, {slot: 1, tpm: {}, ${key}}]}`;

test.each([
  [machine("network: {interfaces: [{interface: eth0, dhcp: true, vip: {ip: 10.0.0.5}}]}"), [], []],
  [machine("network: {interfaces: [{interface: lo, addresses: [10.9.9.9/32]}]}"), [], []],
  [machine("network: {interfaces: [{interface: eth0, addresses: [10.0.0.7/24]}]}"), ["10.0.0.7"], []],
  [machine("network: {interfaces: [{interface: eth0, vlans: [{vlanId: 7, addresses: ['fd00::7/64']}]}]}"), ["fd00::7"], []],
  [document("LinkConfig", "name: eth0, addresses: [{address: 10.0.0.7/24}]"), ["10.0.0.7"], []],
  [document("BondConfig", "name: bond0, links: [eth0], addresses: [{address: 10.0.0.7/24}]"), ["10.0.0.7"], []],
  [document("UserVolumeConfig", `name: data, ${encrypted("lockToState: false")}`), [], []],
  [document("UserVolumeConfig", `name: data, ${encrypted("lockToState: true")}`), [], ["u-data"]],
  [document("RawVolumeConfig", `name: osd, ${encrypted("lockToState: yes")}`), [], ["r-osd"]],
  [document("VolumeConfig", `name: EPHEMERAL, ${encrypted("lockToState: true")}`), [], ["EPHEMERAL"]],
])("what depends on STATE in %s", (config, addresses, volumes) => {
  expect(needsOfState(config)).toEqual({ addresses, volumes });
});
