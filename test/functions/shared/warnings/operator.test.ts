import { expect, test } from "vitest";
import { RefusedError } from "#events";
import { defineEvent, etcdSnapshotRequested, powerOnRequested, runFinished, z } from "#functions/mod.ts";
import { own, ping, startWith } from "../../monitoring/supervision/site.ts";
import { startSite } from "../../operator/readiness/site.ts";

const inFile = (spec, digest = "first") => ({ ...spec, file: `/own/${spec.id}.ts`, digest });

test("a run's warning is listed while the run still waits, until it is cleared, and again when a run repeats it", async () => {
  const site = await startWith([inFile(own("fan", ping, ({ step }) => step.waitFor("wait", "fan-swapped", { within: "3d" })))]);
  expect(await site.problems()).toEqual([]);
  await site.repeat(2);
  const why = expect.stringMatching(/operator\.test\.ts:\d+: step\.waitFor: event is "fan-swapped"/);
  const listed = [{ kind: "function-warning", severity: "news", what: "Your function fan has 1 warning", why }];
  expect(await site.problems()).toMatchObject(listed);
  await expect(site.say("fan-swapped", {})).rejects.toThrow('unknown event type "fan-swapped"');
  await site.say("function-resumed", { function: "fan" });
  expect(await site.problems()).toEqual([]);
  await site.repeat(1);
  expect(await site.problems()).toMatchObject(listed);
  Object.assign(site.runtime.specs.at(-1), { digest: "second" });
  expect(await site.problems()).toEqual([]);
});

test.for([
  ["news", powerOnRequested, ["power-on"]],
  ["normal", powerOnRequested, []],
  ["normal", etcdSnapshotRequested, ["power-on"]],
])("an undeclared replacement is news only if it acts on its runbook's event: %#", async ([severity, on, acts]) => {
  const site = await startWith([inFile(own("power-on", on, async () => undefined, { acts }))]);
  expect(await site.problems()).toMatchObject([{ kind: "function-warning", severity }]);
});

test("functions shows results in words, replacements and warnings, and one sentence for each built-in function", async () => {
  const schema = z.object({ pool: z.string(), depth: z.int().optional(), how: z.enum(["soft", "hard"]), force: z.boolean() });
  const queue = defineEvent("queue", { origin: "external", schema, key: ({ pool }) => pool });
  const refuse = () => Promise.reject(new RefusedError("the room is cool"));
  const functions = [own("hot", ping, refuse), own("queue", queue, refuse), own("hook", runFinished, async () => undefined)];
  const site = await startSite({ names: ["w-1"], own: functions.map((spec) => inFile(spec)) });
  await site.running.worker.accept({ type: "ping", data: { machine: "w-1" }, source: "test", origin: "external" });
  await site.pass(1);
  const { out } = await site.cli("functions --all");
  expect(out).toMatch(/hot +own +ping +active .*\s.*last run refused: the room is cool/s);
  expect(out).toMatch(/queue +own +queue +active.*no recent run/s);
  expect(out).toContain("Drains a machine and shuts it down.");
  const views = Object.fromEntries((await site.json("functions")).functions.map((view) => [view.id, view]));
  expect(Object.values(views).filter(({ builtin, description }) => builtin && !/^[^.]+\.$/.test(description))).toEqual([]);
  expect(views.hook.event).toBeUndefined();
  expect(views.queue.event.fields).toEqual([
    { name: "pool", required: true, isText: true },
    { name: "depth", required: false, isText: false },
    { name: "how", required: true, isText: true, choices: ["soft", "hard"] },
    { name: "force", required: true, isText: false, choices: ["true", "false"] },
  ]);
});
