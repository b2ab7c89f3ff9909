import { expect, onTestFinished, test, vi } from "vitest";
import { journalLines } from "#adapters/cli/journal.ts";
import { createProgress } from "#adapters/cli/progress.ts";
import type { Fact, Titled } from "#events";

const step = { step: "note it", title: "Record", bookkeeping: true } as const;
const done = { is: "done", ...step } as const;
const waiting = { is: "waiting", ...step, reason: step.step } as const;
const intent = { is: "intent", ...step, attempt: 1, machine: "a", verb: "cordon", settleMs: 1, before: "", verdicts: [] } as const;
const outcome = { is: "outcome", ...step, attempt: 1, result: "done", seen: "", position: 1 } as const;
const obliged = { is: "obliged", obligation: { kind: "cordon", machine: "a", undo: "kubectl uncordon a" } } as const;
const failure = { is: "finished", status: "failed" } as const;

test.for<[string, Titled<Fact>[], string]>([
  ["succeeds", [waiting, done], ""],
  ["is still waiting", [waiting], "waiting"],
  ["waits for a reason", [{ ...waiting, reason: "the API is down" }, done], "waiting done"],
  ["times out", [waiting, { ...done, timedOut: true }], "waiting done"],
  ["fails once", [{ is: "failed", ...step, attempt: 1, error: "no" }, done], "failed done"],
  ["changes a machine", [intent, outcome], "outcome"],
  ["parks", [intent, { is: "parked", ...step, reason: "", undo: [], position: 1 }], "intent parked"],
  ["completes a cleanup", [obliged, { is: "cleared", kind: "cordon" }, done, failure], "done finished"],
  ["leaves a cleanup behind", [obliged, intent, outcome, failure], "outcome obliged finished"],
])("what is shown of a bookkeeping step that %s", ([, journal, expected]) => {
  const shown: string[] = [];
  const progress = createProgress(({ is }) => shown.push(is));
  for (const entry of journal) progress.add(entry);
  progress.flush();
  expect(shown.join(" ")).toBe(expected);
});

test.for([
  [9_999, []],
  [10_000, ["done"]],
] as const)("a bookkeeping step that took %i ms shows %j", ([at, expected]) => {
  const shown: string[] = [];
  const progress = createProgress<Titled<Fact> & { at: number }>(({ is }) => shown.push(is));
  progress.add({ ...waiting, at: 0 });
  progress.add({ ...done, at });
  expect(shown).toEqual(expected);
});

test("a live run shows a step while it is in progress only if it is slow", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const shown: string[] = [];
  const progress = createProgress(({ is }) => shown.push(is), 2000);
  progress.add(waiting);
  vi.advanceTimersByTime(1999);
  expect(shown).toEqual([]);
  vi.advanceTimersByTime(1);
  progress.add(done);
  expect(shown).toEqual(["waiting", "done"]);
});

test("a run continues after a reload, and is taken over after a crash", () => {
  const started = { is: "started", function: "night-off", key: "night-off", event: { type: "night-off" } };
  const fenced = { is: "fenced", victim: "983e3c9f" };
  const journal = [started, { is: "released" }, fenced, fenced].map((fact) => ({ ...fact, at: 0 }));
  expect(journalLines(journal, 0, {}).map((line) => line.split("  ")[1])).toEqual([
    "started: night-off, triggered by the event night-off",
    "paused for a reload or restart",
    "continued after a reload or restart",
    "taken over from a Lightsout instance that stopped",
  ]);
});
