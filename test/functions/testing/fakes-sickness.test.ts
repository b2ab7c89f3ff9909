import { expect, test } from "vitest";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";

const minutes = 60_000;

function sick(kind, options = {}) {
  const clock = createFakeTime().clock();
  const world = createFakeWorld(clock, { machines: [{ name: "w", gpus: 2, address: "10.0.20.31" }] });
  const box = world.machine("w");
  box.sickness.begin(kind, options);
  const cures = {
    restart: () => box.sickness.restarted(box.sickness.of(kind).service),
    reboot: () => box.goDown("firmware"),
    "power-cycle": () => {
      box.press("off");
      box.press("on", 10_000);
    },
    hands: () => box.sickness.mend(),
  };
  const node = () => world.ports.cluster.node("w");
  return { ...world.ports, box, cures, node, pass: (ms) => clock.sleep(ms) };
}

test.for(["restart", "reboot", "power-cycle", "hands"])("a dead kubelet that needs %s outlasts every weaker cure", async (curedBy) => {
  const { cures, node, os, pass, talos } = sick("dead-kubelet", { curedBy });
  for (const [name, cure] of Object.entries(cures)) {
    await pass(2 * minutes);
    expect(await node()).toMatchObject({ ready: "unknown", bootID: "w-boot-1" });
    expect(await os.signsOfLife("w")).toMatchObject([{ answered: false }, { answered: true }]);
    expect((await talos.of("w").status()).unmet).toContainEqual({ name: "services", reason: "kubelet not running" });
    cure();
    if (name === curedBy) break;
  }
  await pass(2 * minutes);
  expect(await node()).toMatchObject({ ready: "true" });
});

test("pods cannot end while the runtime hangs", async () => {
  const { box, cluster, node, pass } = sick("hung-runtime");
  box.pods = [{ name: "db-0" }];
  const drained = cluster.drain("w", { deadlineMs: minutes });
  await pass(2 * minutes);
  expect(await drained).toMatchObject({ evicted: [], left: [{ pod: "default/db-0", why: "still terminating" }] });
  expect(await node()).toMatchObject({ ready: "false" });
});

test("a Node that is not Ready stays so when its kubelet falls silent, until Kubernetes gives it up", async () => {
  const { box, node, pass } = sick("hung-runtime");
  await pass(minutes);
  box.hang();
  await pass(10_000);
  expect(await node()).toMatchObject({ ready: "false" });
  await pass(minutes);
  expect(await node()).toMatchObject({ ready: "unknown" });
});

test("a machine with a dead disk does not start again, and its BMC names the drive", async () => {
  const { box, cures, pass, power } = sick("dead-disk");
  cures["power-cycle"]();
  await pass(5 * minutes);
  expect(box.answers()).toBeUndefined();
  expect(await power.of("w").hardware()).toMatchObject({ faults: [{ kind: "drive", health: "failed" }] });
  cures.hands();
  await pass(minutes);
  expect(box.isReady()).toBe(true);
});

test.for([
  ["full-disk", "hands", { taints: ["node.kubernetes.io/disk-pressure=:NoSchedule"] }],
  ["startup-taint", "reboot", { taints: ["node.cilium.io/agent-not-ready=:NoSchedule"] }],
  ["missing-gpus", "power-cycle", { gpus: { allocatable: 0 } }],
  ["failed-extension", "restart", { gpus: { allocatable: 0 } }],
  ["new-address", "hands", { addresses: ["10.0.20.77"] }],
])("the Node is Ready with %s, which %s ends", async ([kind, cure, shows]) => {
  const { cures, node, pass } = sick(kind);
  expect(await node()).toMatchObject({ ready: "true", ...shows });
  cures[cure]();
  await pass(minutes);
  expect(await node()).toMatchObject({ ready: "true", taints: [], gpus: { allocatable: 2 }, addresses: ["10.0.20.31"] });
});

test("Talos answers only at its new address", async () => {
  const { talos } = sick("new-address");
  expect((await talos.of("w").presence()).is).toBe("silent");
  expect((await talos.of("w", "10.0.20.77").presence()).is).toBe("ours");
});

test("a Node flaps, and a machine restarts, in every period", async () => {
  const [flapping, restarting] = [sick("flapping"), sick("keeps-restarting")];
  const seen = [];
  for (let times = 0; times < 4; times += 1) {
    seen.push((await flapping.node()).ready);
    await flapping.pass(5 * minutes);
  }
  expect(seen).toEqual(["false", "true", "false", "true"]);
  await restarting.pass(45 * minutes);
  expect(await restarting.node()).toMatchObject({ ready: "true", bootID: "w-boot-4" });
});

test("Talos waits for the time, and starts the kubelet when it has it", async () => {
  const { box, cures, pass, talos } = sick("waits-for-time");
  await pass(5 * minutes);
  const { stage, unmet } = await talos.of("w").status();
  expect([stage, unmet[0], box.reports()]).toEqual(["booting", { name: "time", reason: "time is not synced" }, false]);
  cures.hands();
  expect(box.isReady()).toBe(true);
});

test.for(["hangs-at-shutdown", "hangs-in-kexec"])("a machine that %s serves until it reboots, and after a power cycle", async (kind) => {
  const { box, cures, pass } = sick(kind);
  expect(box.isReady()).toBe(true);
  box.goDown("kexec");
  await pass(30 * minutes);
  expect([box.isReady(), box.answers()]).toEqual([false, kind === "hangs-at-shutdown" ? "running" : undefined]);
  cures["power-cycle"]();
  await pass(minutes);
  expect(box.isReady()).toBe(true);
});
