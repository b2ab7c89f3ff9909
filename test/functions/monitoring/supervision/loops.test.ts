import { expect, test } from "vitest";
import { batteryBackRequested, batteryOffRequested, defineEvent, nodeLost, recoveryRequested, runFinished, z } from "#functions/mod.ts";
import { createAdmission } from "../../../../events/runtime/worker/admission.ts";
import { createLoopLimits } from "../../../../events/runtime/worker/loop-limits.ts";
import { forward, machine, own, ping, pong, startWith } from "./site.ts";

const work = own("work", ping, async () => "done");
const post = ({ step }) => step.run("post", () => null);

/** Sends one alert, and returns what has come of it. */
async function outcomeOf(functions, minutes = 2) {
  const site = await startWith(functions);
  await site.alert();
  await site.pass(minutes);
  const runs = await Array.fromAsync(site.worker.runs.newest());
  const problems = (await site.problems()).map(({ kind, subject }) => `${kind}/${subject}`);
  return { runs: runs.length, open: (await site.worker.runs.open()).length, problems };
}

test.each([
  [post, []],
  [() => Promise.reject(new Error("no")), ["function-error/hook"]],
])("a function is not started by its own end", async (handler, problems) => {
  expect(await outcomeOf([work, own("hook", runFinished, handler)])).toEqual({ runs: 2, open: 0, problems });
});

test("functions that emit each other's events are stopped, and an onlooker is not blamed", async () => {
  const functions = [forward("a", ping, pong), forward("b", pong, ping), own("onlooker", pong, post)];
  expect(await outcomeOf(functions)).toEqual({ runs: 33 + 16, open: 0, problems: ["function-loop/a+b"] });
});

/** A function that handles one item and emits the next, and the function that starts it. */
function chain(next, key = ({ index }) => `item-${index}`) {
  const item = defineEvent("item", { schema: z.object({ index: z.number() }), key });
  const each = own("each", item, async ({ event, step }) => {
    const index = next(event.data.index);
    if (index !== undefined) await step.emit("next", item, { index });
  });
  return [own("first", ping, ({ step }) => step.emit("first", item, { index: 1 })), each];
}

test.each([
  [40, "a key for each", undefined],
  [40, "one key", () => "list"],
  [250, "a key for each", undefined],
])("a chain of %i items with %s runs to its end", async (length, _, key) => {
  const functions = chain((index) => (index < length ? index + 1 : undefined), key);
  expect(await outcomeOf(functions)).toEqual({ runs: 1 + length, open: 0, problems: [] });
});

test("a chain may repeat an item a few times", async () => {
  let retries = 3;
  const functions = chain((index) => (index === 35 && retries-- > 0 ? index : index < 40 ? index + 1 : undefined));
  expect(await outcomeOf(functions)).toEqual({ runs: 1 + 43, open: 0, problems: [] });
});

test.each([
  ["returns to its first item", (index) => (index % 3) + 1, 33],
  ["never ends", (index) => index + 1, 1001],
])("a chain that %s is stopped", async (_, next, runs) => {
  expect(await outcomeOf(chain(next))).toEqual({ runs, open: 0, problems: ["function-loop/each"] });
});

test("a chain may visit every machine of a large fleet", () => {
  const spec = { ...work, own: "added" };
  const limits = createLoopLimits({ clock: { mono: () => 0 }, specs: [spec] }, 10_000);
  const events = Array.from({ length: 10_000 }, (_, index) => ({ data: { index }, lschain: "work@1", lsdepth: index + 2 }));
  expect(events.filter((event) => limits(spec, event))).toEqual([]);
});

test("a loop through the end of a run is stopped", async () => {
  const retry = own("retry", runFinished, ({ step }) => step.emit("again", ping, { machine }));
  expect(await outcomeOf([work, retry])).toEqual({ runs: 33, open: 0, problems: ["function-loop/retry+work"] });
});

test("two hooks are a loop, unless they ignore each other", async () => {
  const hooks = (handler) => [work, own("a", runFinished, handler), own("b", runFinished, handler)];
  expect(await outcomeOf(hooks(post))).toEqual({ runs: 7, open: 0, problems: ["function-loop/a+b"] });
  const choosy = async (context) => void (context.event.data.function === "work" && (await post(context)));
  expect(await outcomeOf(hooks(choosy))).toEqual({ runs: 5, open: 0, problems: [] });
});

