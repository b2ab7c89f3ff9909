import { create, type DescMethodStreaming, fromBinary, fromJson, type JsonValue, toJson } from "@bufbuild/protobuf";
import { Code, ConnectError, type Transport } from "@connectrpc/connect";
import { createAsyncIterable } from "@connectrpc/connect/protocol";
import { createGrpcTransport } from "@connectrpc/connect-node";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { EventsRequestSchema } from "#adapters/os/talos/gen/machine_pb.ts";
import { mistakes, reboot, rigWith, workerWith } from "#test/adapters/os/talos/misconfigured.ts";
import { callOf, callsNamed, callsOf, configOf, methodOf, type Recorded, replay } from "#test/adapters/os/talos/recordings.ts";
import { authority, createRig, type Rig, type RigOptions, until } from "#test/adapters/os/talos/rig.ts";
import { createLabEtcd } from "./talos-etcd.ts";

/** Calls that the lab answers otherwise, by the reason. */
const otherwise = {
  "a container has no hardware and no installer":
    /^(System(Information|Disks)|ExtensionStatuses|Disks|DiscoveredVolumes|PCIDevices|rollback)$|container mode/,
  "the lab has no files, and does not parse the names of images": /^(a folder|image pull of no name)$/,
  "the lab has other services, kernel messages and layers": /^Services$|dmesg$|^image pull of one that there is, system$/,
  "the lab's YAML parser has other words": /no YAML$/,
};

/** What must be equal in two answers. Names, ids and bytes differ between machines, so only their presence counts. */
function shapeOf(value: JsonValue | undefined, key = ""): unknown {
  if (Array.isArray(value)) return value.slice(0, 1).map((item) => shapeOf(item));
  if (typeof value === "object" && value) return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, shapeOf(one, name)]));
  if (key === "yamlSpec") return shapeOf(parse(String(value), (name, one) => (name === "unmetConditions" ? undefined : one)));
  if (key === "modeDetails") return String(value).split(/\n(?:--- a|The config is applied)/)[0];
  if (key === "name") return String(value).includes("@sha256:");
  return key === "mode" && /^[A-Z_]+$/.test(String(value)) ? value : typeof value;
}

/** Sends a recorded request. Where Talos gave no status, it hangs up after the first message, or after a moment without one. */
async function send(transport: Transport, call: Recorded) {
  const method = methodOf(call) as DescMethodStreaming;
  const signal = call.code === null && call.responses.length === 0 ? AbortSignal.timeout(100) : undefined;
  let first: JsonValue | undefined;
  try {
    const request = createAsyncIterable([fromJson(method.input, call.request)]);
    for await (const message of (await transport.stream(method, signal, undefined, undefined, request)).message) {
      first ??= toJson(method.output, message);
      if (call.code === null) return { code: null, message: "", first };
    }
    return { code: 0, message: "", first };
  } catch (error) {
    const { code, rawMessage } = ConnectError.from(error, Code.Internal);
    return signal?.aborted ? { code: null, message: "", first } : { code, message: rawMessage, first };
  }
}

function transportTo({ box }: Rig, role: string): Transport {
  const nodeOptions = { rejectUnauthorized: false, ...authority.client([role]) };
  return createGrpcTransport({ baseUrl: `https://127.0.0.1:${box.port}`, nodeOptions });
}

/** The lab must give the same status and the same words. It may leave fields out, but must not invent any. */
async function compare(rig: Rig, calls: readonly Recorded[], role = "os:admin") {
  const transport = transportTo(rig, role);
  const words = (message: string) => message.replace(/\d{19,}|(?<=\+\+\+ b).*/gs, "");
  expect(calls).not.toEqual([]);
  for (const call of calls.filter(({ name }) => !Object.values(otherwise).some((names) => names.test(name)))) {
    const { code, first, message } = await send(transport, call);
    const { output } = methodOf(call);
    const [real] = call.responses.slice(0, 1).map((bytes) => toJson(output, fromBinary(output, Buffer.from(bytes, "base64"))));
    expect
      .soft([code, words(message), Object.keys(first ?? {})], call.name)
      .toEqual([call.code, words(call.message), Object.keys(real ?? {})]);
    expect.soft({ shape: shapeOf(real) }, call.name).toMatchObject({ shape: shapeOf(first) });
  }
}

