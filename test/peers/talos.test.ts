// @module-tag peer

import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { connect } from "node:tls";
import { promisify } from "node:util";
import { createFileRegistry, fromBinary } from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { expect, onTestFinished, test } from "vitest";
import { kubernetesComponents, kubernetesPatch, withKubernetes } from "#adapters/machineconfig/kubernetes.ts";
import { checkMachineConfig, composeMachineConfig, diffConfig } from "#adapters/machineconfig/mod.ts";
import { authority, createRig, until } from "#test/adapters/os/talos/rig.ts";
import { ourProtos, recordedFields, recordedRequests, wireFormOf } from "#test/adapters/os/talos/wire.ts";
import { toLines } from "#test/grpc.ts";
import { createLabEtcd } from "#test/lab/talos-etcd.ts";
import { namedPeer, peer, withCheckouts } from "./peer.ts";

const talosctl = namedPeer("TALOSCTL") ?? peer("talosctl", "conda-forge: talosctl, and name it in TALOSCTL");
const etcdctl = peer("etcdctl", "etcd-client");
const python = withCheckouts("TALOS_SOURCES");
const run = promisify(execFile);
const controlPlane = () => createRig({ role: "control-plane", etcd: createLabEtcd(), member: false });

test.skipIf(!talosctl || !etcdctl)("talosctl drives a simulated machine, and etcdctl restores its snapshot", async () => {
  const { box, host } = await controlPlane();
  const cwd = mkdtempSync(join(tmpdir(), "lightsout-talosctl-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, "talosconfig"), authority.talosconfig(["os:admin"]));
  const options = { cwd, env: { HOME: cwd, TALOSCONFIG: "talosconfig", ETCDCTL_API: "3" } };
  const ctl = async (line: string) =>
    (await run(talosctl ?? "", `-e 127.0.0.1:${box.port} -n 127.0.0.1 ${line}`.split(" "), options)).stdout;

  expect(await ctl("get disks")).toMatch(/Disk +nvme0n1/);
  expect(JSON.parse(await ctl("get systeminformation -o json")).spec.uuid).toBe(host.identity.uuid);
  expect(JSON.parse(await ctl("get machineconfig v1alpha1 -o json")).spec).toBe(box.os.config);
  await ctl("bootstrap");
  expect(await ctl("etcd members")).toMatch(/8e9e05c52164694d +m1/);
  expect(await ctl("kubeconfig -")).toBe(box.kubeconfig());
  box.os.faults.crashingPods.set("kube-apiserver", "Error: unknown flag: --old");
  expect(await ctl("logs -k kube-system/kube-apiserver-m1:kube-apiserver")).toContain("unknown flag: --old");

  const content = "more than one page ".repeat(500);
  Object.assign(box.etcd?.content ?? {}, { dump: () => content });
  expect(await ctl("etcd snapshot lab.db")).toContain("revision 2, total keys 1");
  await run(etcdctl ?? "", ["snapshot", "restore", "lab.db", "--data-dir", "restored"], options);
  expect(readFileSync(join(cwd, "restored/member/snap/db")).includes(content)).toBe(true);

  await ctl("shutdown --wait=false");
  await until(() => expect(host.power()).toBe("off"));
});

test.skipIf(!talosctl)("the patches of a home cluster give what talosctl makes of them, and pass both checks", async () => {
  const cwd = mkdtempSync(join(tmpdir(), "lightsout-talosctl-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const ctl = async (line: string) => (await run(talosctl ?? "", line.split(" "), { cwd, env: { HOME: cwd } })).stdout;
  const patch = readFileSync(join(import.meta.dirname, "talos-home.yaml"), "utf8");
  writeFileSync(join(cwd, "patch.yaml"), patch);
  await ctl("gen config home https://10.0.10.10:6443 --talos-version v1.12 --kubernetes-version 1.35.0");
  const expected = { role: "control-plane", hostname: "k8s-0", version: "v1.12.6", schematic: "a".repeat(64) } as const;
  const base = readFileSync(join(cwd, "controlplane.yaml"), "utf8");
  const { text } = composeMachineConfig({
    base,
    patches: [patch],
    facts: { ...expected, installer: expected, disk: { serial: "0012" } },
  });
  expect(diffConfig(text, await ctl("machineconfig patch controlplane.yaml --patch @patch.yaml"))).toEqual([]);
  expect(checkMachineConfig(text, expected)).toEqual([]);
  writeFileSync(join(cwd, "ours.yaml"), text);
  expect(await ctl("validate --mode metal --config ours.yaml")).toContain("is valid");

  // The patch that rolls a component back changes only its image.
  for (const component of kubernetesComponents) {
    const patched = await ctl(`machineconfig patch controlplane.yaml --patch ${kubernetesPatch(base, component, "v1.34.8")}`);
    expect(diffConfig(withKubernetes(base, component, "v1.34.8"), patched)).toEqual([]);
  }
});

test.skipIf(!python)("grpcio bootstraps and upgrades a simulated machine with Talos's protos, which agree with ours", async () => {
  const { box, host, os } = await controlPlane();
  os.faults.drainHangs = true;
  // The TLS of grpcio does not offer Ed25519, which Talos's certificates use.
  const tls = { host: "127.0.0.1", port: box.port, ALPNProtocols: ["h2"], ca: authority.ca, ...authority.client(["os:admin"]) };
  const tunnel = createServer((socket) => pipeline(socket, connect(tls), socket, () => undefined)).listen(0, "127.0.0.1");
  onTestFinished(() => void tunnel.close());
  await once(tunnel, "listening");
  const address = `127.0.0.1:${(tunnel.address() as AddressInfo).port}`;
  const { stdout } = await run(python ?? "", [join(import.meta.dirname, "talos.py"), address, "ghcr.io/siderolabs/installer:v1.13.10"]);
  const [descriptors = "", seen = "", sent = ""] = stdout.split("\n");
  expect(JSON.parse(seen)).toEqual({
    version: "v1.13.9",
    unknownKey: "INVALID_ARGUMENT",
    beforeBootstrap: "DEADLINE_EXCEEDED",
    withoutSnapshot: "Failed",
    members: ["m1"],
    archive: ["kubeconfig"],
    firstReboot: ["START", "STOP", "NOOP"],
  });
  host.press("reset", "test");
  await until(() => expect(os.boots.at(-1)).toEqual({ how: "firmware", version: "v1.13.10" }));

  const theirs = wireFormOf(createFileRegistry(fromBinary(FileDescriptorSetSchema, Buffer.from(descriptors, "base64"))));
  expect(wireFormOf(ourProtos)).toEqual(theirs);
  await expect(toLines(theirs)).toMatchFileSnapshot(recordedFields);
  // The request for events holds an id that is new each time.
  await expect(toLines(JSON.parse(sent).filter(([path]) => !path.endsWith("/Events")))).toMatchFileSnapshot(recordedRequests);
});
