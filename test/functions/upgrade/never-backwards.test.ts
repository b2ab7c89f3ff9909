import { expect, test } from "vitest";
import { kubernetesObstacle } from "#functions/shared/rules/upgrade/kubernetes-path.ts";
import { upgradeObstacle } from "#functions/shared/rules/upgrade/upgrade-path.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";
import componentUpgrade from "#functions/upgrade/component-upgrade.ts";
import kubernetesUpgrade from "#functions/upgrade/kubernetes-upgrade.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { question } from "../reload.ts";
import { shows, startRig } from "../rig.ts";

const site: readonly FakeMachineOptions[] = [
  ...["cp-01", "cp-02", "cp-03"].map((name) => ({ name, role: "control-plane" as const, talos: "v1.14.0" })),
  ...["gpu-01", "gpu-02"].map((name) => ({ name, talos: "v1.14.0" })),
];

test("an older Kubernetes plan that is approved after a newer upgrade downgrades nothing", async () => {
  const rig = await startRig({ machines: site, functions: [kubernetesUpgrade, componentUpgrade] });
  const older = await rig.say("kubernetes-upgrade-requested", { version: "v1.36.5" });
  await question(rig, older);
  const newer = await rig.say("kubernetes-upgrade-requested", { version: "v1.37.0" });
  await rig.answer(newer, true);
  expect(await rig.ended(newer)).toBe("ok");
  expect(await rig.world.ports.cluster.version()).toBe("v1.37.0");
  await rig.answer(older, true);
  const status = await rig.ended(older);
  expect.soft(status).not.toBe("ok");
  expect(await rig.world.ports.cluster.version()).toBe("v1.37.0");
});

test("an older rollout of Talos that is approved after a newer one downgrades no machine", async () => {
  const rig = await startRig({ machines: site, functions: [rollout, upgrade], etcd: true });
  const older = await rig.say("rollout-requested", { version: "v1.14.1" });
  await question(rig, older);
  const newer = await rig.say("rollout-requested", { version: "v1.14.2" });
  await rig.answer(newer, true);
  expect(await rig.ended(newer)).toBe("ok");
  await rig.answer(older, true);
  await rig.ended(older);
  expect(rig.world.machines().map(({ system }) => system.running?.version)).toEqual(site.map(() => "v1.14.2"));
});

test("a component keeps the newer version that a person gave it while its upgrade waited in a freeze", async () => {
  const rig = await startRig({ machines: site, functions: [kubernetesUpgrade, componentUpgrade] });
  const run = await rig.say("kubernetes-upgrade-requested", { version: "v1.36.5" });
  await rig.say("freeze-requested", { reason: "storm" });
  await rig.answer(run, true);
  await rig.clock.sleep(60_000);
  await shows(rig, (await rig.runsOf("cp-01"))[0]?.run ?? "", "storm");
  for (const { system } of rig.world.machines()) system.configuration = system.configuration?.replaceAll("v1.36.3", "v1.37.0");
  await rig.say("freeze-released", {});
  expect(await rig.ended(run)).toBe("failed");
  expect(await rig.world.ports.cluster.version()).toBe("v1.37.0");
});

test.each([
  ["-rc.1", ""],
  ["-beta.2", "-rc.1"],
  ["-rc.2", "-rc.10"],
])("a pre-release '%s' is older than '%s'", (older, newer) => {
  const talos = (from: string, to: string) => upgradeObstacle({ from: `v1.14.0${from}`, to: `v1.14.0${to}`, gpus: 0 });
  const kubernetes = (from: string, to: string) => kubernetesObstacle({ from: `v1.37.0${from}`, to: `v1.37.0${to}`, machines: [] });
  for (const obstacle of [talos, kubernetes])
    expect([obstacle(newer, older), obstacle(older, newer)]).toEqual([expect.stringContaining("is older than"), undefined]);
});
