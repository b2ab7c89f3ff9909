import { expect, test } from "vitest";
import { createResolver } from "#adapters/dns/resolver.ts";
import { systemClock } from "#events";
import { createLabDns } from "#test/lab/dns.ts";
import { examine, one } from "./examined.ts";

test("says what would fail with the cluster, what it could not compare, and that it sent no heartbeat", async () => {
  const { ask, rack, write } = await examine([{ name: "worker-01", bmc: "none", model: "EliteDesk 800 G9" }]);
  const service = { apiVersion: "v1", kind: "Service", metadata: { name: "dns", namespace: "default" } };
  rack.kube.put("services", { ...service, spec: { externalIPs: ["192.0.2.53"] } });
  // biome-ignore lint/suspicious/noTemplateCurlyInString: the syntax of lightsout.yaml
  write({ more: { notify: { heartbeat: "${env:BEAT}" } } });
  const dns = createLabDns({ "kuma.test": ["10.0.0.11"] }, ["192.0.2.53"]);
  const env = { ...rack.env, BEAT: "https://kuma.test/push/secret" };
  const check = () => ask({ env, resolver: createResolver({ clock: systemClock, ...dns.system }) });

  const all = await check();
  const seen = expect.stringMatching(/kuma.test runs in the cluster: .* nobody notices .* the machine worker-01$/);
  expect(one(all, "dependencies", "heartbeat")).toMatchObject({ result: "warning", seen });
  expect(one(all, "dependencies", "resolver")).toMatchObject({ result: "warning", seen: expect.stringContaining("Service default/dns") });
  expect(one(all, "people", "heartbeat").seen).toBe("the URL at kuma.test is valid, and was not called");

  rack.kube.deny("list", "services");
  dns.mode = "refuses";
  const less = await check();
  expect(one(less, "cluster", "permissions")).toMatchObject({ result: "ok" });
  expect(less.filter(({ subject }) => subject === "dependencies")).toMatchObject([
    { name: "DNS", result: "warning", seen: expect.stringContaining("kuma.test") },
    { result: "ok", seen: expect.stringContaining("Services were not compared") },
  ]);
});