const controlPlane = (options: RigOptions = {}) => createRig({ role: "control-plane", etcd: createLabEtcd(), ...options });

test.each([
  ["maintenance-1.12", { maintenance: true, version: "v1.12.11" }],
  ["maintenance-1.13", { maintenance: true }],
  ["control-plane-before-bootstrap-1.13", { member: false }],
  ["control-plane-1.12", { version: "v1.12.11" }],
  ["control-plane-1.13", {}],
])("the lab answers as real Talos: %s", async (recording, options) => compare(await controlPlane(options), callsOf(recording)));

test("the lab answers as a real worker", async () => {
  const rig = await createRig();
  rig.os.config = configOf(callOf("worker-1.13", "dry run of the same"));
  await compare(rig, callsOf("worker-1.13"));
});

test.each(["reader", "operator"])("the lab allows the role %s what Talos does", async (role) => {
  const calls = callsOf("roles-1.13").filter(({ name }) => name.startsWith(role));
  await compare(await controlPlane(), calls, `os:${role}`);
});

test("the lab answers as a real etcd without quorum", async () => {
  const rig = await controlPlane();
  rig.box.etcd?.join("m2", () => false);
  await compare(rig, callsOf("etcd-no-quorum-1.13"));
});

test("the lab answers as the member that survives two others", async () => {
  const rig = await controlPlane();
  let isUp = true;
  for (const name of ["m2", "m3"]) rig.box.etcd?.join(name, () => isUp);
  await compare(rig, callsNamed("two-frozen-1.13", "-2 s"));
  isUp = false;
  // Real etcd gives the member list either no answer or an error. The lab always gives the error.
  await compare(rig, callsNamed("two-frozen-1.13", "30 s", "76 s"));
  isUp = true;
  await compare(rig, callsNamed("two-frozen-1.13", "434 s"));
});

test("the lab answers as a real control plane before and after its etcd has started", async () => {
  await compare(await controlPlane({ member: false }), callsNamed("control-plane-boot-1.13", "118 s"));
  await compare(await controlPlane(), callsNamed("control-plane-boot-1.13", "138 s"));
});

test("the lab answers as a real KubePrism", async () => {
  const rig = await createRig();
  for (const call of callsOf("kubeprism-1.13")) {
    rig.os.faults.kubePrism = !call.name.endsWith("froze");
    await compare(rig, [call]);
  }
});

test("the lab answers as a real worker after a reset", async () => {
  const rig = await createRig();
  rig.os.storage.wipe(["EPHEMERAL", "STATE"]);
  rig.host.press("reset", "test");
  await until(() => expect(rig.os.stage()).toBe("maintenance"));
  await compare(rig, callsOf("after-reset-1.13"));
});

test("the lab acknowledges a recovery from a broken snapshot, and etcd fails afterwards", async () => {
  const rig = await controlPlane({ member: false });
  expect(await rig.machine.etcd.failure()).toBeUndefined();
  await compare(rig, callsOf("etcd-recover-1.13").slice(0, 6));
  expect(await rig.machine.etcd.failure()).toMatch(/^Failed to run pre stage: error verifying snapshot: .* \(20.*Z\)$/);
});

test.each([true, false])("a first configuration closes the port for a while if somebody listens to the events: %s", async (listens) => {
  const { machine, os } = await createRig({ maintenance: true });
  if (listens) await os.events.subscribe(create(EventsRequestSchema), new AbortController().signal).next();
  // Without a disk the installation fails, and the reboot that follows races with the reopening of the port.
  os.configure(`machine: {type: worker, install: {disk: /dev/${os.storage.disks[0]?.id}}}\n`);
  expect(os.starting()).toBe(listens);
  await until(async () => expect((await machine.presence()).is).toBe("ours"));
});

