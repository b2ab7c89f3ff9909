import { expect, test } from "vitest";
import { createLabEtcd } from "#test/lab/talos-etcd.ts";
import { createRig } from "./rig.ts";

test("a reader sees a static pod that crashes, and its log", async () => {
  const { box, machine } = await createRig({ role: "control-plane", etcd: createLabEtcd(), roles: ["os:reader"] });
  box.os.faults.crashingPods.set("kube-apiserver", "Error: unknown flag: --old");
  expect(await machine.staticPods()).toEqual([
    { id: "kube-system/kube-apiserver-m1", ready: false, reason: "CrashLoopBackOff" },
    { id: "kube-system/kube-controller-manager-m1", ready: true },
    { id: "kube-system/kube-scheduler-m1", ready: true },
  ]);
  expect((await machine.containerLog("kube-system/kube-apiserver-m1:kube-apiserver"))[0]).toMatch(/unknown flag: --old$/);
  await expect(machine.containerLog("kube-system/other:other")).rejects.toThrow("not found");
});

test.each([true, false, undefined])("a reader sees whether KubePrism reaches an API server: %s", async (healthy) => {
  const { box, machine } = await createRig({ roles: ["os:reader"] });
  box.os.faults.kubePrism = healthy;
  expect(await machine.reachesApi()).toBe(healthy);
});
