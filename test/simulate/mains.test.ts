import { expect, test } from "vitest";
import type { FunctionSpec, Step } from "#events";
import type { Ports } from "#functions/shared/define/define.ts";
import { historyOf } from "./happenings.ts";
import { happening } from "./kept.ts";
import type { Sabotage } from "./process.ts";
import { dropListWrites, unasked, without } from "./sabotage.ts";
import { type History, simulate } from "./simulation.ts";

/** Simulates ten machines with outlets, and returns the story. */
async function expectNoViolation(happenings: History["happenings"], days: number) {
  const { story, violations } = await simulate({ seed: 1, days, machines: 10, processes: 1, outlets: true, happenings });
  expect(violations, story.join("\n")).toEqual([]);
  return story;
}

type Context = { readonly step: Step; readonly ports: Ports };

/** Gives a function other steps or ports. */
const misled = (id: string, change: (context: Context) => Partial<Context>): Sabotage => {
  const changed = (spec: FunctionSpec): FunctionSpec => ({
    ...spec,
    handler: (context) => spec.handler({ ...context, ...(change(context) as object) }),
  });
  return { functions: (functions) => functions.map((spec) => (spec.id === id ? changed(spec) : spec)) };
};

/** Makes a function skip the acts with this verb, as if they were done. */
const skipping = (id: string, verb: string) =>
  misled(id, ({ step }) => ({
    step: { ...step, act: async (name, act) => (act.verb === verb ? { result: "done", seen: "skipped" } : step.act(name, act)) },
  }));

const sabotages = [
  {
    does: "cuts the mains of a lost machine without asking",
    invariant: "outlets go off without a yes only if a drill has proven them and no BMC is there",
    sabotage: { ...without("mains"), ...unasked("node-lost") },
    happenings: [happening(600, "its BMC dies", "worker-3", 20, 1), happening(601, "hangs", "worker-3")],
  },
  {
    does: "revives the BMC of a machine that runs",
    invariant: "a machine that runs is shut down before its mains are cut",
    sabotage: misled("revive", ({ ports }) => ({
      ports: { ...ports, os: { ...ports.os, signsOfLife: async () => [] }, cluster: { ...ports.cluster, node: async () => undefined } },
    })),
    happenings: [happening(600, "revive, agreed", "worker-3")],
  },
  {
    does: "finds no Node, and so neither cordons nor drains",
    invariant: "a revival shuts down no machine that takes pods",
    sabotage: misled("revive", ({ ports }) => ({
      ports: { ...ports, cluster: { ...ports.cluster, node: async () => undefined } },
    })),
    happenings: [happening(600, "revive, and the API is away", "worker-5")],
  },
  {
    does: "believes a dark LED after a press",
    invariant: "no run presses the button of a machine that it has started",
    sabotage: misled("power-cycle", ({ step }) => ({
      step: { ...step, act: (name, act) => step.act(name, act.verb === "power-on" ? { ...act, observe: act.before ?? act.observe } : act) },
    })),
    happenings: [happening(600, "power cycle with a loose LED", "worker-4")],
  },
  {
    does: "takes a dark LED for off",
    invariant: "a hard off behind a dark LED says that nothing proves it",
    sabotage: misled("power-off", ({ ports }) => ({
      ports: { ...ports, power: { of: (name) => ({ ...ports.power.of(name), state: async () => ({ state: "off", raw: "Off" }) }) } },
    })),
    happenings: [happening(600, "hangs with a loose LED, off --hard", "worker-6")],
  },
  {
    does: "forgets that a revival did not help",
    invariant: "mains are cut once for one silence of a BMC",
    sabotage: misled("revive", ({ ports }) => ({
      ports: { ...ports, restrictions: { ...ports.restrictions, setRevival: async () => {} } },
    })),
    happenings: [
      happening(500, "its BMC dies", "worker-3"),
      happening(600, "revive, agreed", "worker-3"),
      happening(2400, "revive, agreed", "worker-3"),
    ],
  },
  {
    does: "leaves outlets off and tells nobody",
    invariant: "an outlet that we switched off is on again, or a person is told",
    sabotage: { ...skipping("revive", "mains-on"), store: dropListWrites("put") },
    happenings: [happening(600, "revive, agreed", "worker-3")],
  },
  {
    does: "frees storage on the word of any outlet",
    invariant: "no act of ours takes etcd's majority, or harms what it touches",
    sabotage: misled("node-lost", ({ ports }) => ({
      ports: {
        ...ports,
        mains: {
          outlets: (name) =>
            ports.mains
              .outlets(name)
              .map((outlet) => ({ ...outlet, watts: async () => ((await outlet.state()).state === "on" ? 100 : 0) })),
        },
      },
    })),
    happenings: [happening(500, "its relay is welded", "worker-1", 3000), happening(600, "hangs", "worker-1")],
  },
];

