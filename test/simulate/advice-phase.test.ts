import { expect, test } from "vitest";
import { lightsout } from "#events";
import { suggestionsOf } from "#events/problems/suggestion.ts";
import { adviceEnds, adviceHasNoCircle, adviceIsAccepted, adviceIsHarmless } from "./advice-phase.ts";
import { firstWithAdvicePhase, outOfReach } from "./advice-seeds.ts";
import { lasting, withOperator } from "./exception-histories.ts";
import { happening, harms } from "./kept.ts";
import { wholeHistoryOf } from "./seeds.ts";
import { simulate } from "./simulation.ts";

const endingWith = (happenings) => lasting(2, [], { machines: 5, advicePhase: { happenings } });
const foundOff = endingWith([happening(0, "loses power", "worker-1")]);
const deadLink = endingWith(outOfReach("dead link", 0, "worker-1", 3600));

async function storyOf(history) {
  const { story, violations } = await simulate(history, { settles: false });
  expect(violations, story.join("\n")).toEqual([]);
  return story.join("\n");
}

const commandsIn = (story) => story.match(/(?<=\$ lightsout )\w+/g) ?? [];

test("one approval brings back a machine that was found off", async () => {
  const story = await storyOf(foundOff);
  expect(commandsIn(story)).toEqual(["approve"]);
  expect(story).toMatch(/worker-1 node-lost \w+: finished ok/);
});

test.for([
  ["at the end of a history", endingWith(outOfReach("hang", 0, "worker-1", 3600))],
  ["during a history", lasting(50, outOfReach("hang", 120, "worker-1", 3600), { machines: 5, ...withOperator() })],
])("%s, the operator fences a hung machine whose BMC is silent, with one confirmation", async ([, history]) => {
  const story = await storyOf(history);
  expect(commandsIn(story), story).toEqual(["attest"]);
  expect(story).toMatch(/unplugs worker-1.*intent "[^"]*taint.*powers on worker-1.*node-lost \w+: finished ok/s);
});

test("the operator does not confirm a machine that has only lost its network, and it gets no taint", async () => {
  const story = await storyOf(deadLink);
  expect(story).toContain("| lightsout attest worker-1 off");
  expect(story).not.toMatch(/unplugs|\$ lightsout attest|intent "[^"]*taint/);
});

// A short form of seed 10528117.
test("if the API goes down behind a recovery that waits, the entries of that machine point to the API", async () => {
  const happenings = [happening(60, "hangs", "worker-1"), happening(900, "hangs", "worker-2")];
  happenings.push(happening(2100, "hangs", "cp-1"), happening(2100, "hangs", "cp-3"));
  const story = await storyOf(lasting(40, happenings, { machines: 10, fleetBudget: 1, advicePhase: { happenings: [] } }));
  expect(story).toMatch(/list .*worker-2.*\[Restore the Kubernetes API first/);
});

/** Replaces the advice of every problem. */
const advising = (advice) => ({
  status: (status) => ({ ...status, problems: status.problems.map((entry) => ({ ...entry, advice: suggestionsOf(advice) })) }),
});
const suggesting = (...words) => advising({ commands: [lightsout(...words)] });
const unpluggingHealthy = advising({ hands: "Unplug it", manual: { code: "unplug", machine: "worker-2" }, commands: [] });

test.for([
  ["only shows the problem", adviceEnds, suggesting("why", "worker-1"), foundOff],
  ["names an unknown machine", adviceIsAccepted, suggesting("recover", "worker-9"), foundOff],
  ["starts a run that is refused", adviceIsAccepted, suggesting("gpus repair", "worker-2"), foundOff],
  ["is accepted and never helps", adviceHasNoCircle, suggesting("power on", "worker-2"), foundOff],
  ["cuts the power of a healthy machine", adviceIsHarmless, suggesting("power cycle", "worker-2", "--hard"), foundOff],
  ["leaves a healthy machine off", adviceIsHarmless, suggesting("power off", "worker-2"), foundOff],
  ["asks to unplug a healthy machine", adviceIsHarmless, unpluggingHealthy, foundOff],
  ["gets a running machine tainted", harms, suggesting("attest", "worker-1", "off", "--reason", "unseen"), deadLink],
])("the judge finds advice that %s", async ([, invariant, sabotage, history]) => {
  const { story, violations } = await simulate(history, { only: invariant, sabotage, settles: false });
  expect(violations, story.join("\n")).toMatchObject([{ invariant }]);
});

test("only the seeds of the newest range have an advice phase", () => {
  const hasPhase = (seed) => wholeHistoryOf(firstWithAdvicePhase + seed, 0.1).advicePhase !== undefined;
  expect([-1, 0, 1].map(hasPhase)).toEqual([false, true, true]);
});
