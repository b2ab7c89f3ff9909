import { addPods, healthy, recoverOne } from "#config/commands/demo/demo.ts";
import { type LabOptions, startLab } from "#config/commands/demo/lab.ts";
import { defaultRack } from "#config/commands/demo/spare.ts";
import type { RuntimeLog } from "#events";
import type { SimPod } from "#test/lab/kube-objects.ts";
import type { Lane, Milestone } from "./timeline.ts";

/** The rack and settings of `lightsout demo`, without the scaling that follows its recovery. */
const demoLab = { machines: defaultRack.machines, withStorage: true, drilled: true } satisfies Partial<LabOptions>;

/** Slower than the demo, because the lab's speed also multiplies every delay of the host that runs it. */
const recordingSpeed = 5;

/** Plays the demo's recovery, and returns its times with the names of the machine and the pod. */
export async function recordRecovery(): Promise<{ lane: Lane; machine: string; pod: string }> {
  const finishedAt = new Map<string, number>();
  const log: RuntimeLog = {
    note: () => undefined,
    fact(run, fact) {
      if (run.function === "node-lost" && (fact.is === "done" || fact.is === "outcome")) finishedAt.set(fact.step, lab.clock.now());
    },
  };
  const lab = await startLab({ ...demoLab, log, scale: recordingSpeed, more: { patience: undefined } });
  try {
    addPods(lab.rack);
    await healthy(lab);
    const failedAt = lab.clock.now();
    const result = await recoverOne(lab, () => undefined);
    const { backMs, machine, moved, podRanMs } = result;
    if (!result.ok || podRanMs === null) throw new Error(`The demo's recovery failed: ${JSON.stringify(result)}`);
    const afterStep = (step: string, label: string): Milestone => {
      const at = finishedAt.get(step);
      if (at === undefined) throw new Error(`The recovery has no step "${step}". It has: ${[...finishedAt.keys()].join(", ")}`);
      return { atMs: at - failedAt, label };
    };
    const milestones = [
      { atMs: 0, label: `${machine} hangs` },
      afterStep("nothing on it answers", "failure confirmed"),
      afterStep("power off", "forced off through its BMC"),
      { atMs: podRanMs, label: `${moved.pod} runs on ${moved.to}` },
      { atMs: backMs, label: `${machine} is back and verified` },
    ];
    return { lane: { name: "With Lightsout", milestones, podRanMs }, machine, pod: moved.pod };
  } finally {
    await lab.close();
  }
}

/** Plays the same failure for `lengthMs` while Lightsout only observes, and returns what the lab's Kubernetes did. */
export async function recordKubernetesAlone(machine: string, pod: string, lengthMs: number): Promise<Lane> {
  const lab = await startLab({ ...demoLab, log: { fact: () => undefined, note: () => undefined }, more: { trust: "observe" } });
  try {
    const { clock, rack } = lab;
    addPods(rack);
    await healthy(lab);
    rack.host(machine).faults.hang = true;
    const failedAt = clock.now();
    const moved = `${pod} runs elsewhere`;
    const firstSeenMs = new Map([[`${machine} hangs`, 0]]);
    while (clock.now() - failedAt < lengthMs) {
      const { metadata, spec, status } = (rack.kube.object("pods", pod, "default") as SimPod | undefined) ?? {};
      const states = {
        "Node unreachable": !rack.kube.ready(machine),
        [`${pod} stuck Terminating`]: metadata?.deletionTimestamp !== undefined,
        [moved]: status?.phase === "Running" && spec?.nodeName !== machine,
      };
      for (const [label, isSeen] of Object.entries(states))
        if (isSeen && !firstSeenMs.has(label)) firstSeenMs.set(label, clock.now() - failedAt);
      await clock.sleep(1000);
    }
    const milestones = [...firstSeenMs].map(([label, atMs]) => ({ atMs, label }));
    return { name: "Kubernetes alone", milestones, podRanMs: firstSeenMs.get(moved) ?? null };
  } finally {
    await lab.close();
  }
}
