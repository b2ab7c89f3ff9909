import fc from "fast-check";
import { expect, test } from "vitest";
import type { Pod, Shape } from "#adapters/scheduling/port.ts";
import { whyNot } from "#functions/scaling/rules/fit.ts";
import { type Placing, place, type Sleeper, whyNotOthers } from "#functions/scaling/rules/placement.ts";
import { claim, GiB, gpu, label, podsOf, selects, shapeOf, sleeperOf } from "../shapes.ts";

const hostOf = ({ machine, template }: Sleeper) => ({ machine, template, free: template.room });
const placing = (pods: Pod[], sleepers: Sleeper[], more: Partial<Placing> = {}) => ({
  pods,
  sleepers,
  serving: [],
  coming: [],
  selects,
  ...more,
});
const woken = (...given: Parameters<typeof placing>) => place(placing(...given)).wakes.map(({ machine }) => machine);
const { template } = sleeperOf("m", { [gpu]: 2 }, { labels: { n: "5" }, devices: ["a1", "b1", "b2"] });

test.each<[Partial<Shape>, Partial<Shape>, string]>([
  [{ requests: { [gpu]: 2 } }, { requests: { [gpu]: 4 } }, "it has 2 nvidia.com/gpu, and the pod needs 4"],
  [label("metadata.name", "In", "m"), label("n", "In", "4"), "it has n=5, and the pod needs n In (4)"],
  [label("x", "NotIn", "5"), label("n", "NotIn", "5"), "NotIn"],
  [label("n", "Exists"), label("constructor", "Exists"), "no label"],
  [label("x", "DoesNotExist"), label("n", "DoesNotExist"), "DoesNotExist"],
  [label("n", "Gt", "4"), label("n", "Gt", "5"), "Gt"],
  [label("n", "Lt", "10"), label("n", "Lt", "5"), "Lt"],
  [{}, { selectors: [[[]]] }, "selects no Node"],
  [{ devices: [[claim("a", 2), claim("b", "all")]] }, { devices: [[claim("c", "all")]] }, "0 matching gpu"],
  [{ devices: [[claim("", 2)], [claim("a", 1)]] }, { devices: [[claim("", 2)], [claim("b", 2)]] }, "together"],
])("%j fits, and %j does not", (good, bad, why) => {
  expect(whyNot(shapeOf({}, good), template, template.room, selects)).toBeUndefined();
  expect(whyNot(shapeOf({}, bad), template, template.room, selects)).toContain(why);
});

test("a taint needs a toleration, and a claim for all devices needs them all free", () => {
  const tainted = { ...template, taints: [{ key: "k", value: "v", effect: "NoSchedule" }] };
  const room = { ...template.room, devices: template.room.devices.slice(0, 2) };
  expect(whyNot(shapeOf({}, { tolerations: [{ key: "k", value: "w", effect: "" }] }), tainted, room, selects)).toContain("k=v:NoSchedule");
  expect(whyNot(shapeOf({}, { tolerations: [{ key: "", effect: "" }] }), tainted, room, selects)).toBeUndefined();
  expect(whyNot(shapeOf({}, { devices: [[claim("b", "all")]] }), template, room, selects)).toContain("all, at least 2");
});

test("four pods wake one machine with four GPUs", () => {
  const sleepers = [1, 1, 1, 1, 4, 8].map((gpus, at) => sleeperOf(`m${at}`, { [gpu]: gpus, cpu: 8 * gpus }, { watts: 300 * gpus }));
  expect(woken(podsOf("w", 4, shapeOf({ cpu: 1, [gpu]: 1 })), sleepers)).toEqual(["m4"]);
});

