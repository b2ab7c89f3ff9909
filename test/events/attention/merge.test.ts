import { expect, test } from "vitest";
import { commandText, kindOfEntry, lightsout, offersCommand, program, renderProblem } from "#events";
import { mergeProblems } from "#events/attention/merge.ts";

const problem = (kind, machines = [], severity = "normal") => ({ kind, machines, severity, what: kind, commands: [] });

test.for([
  [lightsout("release rack", "row 1; reboot"), "lightsout release rack 'row 1; reboot'"],
  [lightsout("scale retry", "-x"), "lightsout scale retry -- -x"],
  [lightsout("hold", "w", "--reason", "new disk"), 'lightsout hold w --reason "new disk"'],
  [lightsout("hold", "w", "--reason", "new $disk"), "lightsout hold w --reason 'new $disk'"],
  [program("talosctl", "service", "a b"), "talosctl service 'a b'"],
])("%j is typed as %s", ([command, text]) => {
  expect(commandText(command)).toBe(text);
});

test("an entry offers each command once, also if a run has stored it as text", () => {
  const commands = [lightsout("power on", "w"), { text: "lightsout power on w" }, lightsout("power on", "w")];
  expect(renderProblem({ ...problem("left", ["w"]), subject: "w", commands, afterMs: 1 })).toEqual({
    ...problem("left", ["w"]),
    id: "left/w",
    commands: ["lightsout power on w"],
    actions: [{ verb: "power on", target: "w" }],
    advice: [{ is: "command", text: "lightsout power on w", action: { verb: "power on", target: "w" } }],
    help: "lightsout help problem left",
  });
});

test("an entry of an earlier release has a kind and offers its commands", () => {
  const entry = { id: "configuration/host", commands: ["lightsout config accept abc"] };
  expect(kindOfEntry(entry)).toBe("configuration");
  expect(["abc", "ab"].map((id) => offersCommand(entry, "config accept", id))).toEqual([true, false]);
});

test.for([
  ["names its machines", [problem("clock", ["a", "b"], "urgent")], false],
  ["names only some of its machines", [problem("clock", ["a"], "urgent")], true],
  ["is about the whole site", [problem("clock", [], "urgent")], false],
  ["is less severe", [problem("clock", ["a", "b"], "news")], true],
  ["is of another kind", [problem("ups", [], "urgent")], true],
])("a symptom beside a problem that %s", ([, plain, isListed]) => {
  const due = [problem("cluster", ["a", "b"])];
  expect(mergeProblems({ due, plain, pending: [], refused: [], diagnoses: new Map() }).reported.has(due[0])).toBe(isListed);
});
