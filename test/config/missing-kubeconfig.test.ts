import { expect, test } from "vitest";
import { systemClock } from "#events";
import { createSite } from "#test/adapters/triggers/site.ts";

test("Lightsout starts before its kubeconfig exists, and a call to the cluster says that it is missing", async () => {
  const { ports } = await createSite(systemClock, {}).start({ cluster: { kubeconfig: "./not-written-yet" }, machines: { one: {} } });
  await expect(ports.cluster.nodes()).rejects.toThrow("not-written-yet");
});
