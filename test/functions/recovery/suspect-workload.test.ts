import { expect, test } from "vitest";
import { repeatGuard } from "#functions/guards/suspect-workload.ts";
import type { FakePod } from "#functions/testing/faults.ts";
import { type Rig, rack, shows, startRig, untouched } from "../rig.ts";

/** gpu-02 is lost with these pods on it and recovered, and an hour later gpu-07 is lost with those. Returns the run about gpu-07. */
async function twoLosses(
  first: readonly FakePod[],
  second: readonly FakePod[],
  before?: (rig: Rig) => Promise<void>,
  since?: (now: number) => string,
) {
  const rig = await startRig({ machines: rack, watch: true });
  await rig.clock.sleep(120_000);
  await before?.(rig);
  const [one, other] = [rig.world.machine("gpu-02"), rig.world.machine("gpu-07")];
  one.pods = [...first, { name: "cilium", daemonSet: true, owner: "DaemonSet/cilium", risk: "privileged" }];
  one.hang();
  await rig.until("it is recovered", () => one.did.uncordon === 1);
  one.pods = [];
  other.pods = [...second, { name: "cilium", daemonSet: true, owner: "DaemonSet/cilium", risk: "privileged" }];
  await rig.clock.sleep(3_600_000);
  if (since) other.pods = other.pods.map((pod) => ({ ...pod, since: since(rig.clock.now()) }));
  other.hang();
  await rig.until("it is missed", async () => (await rig.runsOf("gpu-07")).length > 0);
  const [run] = await rig.runsOf("gpu-07");
  return { rig, run: run?.run ?? "" };
}

const db: FakePod = { name: "db-0", owner: "StatefulSet/db" };
const longAgo = "2001-01-01T00:00:00Z";

test.each<[string, FakePod[], FakePod[], string]>([
  [
    "GPU work",
    [{ name: "ckpt-1", owner: "Job/checkpoint", risk: "gpu" }],
    [
      { name: "ckpt-2", owner: "Job/checkpoint", risk: "gpu" },
      { name: "ckpt-3", owner: "Job/checkpoint", risk: "gpu" },
    ],
    "default/Job/checkpoint also ran on gpu-02, which was lost less than a day ago",
  ],
  [
    "a privileged pod",
    [{ ...db, risk: "privileged" }],
    [{ ...db, risk: "privileged", since: longAgo }],
    "StatefulSet/db also ran on gpu-02",
  ],
])("two machines that had %s are lost within a day: a person is asked about that workload", async (_, first, second, question) => {
  const { rig, run } = await twoLosses(first, second);
  await shows(rig, run, question);
  expect(rig.world.machine("gpu-07").did).toEqual(untouched);
});

test.each([
  ["of unknown age", db],
  ["that is known to be old", { ...db, since: longAgo }],
])("a plain pod %s that moved, and whose new machine is lost an hour later, is no reason to ask", async (_, moved) => {
  const { rig, run } = await twoLosses([db], [moved]);
  expect(await rig.ended(run)).toBe("ok");
});

test.each([
  [3, "asking"],
  [30, "finished"],
])("a plain pod arrives hours after the first loss, and its machine is lost %i minutes later: the run is %s", async (minutes, status) => {
  const { rig, run } = await twoLosses([db], [db], undefined, (now) => new Date(now - minutes * 60_000).toISOString());
  await rig.clock.sleep(300_000);
  expect((await rig.summary(run))?.status).toBe(status);
});

test("a person is asked also if the fleet picture has not heard of the first loss", async () => {
  const pods: FakePod[] = [{ name: "ckpt", owner: "Job/checkpoint", risk: "gpu" }];
  const { rig, run } = await twoLosses(pods, pods, async ({ runtime: { picture } }) => {
    const { records } = picture;
    picture.records = async (bucket) => (bucket === "incidents" ? new Map() : records(bucket));
  });
  await shows(rig, run, "Job/checkpoint also ran on gpu-02");
});

test("two machines that each had a replica of a widespread workload are lost within a day: nobody is asked", async () => {
  const web = (name: string) => ({ name, owner: "ReplicaSet/web-7c9" });
  const { rig, run } = await twoLosses([web("web-a")], [web("web-b"), web("web-c")]);
  expect(await rig.ended(run)).toBe("ok");
  expect(rig.world.machine("gpu-07").did.on).toBe(1);
});

test("two machines of a large GPU job are both recovered", async () => {
  const pods: FakePod[] = [{ name: "train", owner: "Job/train", risk: "gpu" }];
  const { rig, run } = await twoLosses(pods, pods, async ({ world }) => {
    for (const box of world.machines()) box.pods = [...pods];
  });
  expect(await rig.ended(run)).toBe("ok");
});

test.each([
  [2, 8, "ask"],
  [2, 9, "allow"],
  [3, 12, "ask"],
  [2, undefined, "ask"],
])("%i of a GPU job's %s machines are lost: %s", async (count, size, says) => {
  const guard = repeatGuard({
    incidents: async () => rack.slice(0, count).map((machine) => ({ machine, openedAt: 0, suspects: ["default/Job/train"] })),
    replicas: async () => new Map(),
    sizes: async () => new Map(size ? [["default/Job/train", size]] : []),
    now: () => 0,
  });
  const intent = { function: { recovery: true, on: { type: "node-lost" } }, first: true, machine: "gpu-01" };
  expect((await guard.check(intent as never)).says).toBe(says);
});

test("a list of a thousand machines reads each old incident once, not once for each machine", async () => {
  let reads = 0;
  const names = Array.from({ length: 1000 }, (_, index) => `gpu-${index}`);
  const all = names.map((machine) => new Proxy({ machine, openedAt: 0 }, { get: (one, key) => ++reads && Reflect.get(one, key) }));
  const guard = repeatGuard({
    incidents: async () => all as never,
    replicas: async () => new Map(),
    sizes: async () => new Map(),
    now: () => 2 * 86_400_000,
  });
  const intent = { function: { recovery: true, on: { type: "node-lost" } }, first: true };
  for (const machine of names) expect((await guard.check({ ...intent, machine } as never)).says).toBe("allow");
  expect(reads).toBeLessThan(5000);
});
