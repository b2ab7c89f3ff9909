import { describe, expect, test, vi } from "vitest";
import type { Cluster } from "#adapters/cluster/port.ts";
import { lost, rack, startRig } from "../rig.ts";

async function site(options: Partial<Parameters<typeof startRig>[0]> = {}) {
  const rig = await startRig({ machines: rack, ...options });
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
      expect(await rig.ended(await lost(rig))).toBe("failed");
      expect([box.pods.length, box.did.taint, box.node.taintedAt]).toEqual([1, 1, undefined]);
    },
  );
});