test.each(["1s", "2m"])("a loop that doubles every %s with new keys is stopped", async (pause) => {
  const double = own("double", ping, async ({ event, step }) => {
    await step.sleep("wait", pause);
    for (const side of ["l", "r"]) await step.emit(side, ping, { machine: event.data.machine + side });
  });
  const { runs, ...rest } = await outcomeOf([double], 25);
  expect(rest).toEqual({ open: 0, problems: ["function-loop/double"] });
  expect(runs).toBeLessThan(1000);
});

test("a function that re-emits its event every two minutes is no loop", async () => {
  const periodic = own("periodic", ping, async ({ step }) => {
    await step.sleep("wait", "2m");
    await step.emit("again", ping, { machine });
  });
  expect(await outcomeOf([periodic], 99)).toEqual({ runs: 50, open: 1, problems: [] });
});

test("a loop that leaves and returns as a new event is stopped", async () => {
  const site = await startWith([own("echo", ping, ({ step }) => step.run("send", () => site.alert()))]);
  await site.repeat(1);
  expect(await site.runsOf(machine)).toHaveLength(301);
  expect(await site.problems()).toMatchObject([{ kind: "function-loop", subject: "echo" }]);
});

/** How many of 10,000 events are refused in each of these minutes. */
function refusals(spec, eventOf, minutes = [0, 1, 2]): number[] {
  let now = 0;
  const limits = createLoopLimits({ clock: { mono: () => now }, specs: [spec] }, 10);
  return minutes.map((minute) => {
    now = minute * 60_000;
    return Array.from({ length: 10_000 }, (_, index) => limits(spec, eventOf(index))).filter(Boolean).length;
  });
}

test("a hook sees every machine of a rollout of 10,000", () => {
  const hook = { id: "hook", on: runFinished, own: "added" };
  expect(refusals(hook, (index) => ({ subject: `m${index}`, lschain: "rollout,upgrade", lsdepth: 2 }))).toEqual([0, 0, 0]);
});

test("a parent's 10,000 children and their hooks are admitted, minute after minute", async () => {
  const functions = [forward("parent", ping, pong), own("child", pong, post), own("hook", runFinished, post)];
  const site = await startWith(functions);
  await site.repeat(1);
  const runs = await Array.fromAsync(site.worker.runs.newest());
  const starts = await Promise.all(runs.map(async ({ run }) => (await site.journal(run))[0]));
  const admit = createAdmission(site.runtime, 10);
  /** Admits copies of a real event, because 30,000 whole runs would be slow. */
  const blocked = async (id: string): Promise<number> => {
    const spec = site.runtime.specs.find((one) => one.id === id);
    const { event } = starts.find((start) => start.function === id && start.event.data.function !== "parent");
    const verdicts = await Promise.all(Array.from({ length: 10_000 }, (_, index) => admit(spec, { ...event, subject: `m${index}` })));
    return verdicts.filter(Boolean).length;
  };
  // The parent's own event has no chain, so the same number of those is a flood.
  for (const flood of [0, 0, 9400]) {
    expect([await blocked("child"), await blocked("hook"), await blocked("parent")]).toEqual([0, 0, flood]);
    await site.pass(1);
  }
});

test("a burst with many keys passes, and a lasting flood does not", () => {
  const spec = { ...work, own: "added" };
  expect(refusals(spec, (index) => ({ subject: `m${index}` }), [0, 2, 3, 4, 6])).toEqual([0, 0, 0, 9400, 0]);
});

test.each([nodeLost, recoveryRequested, batteryOffRequested, batteryBackRequested])("no limit drops $type", (on) => {
  expect(refusals({ id: "f", on }, () => ({ subject: machine, lschain: "f@1,hook@2", lsdepth: 99 }), [0])).toEqual([0]);
  expect(refusals({ id: "f", on, own: "replacement" }, () => ({ subject: machine }), [0])).toEqual([0]);
});
