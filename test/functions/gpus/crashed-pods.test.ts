import { describe, expect, test, vi } from "vitest";
import { noGpuPods } from "#adapters/cluster/port.ts";
import { DeviceError } from "#events";
import gpuEvict from "#functions/gpus/gpu-evict.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { job, machine, settings, start } from "./rig.ts";

const crashed = { name: "tune-0", owner: "StatefulSet/tune", risk: "gpu", notReady: true } as const;
const bystanders = [job, { name: "web", owner: "ReplicaSet/web", notReady: true }, { ...crashed, name: "exporter", daemonSet: true }];
const stuckIn = async (rig) => (await rig.entries()).filter(({ kind }) => kind === "gpu-pods-stuck");
const naming = (why: string) => [{ severity: "normal", what: expect.stringMatching(`default/tune-0 .*${why}`) }];

async function withGpuOutOfService(options = {}) {
  const site = await start(options);
  await site.fail({ xid: 54 });
  await site.end(site.nth());
  return site;
}

test.each([
  ["while the repair waits for a healthy job", 48],
  ["when the GPU goes out of service", 54],
])("only the crashed GPU pod leaves, within a minute, %s", async (_, xid) => {
  const { box, fail, rig, runs } = await start();
  box.pods = [crashed, ...bystanders];
  await fail({ xid });
  await rig.pass(1);
  expect([box.pods, box.did.drain, await stuckIn(rig)]).toEqual([bystanders, 0, []]);
  expect(await runs(machine, "gpu-evict")).toMatchObject([{ reason: expect.stringContaining("evicted default/tune-0") }]);
});

test("the pods of a healthy machine, or of one without gpuFaults, stay", async () => {
  const machines = [
    { name: "gpu-01", gpus: 4, gpuFaults: settings },
    { name: machine, gpus: 4 },
  ];
  const { fail, rig, world } = await start({ rig: { machines } });
  for (const box of world.machines()) {
    box.pods = [crashed];
    box.node.labels[noGpuPods] = "mine";
  }
  await fail();
  await rig.pass(3);
  expect(world.machines().map(({ pods }) => pods)).toEqual([[crashed], [crashed]]);
});

describe("a pod that must stay is named", () => {
  test.each([
    ["pet=true", { irreplaceable: "pet" }],
    ["no controller", { irreplaceable: "unmanaged" }],
    ["a volume on this machine", { irreplaceable: "local-volume" }],
    ["PodDisruptionBudget", { blockedBy: "tune" }],
  ] as const)("and leaves when its obstacle has ended: %s", async (why, obstacle) => {
    const { box, rig, runs } = await withGpuOutOfService();
    box.pods = [{ ...crashed, ...obstacle }];
    await rig.pass(3);
    expect([await stuckIn(rig), await runs(machine, "gpu-evict")]).toMatchObject([naming(why), []]);
    box.pods = [crashed];
    await rig.pass(3);
    expect([box.pods, await stuckIn(rig)]).toEqual([[], []]);
  });

  test.each([
    ["held", "hold-requested", { scope: "machine", name: machine, reason: "looking" }],
    ["frozen", "freeze-requested", { reason: "looking" }],
    ["trust is ask", "trust-changed", { scope: "machine", name: machine, trust: "ask" }],
    ["trust is observe", "trust-changed", { scope: "machine", name: machine, trust: "observe" }],
  ])("after an operator's restriction: %s", async (why, type, data) => {
    const { box, rig } = await withGpuOutOfService();
    await rig.say(type, data);
    box.pods = [crashed];
    await rig.pass(3);
    expect([box.pods, await stuckIn(rig)]).toMatchObject([[crashed], naming(why)]);
  });

  test("on a machine that is a pet, also between two crashes", async () => {
    const { box, rig } = await withGpuOutOfService({ each: { pet: true } });
    for (const notReady of [true, false]) {
      box.pods = [{ ...crashed, notReady }];
      await rig.pass(3);
      expect(await stuckIn(rig)).toMatchObject(naming("declared a pet"));
    }
    await rig.pass(15);
    expect(await stuckIn(rig)).toEqual([]);
  });

  test("until the repair is approved, and again once it is cancelled", async () => {
    const { box, fail, nth, rig } = await start({ each: { trust: "ask" } });
    box.pods = [job, crashed];
    await fail();
    await rig.pass(3);
    expect(await stuckIn(rig)).toMatchObject(naming("trust is ask"));
    await rig.answer(await nth(), true);
    await rig.pass(1);
    expect(box.pods).toEqual([job]);
    await rig.say("run-cancel-requested", { run: await nth() });
    await rig.pass(1);
    box.pods = [crashed];
    await rig.pass(3);
    expect(await stuckIn(rig)).toMatchObject(naming("cancelled"));
  });

  test("if it is a replacement that has ignored the label", async () => {
    const { box, rig } = await withGpuOutOfService();
    for (const name of ["earlier", crashed.name]) {
      box.pods.push({ ...crashed, name });
      await rig.pass(3);
    }
    expect([box.pods, await stuckIn(rig)]).toMatchObject([[crashed], naming("replaces an evicted pod")]);
  });

  test("if an accepted eviction has no effect, which is then retried", async () => {
    const { box, ports, rig } = await withGpuOutOfService();
    const evict = vi.spyOn(ports.cluster, "evict").mockResolvedValue(undefined);
    box.pods = [crashed];
    await rig.pass(8);
    expect(await stuckIn(rig)).toMatchObject(naming("has not evicted it"));
    expect(evict.mock.calls.length).toBeLessThanOrEqual(3);
    evict.mockRestore();
    await rig.pass(7);
    expect(box.pods).toEqual([]);
  });

  test("if it does not terminate", async () => {
    const { box, rig } = await withGpuOutOfService();
    box.pods = [{ ...crashed, terminating: true }];
    await rig.pass(8);
    expect(await stuckIn(rig)).toMatchObject(naming("still terminating"));
  });
});

