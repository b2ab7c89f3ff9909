import { expect, test } from "vitest";
import { lightsout, manualStep, renderProblem } from "#events";
import { adviceForParked } from "#events/attention/machine-runs.ts";
import { labels, startPeople, textOf } from "./site.ts";

const entryOf = (machine, advice, severity = "urgent") => ({
  ...renderProblem({ kind: "lost", subject: machine, severity, what: `${machine} is down`, machines: [machine], ...advice }),
  down: true,
});
const recover = (machine) => entryOf(machine, { commands: [lightsout("recover", machine)] });

test.for(["before", "after"])("drift that begins %s an outage has its own message, and notifies once", async (when) => {
  const { attention, pass, phones, raise } = await startPeople();
  const drift = () => raise("drift/talos", { severity: "normal", machines: ["worker-1", "worker-2", "worker-3"] });
  if (when === "before") await drift();
  await raise("lost/worker-1", recover("worker-1"));
  await drift();
  const page = phones.of("sam").find(({ severity }) => severity === "urgent");
  expect(page).toMatchObject({ text: "worker-1 is down", machines: ["worker-1"], advice: [{ text: "lightsout recover worker-1" }] });
  expect(textOf(page)).not.toContain("drift");
  expect(labels(page)).toContain("Hold");
  await attention.end("lost/worker-1");
  await pass(2);
  expect(phones.of("sam").filter(({ over }) => !over)).toMatchObject([{ text: "There is drift/talos" }]);
  expect(phones.all).toHaveLength(2);
});

test("a lesser problem of the same machine is shown only after the urgent one", async () => {
  const { attention, pass, phones, raise } = await startPeople();
  await raise("lost/worker-1", recover("worker-1"));
  await raise("dust", { severity: "normal", machines: ["worker-1"] });
  expect(phones.of("sam").map(textOf).join()).not.toContain("dust");
  await attention.end("lost/worker-1");
  await pass(1);
  expect(phones.of("sam")).toMatchObject([{ text: "There is dust" }]);
});

test("a message about several machines has the whole advice of the first that needs a person", async () => {
  const { phones, raise } = await startPeople();
  const what = "a long description ".repeat(40);
  await raise("lost/worker-1", { ...entryOf("worker-1", { commands: [lightsout("show", "r1")] }), what });
  await raise("lost/worker-3", { ...recover("worker-3"), what });
  expect(textOf(phones.of("sam").at(-1))).toContain("For worker-3:\nlightsout recover worker-3\nlightsout attention");
});

test("the message of a parked run has both answers, unless the step is known to have had no effect", async () => {
  const { phones, raise } = await startPeople();
  const answersFor = async (run) => {
    await raise("lost/worker-1", entryOf("worker-1", adviceForParked({ run: "r1", key: "worker-1", step: "power off", ...run })));
    return phones.of("sam")[0].advice.flatMap(({ action }) => action?.args ?? []);
  };
  expect(await answersFor({})).toEqual(["happened", "did-not-happen"]);
  expect(await answersFor({ hadNoEffect: true })).toEqual(["did-not-happen"]);
});

test("each step of a manual fence reaches the phone at night, and the confirmation stops the escalation", async () => {
  const { pass, phones, raise } = await startPeople({ yaml: "quiet: 22:00-07:00" });
  const counts = [];
  // The first confirmation expires.
  for (const code of ["check-machine", "unplug", "leave-off", "unplug", "leave-off", "plug-in"]) {
    await raise("lost/worker-1", entryOf("worker-1", manualStep(code, `Step ${code}`, "worker-1")));
    expect(phones.of("sam").at(-1).advice[0].code).toBe(code);
    counts.push(phones.of("sam").length);
  }
  expect(counts).toEqual([1, 2, 2, 3, 3, 4]);
  await pass(20);
  expect(phones.of("kim")).toEqual([]);
});
