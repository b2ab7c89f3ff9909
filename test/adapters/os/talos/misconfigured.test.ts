import { describe, expect, test } from "vitest";
import { findFailedTask } from "#adapters/os/talos/boot-errors.ts";
import { kubeletOf } from "#test/lab/talos-kubelet.ts";
import { mistakes, reboot, rigWith, workerWith } from "./misconfigured.ts";
import { type Rig, until } from "./rig.ts";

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
