import { Code, ConnectError } from "@connectrpc/connect";
import { describe, expect, test } from "vitest";
import { withoutValues } from "#adapters/os/talos/config-refusal.ts";
import { isWholeSnapshot } from "#test/lab/talos-snapshot.ts";
import { callOf, callsOf, configOf, replay } from "./recordings.ts";
import { collect, createRig, rejection, verdict } from "./rig.ts";

test.each(["1.12", "1.13"])("the running configuration of a real Talos %s is read as it was applied", async (release) => {
  const { machine } = await replay(callsOf(`control-plane-${release}`));
  expect(await machine.configuration()).toMatch(/^version: v1alpha1\ndebug: false\npersist: true\nmachine:\n {4}type: controlplane\n/);
});

test("a real control plane is read: its system, etcd, a snapshot, the kubeconfig and the kernel's messages", async () => {
  const { machine } = await replay([...callsOf("control-plane-1.13"), ...callsOf("dmesg-1.13")]);
  expect(await machine.version()).toEqual({ tag: "v1.13.9", arch: "amd64", mode: "container" });
  expect(await machine.bootId()).toHaveLength(36);
  expect(await machine.status()).toMatchObject({ stage: "running", ready: false, unmet: [{ name: "nodeReady" }] });
  expect(await machine.node()).toEqual({ name: "vcp1", addresses: ["10.5.0.2"] });
  expect((await machine.members()).map(({ role }) => role)).toEqual(["control-plane", "worker"]);
  expect([await machine.upgradePending(), await machine.etcd.running(), await machine.etcd.alarms()]).toEqual([false, true, []]);
  const id = 14110624312194729768n.toString(16);
  expect(await machine.etcd.members()).toEqual([{ id, name: "vcp1", learner: false, peerUrls: ["https://10.5.0.2:2380"] }]);
  expect(await machine.etcd.status()).toMatchObject({ member: id, leader: id, errors: [] });
  expect(isWholeSnapshot(Buffer.concat(await collect(machine.etcd.snapshot())))).toBe(true);
  expect(await machine.kubeconfig()).toContain("kind: Config");
  expect((await collect(machine.dmesg()))[0]).toMatch(/crng init done$/);
});

test("hardware and extensions are read as Talos encodes them", async () => {
  const { machine } = await replay([callOf("worker-1.13", "version")]);
  expect(await machine.system()).toMatchObject({ serial: "0012345", uuid: "11111111-2222-3333-4444-555555555555" });
  expect(await machine.disks()).toMatchObject([
    { serial: "00123456", system: true, signatures: [{ foreign: false }, { label: "EPHEMERAL", foreign: false }] },
    { serial: "1e10", system: false, signatures: [{ found: "ext4", foreign: true }] },
  ]);
  expect([await machine.nvidiaGpus(), await machine.upgradePending()]).toEqual([1, true]);
  expect(await machine.extensions()).toContainEqual({ name: "x", version: "1.10" });
  expect(await machine.schematic()).toMatch(/^37656798/);
});

test("an etcd without quorum, without space, or that still learns does not look healthy", async () => {
  const { etcd } = (await replay([callOf("etcd-alarm-1.13", "etcd alarms when its space is used up"), ...callsOf("etcd-no-quorum-1.13")]))
    .machine;
  expect(await etcd.status()).toMatchObject({ leader: undefined, errors: ["etcdserver: no leader"] });
  expect(await verdict(etcd.members())).toBe("LO_TALOS_REFUSED, none");
  expect(await etcd.alarms()).toMatchObject([{ alarm: "no-space" }]);
  const { machine } = await replay([callOf("etcd-join-1.13", "etcd status of the new one, 6")]);
  expect(await machine.etcd.status()).toMatchObject({ learner: true });
});

test.each([
  ["reboot-1.13", "reboot of a worker: events of its actor, from the first on", "canceled"],
  ["reboot-1.13", "reboot of a worker: reboot again at once, events of its actor", "done"],
  ["shutdown-1.13", "shutdown of a worker: events of its actor, from the first on", "done"],
])("%s, %s: the sequence ends as %s", async (recording, name, end) => {
  const call = callOf(recording, name);
  const { machine } = await replay([call]);
  expect(await machine.follow(String(call.request.withActorId))).toMatchObject({ end });
});