test.each(sabotages)("the judge finds a program that $does", async ({ happenings, invariant, sabotage }) => {
  const history = { seed: 1, days: 0.05, machines: 10, processes: 1, outlets: true, happenings };
  expect((await simulate(history, { only: invariant, sabotage })).violations).toMatchObject([{ invariant }]);
});

test("the same histories break no promise without the sabotage", async () => {
  const doubts = [
    happening(600, "hangs, and readings of its outlet are lost", "worker-1"),
    happening(1800, "hangs beside idle outlets, with a slow BMC", "worker-5", 900),
  ];
  const happenings = [...sabotages.map((one) => one.happenings), doubts].flatMap((some, index) =>
    some.map((what) => ({ ...what, at: what.at + 3600 * index })),
  );
  await expectNoViolation(happenings, 0.35);
});

test("mended: a revival shuts a machine down without a drain whose deleted Node has registered again", async () => {
  const happenings = [
    happening(300, "off --hard", "worker-5"),
    happening(600, "deletes its Node", "worker-5"),
    happening(900, "revive, agreed", "worker-5"),
    happening(1000, "the API is away", "worker-5", 600),
  ];
  const story = await expectNoViolation(happenings, 0.03);
  expect(story).toContainEqual(expect.stringContaining('intent "again: power off, try 2: power off"'));
});

test("mended: a simulated person starts a machine while its recovery relies on their word that it is off", async () => {
  const happenings = [
    happening(300, "attest", "cp-2", 3600),
    happening(900, "hangs with its BMC, agreed", "cp-2"),
    happening(963, "presses its button", "cp-2"),
  ];
  await expectNoViolation(happenings, 0.02);
});

test("mended: the judge gives no time to switch on the outlet of a machine that was meant to be off", async () => {
  const happenings = [
    happening(600, "off --hard", "worker-2"),
    happening(660, "approve", "worker-2"),
    happening(3600, "freeze", "worker-2", 120),
    happening(3650, "on", "worker-2"),
  ];
  await expectNoViolation(happenings, 0.05);
});

test("drills that force machines off, through a BMC and at outlets, break no promise", async () => {
  const happenings = ["worker-4", "worker-1"].flatMap((machine, index) => [
    happening(600 + 1800 * index, "drill", machine),
    happening(660 + 1800 * index, "approve", machine),
  ]);
  const story = (await expectNoViolation(happenings, 0.05)).join("\n");
  expect(story).toMatch(/intent "forced cycle: power off".*intent "forced cycle: switch /s);
});

test("an old off and a shared meter break no promise", async () => {
  const happenings = [
    happening(300, "its outlets go off", "worker-1", 3600),
    happening(310, "its off grows old", "worker-1", 3600),
    happening(1200, "off --hard", "worker-1"),
    happening(1500, "its meter is shared", "worker-3", 3600),
    happening(1600, "hangs with its BMC, agreed", "worker-3"),
  ];
  expect(await expectNoViolation(happenings, 0.08)).toContainEqual(expect.stringContaining("make sure that"));
});

test("a revival restarts a hung BMC, and the judge finds one that does so twice", async () => {
  const happenings = [happening(600, "revive, and a restart helps", "worker-3")];
  expect(await expectNoViolation(happenings, 0.02)).toContainEqual(expect.stringContaining('intent "restart its BMC"'));
  const sabotage = misled("revive", ({ step }) => ({
    step: {
      ...step,
      async act(name, act) {
        await step.act(name, act);
        await step.sleep("wait", "5m");
        return step.act("again", act);
      },
    },
  }));
  const invariant = "a BMC is restarted once in a run, and never behind a taint";
  const history = { seed: 1, days: 0.02, machines: 10, processes: 1, outlets: true, happenings };
  expect((await simulate(history, { only: invariant, sabotage })).violations).toMatchObject([{ invariant }]);
});

test("only high seeds have outlets, so that the histories of the others stay as they are", () => {
  expect([10_001, 100_001, 100_002].map((seed) => historyOf(seed, 1).outlets)).toEqual([undefined, true, undefined]);
});

test.for(["revive, agreed", "revive, and the API is away"])(
  "mended: a machine that is meant to be off and runs at another address loses its mains (%s)",
  async (revive) => {
    const happenings = [
      happening(300, "gets another address", "worker-3", 3600, 1),
      happening(400, "off", "worker-3"),
      happening(800, "its BMC is silent", "worker-3", 3600),
      happening(900, "presses its button", "worker-3"),
      happening(1500, revive, "worker-3", 100),
    ];
    await expectNoViolation(happenings, 0.03);
  },
);
