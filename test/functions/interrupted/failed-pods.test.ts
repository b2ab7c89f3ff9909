import { expect, test } from "vitest";
import { DeviceError } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { play } from "./play.ts";
import { machine, stories, type Told } from "./stories.ts";

const backoffMs = 15 * 60_000;

/** Plays a story in which each shutdown leaves a DaemonSet's pod Failed. `replace` returns other methods for the cluster's port. */
async function playWithAgent(story: Told, { isCni = false, replace = (_cluster) => ({}), hits = [] } = {}) {
  const played = await play(
    {
      ...story,
      adapt: (ports) => ({ ...ports, cluster: { ...ports.cluster, ...replace(ports.cluster) } }),
      prepare(stage) {
        const pod = { name: "agent-x", owner: "DaemonSet/agent", daemonSet: true, failsAtShutdown: { backoffMs, isCni } };
        stage.world.machine(machine).pods.push(pod);
        return story.prepare?.(stage);
      },
    },
    { hits, revise: (spec) => spec },
  );
  const [{ entries, reason }] = await played.runs();
  const phases = (await played.world.ports.cluster.pods(machine)).map(({ phase }) => phase);
  played.end();
  return { box: played.world.machine(machine), phases, reason, tookMs: entries.at(-1).at - entries[0].at };
}

const withBoot = [
  "power-cycle",
  "machine-reboot",
  "power-on",
  "drill with a forced power-off",
  "revive",
  "battery-back",
  "wake",
  "repair",
  "gpu-repair",
  "reboot-request",
  "upgrade",
  "config-rollout, with config-apply",
  "firmware-rollout, with firmware-update",
];

test.for(withBoot)("%s does not wait for the backoff of a Failed pod, even if the Node needs that pod to be Ready", async (name) => {
  for (const isCni of [false, true]) {
    const { phases, reason, tookMs } = await playWithAgent(stories[name], { isCni });
    expect([reason, phases]).toEqual([expect.stringMatching(/^ok/), ["Running"]]);
    expect(tookMs).toBeLessThan(backoffMs);
  }
});

test.for(["before", "after"])("a crash %s the eviction does not change the result", async (when) => {
  let wasHit = false;
  const hit = (label) => {
    wasHit ||= label === `${when} cluster.evict`;
    return wasHit;
  };
  const { box, reason } = await playWithAgent(stories["power-cycle"], { hits: [hit] });
  expect([wasHit, reason, box.did.off]).toEqual([true, expect.stringMatching(/^ok/), 1]);
});

test("if the cluster refuses the eviction, the failed run names the pod", async () => {
  const { box, reason } = await playWithAgent(stories["power-cycle"], { replace: () => ({ evict: async () => "denied by a webhook" }) });
  expect([reason, box.node.unschedulable]).toEqual([expect.stringContaining("has not replaced the Failed pod agent-x"), true]);
});

test("no pod is evicted if the trust is lowered to observe during the boot", async () => {
  const prepare = ({ clock, worker, world }) => {
    const lowerTrust = async () => {
      while (world.machine(machine).did.on === 0) await clock.sleep(1000);
      await worker.runtime.settings.setTrust("machine", machine, "observe", "operator");
    };
    void lowerTrust();
  };
  const { reason } = await playWithAgent({ ...stories["power-cycle"], prepare });
  expect(reason).toContain("has not replaced the Failed pod agent-x");
});

test("a list of pods that fails does not fail a wake", async () => {
  const error = new DeviceError("LO_CLUSTER_REFUSED", { target: machine, operation: "list failed pods", effect: "none" }, "HTTP 403");
  const { reason } = await playWithAgent(stories.wake, { replace: () => ({ failedDaemonPods: () => Promise.reject(error) }) });
  expect(reason).toMatch(/^ok/);
});

test("a pod that fails again each time is evicted only three times in a wait", async () => {
  const evicted = [];
  await playWithAgent(stories["power-cycle"], { isCni: true, replace: () => ({ evict: async (_, pod) => void evicted.push(pod) }) });
  expect(evicted).toHaveLength(3);
});

/** Plays a drill in which `change` can alter how the machine's DaemonSet pod is reported. */
async function drillWithAgent(change) {
  let box: FakeMachine;
  const withChange = (cluster) => ({ pods: async (name) => (await cluster.pods(name)).map((pod) => ({ ...pod, ...change(box) })) });
  const prepare = ({ world }) => {
    box = world.machine(machine);
  };
  return await playWithAgent({ ...stories["drill with a forced power-off"], prepare }, { replace: withChange });
}

test("a drill forces the machine off no sooner than 40 seconds after a DaemonSet has pulled its image", async () => {
  const pulledMs = 180_000;
  const pulling = { phase: "Pending", ready: undefined };
  const { box, reason } = await drillWithAgent(({ did, uptimeMs }) => did.on === 1 && uptimeMs() < pulledMs && pulling);
  const waitedMs = box.writes.find(({ verb }) => verb === "force-off").at - box.firmwareStarts[0] - pulledMs;
  expect(reason).toMatch(/^ok/);
  expect(waitedMs).toBeGreaterThanOrEqual(40_000);
  expect(waitedMs).toBeLessThan(60_000);
});

test("a drill fails if a DaemonSet does not start after the forced power-off", async () => {
  const { box, reason } = await drillWithAgent(({ did }) => did.on > 1 && { ready: undefined });
  expect([reason, box.node.unschedulable]).toEqual([expect.stringContaining("default/agent is not ready"), true]);
});