describe("a refused configuration", () => {
  test.each(["1.12", "1.13"])("has no effect on %s in maintenance, and the error names the key alone", async (release) => {
    const call = callOf(`maintenance-${release}`, "dry run of an unknown key");
    const { machine, permit } = await replay([{ ...call, request: { ...call.request, dryRun: false } }], { maintenance: true });
    expect(await rejection(machine.maintenance.applyConfiguration(permit("configure"), configOf(call)))).toMatchObject({
      code: "LO_TALOS_REFUSED",
      effect: "none",
      message: expect.stringMatching(/unknown keys found during decoding: machine\.nonsense$/),
    });
  });

  test("is not quoted as a diff", async () => {
    const call = callOf("worker-1.13", "dry run, files, NO_REBOOT");
    const { machine } = await replay([call]);
    await expect(machine.diffConfiguration(configOf(call), "no-reboot")).rejects.toThrow(/can't be applied in immediate mode$/);
  });

  test.each([
    ["cannot construct !!str `opens3s...` into bool", "cannot construct !!str (hidden) into bool"],
    ['parse "https://me:pw@a b": invalid', "parse (hidden): invalid"],
    ["failed to parse disk size opens3same: invalid", "failed to parse disk size (hidden): invalid"],
    ["1 invalid key hunter2 in slot 1", "1 invalid key (hidden) in slot 1"],
    ["unknown keys found during decoding:\ntoken:abc: null\n", "unknown keys found during decoding: token…"],
    ['"SysctlConfig" "v1alpha1": not registered', '"SysctlConfig" "v1alpha1": not registered'],
    ["unknown keys found during decoding:\na:\n  - b: |\n      pin: 1\n    c: {}\n", "unknown keys found during decoding: a.b, a.c"],
  ])("keeps its values out of %j", (said, rawMessage) => {
    const error = new ConnectError(said, Code.InvalidArgument, { "grpc-status": "3" });
    expect(
      withoutValues(error, "token: opens3same\nshort: [hunter2, valid, 1]\nurl: https://me:pw@a b\nkind: SysctlConfig\n"),
    ).toMatchObject({ rawMessage });
  });
});

test.each([
  ["dry run, TRY", undefined],
  ["dry run, files, NO_REBOOT", undefined],
  ["dry run, Kubernetes too new", "* kubelet image is not valid: version of Kubernetes 1.99.0 is too new to be used with Talos 1.13.9"],
  ["dry run, type changed", "* issuing CA key is required for controlplane nodes (.machine.ca.key)"],
])("a machine judges a configuration in the mode that leaves a person's try alone: %s", async (name, refusal) => {
  const call = callOf("worker-1.13", name);
  const { machine } = await replay([{ ...call, request: { ...call.request, mode: "TRY" } }]);
  expect(await machine.judgeConfiguration(configOf(call))).toBe(refusal);
});

test("a machine that may not be asked has not judged a configuration", async () => {
  const { machine } = await createRig({ roles: ["os:operator"] });
  expect(await verdict(machine.judgeConfiguration("machine: {}\n"))).toBe("LO_TALOS_AUTH, none");
});

describe("a dry run", () => {
  const call = callOf("worker-1.13", "dry run, TRY");
  // The sentences are those of Talos 1.14.1's source.
  const removed =
    'the "ETCD" system volume is backed by a dedicated partition and its VolumeConfig cannot be removed; migrating a system volume off a dedicated partition is not supported';
  const changed =
    'VolumeConfig/LOG: the backing of the "LOG" system volume cannot be changed after creation (current: directory, requested: partition); migrating an existing system volume to or from a dedicated partition is not supported';

  test.each([
    [changed, undefined],
    ["port is required", "* port is required"],
  ])("does not hold the volumes of the machine that is asked against a new installation (%#)", async (other, refusal) => {
    const message = `2 errors occurred:\n\t* ${other}\n\t* ${removed}\n\n`;
    const { machine } = await replay([{ ...call, responses: [], code: Code.InvalidArgument, message }]);
    expect(await machine.judgeConfiguration(configOf(call))).toBe(refusal);
  });

  test("is repeated while the machine looks at other configurations", async () => {
    const { machine, os } = await createRig();
    os.faults.busyApplies = 2;
    expect(await machine.judgeConfiguration("machine: {nonsense: 1}\n")).toContain("unknown keys");
  });

  test("sends no secrets to another machine of the cluster that has the address", async () => {
    const { machine, os } = await createRig();
    Object.assign(os.faults, { busyApplies: 1, reports: { uuid: "4c4c4544-0042-3010-8057-b4c04f564433", serial: "OTHER42" } });
    expect(await verdict(machine.judgeConfiguration(configOf(call)))).toBe("LO_TALOS_IDENTITY, none");
    expect(os.faults.busyApplies).toBe(1);
  });
});
