// Operators approve by the text of a preview, so previews.txt records it. After an intended change, run this file with `--update`.
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { isBuiltin, loadFunctions, withBudgets } from "#config/wire/functions.ts";
import { defineFunction, defineMachineEvent } from "#functions/mod.ts";
import { actsToCome, stepsToCome } from "#functions/operator/screen/steps-to-come.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { argumentsFor, aspects, combinations, usual } from "./preview-situations.ts";

const legend = `Each function has its preview in the usual situation: ${Object.values(usual).join(", ")}.
"?" marks a step that only checks or waits. [verb] is the verb of an action in a one-line plan.
The lines below a preview show the numbers of the steps that another situation removes (-), and the steps that it adds (+).
The digest covers the exact steps, in their order, in these situations and in combinations of them.`;

const variations = Object.entries(aspects).flatMap(([aspect, values]) =>
  Object.keys(values).map((name) => ({ name, situation: { ...usual, [aspect]: name } })),
);
const situations = [...variations.map(({ situation }) => situation), ...combinations(600)];

function linesOf(spec, situation) {
  const run = argumentsFor(spec, situation, isBuiltin);
  const verbs = new Map(actsToCome(...run).map(({ verb, what }) => [what, verb]));
  return stepsToCome(...run).map(({ is, what }) => `${is === "look" ? "? " : ""}${what}${verbs.get(what) ? ` [${verbs.get(what)}]` : ""}`);
}

function differenceOf(before, after) {
  if (before.length > 0 && after.length === 0) return "no steps";
  const removed = before.filter((line) => !after.includes(line)).map((line) => `-${before.indexOf(line) + 1}`);
  const added = after.filter((line) => !before.includes(line)).map((line) => `+ ${line}`);
  return [removed.join(" "), ...added].filter(Boolean).join(" ") || (before.join() === after.join() ? "" : "another order");
}

function recordOf(title, spec) {
  const digest = createHash("sha256");
  for (const situation of situations) {
    const run = argumentsFor(spec, situation, isBuiltin);
    digest.update(JSON.stringify([stepsToCome(...run), actsToCome(...run)]));
  }
  const lines = linesOf(spec, usual);
  const groups = Map.groupBy(variations, ({ situation }) => differenceOf(lines, linesOf(spec, situation)));
  groups.delete("");
  return [
    `${title} (${digest.digest("hex").slice(0, 12)})`,
    ...lines.map((line, index) => `  ${index + 1}. ${line}`),
    ...Array.from(groups, ([difference, group]) => `  ${group.map(({ name }) => name).join(", ")}: ${difference}`),
  ].join("\n");
}

test("the previews of all runbooks and of a site's functions are as recorded", async () => {
  const config = { guards: { budget: { perMachine: ["1/1h"] } }, machines: [] };
  const own = (id, on) => withBudgets([defineFunction({ id, on, acts: ["os-reboot", "cordon"] }, async () => undefined)], config)[0];
  const runbooks = (await loadFunctions(undefined)).toSorted((a, b) => (a.id < b.id ? -1 : 1));
  const records = [
    ...runbooks.map((spec) => recordOf(spec.id, spec)),
    recordOf("a site's own function", own("mine", defineMachineEvent("mine"))),
    recordOf("a site's function on the event of upgrade", own("mine", upgrade.on)),
    recordOf("a site's replacement of upgrade", own("upgrade", upgrade.on)),
  ];
  await expect(`${[legend, ...records].join("\n\n")}\n`).toMatchFileSnapshot("previews.txt");
});
