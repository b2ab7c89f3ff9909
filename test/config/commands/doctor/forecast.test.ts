import { expect, test } from "vitest";
import { examine, one } from "./examined.ts";

test("names the workloads that would stay down without a machine or a domain, and does not warn", async () => {
  const { ask, rack, write } = await examine(
    ["w1", "w2", "w3"].map((name) => ({ name, bmc: name === "w1" ? "dell" : "none", model: "Box" })),
  );
  const domains = { w1: ["pdu:a"], w2: ["pdu:a", "pdu:b"], w3: [] };
  write({ moreOf: ({ name }) => ({ domains: domains[name] }) });
  rack.kube.addPod({ name: "web", node: "w1" });
  rack.kube.addPod({ name: "db-0", node: "w1", owner: "StatefulSet" });
  rack.kube.addPod({ name: "radio", node: "w2", nodeSelector: { "kubernetes.io/hostname": "w2" } });
  const checks = await ask({ machines: ["w3"] });
  expect([one(checks, "cluster", "if a machine fails"), one(checks, "cluster", "if a domain fails")]).toMatchObject([
    { result: "ok", seen: expect.stringMatching(/^these workloads would stay down without w2: default\/\w+\/radio$/) },
    { result: "ok", seen: expect.stringMatching(/^these workloads would stay down without pdu:a: default\/StatefulSet\/db\S*$/) },
  ]);
});