test("a worker that starts keeps its port closed until it finds a control plane", async () => {
  let found = false;
  const { host, machine, os } = await createRig({ findsControlPlane: () => found });
  host.press("reset", "test");
  await until(() => expect([os.boots.length, os.servicesRun()]).toEqual([2, true]));
  expect((await machine.presence()).is).toBe("silent");
  found = true;
  await until(async () => expect((await machine.presence()).is).toBe("ours"));
});

test("the lab answers as real Talos on a machine with disks", async () => {
  const rig = await createRig();
  await compare(
    rig,
    callsOf("metal-1.13").filter(({ name }) => !name.startsWith("os:operator")),
  );
  await compare(rig, callsNamed("metal-1.13", "os:operator"), "os:operator");
});

test("the lab refuses to stop the kubelet, and stops an extension", async () => {
  const rig = await createRig();
  const stop = { name: "stop", method: "machine.MachineService/ServiceStop", request: { id: "kubelet" }, responses: [], code: 2 };
  await compare(rig, [{ ...stop, message: `service "kubelet" doesn't support stop operation via API` }]);
  await send(transportTo(rig, "os:operator"), { ...stop, request: { id: "ext-iscsid" }, message: "" });
  expect(await rig.machine.services()).toContainEqual(expect.objectContaining({ name: "ext-iscsid", state: "Finished" }));
});

test("the lab shows the upgrade key when real Talos does", async () => {
  let isReady = true;
  const rig = await createRig({ version: "v1.13.8", readyMs: 0, nodeReady: () => isReady });
  const [pull, upgrade, ...reads] = callsOf("upgrade-1.13");
  const imageName = await rig.machine.pullImage(pull.request.imageRef);
  await compare(rig, [{ ...upgrade, request: { ...upgrade.request, source: { imageName } } }]);
  await compare(rig, reads.slice(0, 3));
  isReady = false;
  await reboot(rig);
  await compare(rig, reads.slice(3, 4));
  isReady = true;
  await until(() => expect(rig.os.upgradePending).toBe(false));
  await compare(rig, reads.slice(4));
});

test("the lab shows changes without effect as real Talos does", async () => {
  const effects = (...names: string[]) => callsNamed("config-effects-1.13", ...names);
  const rig = await rigWith(mistakes.volume);
  rig.os.tryConfig(mistakes.kernel, 3_600_000);
  await compare(rig, effects("sysctls", "a sysctl", "modules", "a module", "the stored", "EPHEMERAL after"));
  await reboot(rig);
  await compare(rig, effects("EPHEMERAL in the next boot"));
});

const nutClient = "---\nkind: ExtensionServiceConfig\nname: nut-client\n";
const hangKubelet = ({ os }: Rig) => Object.assign(os.boot, { kubeletHangs: true });

test.each([
  { scene: "on trial: the kubelet", config: mistakes.kubelet + nutClient },
  { scene: "worker: the kubelet ends", config: mistakes.kubelet + nutClient, next: reboot },
  { scene: "the kubelet hangs", config: workerWith() + nutClient, next: hangKubelet },
  { scene: "control plane: etcd has", config: mistakes.etcd, isNodeReady: true },
  { scene: "control plane: etcd ends", config: mistakes.etcd, next: reboot, isNodeReady: true },
  { scene: "a file of", config: mistakes.file, next: reboot },
  { scene: "EPHEMERAL is", config: mistakes.volume, next: reboot, name: "w2" },
  { scene: "an extension waits", config: workerWith(), next: reboot, isNodeReady: true },
])("the lab has the status and services of real Talos: $scene", async ({ config, isNodeReady = false, name = "w1", next, scene }) => {
  const extensionsOf = () => (config === mistakes.etcd ? [] : [{ name: "nut-client", version: "v1.0.0" }]);
  const rig = await rigWith(config, { name, extensionsOf, nodeReady: () => isNodeReady });
  await next?.(rig);
  const read = async ({ machine }: Rig) => ({
    status: await machine.status(),
    services: (await machine.services()).map((service) => ({ ...service, message: service.message?.split("exit code")[0] })),
  });
  expect(await read(rig)).toEqual(await read(await replay(callsNamed("sick-1.13", scene))));
});
