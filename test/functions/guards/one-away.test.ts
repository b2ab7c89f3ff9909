import { expect, test } from "vitest";
import rebuild from "#functions/install/rebuild.ts";
import componentUpgrade from "#functions/upgrade/component-upgrade.ts";
import kubernetesUpgrade from "#functions/upgrade/kubernetes-upgrade.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { type Rig, startRig } from "../rig.ts";

const functions = [rebuild, upgrade, rollout, kubernetesUpgrade, componentUpgrade];

/** Storage that reports a machine that is away, as Ceph and Longhorn do, and the most machines that were away at once. */
function watched(rig: Rig, names: readonly string[]) {
  const away = () => names.filter((name) => !rig.world.machine(name).up());
  Object.assign(rig.world.storage, {
    async health() {
      const gone = away();
      return gone.length === 0 ? { healthy: true, why: "all is there" } : { healthy: false, why: `${gone.join(", ")} is away` };
    },
  });
  const seen = { most: [] as readonly string[] };
  void (async () => {
    for (;;) {
      const now = away();
      if (now.length > seen.most.length) seen.most = now;
      await rig.clock.sleep(1000);
    }
  })().catch(() => undefined);
  return seen;
}

test("a rebuild beside an upgrade: two storage machines are never away at once", async () => {
  const names = ["ssd-01", "ssd-02", "ssd-03"];
  const rig = await startRig({ machines: [...names, "gpu-01"], functions });
  const seen = watched(rig, names);
  const first = await rig.say("rebuild-requested", { machine: "ssd-01" });
  await rig.answer(first, true);
  const second = await rig.say("upgrade-requested", { machine: "ssd-02", version: "v1.14.0" });
  await rig.ended(first);
  await rig.ended(second);
  expect(seen.most.length, seen.most.join(" and ")).toBeLessThan(2);
});

test("two upgrades of storage machines at once: they are never away together", async () => {
  const names = ["ssd-01", "ssd-02", "ssd-03"];
  const rig = await startRig({ machines: [...names, "gpu-01"], functions });
  const seen = watched(rig, names);
  const runs = [
    await rig.say("upgrade-requested", { machine: "ssd-01", version: "v1.14.0" }),
    await rig.say("upgrade-requested", { machine: "ssd-02", version: "v1.14.0" }),
  ];
  for (const run of runs) await rig.ended(run);
  expect(seen.most.length, seen.most.join(" and ")).toBeLessThan(2);
});

test("two rollouts run one after the other", async () => {
  const machines = ["a-01", "a-02", "b-01", "b-02"].map((name) => ({ name, pool: name.slice(0, 1) }));
  const rig = await startRig({ machines, functions });
  const seen = watched(
    rig,
    machines.map(({ name }) => name),
  );
  const runs = [
    await rig.say("rollout-requested", { pool: "a", version: "v1.14.0" }),
    await rig.say("rollout-requested", { pool: "b", version: "v1.14.0" }),
  ];
  for (const run of runs) await rig.answer(run, true);
  for (const run of runs) await rig.ended(run);
  expect(seen.most.length, seen.most.join(" and ")).toBeLessThan(2);
});

test("two Kubernetes upgrades run one after the other", async () => {
  const machines = [
    ...["cp-01", "cp-02", "cp-03"].map((name) => ({ name, role: "control-plane" as const, talos: "v1.14.0" })),
    { name: "gpu-01", talos: "v1.14.0" },
  ];
  const rig = await startRig({ machines, functions });
  const runs = [
    await rig.say("kubernetes-upgrade-requested", { version: "v1.36.5" }),
    await rig.say("kubernetes-upgrade-requested", { version: "v1.37.0" }),
  ];
  for (const run of runs) await rig.answer(run, true);
  const ends: string[] = [];
  for (const run of runs) ends.push(await rig.ended(run));
  const steps = (await Array.fromAsync(rig.worker.runs.newest()))
    .filter((one) => one.function === "component-upgrade")
    .toSorted((a, b) => (a.startedAt < b.startedAt ? -1 : 1));
  const parents: string[] = [];
  for (const { run } of steps) {
    const [started] = await rig.journal(run);
    if (started?.is === "started") parents.push((started.event.data as { version: string }).version);
  }
  const switches = parents.filter((version, index) => index > 0 && version !== parents[index - 1]).length;
  expect.soft(switches, parents.join(" ")).toBeLessThan(2);
  const found = new Set(
    (await Promise.all(machines.map(({ name }) => rig.world.ports.cluster.components(name))))
      .flat()
      .flatMap(({ component, version }) => (component === "kube-proxy" ? [] : [version])),
  );
  expect([...found], String(ends)).toEqual(["v1.37.0"]);
});
