import { expect, test } from "vitest";
import { builtinOperations, loadFunctions } from "#config/wire/functions.ts";
import { auditNoted, builtinEvents, humanDuration } from "#events";

// The page is checked with a browser's types, so the compiler must not follow these imports.
const ofPage = (path: string) => import(new URL(`../../../adapters/dashboard/page/${path}`, import.meta.url).pathname);
const [{ span }, auditWords] = await Promise.all([ofPage("words.ts"), ofPage("parts/audit-words.ts")]);
const auditText = (entry) => auditWords.auditText(entry, builtinOperations);

test.for([1, 59, 60, 185, 3605, 3660, 86_400, 90_061, 31 * 86_400 + 7])("the page writes %i seconds as the server does", (seconds) => {
  expect(span(seconds * 1000).replace("\u00a0", " ")).toBe(humanDuration(seconds * 1000));
});

test("the audit page has words for every event that can be sent, every note and every built-in function", async () => {
  const sent = builtinEvents.filter(({ origin }) => origin !== "internal").map(({ type }) => type);
  const requests = [...sent, ...auditNoted.schema.shape.what.options].map((what) => ({ kind: "request", what, data: {} }));
  const runs = (await loadFunctions(undefined)).map(({ id }) => ({ kind: "run", what: id, data: { status: "ok" } }));
  expect([requests.length > 50, runs.length > 40]).toEqual([true, true]);
  expect([...requests, ...runs].map(auditText).filter((text) => /^(sent the event|ran the function)/.test(text))).toEqual([]);
});

test.for([
  ["request", "power-cycle", {}, "requested a power cycle for a"],
  ["request", "node-lost", {}, "reported a failure for a"],
  ["automatic", "node-lost", { status: "failed" }, "ran a recovery for a (failed)"],
  ["automatic", "machine-quarantined", {}, "set a quarantine for a"],
  ["request", "approval-decided", { approve: true }, "approved a request for a"],
  ["request", "approval-decided", { approve: false }, "declined a request for a"],
  ["request", "constructor", { status: "open" }, "sent the event constructor for a"],
  ["run", "nic-stuck", { status: "denied" }, "ran the function nic-stuck for a (not approved)"],
] as const)("the audit entry %s %s %j reads: %s", ([kind, what, data, text]) => {
  expect(auditText({ kind, what, data, machine: "a" })).toBe(text);
});

test("the audit page's words for the built-in functions and events are as recorded", async () => {
  const ids = (await loadFunctions(undefined)).map(({ id }) => id);
  const names = [...new Set([...ids, ...builtinEvents.map(({ type }) => type)])].toSorted();
  const lines = names.flatMap((what) => {
    const texts = [auditText({ kind: "request", what, data: {} }), auditText({ kind: "run", what, data: { status: "ok" } })];
    const worded = texts.filter((text) => !/^(sent the event|ran the function)/.test(text));
    return worded.length > 0 ? `${what}: ${worded.join("; ")}\n` : [];
  });
  await expect(lines.join("")).toMatchFileSnapshot("audit-words.txt");
});