test("you are notified if the pods cannot be read", async () => {
  const { ports, rig } = await withGpuOutOfService();
  const error = new DeviceError("LO_CLUSTER_REFUSED", { target: machine, operation: "list pods", effect: "none" }, "forbidden");
  vi.spyOn(ports.cluster, "pods").mockRejectedValue(error);
  await rig.pass(15);
  expect(await rig.entries()).toContainEqual(expect.objectContaining({ id: "controller/gpu-pods" }));
});

test.each([
  ["evicts only that pod", "uid-default-tune-0", bystanders],
  ["spares the successor of a pod that somebody else has deleted", "uid-of-the-deleted-pod", [crashed, ...bystanders]],
])("wherever the instance crashes, gpu-evict %s", async (_, uid, left) => {
  const scenario = {
    world(clock) {
      const world = createFakeWorld(clock, { machines: [{ name: machine, gpus: 4, gpuFaults: settings }] });
      const box = world.machine(machine);
      box.pods = [crashed, ...bystanders];
      box.gpus.fail();
      Object.assign(box.node, { unschedulable: true, cordonedBy: "test/a-repair" });
      return world;
    },
    ports: ({ ports }) => ({ ...ports }),
    data: { machine, uids: [uid, "uid-default-train"] },
  };
  const check = ({ status, world }) => {
    const { pods, writes } = world.machine(machine);
    expect([status, pods.filter(({ evicted }) => !evicted), writes]).toEqual(["ok", left, []]);
  };
  expect((await crashEverywhere(gpuEvict, scenario, check)).length).toBeGreaterThan(5);
});

describe("the offered repair of a missing GPU", () => {
  async function waiting(options = {}) {
    const site = await start({ wait: "10m", ...options });
    site.box.pods = [job, crashed];
    await site.fail({ xid: 94, curedBy: "reboot" });
    await site.rig.until("the offer", async () =>
      (await site.rig.entries()).some(({ commands }) => commands.includes(`lightsout repair ${machine}`)),
    );
    const run = await site.rig.say("repair-requested", { machine });
    await site.rig.pass(8);
    return { ...site, run };
  }

  test("gives the healthy job its `wait`, and moves the crashed pod", async () => {
    const { box, end, run } = await waiting();
    expect([box.pods, box.node.unschedulable]).toEqual([[job], true]);
    expect([await end(run), box.did.reboot]).toEqual([expect.stringMatching(/^ok: repaired/), 1]);
  });

  test("waits before the cordon on a control plane", async () => {
    const { box, end, run } = await waiting({ count: 3, each: { role: "control-plane" } });
    expect([box.pods[0], box.node.unschedulable]).toEqual([job, false]);
    expect(await end(run)).toMatch(/^ok: repaired/);
  });

  test("drains nothing if the GPU returns meanwhile", async () => {
    const { box, end, run } = await waiting();
    box.gpus.started("reboot");
    expect([await end(run), box.pods, box.node.unschedulable]).toEqual([expect.stringMatching(/^ok/), [job], false]);
  });

  test("does not delay the recovery of a machine that hangs meanwhile", async () => {
    const { box, rig } = await waiting({ count: 6, wait: "6h" });
    box.hang();
    await rig.pass(10);
    expect([box.did.off, box.isReady(), box.node.unschedulable]).toEqual([1, true, false]);
  });
});
