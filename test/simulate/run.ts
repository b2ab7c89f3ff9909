import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Command, InvalidArgumentError } from "commander";
import { whole } from "#test/whole.ts";
import { describeCounts, type ExceptionCounts } from "./exceptions.ts";
import { describePredictions, type PredictionCounts, sumPredictions, totalOf } from "./excuses.ts";
import type { SettledResult } from "./settled-phase.ts";
import type { History, Violation } from "./simulation.ts";
import type { Answered, Asked } from "./unit.ts";

/** Seeds from here on have every kind of happening. */
const newestSeeds = 11_000_000;

function positive(text: string): number {
  if (Number(text) > 0 && Number.isFinite(Number(text))) return Number(text);
  throw new InvalidArgumentError("Give a number above 0.");
}

/**
 * `npm run simulate -- --seed N --seeds K --days D` runs the whole program through K random histories, with one process per CPU. If a
 * history violates an invariant, it is shrunk and printed with the command that reproduces it. The last line is JSON. The exit code is 0 if
 * no invariant was violated.
 */
const { days, seed, seeds, shrink, stories } = new Command("simulate")
  .option("--seed <number>", "the first seed; the same seed makes the same history", whole(0), newestSeeds + (Date.now() % 1_000_000))
  .option("--seeds <number>", "how many histories, of as many seeds from there on", whole(1), 10)
  .option("--days <number>", "how long each history is, such as 0.5", positive, 3)
  .option("--no-shrink", "only name the violations; shrinking takes minutes for each")
  .option("--stories <folder>", "write the whole story of each history to <folder>/<seed>.txt")
  .parse()
  .opts<{ seed: number; seeds: number; days: number; shrink: boolean; stories?: string }>();
const say = (line: string) => process.stdout.write(`${line}\n`);

if (stories) mkdirSync(stories, { recursive: true });
say(`seeds ${seed} to ${seed + seeds - 1}, ${days} days each`);

// Loaded late, so that a wrong argument is refused at once.
const { wholeHistoryOf } = await import("./seeds.ts");
const { sumSettled } = await import("./settled-phase.ts");

/** The queue of histories to simulate. */
const waiting: { readonly asked: Asked; readonly answer: (answered: Answered) => void; readonly fail: (error: Error) => void }[] = [];
const idle: (() => void)[] = [];

/** Queues a history for a child process. With `first`, it goes to the front of the queue. */
function ask(asked: Asked, first = false): Promise<Answered> {
  const { promise, reject, resolve } = Promise.withResolvers<Answered>();
  const unit = { asked, answer: resolve, fail: reject };
  if (first) waiting.unshift(unit);
  else waiting.push(unit);
  idle.pop()?.();
  return promise;
}

async function keepSimulating(): Promise<never> {
  // Nearly all objects of a history die young.
  const child = fork(fileURLToPath(new URL("./unit.ts", import.meta.url)), { execArgv: [...process.execArgv, "--max-semi-space-size=32"] });
  for (;;) {
    const next = waiting.shift();
    if (!next) {
      await new Promise<void>((wake) => idle.push(wake));
      continue;
    }
    const { seed: now } = next.asked.history;
    child.once("exit", (code, signal) => next.fail(new Error(`The process that simulated seed ${now} ended with ${signal ?? code}`)));
    child.send(next.asked);
    const [answered] = (await once(child, "message")) as [Answered];
    child.removeAllListeners("exit");
    next.answer(answered);
  }
}

/** Shrinks a failing history and prints its story. This is done only once for each invariant, because shrinking is slow. */
async function tellShortest(broken: History, violation: Violation): Promise<void> {
  const { history: shortest, result } = await ask({ history: broken, shorten: violation }, true);
  const { processes } = shortest;
  say(
    `\nOf ${broken.happenings.length} happenings these are enough, with ${processes === 1 ? "one process" : `${processes} processes`}:\n`,
  );
  for (const line of result.story) say(line);
  say(`\nAgain: npm run simulate -- --seed ${broken.seed} --seeds 1 --days ${days}`);
  say(`To keep it: ${JSON.stringify({ invariant: violation.invariant, ...shortest })}\n`);
}

for (let count = Math.min(seeds, availableParallelism()); count > 0; count -= 1) void keepSimulating();
let acts = 0;
let violations = 0;
const counts: ExceptionCounts[] = [];
const predictions: PredictionCounts[] = [];
const settledResults: SettledResult[] = [];
const told = new Set<string>();
const answers = Array.from({ length: seeds }, (_, index) => ask({ history: wholeHistoryOf(seed + index, days) }));
// Avoid unhandled rejections. The loop below throws the errors in order.
for (const answer of answers) answer.catch(() => undefined);
for (const answer of answers) {
  const { history, result } = await answer;
  if (stories) writeFileSync(join(stories, `${history.seed}.txt`), `${result.story.join("\n")}\n`);
  acts += result.acts;
  counts.push(result.exceptions);
  if (result.predictions) predictions.push(result.predictions);
  if (result.settled) settledResults.push(result.settled);
  violations += result.violations.length;
  for (const violation of result.violations) {
    say(`✘ seed ${history.seed}: ${violation.invariant}: ${violation.what}`);
    if (shrink && !told.has(violation.invariant)) await tellShortest(history, violation);
    told.add(violation.invariant);
  }
}
for (const line of describeCounts(counts)) say(line);
const predicted = sumPredictions(predictions);
const { lines, ...settled } = sumSettled(settledResults);
for (const line of ["", ...describePredictions(predicted), "", ...lines]) say(line);
const [checked, excused] = [totalOf(predicted.checked), totalOf(predicted.excused)];
say(JSON.stringify({ ok: violations === 0, seeds, days, acts, violations, predictions: { checked, excused }, settled }));
process.exit(violations === 0 ? 0 : 1);
