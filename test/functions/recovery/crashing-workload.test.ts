import { expect, test } from "vitest";
import evictEarly from "#functions/recovery/evict-early.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import recover from "#functions/recovery/recover.ts";
import recoverEach from "#functions/recovery/recover-each.ts";
import { stopAdvice } from "#functions/recovery/rules/suspects.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { type Rig, startRig } from "../rig.ts";
import { inNoTime, operatorOf } from "../scaling/operator.ts";

const functions = [nodeLost, recover, recoverEach, evictEarly];
const watch = ["recovery", "late-leases", "storms", "silences", "attention"];

async function start(length: number, facts = {}, options = {}) {
  const machines = Array.from({ length }, (_, at) => ({ name: `w-${at + 1}`, gpus: 1, bootTime: "10m", ...facts }));
  const rig = await startRig({ machines, functions, watch, ...options });
  rig.world.api.evictsUnreachable = true;
  for (const { host } of rig.world.machines()) host.bootMs = 300_000;
  await rig.pass(6);
  return rig;
}

async function firstPage(rig: Rig) {
  const find = async () => (await rig.entries()).find(({ kind }) => kind === "storm" || kind === "question");
  await rig.until("an operator is paged", find);
  return await find();
}

/** The workload hangs two machines, each some time after its pod has arrived. */
async function crashTwo({ clock, until, world }: Rig, afterMs: number) {
  world.workloads.set("model", { replicas: 1, gpus: 1 });
  for (const name of ["w-1", "w-2"]) {
    await until(`the pod runs on ${name}`, () => world.workloads.running("model").includes(name));
    await clock.sleep(afterMs);
    world.machine(name).hang();
  }
}

test("a pod that hangs its machine is not moved early a second time, and the question says how to stop it", async () => {
  const rig = await start(20, { evictAfter: "30s" });
  await crashTwo(rig, 40_000);
  const page = await firstPage(rig);
  expect(JSON.stringify(page)).toMatch(/failures were 1m \d+s apart.*kubectl -n default scale deployment\/model --replicas=0/);
  expect(rig.world.workloads.running("model")).toEqual(["w-2"]);
});

test.each([1000, 180_000])("the first page of a mass failure names a pod that hangs machines after %i ms", async (afterMs) => {
  const rig = await start(5, { evictAfter: "30s" }, { patience: "5m" });
  await crashTwo(rig, afterMs);
  expect(await firstPage(rig)).toMatchObject({
    what: expect.stringMatching(/^default\/Deployment\/model may be crashing its machines: w-1, w-2 failed under it within \d/),
    hands: expect.stringContaining("kubectl -n default scale deployment/model --replicas=0"),
  });
});

test("a pod that a fence has freed hangs a second machine while the first boots: the page and the plan name it", async () => {
  const rig = await start(7);
  const [first, second] = rig.world.machines();
  const pod = { name: "vllm-0", owner: "StatefulSet/vllm", risk: "gpu" } as const;
  first.pods = [pod];
  first.hang();
  await rig.until("the first machine is powered on", () => first.did.on === 1);
  second.pods = [pod];
  await rig.clock.sleep(30_000);
  second.hang();
  const { commands, what } = await firstPage(rig);
  expect(what).toContain("StatefulSet/vllm");
  expect(commands.join()).not.toMatch(/(recover|hold) w-1/);
  const warning = /Warning: default\/StatefulSet\/vllm .* within \d.* scale statefulset\/vllm --replicas=0/s;
  const { run } = await inNoTime(rig, createRig({ real: operatorOf(rig), hooks: { clock: rig.clock } }));
  for (const target of ["w-2", "--all"]) expect((await inNoTime(rig, run("recover", target, "--plan"))).out).toMatch(warning);
  await rig.pass(7);
  expect([first.did.uncordon, second.did.on]).toEqual([1, 0]);
  expect(await firstPage(rig)).toMatchObject({ machines: ["w-2"], why: expect.stringContaining("vllm") });
});

test.each([
  ["fail together", 0, {}],
  ["fail a minute apart under old replicas", 1, { since: "2001-01-01T00:00:00Z" }],
])("no workload is blamed if machines %s", async (_, minutes, age) => {
  const rig = await start(5, {}, { patience: "5m" });
  for (const box of rig.world.machines().slice(0, 2)) {
    box.pods = [{ name: `web-${box.name}`, owner: "ReplicaSet/web", ...age }];
    box.isolate();
    await rig.pass(minutes);
  }
  await rig.pass(2);
  expect((await firstPage(rig)).what).toContain("suggests a network problem");
});

test.each([
  ["ml/ReplicaSet/model-7d9c6b8f45", /: kubectl -n ml scale deployment\/model --replicas=0$/],
  ["ml/Job/train-29000000", /: kubectl -n ml patch job\/train-29000000 -p '.*suspend/],
  ["ml/RayCluster/ray", /another machine$/],
])("the advice for %s", (workload, advice) => {
  expect(stopAdvice(workload)).toMatch(advice);
});
