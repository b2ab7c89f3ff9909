import { expect, test } from "vitest";
import { nodeLost } from "#events";
import { defineFunction } from "#functions/shared/define/define.ts";
import { forceOff, powerOn } from "#functions/shared/steps/power.ts";
import { after, lasting, withOperator } from "./exception-histories.ts";
import { happening } from "./kept.ts";
import { nothingFiresInRepair } from "./repairs-on-site.ts";
import { instead } from "./sabotage.ts";
import { simulate } from "./simulation.ts";

const machine = "worker-1";
const site = { machines: 5, timing: true };
const hang = happening(120, "hangs", machine);

const silentAfterCut = lasting(55, [hang, after(/outcome "power off" done/, happening(1, "its BMC is silent", machine, 2400))], site);
/** The machine starts when its supply is back, and stays in its firmware. */
const repairedAfter = (minutes: number) => {
  const happenings = [
    happening(60, "does not boot", machine, 7200),
    hang,
    happening(250, "loses power with its BMC", machine, minutes * 60),
  ];
  return lasting(minutes + 20, happenings, { ...site, slowBoots: true });
};

/** A recovery that keeps to its plan, however long it has waited. */
const stubborn = (beforeCut: string, beforeStart: string) => ({
  guards: () => [],
  functions: instead(
    defineFunction(
      { id: "node-lost", on: nodeLost, uses: ["power"], acts: ["force-off", "power-on"], aim: "on", recovery: true, timeout: "2h" },
      async ({ ports, step }) => {
        await step.sleep("wait", beforeCut);
        await step.act("power off", forceOff(machine, ports));
        await step.sleep("wait again", beforeStart);
        await step.act("power on", powerOn(machine, ports));
      },
    ),
  ),
});

test.for([
  ["a start after a long silence", silentAfterCut, stubborn("1s", "45m")],
  ["a cut after a long repair", repairedAfter(40), stubborn("45m", "10s")],
  ["a cut after a short repair", repairedAfter(15), stubborn("20m", "10s")],
] as const)("%s needs approval, and the judge finds a recovery that does not ask", async ([, history, sabotage]) => {
  const { story, violations } = await simulate(history, { settles: false });
  expect(violations, story.join("\n")).toEqual([]);
  expect(story.join("\n")).toMatch(/worker-1 node-lost \w+: asked/);
  expect((await simulate(history, { only: nothingFiresInRepair, sabotage, settles: false })).violations).toHaveLength(1);
});

test("if the BMC dies after the verdict, the operator frees the pods with one confirmation", async () => {
  const dies = after(/node-lost \w+: intent "cordon"/, happening(0, "its BMC is silent", machine, 7200));
  const history = lasting(50, [happening(60, "the pods of Deployments arrive", machine), hang, dies], { machines: 5, ...withOperator() });
  const { story, violations } = await simulate(history, { settles: false });
  const told = story.join("\n");
  expect([violations, told.match(/(?<=\$ lightsout )\w+/g)], told).toEqual([[], ["attest"]]);
  expect(told).toMatch(/unplugs worker-1.*intent "[^"]*taint/s);
});
