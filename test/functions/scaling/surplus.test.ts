import { expect, test } from "vitest";
import { chooseSurplus, isWellUsed } from "#functions/scaling/planner/surplus.ts";
import { createDice } from "#test/fuzz/mutate.ts";
import { claim, GiB, gpu, label, shapeOf, sleeperOf } from "../shapes.ts";
import { busyMember, choosingAmong } from "./busy-fleet.ts";

let count = 0;
const pod = (requests = { [gpu]: 1 }, shape = {}, more = {}) => ({
  name: `default/p${++count}`,
  workload: "web",
  shape: shapeOf(requests, shape),
  ...more,
});
const job = (gpus = 1) => pod({ [gpu]: gpus }, {}, { unmovable: "it is a job", isJob: true });
const machine = (name, gpus, pods, { labels, devices, ...more } = {}) =>
  busyMember(sleeperOf(name, { [gpu]: gpus }, { labels, devices }).template, pods, more);
const standings = (...given) => Object.fromEntries(chooseSurplus(choosingAmong(...given)));
const surplus = (...given) => Object.entries(standings(...given)).flatMap(([name, standing]) => (standing === "surplus" ? name : []));

test("machines whose pods may move come first, then those with Jobs, and then those with pinned services", () => {
  const pinned = machine("z-pinned", 4, [pod(undefined, {}, { unmovable: "it has local storage" })]);
  expect(surplus([machine("services", 4, [pod(), pod()]), machine("with-job", 4, [job()]), pinned])).toEqual(["services", "with-job"]);
});

test("free room counts once, and not on a machine that is empty, leaving or lost", () => {
  const three = ["a", "b", "c"].map((name) => machine(name, 2, [pod()]));
  expect(standings([...three, machine("empty", 8, [])])).toEqual({ a: "no-room", b: "no-room", c: "surplus" });
  for (const going of [{ state: "leaving" }, { isLost: true }])
    expect(surplus([...three, machine("going", 8, [pod(), pod()], going)])).toEqual([]);
});

test("the earlier surplus is preferred, and the pool's minimum is never surplus", () => {
  const members = [machine("a", 8, [pod(), pod()]), machine("b", 8, [pod()]), machine("c", 8, [pod()])];
  expect(standings(members, { minimum: 2, earlier: ["a"] })).toEqual({ a: "surplus", b: "minimum", c: "minimum" });
  expect(surplus([...members, machine("empty", 8, [])], { minimum: 3 })).toEqual([]);
});

const own = (topologyKey) => ({ topologyKey, labels: [{ key: "app", operator: "In", values: ["web"] }] });

test.for([
  ["no rule", {}, 1],
  ["a host port", { ports: [{ port: "80/TCP", ip: "" }] }, 0],
  ["one pod per Node", { onePerNode: true }, 0],
  ["anti-affinity", { apart: [own("zone")] }, 0],
  ["a topology spread", { spread: [{ ...own("zone"), maxSkew: 1, minDomains: 1, selectors: [], honorsTaints: false }] }, 0],
  ["a selector", label("zone", "In", "elsewhere"), 0],
  ["a claim of a free device", { devices: [[claim("a100", 1)]] }, 1],
  ["a claim of a device that is in use", { devices: [[claim("h100", 1)]] }, 0],
])("two replicas in two zones, with %s", ([, shape, expected]) => {
  const replica = () => pod({ cpu: 1 }, shape, { labels: { app: "web" } });
  const members = ["a", "b"].map((zone) => machine(zone, 0, [replica()], { labels: { zone }, devices: ["h100", "a100"] }));
  expect(surplus(members)).toHaveLength(expected);
});

test.for(["apart", "near"])("a pod that is %s its own kind is not in its own way", (tie) => {
  const single = pod(undefined, { [tie]: [own("zone")] }, { labels: { app: "web" } });
  const labels = { zone: "one" };
  expect(surplus([machine("a", 2, [single], { labels }), machine("b", 2, [job()], { labels })])).toEqual(["a"]);
});

test("drain moves no pod onto a machine that draws more and could sleep instead", () => {
  const drained = (name, gpus, pods, idleWatts) => machine(name, gpus, pods, { scale: { drain: true }, learned: { idleWatts } });
  const small = drained("small", 4, [pod()], 200);
  expect(standings([small, drained("large", 8, [job(4)], 500)])).toEqual({ small: "costlier" });
  expect(standings([small, drained("never-measured", 8, [job(4)])])).toEqual({ small: "costlier" });
  expect(standings([small, drained("mixed", 8, [job(4), pod()], 500)])).toEqual({ small: "costlier" });
  expect(surplus([small, drained("large", 8, [pod(), pod()], 500)])).toEqual(["large"]);
  expect(surplus([small, drained("frugal", 8, [job(4)], 205)])).toEqual(["small"]);
  expect(surplus([small, drained("needed", 8, [pod({ [gpu]: 6 })], 500)])).toEqual(["small"]);
});

test.for([
  [{ [gpu]: 4 }, { [gpu]: 2, cpu: 30 }, false],
  [{ "amd.com/gpu": 4 }, { "amd.com/gpu": 3 }, true],
  [{}, { cpu: 16, memory: 64 * GiB }, false],
  [{}, { cpu: 17 }, true],
  [{}, { memory: 65 * GiB }, true],
])("a machine with %j, of which pods request %j, is well used: %s", ([has, requests, expected]) => {
  expect(isWellUsed(busyMember(sleeperOf("a", has).template, [pod(requests)]).node)).toBe(expected);
});

test("DRA devices count as GPUs", () => {
  const { template } = sleeperOf("a");
  const devices = ["0", "1"].map((name) => ({ driver: "gpu.nvidia.com", name }));
  const claiming = () => pod({}, { devices: [[claim("", 1)]] });
  const withPods = (...pods) => isWellUsed(busyMember({ ...template, room: { devices } }, pods).node);
  expect([withPods(claiming()), withPods(claiming(), claiming())]).toEqual([false, true]);
});

test("on random sites, the choice settles, and the other machines have enough GPUs", () => {
  for (let seed = 1; seed <= 100; seed += 1) {
    const dice = createDice(seed);
    const members = Array.from({ length: 12 }, (_, at) => {
      const gpus = 2 << dice(3);
      const pods = Array.from({ length: 1 + dice(gpus / 2) }, () => (dice(4) === 0 ? job() : pod({ [gpu]: 1 + dice(2) })));
      return machine(`m${at}`, gpus, pods);
    });
    const chosen = surplus(members, { earlier: surplus(members, { earlier: surplus(members) }) });
    expect(surplus(members, { earlier: chosen }), `seed ${seed}`).toEqual(chosen);
    const left = members.map(({ name, node }) => node.free.amounts[gpu] - (chosen.includes(name) ? node.template.allocatable[gpu] : 0));
    expect(
      left.reduce((a, b) => a + b),
      `seed ${seed}`,
    ).toBeGreaterThanOrEqual(0);
  }
});
