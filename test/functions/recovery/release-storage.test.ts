import { describe, expect, test, vi } from "vitest";
import type { Cluster, Owner } from "#adapters/cluster/port.ts";
import { DeviceError } from "#events";
import { findFailedTaint } from "#functions/recovery/controllers/failed-taint.ts";
import { serves } from "../power/outlets/mains-site.ts";
import { lost, rack, startRig } from "../rig.ts";

const minutes = 60_000;

async function site() {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.pods = [{ name: "db-0", owner: "StatefulSet/db" }];
  box.volumes = ["pvc-1"];
  return { rig, box, cluster: rig.ports.cluster as Required<Cluster> };
}

describe("after the taint", () => {
  test("terminating pods are removed, and the volume of a pod that stays does not keep the machine off", async () => {
    const { box, rig } = await site();
    box.pods.push({ name: "agent", daemonSet: true, toleratesOutOfService: true, volumes: ["logs"] });
    box.volumes.push("logs");
    const run = await lost(rig);
    expect(await rig.ended(run)).toBe("ok");
    expect(await rig.lines(run)).toContain('done "remove its terminating pods" {"removed":["default/db-0"],"left":[]}');
    expect(await rig.lines(run)).toContain('done "its pods and volumes are gone" "gone"');
    expect(box.volumes).toEqual(["logs"]);
  });

  test("a failed removal is left to pod GC", async () => {
    const { box, cluster, rig } = await site();
    vi.spyOn(cluster, "removeTerminatingPods").mockRejectedValue(new Error("connection reset"));
    expect(await rig.ended(await lost(rig))).toBe("ok");
    expect(box.pods).toEqual([]);
  });

  test.each(["is switched on", "answers while its BMC reads Off"])(
    "a machine that %s keeps its pods, and loses the taint",
    async (what) => {
      const { box, cluster, rig } = await site();
      const remove = cluster.removeTerminatingPods;
      vi.spyOn(cluster, "removeTerminatingPods").mockImplementation((...given) => {
        if (what === "is switched on") box.press("on");
        else vi.spyOn(rig.ports.os, "signsOfLife").mockResolvedValue([{ service: "kubelet", answered: true, seen: "connected" }]);
        return remove(...given);
      });
      expect(await rig.ended(await lost(rig))).toBe(what === "is switched on" ? "ok" : "failed");
      expect([box.pods.length, box.did.taint, box.node.taintedAt]).toEqual([1, 1, undefined]);
    },
  );
});

describe.each(["none", "unknown"] as const)("when the API rejects a write, and its effect is %s", (effect) => {
  const rejects = async (target: string, by: Pick<Owner, "gate">): Promise<never> => {
    await by.gate?.();
    throw new DeviceError("LO_CLUSTER_UNREACHABLE", { target, operation: "patch", effect }, "rejected by nodes.example.org");
  };

  test("a lost machine is restarted without cordon and taint, and the taint is reported until one succeeds", async () => {
    const { box, cluster, rig } = await site();
    vi.spyOn(cluster, "cordon").mockImplementation(rejects);
    const taint = vi.spyOn(cluster, "taintOutOfService").mockImplementation(rejects);
    expect(await rig.ended(await lost(rig))).toBe("ok");
    expect([serves(box), box.did.off, box.volumes]).toEqual([true, 1, ["pvc-1"]]);
    const problems = () => findFailedTaint(rig.runtime, rig.ports);
    expect(await problems()).toMatchObject([
      { severity: "normal", machines: ["gpu-02"], why: expect.stringContaining("nodes.example.org") },
    ]);
    expect(rig.world.api.reports.map(({ reason }) => reason)).toContain("LightsoutTaintFailed");
    await rig.clock.sleep(60 * minutes);
    expect(await problems()).toMatchObject([{ severity: "news" }]);
    taint.mockRestore();
    expect(await rig.ended(await lost(rig, "gpu-03"))).toBe("ok");
    expect(await problems()).toEqual([]);
  });

  test("a hard power cycle needs no cordon", async () => {
    const { box, cluster, rig } = await site();
    vi.spyOn(cluster, "cordon").mockImplementation(rejects);
    expect(await rig.ended(await rig.say("power-cycle", { machine: "gpu-02", hard: true }))).toBe("ok");
    expect(box.did).toMatchObject({ off: 1, on: 1 });
  });

  test("a recovery waits beyond its timeout while no lease can be renewed, and then continues", async () => {
    const { box, cluster, rig } = await site();
    const cordon = vi.spyOn(cluster, "cordon").mockImplementation(rejects);
    for (const { host } of rig.world.machines()) host.leaseStuck = true;
    const run = await lost(rig);
    await rig.clock.sleep(150 * minutes);
    expect(await rig.summary(run)).toMatchObject({ status: "waiting", reason: expect.stringContaining("nodes.example.org") });
    expect(box.did.off).toBe(0);
    cordon.mockRestore();
    for (const { host } of rig.world.machines()) host.leaseStuck = false;
    expect(await rig.ended(run)).toBe("ok");
    expect(box.did).toMatchObject({ cordon: 1, off: 1, taint: 1, uncordon: 1 });
  });
});

describe("a machine that Ceph has blocklisted", () => {
  async function blocklisted() {
    const { box, cluster, rig } = await site();
    cluster.isFencedByCeph = async (machine) => rig.world.machine(machine).volumes.length > 0;
    const run = await lost(rig);
    await rig.until("its volume is detached", () => box.volumes.length === 0);
    const detachedAt = rig.clock.mono();
    await rig.until("it is untainted", () => box.did.untaint, 2 * minutes);
    return { box, rig, run, minutesSinceDetach: () => Math.floor((rig.clock.mono() - detachedAt) / minutes) };
  }

  test("is uncordoned five minutes after the detach, and delays no other recovery", async () => {
    const { box, minutesSinceDetach, rig } = await blocklisted();
    await lost(rig, "gpu-03");
    await rig.until("it is uncordoned", () => box.did.uncordon);
    expect([minutesSinceDetach(), rig.world.machine("gpu-03").did.off]).toEqual([5, 1]);
  });

  test("is not uncordoned earlier by a run that takes over", async () => {
    const { box, minutesSinceDetach, rig, run } = await blocklisted();
    await rig.say("power-on-requested", { machine: "gpu-02" });
    expect(await rig.ended(run)).toBe("superseded");
    await rig.until("it is uncordoned", () => box.did.uncordon);
    expect(minutesSinceDetach()).toBe(5);
  });
});
