import { describe, expect, test } from "vitest";
import { findFailedTask } from "#adapters/os/talos/boot-errors.ts";
import { kubeletOf } from "#test/lab/talos-kubelet.ts";
import { mistakes, reboot, rigWith, workerWith } from "./misconfigured.ts";
import { createRig, type Rig, until } from "./rig.ts";

const reasons = async ({ machine }: Rig) =>
  (await machine.services()).flatMap(({ healthy, message }) => (healthy === false ? message : []));
const untilRunning = ({ machine }: Rig) =>
  until(async () => expect(await machine.status()).toMatchObject({ stage: "running", ready: true }));

describe.each([
  ["v1.9.6", "os:admin"],
  ["v1.10.9", "os:reader"],
  ["v1.13.9", "os:operator"],
  ["v1.14.0", "os:reader"],
])("Talos %s, read as %s", (version, role) => {
  const options = { version, roles: [role] };

  test("names the kubelet's unknown flag", async () => {
    expect(await reasons(await rigWith(mistakes.kubelet, options))).toEqual([expect.stringMatching(/unknown flag: --max-pod$/)]);
  });

  test("names etcd's unknown flag from the next boot until the boot after the fix", async () => {
    const rig = await rigWith(mistakes.etcd, options);
    expect(await reasons(rig)).toEqual([]);
    await reboot(rig);
    rig.os.config = "machine: {type: controlplane}\n";
    expect(await reasons(rig)).toEqual([expect.stringMatching(/flag provided but not defined: -listen-metric-urls$/)]);
    expect([rig.box.etcd?.quorate(), await rig.machine.bootErrors()]).toEqual([false, []]);
    await reboot(rig);
    await untilRunning(rig);
  });

  test("accepts built-in modules, and names with hyphens", async () => {
    const modules = ["br_netfilter", "dm-crypt", "nvme-tcp", "no-such"].map((name) => ({ name }));
    const { machine } = await rigWith(workerWith({ kernel: { modules }, sysctls: { "vm.swappiness": 1 }, sysfs: { none: 1 } }), options);
    expect(await machine.unappliedSettings()).toEqual({ parameters: ["sys.none"], modules: ["no-such"] });
  });

  test("names the file that pauses the boot", async () => {
    const rig = await rigWith(mistakes.file, options);
    const before = await rig.machine.bootMarker();
    await reboot(rig);
    expect(await rig.machine.bootErrors()).toMatchObject([{ name: "writeUserFiles", isConfiguration: true }]);
    expect(await rig.machine.bootMarker()).not.toBe(before);
  });
});

test("a kubelet with an unknown flag is silent until Talos reverts the trial", async () => {
  const { os } = await rigWith(workerWith());
  const runs = () => kubeletOf(os, () => false)?.runs;
  os.tryConfig(mistakes.kubelet, 1000);
  expect(runs()).toBe(false);
  await until(() => expect(runs()).toBe(true));
});

test("encryption fails on an existing volume until it is undone, and works after a wipe", async () => {
  const rig = await rigWith(mistakes.volume);
  expect(await rig.machine.volumes()).toContainEqual({ name: "EPHEMERAL", isReady: true, isEncrypted: false });
  await reboot(rig);
  expect(await rig.machine.bootErrors()).toMatchObject([{ name: "EPHEMERAL", message: "block dev type mismatch: xfs != luks" }]);
  rig.os.config = workerWith();
  await untilRunning(rig);
  rig.os.config = mistakes.volume;
  rig.os.storage.wipe(["EPHEMERAL"]);
  await reboot(rig);
  expect(await rig.machine.volumes()).toContainEqual({ name: "EPHEMERAL", isReady: true, isEncrypted: true });
});

test("a boot ends when the extension gets its configuration", async () => {
  const rig = await rigWith(workerWith(), { extensionsOf: () => [{ name: "nut-client", version: "1" }] });
  await reboot(rig);
  expect(await rig.machine.status()).toEqual({ stage: "booting", ready: true, unmet: [] });
  rig.os.config = `${workerWith()}---\nkind: ExtensionServiceConfig\nname: nut-client\n`;
  await untilRunning(rig);
});

test.each([
  ['file must exist: "/etc/a"', true],
  ["write /var/a: input/output error", false],
])("a task's error of several lines is read without the lines of others: %s", async (error, isConfiguration) => {
  const user = (line: string) => `user: warning: [2026-01-01T00:00:00Z]: ${line}`;
  const log = [
    user("[talos] task writeUserFiles (1/1): writeUserFiles failed, rebooting in 35 minutes. Fix the issues, error:"),
    user("1 error occurred:"),
    "kern:    info: [2026-01-01T00:00:00Z]: eth0: link up",
    ...[` * ${error}`, "", "[talos] controller failed", "its second line"].map(user),
  ];
  expect(await findFailedTask(log)).toMatchObject({ message: `1 error occurred: * ${error}`, isConfiguration });
});

test("an etcd that keeps crashing counts as started between its starts", async () => {
  const rig = await rigWith(mistakes.etcd);
  await reboot(rig);
  rig.os.boot.etcdAwaitsRestart = true;
  expect(await rig.machine.etcd.running()).toBe(true);
});

test("an unattended install that has not finished looks like a boot from the disk, except for its own status", async () => {
  const { machine, os } = await createRig({ version: "v1.14.0", maintenance: true });
  os.faults.installer = 1;
  os.configure(`${workerWith()}---\nkind: UnattendedInstallConfig\nprovisioning: {diskSelector: {match: 'disk.transport == "nvme"'}}\n`);
  await until(async () =>
    expect(await machine.unfinishedInstall()).toEqual({ phase: "failed", error: expect.stringContaining("exited with 1") }),
  );
  expect([(await machine.status()).stage, (await machine.disks())[0].system]).toEqual(["booting", true]);
});

test.each(["v1.9.6", "v1.14.0"])("an installed %s has no unfinished install", async (version) => {
  expect(await (await createRig({ version })).machine.unfinishedInstall()).toBeUndefined();
});

test("a graceful reset without quorum reboots the machine and wipes nothing", async () => {
  const { box, machine, os, permit } = await rigWith("machine: {type: controlplane}\n");
  box.etcd?.join("m2", () => false);
  await machine.reset(permit("os-reset"), { graceful: true, reboot: false, wipe: { what: "system-disk" } });
  await until(() => expect(os.boots).toHaveLength(2));
  expect(os.storage.writes).toEqual([]);
});

test("os:reader may not read etcd's status before Talos 1.9.6", async () => {
  const { machine } = await rigWith(mistakes.etcd, { version: "v1.9.5", roles: ["os:reader"] });
  await expect(machine.etcd.status()).rejects.toMatchObject({ code: "LO_TALOS_AUTH" });
});
