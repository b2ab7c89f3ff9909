import { expect, test, vi } from "vitest";
import { createRig } from "#test/adapters/cli/rig.ts";
import { startRig } from "../rig.ts";
import { inNoTime, operatorOf } from "../scaling/operator.ts";

async function start(facts = {}, others = 2) {
  const machines = [
    { name: "a", gpus: 1, evictAfter: "30s", ...facts },
    ...Array.from({ length: others }, (_, at) => ({ name: `w-${at}`, gpus: 0 })),
  ];
  const rig = await startRig({ machines, watch: ["recovery"] });
  rig.world.workloads.set("model", { replicas: 1, gpus: 1 });
  rig.world.workloads.set("web", { replicas: 2 });
  rig.world
    .machine("a")
    .pods.push(
      { name: "db-0", owner: "StatefulSet/db", hasClaims: true },
      { name: "files-0", owner: "StatefulSet/files", irreplaceable: "local-volume" },
      { name: "cni", owner: "DaemonSet/cni", daemonSet: true },
    );
  const forecast = async () => (await operatorOf(rig).why("a")).forecast;
  const fates = async () =>
    Object.fromEntries((await forecast()).workloads.map(({ fate, workload }) => [workload.split("/").at(-1), fate]));
  return { rig, forecast, fates };
}

test("why lists what would happen to each workload, the worst first, and raises no problem", async () => {
  const { rig } = await start();
  const { run } = await inNoTime(rig, createRig({ real: operatorOf(rig), hooks: { clock: rig.clock } }));
  const { out } = await inNoTime(rig, run("why", "a"));
  expect(out.replace(/\s+/g, " ")).toContain(
    [
      "default/Deployment/model waits for this machine (no other available machine meets its requirements)",
      "default/StatefulSet/files waits for this machine (its data is on this machine)",
      "default/StatefulSet/db moves after the fence (it has a volume claim, a host path or other storage)",
      "default/Deployment/web (2 pods) moves early",
    ].join(" forecast "),
  );
  expect(await rig.entries()).toEqual([]);
});

test.each([
  [{ withoutBmc: true }, { web: "moves-early", db: "waits" }],
  [
    { withoutBmc: true, trust: "observe" },
    { web: "moves-after-timeout", db: "waits", model: "waits" },
  ],
  [{ evictAfter: undefined }, { web: "moves-after-fence", db: "moves-after-fence" }],
])("the forecast of a machine with %j", async (facts, expected) => {
  expect(await (await start(facts)).fates()).toMatchObject(expected);
});

test("at trust observe, the forecast says that the fence would not start", async () => {
  const { forecast } = await start({ trust: "observe" });
  expect((await forecast()).notes).toEqual([expect.stringMatching(/^the fence may not start by itself: .*observe/)]);
});

test("a large fleet does not list all pods", async () => {
  const { forecast, rig } = await start({}, 100);
  const list = vi.spyOn(rig.ports.scheduling, "list");
  expect((await forecast()).workloads.at(-1).text).toBe("moves early, if another machine can run it");
  expect(list).not.toHaveBeenCalled();
});

test("why answers although the API hangs", async () => {
  const { forecast, rig } = await start();
  vi.spyOn(rig.ports.cluster, "podsWithOwners").mockReturnValue(new Promise(() => undefined));
  expect(await forecast()).toEqual({ workloads: [], notes: ["its pods could not be read"] });
});
