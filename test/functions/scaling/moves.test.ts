import { expect, test } from "vitest";
import { planWakes } from "#functions/scaling/planner/up.ts";
import { claim, gpu, label, selects, shapeOf, sleeperOf } from "../shapes.ts";

const rare = label("model", "In", "rare");
const pod = (name, requests, shape = {}, more = {}) => ({
  ...{ name: `default/${name}`, workload: `default/Deployment/${name}`, labels: { app: name } },
  shape: shapeOf(requests, shape),
  ...more,
});
const gpus = (name, count, shape, more) => pod(name, { [gpu]: count }, shape, more);
const term = (app) => [{ topologyKey: "kubernetes.io/hostname", labels: [{ key: "app", operator: "In", values: [app] }] }];

/** A machine has four GPUs, whose model is its name without digits. It sleeps if it has no list of pods. */
function plan(pending, machines, { devices = [], limit } = {}) {
  const nodes = new Map();
  const members = Object.entries(machines).map(([name, pods]) => {
    const { template } = sleeperOf(name, { [gpu]: 4 }, { labels: { model: name.replace(/\d+/, "") }, devices });
    const amounts = { ...template.room.amounts };
    for (const { shape } of pods ?? []) for (const [key, amount] of Object.entries(shape.requests)) amounts[key] -= amount;
    if (pods) nodes.set(name, { template, pods, free: { amounts, devices: [] }, ready: true, cordoned: false });
    return {
      ...{ name, node: nodes.get(name), state: pods ? "serving" : "asleep", entry: {}, learned: { template }, bootMs: 1 },
      machine: { name, node: name, pool: "all", bmc: {}, watts: 500 },
      power: { state: pods ? "on" : "off" },
      scale: { by: "lightsout", consolidate: true },
    };
  });
  const load = { pending, nodes };
  const fleet = {
    ...{ now: 1e6, load, displaced: [], pools: new Map(), wakes: {}, open: new Set() },
    members: new Map(members.map((member) => [member.name, member])),
    demands: new Map(pending.map(({ workload }) => [workload, { cause: workload, since: 0 }])),
  };
  const { moves, wakes } = planWakes(fleet, load, { policy: { watts: { limit } }, scheduling: { selects } });
  const evictions = moves.flatMap(({ evicts, isReady }) => evicts.map(({ name }) => `${name.slice(8)} ${isReady ? "now" : "later"}`));
  return [...evictions, ...wakes.map(({ machine }) => `wake ${machine}`)];
}

test("the move with the fewest evictions is chosen, and pods that hold nothing needed stay", () => {
  const rare1 = ["a", "b", "c", "d"].map((name) => gpus(name, 1));
  const rare2 = [pod("dns", { cpu: 1 }), gpus("e", 1), gpus("f", 1), gpus("large", 2)];
  expect(plan([gpus("train", 2, rare)], { rare1, rare2, common: undefined })).toEqual(["large later", "wake common"]);
  expect(plan([gpus("train", 2, rare)], { rare1, rare2, common1: undefined, common2: [] })).toEqual(["large now"]);
  expect(plan([gpus("train", 2, rare)], { rare1, rare2, rare3: undefined, common: [] })).toEqual(["wake rare3"]);
});

test.each([
  ["has a higher priority", {}, { priority: 1 }],
  ["is a Job", {}, { unmovable: "it is a job" }],
  ["tolerates the cordon", { tolerations: [{ key: "", effect: "NoSchedule" }] }, {}],
  ["needs the rare GPU too", rare, {}],
  ["may not run beside the pods of the other machine", { apart: term("db") }, {}],
  ["must stay beside another pod", { near: term("b") }, {}],
  ["is needed by the pending pod's affinity", {}, {}, { near: term("a") }],
])("a pod that %s stays, and its neighbour moves", (_, shape, more, ofPending = {}) => {
  const machines = { rare: [gpus("a", 2, shape, more), gpus("b", 2)], common: [pod("db", { cpu: 1 })] };
  expect(plan([gpus("train", 2, { ...rare, ...ofPending })], machines)).toEqual(["b now"]);
});

test("a pod is in the way through an anti-affinity, or through its DRA device", () => {
  const pending = gpus("train", 1, { ...rare, apart: term("b") });
  expect(plan([pending], { rare: [gpus("a", 1), gpus("b", 1)], common: [] })).toEqual(["b now"]);
  const claiming = (name, device, more) => pod(name, {}, { devices: [[claim(device, 1)]], ...more });
  const machines = { rare: [claiming("a", "nic"), claiming("b", "card")], common: undefined };
  expect(plan([claiming("train", "card", rare)], machines, { devices: ["nic", "card"] })).toEqual(["b later", "wake common"]);
});

test("room on another machine is promised once, and the pod with the highest priority gets it", () => {
  const machines = { rare: [gpus("a", 4)], other: [gpus("b", 4)], common: [] };
  const urgent = gpus("urgent", 1, label("model", "In", "other"), { priority: 5 });
  expect(plan([gpus("train", 1, rare), urgent], machines)).toEqual(["b now"]);
  expect(plan([gpus("train", 1, rare), gpus("any", 1)], machines)).toEqual([]);
});

test("nothing moves beyond a power cap, or for a gang", () => {
  const machines = { rare: [gpus("a", 4)], common: undefined };
  expect(plan([gpus("train", 1, rare)], machines, { limit: 900 })).toEqual([]);
  expect(plan([gpus("train", 1, rare)], machines, { limit: 1000 })).toEqual(["a later", "wake common"]);
  expect(plan([gpus("train", 1, rare, { gang: true, unmodelled: ["the size of its gang"] })], machines)).toEqual([]);
});

test("a long queue of pods that no move helps does not hide a pod that a move helps", () => {
  const full = Array.from({ length: 300 }, (_, at) => [`big${at}`, [gpus(`job${at}`, 4, {}, { unmovable: "it is a job" })]]);
  const queue = Array.from({ length: 2000 }, (_, at) => pod(`queued${at}`, { [gpu]: 1, memory: at % 200 }, label("model", "In", "big")));
  expect(plan([...queue, gpus("train", 1, rare)], { ...Object.fromEntries(full), rare: [gpus("a", 4)], common: [] })).toEqual(["a now"]);
});
