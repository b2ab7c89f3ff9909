import { describe, expect, test } from "vitest";
import { namesItsCause } from "./causes.ts";
import { happening } from "./kept.ts";
import { adviceWorks } from "./operator.ts";
import { mendedInSickness, withSick } from "./sick-kept.ts";
import { simulate } from "./simulation.ts";

const sick = (what, nth = 0) => happening(600, what, "worker-1", 3600, nth);

/** Several sabotages share a history, which is played only once without them. */
const results = new Map();

/** The story until the simulation repairs what is left. */
async function storyOf(history) {
  if (!results.has(history)) results.set(history, await simulate(history));
  const { story, violations } = results.get(history);
  expect(violations, story.join("\n")).toEqual([]);
  return story.join("\n").split("everything that was broken is repaired")[0];
}

describe("whoever follows the advice after an upgrade", () => {
  const upgrade = (what, nth) => withSick([sick(what, nth), happening(660, "upgrade", "worker-1")], { days: 0.07 });

  test.for(["will hang at shutdown", "will hang in kexec"])("gets a machine back that %s, with one cut", async (what) => {
    const story = await storyOf(upgrade(what));
    expect(story.match(/intent "[^"]*power on"/g)).toHaveLength(1);
    expect(story).toMatch(/worker-1 upgrade \w+: finished ok/);
    expect(story).not.toMatch(/lightsout rebuild|talosctl .*reboot/);
  });

  test("is told both addresses of a machine that has got another, and restarts nothing", async () => {
    const story = await storyOf(upgrade("gets another address", 1));
    expect(story).toMatch(/worker-1 upgrade \w+: finished ok/);
    expect(story).toMatch(/mends worker-1: Set address: 10\.0\.21\.2 .* reserve 10\.0\.20\.4/);
    expect(story).not.toMatch(/lightsout rebuild|intent "power on"/);
  });
});

test.each(mendedInSickness)("mended: $defect", async (kept) => {
  await storyOf(kept);
});

/** Changes every entry of the attention list as it is stored. */
const listing = (change) => ({
  store: (store) => ({
    ...store,
    kv: {
      ...store.kv,
      put: (bucket, key, value, ...rest) => store.kv.put(bucket, key, bucket === "attention" ? { ...value, ...change } : value, ...rest),
    },
  }),
});
const offering = (command) => listing({ commands: [command], hands: undefined });
const allowing = (repair) => ({
  config: (config) => ({ ...config, machines: config.machines.map((machine) => ({ ...machine, repair })) }),
});
const forgetful = {
  functions: (functions) =>
    functions.map((spec) => {
      const forget = ({ ports }) => ({ ...ports, repairs: { ...ports.repairs, note: async () => undefined } });
      return spec.id === "repair" ? { ...spec, handler: (context) => spec.handler({ ...context, ports: forget(context) }) } : spec;
    }),
};
const tooFar = "no repair goes further than its pool allows, unless somebody agrees";
const deadKubelet = withSick([sick("its kubelet dies", 3)], { days: 0.04 });
const fullDisk = withSick([sick("its disk is full")], { days: 0.04 });

test.for([
  ["says that a machine is down, but not why", namesItsCause, listing({ what: "worker-1 is down", why: "" }), deadKubelet],
  ["offers a command that does not exist", adviceWorks, offering("lightsout mend worker-1"), fullDisk],
  ["offers an order that is refused", adviceWorks, offering("lightsout gpus repair worker-1"), fullDisk],
  ["offers a wipe first", adviceWorks, offering("lightsout rebuild worker-1"), fullDisk],
  ["offers what never helps", adviceWorks, offering("lightsout power on worker-1"), { ...fullDisk, days: 0.15 }],
  ["restarts a kubelet in a pool that only reports", tooFar, allowing("restart"), deadKubelet],
  [
    "reboots in a pool that allows only restarts",
    tooFar,
    allowing("reboot"),
    withSick([sick("flaps")], { days: 0.04, general: "restart", operator: false }),
  ],
  [
    "forgets what it has tried",
    "each level of a repair is tried once for one cause",
    forgetful,
    withSick([sick("its kubelet dies", 3)], { general: "restart", operator: false }),
  ],
])("the judge finds a program that %s", async ([, invariant, sabotage, history]) => {
  expect((await simulate(history, { only: invariant, sabotage })).violations).toMatchObject([{ invariant }]);
  await storyOf(history);
});
