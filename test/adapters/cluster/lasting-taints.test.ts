import { expect, test } from "vitest";
import { lastingTaints, nodeFacts } from "#adapters/cluster/kubernetes/scheduling/node.ts";

test("a taint that an agent removes after the start is no part of what a sleeper offers", () => {
  const keys = ["node.cilium.io/agent-not-ready", "ebs.csi.aws.com/agent-not-ready", "cni.istio.io/not-ready", "example.com/gpu"];
  const taints = lastingTaints({ spec: { taints: keys.map((key) => ({ key, effect: "NoSchedule" })) } });
  expect(taints.map(({ key }) => key)).toEqual(["example.com/gpu"]);
});

test("a Node has no room while it keeps such a taint", () => {
  const status = { conditions: [{ type: "Ready", status: "True" }] };
  const isReadyWith = (key, effect) => nodeFacts({ spec: { taints: [{ key, effect }] }, status }).ready;
  expect(isReadyWith("node.cilium.io/agent-not-ready", "NoSchedule")).toBe(false);
  expect(isReadyWith("node.cilium.io/agent-not-ready", "PreferNoSchedule")).toBe(true);
  expect(isReadyWith("example.com/gpu", "NoSchedule")).toBe(true);
});
