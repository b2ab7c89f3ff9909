import { expect, test } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import { type Entry, outcomeOf } from "#events";
import { startsRuns } from "#functions/shared/steps/make-safe.ts";
import { type Played, play } from "./play.ts";
import { stories, type Told } from "./stories.ts";

/** The points after which the store or a machine is different. A long story is hit only around its acts, questions and child runs. */
function worthHitting(labels: readonly string[]): number[] {
  const changes = /^after (journal\.append|.*\.(on|off|arm|reboot|shutdown)$)|^before journal\.append outcome/;
  const turns = /^after journal\.append (intent|outcome|asked|decided)|^before journal\.append outcome|^after events\.append .*requested/;
  const matching = (pattern: RegExp) => labels.flatMap((label, index) => (pattern.test(label) ? index : []));
  const all = matching(changes);
  return all.length <= 70 ? all : matching(turns);
}

/** A boot override is always written before the start that it is for, also if it seems set. */
const count = (sent: Played["sent"]) =>
  Map.groupBy(
    sent.filter(({ verb }) => verb !== "boot-once"),
    ({ machine, verb }) => `${verb} ${machine}`,
  );

/** Throws unless the history has done nothing more often than the whole story, and has carried the order out or left it to a person. */
async function check(story: Told, played: Played, whole: Played): Promise<void> {
  const { world } = played;
  const runs = await played.runs();
  const most = count(whole.sent);
  for (const [what, { length }] of count(played.sent)) expect(length, what).toBeLessThanOrEqual(most.get(what)?.length ?? 0);
  expect(world.violations()).toEqual([]);
  for (const { name } of world.machines()) expect(world.netboot.isArmed(name), `${name} is armed`).toBe(false);
  const isOpen = (entries: readonly Entry[]) => entries.filter((entry) => entry.is === "intent" && !outcomeOf(entries, entry));
  expect(runs.flatMap(({ entries }) => isOpen(entries))).toEqual([]);

  const parked = runs.filter(({ status }) => status === "parked");
  for (const { reason } of parked) expect(reason).toMatch(story.parks ?? /^$/);
  if (parked.length > 0) return;
  for (const { reason } of runs.filter((run) => !story.ends?.test(run.reason))) expect(reason).toMatch(/^ok/);
  await story.done(world);
  const leftIn = async ({ worker }: Played) =>
    (await worker.runtime.ledger.all()).flatMap(({ left, quarantine }) => [
      ...(left?.obligations ?? []),
      ...(quarantine ? [quarantine] : []),
    ]);
  expect((await leftIn(played)).length).toBeLessThanOrEqual((await leftIn(whole)).length);
}

async function checked(story: Told, played: Played, whole: Played, where: string): Promise<void> {
  try {
    await check(story, played, whole);
  } catch (error) {
    throw new Error(`${where}: ${String(error)}\n${await played.tell()}`, { cause: error });
  } finally {
    played.end();
  }
}

async function everywhere(story: Told, freezes: boolean): Promise<void> {
  const whole = await play(story);
  const [labels = []] = whole.points;
  expect(await whole.tell()).not.toMatch(/^(parked|finished [^o])/m);
  await checked(story, whole, whole, "without a hit");
  let interrupted = 0;
  for (const index of worthHitting(labels)) {
    const played = await play(story, { hits: [index], freezes });
    if ((await played.tell()).includes("\ninterrupted")) interrupted += 1;
    await checked(story, played, whole, `hit at ${index}, ${labels[index]}`);
  }
  expect(interrupted).toBeGreaterThan(1);
}

test("every built-in function that acts or starts runs has a story", async () => {
  const told = Object.keys(stories).flatMap((name) => name.split(/[ ,]+/));
  const acting = (await loadFunctions(undefined)).filter((spec) => spec.acts.length > 0 || startsRuns(spec));
  expect(acting.map(({ id }) => id).filter((id) => !told.includes(id))).toEqual([]);
});

test.each(Object.entries(stories))("%s, taken over by another revision at every point, repeats no act", (_, story) =>
  everywhere(story, false),
);

test.each(["node-lost", "power-cycle --hard", "rebuild", "upgrade"] as const)(
  "%s repeats no act if its worker freezes at any point, and wakes up after two of another revision have started",
  (name) => everywhere(stories[name], true),
);

test.each([
  ["node-lost with trust ask", /^after power.*\.off$/],
  ["node-lost with only a plug", /^after mains.*\.off$/],
  ["power-cycle --hard", /^after power.*\.off$/],
  ["rebuild", /^after netboot\.arms\.arm$/],
  ["upgrade", /^after talos.*\.reboot$/],
] as const)("%s, hit at %s, repeats no act wherever the worker that makes it safe is killed", async (name, at) => {
  const story = stories[name];
  const first = (label: string) => at.test(label);
  const [whole, once] = [await play(story), await play(story, { hits: [first] })];
  const [, labels = []] = once.points;
  expect(labels).toContain("after journal.append interrupted");
  await checked(story, once, whole, "hit once");
  for (const index of worthHitting(labels))
    await checked(story, await play(story, { hits: [first, index] }), whole, `hit again at ${index}, ${labels[index]}`);
  whole.end();
});