test("waste decides, then watts, boot time and wear, and each other machine has its reason", () => {
  const pod = { name: "p", workload: "w", shape: shapeOf({ cpu: 4, memory: 64 * GiB }) };
  const sleepers = [
    sleeperOf("idle", { [gpu]: 1, cpu: 4 }, { watts: 1 }),
    sleeperOf("wastes", { cpu: 64 }, { watts: 1 }),
    sleeperOf("does not fit", { cpu: 2 }),
    sleeperOf("limit", {}, { watts: 1 }),
    sleeperOf("draws", { memory: 127.99 * GiB }, { watts: 200, bootMs: 1 }),
    sleeperOf("unknown"),
    sleeperOf("slower", {}, { watts: 100, bootMs: 90_000 }),
    sleeperOf("more often", {}, { watts: 100, wakes: 2 }),
    sleeperOf("z", {}, { watts: 100, wakes: 1 }),
  ];
  const asked: string[] = [];
  const given = placing([pod], sleepers, { admit: (machine) => (asked.push(machine) === 1 ? "a limit is reached" : undefined) });
  const others = whyNotOthers(pod, given, place(given));
  expect(asked).toEqual(["limit", "z"]);
  expect(others).toHaveLength(8);
  for (const { machine, why } of others) expect(why).toContain(machine);
});

test("pods go on serving machines, then on coming ones, and keep apart if they must", () => {
  const pods = podsOf("w", 3, shapeOf({}, { onePerNode: true }));
  const hosts = { serving: [{ ...hostOf(sleeperOf("has one")), pods }, hostOf(sleeperOf("s"))], coming: [hostOf(sleeperOf("c"))] };
  expect([...place(placing(pods, [sleeperOf("a"), sleeperOf("b")], hosts)).on.values()]).toEqual(["s", "c", "a"]);
});

test("a small machine sleeps on if a large one must wake and has room for all", () => {
  expect(woken(podsOf("w", 3, shapeOf({ cpu: 4 })), [sleeperOf("small", { cpu: 4 }), sleeperOf("large")])).toEqual(["large"]);
});

test("a plan overfills nothing, wakes no empty machine, forgets no pod, and the next plan wakes nothing more", () => {
  const more = fc.constantFrom<Partial<Shape>>({}, { onePerNode: true }, label("z", "In", "0"), { devices: [[claim("a", 1)]] });
  const shapes = fc.array(fc.tuple(fc.nat(6), fc.nat(8), fc.nat(2), more), { maxLength: 6 });
  const machines = fc.array(fc.tuple(fc.nat(16), fc.nat(4), fc.nat(2), fc.nat(5)), { minLength: 3, maxLength: 14 });
  const holds = fc.property(shapes, machines, fc.nat(3), (wanted, sizes, awake) => {
    const pods = wanted.flatMap(([count, cpu, gpus, rest], at) => podsOf(`w${at}`, count, shapeOf({ cpu, [gpu]: gpus }, rest)));
    const all = sizes.map(([cpu, gpus, z, watts], at) =>
      sleeperOf(`m${at}`, { cpu, [gpu]: gpus }, { watts, labels: { z: `${z}` }, devices: ["a1", "a2"].slice(z) }),
    );
    const admit = (machine: string) => (machine === "m4" ? "no" : undefined);
    const { on, wakes } = place(placing(pods, all.slice(awake), { coming: all.slice(0, awake).map(hostOf), admit }));
    for (const { machine, template } of all) {
      const here = pods.filter(({ name }) => on.get(name) === machine).map(({ shape }) => shape);
      const sum = (name: string) => here.reduce((total, { requests }) => total + (requests[name] ?? 0), 0);
      const rest = { devices: here.flatMap((one) => one.devices), selectors: here.flatMap((one) => one.selectors) };
      expect(whyNot(shapeOf({ cpu: sum("cpu"), [gpu]: sum(gpu) }, rest), template, template.room, selects)).toBeUndefined();
      if (here.length > 0 || admit(machine)) continue;
      expect(wakes.map((one) => one.machine)).not.toContain(machine);
      expect(pods.filter(({ name, shape }) => !on.has(name) && !whyNot(shape, template, template.room, selects))).toEqual([]);
    }
    const coming = all.filter(({ machine }, at) => at < awake || wakes.some((one) => one.machine === machine));
    const asleep = all.filter((one) => !coming.includes(one));
    expect(woken(pods.toReversed(), asleep, { coming: coming.map(hostOf).reverse(), admit })).toEqual([]);
  });
  fc.assert(holds, { numRuns: 500 });
});
