import { expect, test } from "vitest";
import { checkTalosHealth } from "#config/commands/doctor/talos-health.ts";
import { mistakes, reboot, rigWith } from "#test/adapters/os/talos/misconfigured.ts";
import { examine, one } from "./examined.ts";

test("checks the stage of every machine, and the etcd member of a control plane", async () => {
  const checks = await (await examine()).ask();
  expect(one(checks, "cp-01", "Talos health")).toMatchObject({ result: "ok", seen: "Talos is running, and the etcd member is healthy" });
  expect(one(checks, "gpu-01", "Talos health")).toMatchObject({ result: "ok", seen: "Talos is running" });
});

test.for([
  ["file", "create operation not allowed outside of /var"],
  ["volume", "xfs != luks"],
  ["kubelet", "unknown flag: --max-pod"],
  ["etcd", "flag provided but not defined: -listen-metric-urls"],
])("fails with Talos's error for a wrong %s setting", async ([mistake, error]) => {
  const rig = await rigWith(mistakes[mistake]);
  await reboot(rig);
  const machine = { name: "m1", role: mistake === "etcd" ? "control-plane" : "worker", talos: { version: "v1.13.9" } };
  expect(await checkTalosHealth(machine, rig.talos, 30_000)).toMatchObject([
    { result: "failure", seen: expect.stringContaining(error), todo: expect.stringContaining("lightsout config apply m1") },
  ]);
});
