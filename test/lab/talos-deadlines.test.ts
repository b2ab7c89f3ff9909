import { expect, test } from "vitest";
import { callsNamed, callsOf, replay } from "#test/adapters/os/talos/recordings.ts";
import { createRig, type Rig, until } from "#test/adapters/os/talos/rig.ts";
import { createLabEtcd } from "./talos-etcd.ts";

const minutes = 60_000;

/** The lab's waits compare their deadlines with this clock every second. */
function skip({ clock }: Rig, ms: number): void {
  const { mono } = clock;
  Object.assign(clock, { mono: () => mono() + ms });
}

const stateOf = async ({ machine }: Rig, names: string[]) => ({
  stage: (await machine.status()).stage,
  services: (await machine.services()).flatMap(({ message, name, state }) =>
    names.includes(name) ? [name, state, message?.slice(0, 150)] : [],
  ),
});

test("a control plane gives up joining etcd after 30 minutes, and joins after the reboot at minute 70", async () => {
  const etcd = createLabEtcd();
  const rig = await createRig({ role: "control-plane", etcd, member: false, readyMs: 0 });
  rig.host.press("reset", "test");
  await until(() => expect([rig.os.boots.length, rig.os.servicesRun()]).toEqual([2, true]));
  const real = (...names: string[]) => replay(callsNamed("etcd-join-timeout-1.13", ...names, "its MachineStatus"));
  expect(await stateOf(rig, ["etcd"])).toEqual(await stateOf(await real("a control plane that still waits"), ["etcd"]));
  skip(rig, 30 * minutes);
  await until(() => expect(rig.os.boot.etcdFailure).toBeDefined());
  etcd.begin("m2", () => true);
  expect(await stateOf(rig, ["etcd"])).toEqual(await stateOf(await real("a control plane that has given up"), ["etcd"]));
  expect(etcd.members).toHaveLength(1);
  skip(rig, 40 * minutes);
  await until(() => expect([rig.os.boots.length, etcd.members.length]).toEqual([3, 2]));
});

test("a version whose runtime never starts is rolled back after 70 minutes, and its log stays on the disk", async () => {
  const rig = await createRig({ version: "v1.13.7", readyMs: 0 });
  rig.os.faults.badVersions.set("v1.13.8", "no-runtime");
  await rig.machine.upgrade(rig.permit("upgrade"), await rig.machine.pullImage("ghcr.io/siderolabs/installer:v1.13.8"));
  await rig.machine.reboot(rig.permit("os-reboot"), "default");
  await until(() => expect([rig.os.boots.length, rig.os.servicesRun()]).toEqual([2, true]));
  const names = ["cri", "kubelet"];
  expect(await stateOf(rig, names)).toEqual(await stateOf(await replay(callsOf("failed-upgrade-1.13")), names));
  expect(await rig.machine.upgradePending()).toBe(true);
  skip(rig, 70 * minutes);
  await until(() => expect([rig.os.boots.at(-1)?.version, rig.os.stage()]).toEqual(["v1.13.7", "running"]));
  expect((await rig.machine.previousKernelLog()).join("\n")).toMatch(/service\[cri\].*failed to load TOML/);
});

test("an installation waits 20 minutes for its registry, with a worker's port closed, and then fails", async () => {
  const rig = await createRig({ maintenance: true });
  const { machine, os } = rig;
  Object.assign(os.faults, { registryDown: true, closedWhileInstalling: true });
  os.configure(`machine: {type: worker, install: {disk: /dev/${os.storage.disks[0]?.id}}}\n`);
  await until(() => expect(os.stage()).toBe("installing"));
  expect((await machine.presence()).is).toBe("silent");
  skip(rig, 20 * minutes);
  await until(() => expect(os.stage()).toBe("rebooting"));
  expect(os.storage.writes).toEqual([]);
});
