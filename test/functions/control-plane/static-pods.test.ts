import { expect, test } from "vitest";
import { DeviceError } from "#events";
import { lastError } from "#functions/control-plane/probes/components.ts";
import componentUpgrade from "#functions/upgrade/component-upgrade.ts";
import kubernetesUpgrade from "#functions/upgrade/kubernetes-upgrade.ts";
import { lastOf, untouched } from "../rig.ts";
import { startSite } from "./site.ts";

const functions = [kubernetesUpgrade, componentUpgrade];
const gateError = 'Error: invalid argument "Old=true" for "--feature-gates" flag: unrecognized feature gate: Old';
const rollback = (component) => `talosctl -n cp-01 patch machineconfig --mode no-reboot --patch '${component}: v1.36.3'`;
const request = (site) => site.say("kubernetes-upgrade-requested", { version: "v1.37.0" });

async function upgrade(site, failing?: string) {
  for (const box of site.world.machines()) box.system.faults.badComponents = failing && { [`${failing}:v1.37.0`]: gateError };
  const run = await request(site);
  await site.answer(run, true);
  return run;
}

test.each(["kube-apiserver", "kube-controller-manager", "kube-scheduler"])(
  "an upgrade that leaves %s dead quotes its log, and is listed until it is rolled back",
  async (component) => {
    const site = await startSite({ functions });
    const run = await upgrade(site, component);
    expect(await site.ended(run)).toBe("failed");
    expect(await lastOf(site, run)).toContain("Its log says: unrecognized feature gate: Old");
    expect(await lastOf(site, run)).toContain(rollback(component));
    await site.pass(7);
    await site.restart();
    await site.pass(1);
    const commands = [`talosctl -n cp-01 logs -k kube-system/${component}-cp-01:${component}`, rollback(component)];
    expect(await site.entriesWithoutNews()).toMatchObject([
      { id: `static-pod/${component}`, why: expect.stringContaining("gate: Old"), commands },
    ]);

    // A second attempt must not go on to the next control plane.
    const second = await request(site);
    expect(await site.ended(second)).toBe("refused");
    expect(await lastOf(site, second)).toContain(`${component} on cp-01 is not ready`);

    const { system } = site.box("cp-01");
    system.configuration = system.configuration.replace(`${component}: v1.37.0`, `${component}: v1.36.3`);
    await site.pass(5);
    expect(await site.entriesWithoutNews()).toEqual([]);
    expect(await site.ended(await upgrade(site))).toBe("ok");
    await site.pass(7);
    expect(await site.entriesWithoutNews()).toEqual([]);
  },
);

test("the dead component is listed in place of the stopped upgrade", async () => {
  const site = await startSite({ functions, adapt: (controller) => controller });
  const kinds = async () => (await site.entriesWithoutNews()).map(({ kind }) => kind).filter((kind) => kind !== "drift");
  await site.ended(await upgrade(site, "kube-apiserver"));
  await site.pass(3);
  expect(await kinds()).toEqual(["kubernetes-upgrade"]);
  await site.pass(5);
  expect(await kinds()).toEqual(["static-pod"]);
});

test("a failed kubelet gets the way back too", async () => {
  const site = await startSite({ functions, planes: 1 });
  const run = await upgrade(site, "kubelet");
  expect(await site.ended(run)).toBe("failed");
  expect(await lastOf(site, run)).toContain(`(talosctl -n cp-01 logs kubelet). Roll it back to v1.36.3: ${rollback("kubelet")}`);
});

test("the only API server is explained through Talos, in place of the silent API", async () => {
  const site = await startSite({ functions, planes: 1 });
  const run = await upgrade(site, "kube-apiserver");
  await site.until("it is applied", () => site.box("cp-01").did.apply > 0);
  site.world.api.reachable = false;
  expect(await site.ended(run)).toBe("failed");
  expect(await lastOf(site, run)).toContain(rollback("kube-apiserver"));
  await site.pass(6);
  const commands = expect.arrayContaining([rollback("kube-apiserver")]);
  expect(await site.entriesWithoutNews()).toMatchObject([{ kind: "api-server", severity: "urgent", commands }]);
});

test("a scheduler that keeps crashing everywhere is one urgent entry, although it is ready now and then", async () => {
  const site = await startSite();
  for (let minute = 0; minute < 10; minute += 1) {
    for (const { system } of site.world.machines()) system.faults.badComponents = minute % 2 ? {} : { "kube-scheduler:v1.36.3": "" };
    await site.pass(1);
  }
  expect(await site.entriesWithoutNews()).toMatchObject([
    { severity: "urgent", machines: ["cp-01", "cp-02", "cp-03"], why: "CrashLoopBackOff", commands: [expect.stringContaining("logs -k")] },
  ]);
  expect(site.box("cp-01").did).toEqual(untouched);
});

test("pods that nobody can read are unknown", async () => {
  const site = await startSite();
  site.box("cp-01").system.faults.silent = true;
  site.world.ports.cluster.components = async (target) => {
    throw new DeviceError("LO_CLUSTER_UNREACHABLE", { target, operation: "list system pods", effect: "none" }, "timeout");
  };
  await site.pass(8);
  expect(await site.entriesWithoutNews()).toContainEqual(expect.objectContaining({ id: "static-pods-unread", machines: ["cp-01"] }));
});

test.each([
  [["2026-01-01T00:00:00Z stderr F Error: unknown flag: --old", "Usage:"], "Error: unknown flag: --old"],
  [['E0101 00:00:00.000001       1 run.go:72] "command failed" err="no such file"'], '"command failed" err="no such file"'],
  [['Error: invalid argument "s3cret" for "--token" flag: s3cret is bad'], "Error: invalid argument (hidden) --token"],
  [["Error: Get https://me:s3cret@idp/x?token=s3cret failed"], "Error: Get https://(hidden)@idp/x?(hidden) failed"],
  [['I0101 00:00:00.000001       1 flags.go:64] FLAG: --token="s3cret"'], undefined],
])("the error in %j is %s", (log, error) => {
  expect(lastError(log)).toBe(error);
});
