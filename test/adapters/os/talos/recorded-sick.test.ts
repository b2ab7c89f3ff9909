import { create, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { stringify } from "yaml";
import { DataSchema } from "#adapters/os/talos/gen/common_pb.ts";
import { ListResponseSchema } from "#adapters/os/talos/gen/cosi_pb.ts";
import { ServiceListResponseSchema } from "#adapters/os/talos/gen/machine_pb.ts";
import { isJoinTimeout } from "#functions/shared/rules/talos-health.ts";
import { callOf, callsNamed, callsOf, replay } from "./recordings.ts";
import { verdict } from "./rig.ts";

const sick = (name: string) => callsNamed("sick-1.13", name);
const metal = callsOf("metal-1.13");

// Answers that were not recorded.
const answer = (method, request, responses) => ({ name: "", method, request, responses, code: 0, message: "" });
const encoded = (schema, message) => Buffer.from(toBinary(schema, create(schema, message))).toString("base64");
const list = (type, responses) => answer("cosi.resource.State/List", { namespace: "runtime", type: `${type}.talos.dev` }, responses);
const resource = (id, spec) => encoded(ListResponseSchema, { resource: { metadata: { id }, spec: { yamlSpec: stringify(spec) } } });
const emptyDmesg = answer("machine.MachineService/Dmesg", {}, []);

test.each([
  ["on trial: the kubelet", "kubelet", /^Error running .* exit code 1: failed to parse kubelet flag: unknown flag: --max-pod$/],
  ["worker: the kubelet ends", "kubelet", /exit code 1: failed to run Kubelet: validate service connection/],
  ["control plane: etcd ends", "etcd", /^Error running .* exit code 2: Usage: etcd/],
  ["the kubelet hangs", "kubelet", /^Health check failed: .* deadline exceeded$/],
])("%s: only %s is unhealthy, with its reason", async (scene, name, message) => {
  const services = await (await replay(sick(scene))).machine.services();
  expect(services.filter(({ healthy }) => healthy === false)).toMatchObject([{ name, message: expect.stringMatching(message) }]);
});

test("a kubelet that has recovered from its crashes is healthy", async () => {
  const services = await (await replay(metal)).machine.services();
  expect(services).toContainEqual({ name: "kubelet", state: "Running", healthy: true, message: "Health check successful" });
});

test("an extension that crashed long ago has recovered, although no event says so", async () => {
  const events = [{ msg: "Error running Containerd(ext-a)", ts: { seconds: 1n } }, { msg: "Started task ext-a" }];
  const response = encoded(ServiceListResponseSchema, {
    messages: [{ services: [{ id: "ext-a", state: "Running", events: { events } }] }],
  });
  const { machine } = await replay([answer("machine.MachineService/ServiceList", {}, [response])]);
  expect(await machine.services()).toEqual([{ name: "ext-a", state: "Running", message: "Started task ext-a" }]);
});

test.each([
  ["a control plane that still waits", false],
  ["a control plane that has given up", true],
])("%s runs no etcd", async (name, hasGivenUp) => {
  const noResource = callsOf("control-plane-before-bootstrap-1.13").filter(({ request }) => request.id === "etcd");
  const { etcd } = (await replay([...callsNamed("etcd-join-timeout-1.13", name), ...noResource])).machine;
  expect([await etcd.running(), isJoinTimeout(await etcd.failure())]).toEqual([false, hasGivenUp]);
});

test("a version whose runtime never starts stays booting and unconfirmed, and names the error", async () => {
  const { machine } = await replay(callsOf("failed-upgrade-1.13"));
  expect([(await machine.status()).stage, await machine.upgradePending()]).toEqual(["booting", true]);
  const failing = (await machine.services()).filter(({ healthy }) => healthy === false);
  expect(failing).toMatchObject([{ name: "cri", message: expect.stringContaining("failed to load TOML") }]);
});

test("a paused boot has the error of its task", async () => {
  const { machine } = await replay([...sick("a file of"), ...sick("dmesg")]);
  const message = 'create operation not allowed outside of /var: "/etc/multipath.conf"';
  expect(await machine.bootErrors()).toEqual([{ source: "task", name: "writeUserFiles", message, isConfiguration: true }]);
});

test("a failed volume is a boot error only if the boot needs it", async () => {
  const volumes = list("VolumeStatuses.block", [
    ...callOf("config-effects-1.13", "EPHEMERAL in the next boot").responses,
    resource("u-data", { phase: "failed", errorMessage: "filesystem type mismatch: ext4 != xfs" }),
    resource("/dev/sdb-1", { phase: "failed", errorMessage: "no disks matched selector for volume" }),
    resource("STATE", { phase: "waiting" }),
  ]);
  const { machine } = await replay([...sick("EPHEMERAL is"), volumes, emptyDmesg]);
  expect(await machine.bootErrors()).toMatchObject([
    { source: "volume", name: "EPHEMERAL", message: "block dev type mismatch: xfs != luks", isConfiguration: true },
    { name: "/dev/sdb-1", isConfiguration: false },
  ]);
});

test("a misspelt sysctl and a missing module are not applied", async () => {
  const bytes = Buffer.from(JSON.stringify({ error: 'error loading module "nvidia": module not found' }));
  const log = answer("machine.MachineService/Logs", { namespace: "system", id: "controller-runtime", tailLines: -1 }, [
    encoded(DataSchema, { bytes }),
  ]);
  const { machine } = await replay([...callsOf("config-effects-1.13"), ...metal, log]);
  expect(await machine.unappliedSettings()).toEqual({ parameters: ["proc.sys.vm.nr_hugepage"], modules: ["nvidia"] });
});

test("a sysctl that keeps its old value is not applied, and one that Talos may ignore does not count", async () => {
  const wanted = list("KernelParamSpecs.runtime", [
    resource("proc.sys.vm.max_map_count", { value: "many" }),
    resource("proc.sys.vm.nr_hugepage", { value: "8", ignoreErrors: true }),
  ]);
  const { machine } = await replay([wanted, ...callsNamed("config-effects-1.13", "a sysctl")]);
  expect(await machine.unappliedSettings()).toEqual({ parameters: ["proc.sys.vm.max_map_count"], modules: [] });
});

test("the boot marker stays while the status changes, and differs in the next boot", async () => {
  const markerIn = async (scene: string) => (await replay(sick(scene))).machine.bootMarker();
  const first = await markerIn("worker: the kubelet ends");
  expect(await markerIn("on trial: the kubelet")).toBe(first);
  expect(await markerIn("a file of")).not.toBe(first);
});

test("a machine with disks is read, and does not show its boot id to os:operator", async () => {
  const { machine } = await replay(metal);
  expect(await machine.system()).toMatchObject({ serial: "RIG0002" });
  expect((await machine.disks())[0]).toMatchObject({ device: "/dev/nvme0n1", serial: "NVME0002" });
  expect((await machine.extensions()).map(({ name }) => name)).toEqual(["iscsi-tools", "nut-client"]);
  expect(await verdict(machine.bootId())).toBe("LO_TALOS_AUTH, none");
});

test("a real upgrade ends with exit code 0, and is pending only in the next boot", async () => {
  const { machine, permit } = await replay([...callsOf("upgrade-1.13"), ...metal]);
  expect(await machine.pullImage(callOf("upgrade-1.13", "pull the installer").request.imageRef)).toContain("@sha256:");
  const { imageName } = callOf("upgrade-1.13", "upgrade").request.source;
  expect(await machine.upgrade(permit("upgrade"), imageName)).toMatchObject({ api: "lifecycle", reboots: false });
  expect(await machine.upgradePending()).toBe(false);
  const nextBoot = await replay(callsNamed("upgrade-1.13", "META key 6 in the next boot"));
  expect(await nextBoot.machine.upgradePending()).toBe(true);
});

const installLog = [
  "Error: failed to format partition BOOT: input/output error",
  '[talos] task install (1/1): failed: task "upgrade" failed: exit code 1',
  "[talos] phase install (1/9): failed",
];

test.each([
  ["rebooting", installLog, 'failed to format partition BOOT: input/output error (task "upgrade" failed: exit code 1)'],
  ["installing", installLog.slice(1), 'task "upgrade" failed: exit code 1'],
  ["installing", ["[talos] task install (1/1): starting"], undefined],
  ["running", installLog, undefined],
])("an installation's error is read from the kernel log in the stage %s (%#)", async (stage, lines, error) => {
  const status = { ...callOf("after-reset-1.13", "machine status"), responses: [resource("machine", { stage })] };
  const entries = lines.map((line) => encoded(DataSchema, { bytes: Buffer.from(`user: warning: [2026-01-01T00:00:00Z]: ${line}\n`) }));
  const { machine } = await replay([status, { ...emptyDmesg, responses: entries }, callOf("after-reset-1.13", "version")]);
  expect(await machine.unfinishedInstall()).toEqual(error && { phase: "failed", error });
});

test.each([
  [["192.0.2.250", "192.0.2.10"], ["192.0.2.250"]],
  [["localhost"], expect.arrayContaining(["127.0.0.1"])],
  [[], undefined],
])("the cluster's endpoint is the first of KubePrism's endpoints %j", async (hosts, addresses) => {
  const request = { namespace: "k8s", type: "KubePrismEndpoints.kubernetes.talos.dev", id: "k8s-cluster" };
  const endpoints = resource(request.id, { endpoints: hosts.map((host) => ({ host, port: 6443 })) });
  const { machine } = await replay([answer("cosi.resource.State/Get", request, [endpoints])]);
  expect(await machine.clusterEndpoint()).toEqual(addresses);
});

test("after a reset, the system disk is still known, and has none of the wiped partitions", async () => {
  const calls = callsOf("after-reset-1.13");
  // The system disk was recorded as a list, whose messages have the same fields.
  const listed = callOf("after-reset-1.13", "system disk");
  const system = { ...listed, method: "cosi.resource.State/Get", request: { ...listed.request, id: "system-disk" } };
  const { machine } = await replay([...calls, system, list("Disks.block", [resource("vda", { size: 1 })])], { maintenance: true });
  const [{ signatures, ...disk }] = await machine.maintenance.disks();
  expect(disk).toMatchObject({ device: "/dev/vda", system: true });
  expect(signatures.flatMap(({ label }) => label ?? [])).toEqual(["EFI", "BIOS", "BOOT", "META"]);
  expect(signatures.filter(({ foreign }) => foreign)).toEqual([]);
});
