import type { Question } from "#adapters/operator/port.ts";
import type { RunSummary } from "#events";
import { listed } from "#plain";
import { segment } from "./client.ts";
import { Failure } from "./failure.ts";
import { readInventory } from "./scope.ts";
import type { Shell } from "./shell.ts";

type NamedRun = Pick<RunSummary, "run" | "function">;
type Some = readonly [RunSummary, ...RunSummary[]];

/** Tables show this many characters of an id. So many do not equal a machine's name by chance. */
const shortIdLength = 12;
const maxListed = 20;
const lookupExits: Readonly<Record<string, "failed" | "usage">> = { LO_UNKNOWN_RUN: "failed", LO_RUN_AMBIGUOUS: "usage" };

/** Finds the one run whose id is, or begins with, `given`. */
export async function findRun(shell: Shell, given: string): Promise<RunSummary> {
  const found = await lookUp(shell, given);
  if (found instanceof Failure) throw found;
  return found;
}

/**
 * Like `findRun`, but a machine's name means its only unfinished run, not counting that run's child runs. With `orLatest`, a machine without any gives the run
 * that asks about it together with other machines, or else its latest run.
 */
export async function findRunOrMachine(shell: Shell, given: string, { orLatest = false } = {}): Promise<RunSummary> {
  const [run, ...others] = await findRuns(shell, given, { orLatest });
  if (others.length > 0) throw ambiguous(`${given} has several unfinished runs`, [run, ...others]);
  return run;
}

/** Like `findRunOrMachine`, but gives all runs, the newest first, if repeated events have started one function several times. */
export async function findRuns(shell: Shell, given: string, { orLatest = false } = {}): Promise<Some> {
  const byId = await lookUp(shell, given);
  const isFound = !(byId instanceof Failure);
  if (await meansMachine(shell, given, isFound ? byId : undefined)) return findRunsOf(shell, given, orLatest);
  if (isFound) return [byId];
  if (byId.code !== "LO_UNKNOWN_RUN") throw byId;
  throw new Failure("failed", `${byId.message}, and no machine has that name`, { code: byId.code, hint: "`lightsout runs` lists them" });
}

const readQuestions = async (shell: Shell): Promise<Question[]> =>
  (await shell.client.get<{ questions: Question[] }>("/v1/questions")).questions;

const isAbout = ({ machine, machines = [] }: Question, name: string): boolean => machine === name || machines.includes(name);

/** Finds the open question of a run, or the only one about a machine. */
export async function findQuestion(shell: Shell, given: string): Promise<Question> {
  const questions = await readQuestions(shell);
  const exact = questions.filter(({ run }) => run === given);
  const byId = exact.length > 0 ? exact : questions.filter(({ run }) => given !== "" && run.startsWith(given));
  const isMachine = await meansMachine(shell, given, byId[0]);
  const found = isMachine ? questions.filter((question) => isAbout(question, given)) : byId;
  const [first] = found;
  if (!first) {
    const message = isMachine
      ? `${given} has no pending approval${questions.length > 0 ? " of its own" : ""}`
      : `No run whose id starts with "${given}" has a pending approval, and no machine has that name`;
    throw new Failure("failed", message, { hint: "`lightsout questions` lists the pending approvals" });
  }
  if (found.every(({ run }) => run === first.run)) return first;
  if (isMachine) throw ambiguous(`Several runs are waiting for approval for ${given}`, found);
  throw new Failure("usage", `Several runs with this id prefix are waiting for approval: ${found.map(({ run }) => run).join(", ")}`, {
    hint: "Use a longer id",
  });
}

/** Returns a failure if no run or several runs match, and throws any other. */
async function lookUp(shell: Shell, given: string): Promise<RunSummary | Failure> {
  const hint = "`lightsout runs` lists them";
  if (given === "") throw new Failure("usage", "The run's id is empty", { hint });
  try {
    return (await shell.client.get<{ summary: RunSummary }>(`/v1/runs/${segment(given)}`)).summary;
  } catch (error) {
    const exit = error instanceof Failure && lookupExits[error.code];
    if (!exit) throw error;
    return new Failure(exit, error.message, { code: error.code, hint });
  }
}

/** A name such as `db1` can also be the start of an id. That is refused, because a guess could approve or cancel the wrong run. */
async function meansMachine(shell: Shell, given: string, byId: NamedRun | undefined): Promise<boolean> {
  if (byId && (byId.run === given || given.length >= shortIdLength)) return false;
  const machine = (await readInventory(shell)).find(({ name }) => name === given);
  if (!machine || !byId) return machine !== undefined;
  throw new Failure("usage", `"${given}" is both a machine and the start of run ${describe(byId)}`, {
    code: "LO_RUN_AMBIGUOUS",
    hint: `Use a longer id. To list the machine's runs: lightsout runs ${machine.name}`,
  });
}

/** The id of the run that has started this one, if a run has. */
const parentOf = ({ event }: RunSummary): string | undefined => /\/run\/([^/]+)$/.exec(event.source)?.[1];

async function findRunsOf(shell: Shell, machine: string, orLatest: boolean): Promise<Some> {
  // The server lists unfinished runs first.
  const { runs } = await shell.client.get<{ runs: RunSummary[] }>(`/v1/runs?machine=${segment(machine)}&limit=${maxListed}`);
  const unfinished = runs.filter(({ status }) => status !== "finished");
  const [first, ...others] = unfinished.filter((one) => !unfinished.some(({ run }) => run === parentOf(one)));
  if (first && others.length > 0) {
    const parents = unfinished.map(parentOf);
    const isOneFunction = [first, ...others].every((one) => one.function === first.function && parents.includes(one.run));
    if (isOneFunction && unfinished.length < maxListed) return [first, ...others];
    throw ambiguous(`${machine} has several unfinished runs`, [first, ...others]);
  }
  const questions = unfinished.length === 0 ? await readQuestions(shell) : [];
  // A command that changes a run must not reach other machines through one machine's name.
  const [asking, ...alsoAsking] = questions.filter(
    ({ machines = [] }) => machines.includes(machine) && (orLatest || machines.length === 1),
  );
  if (asking && alsoAsking.length > 0 && !orLatest) throw ambiguous(`${machine} has several unfinished runs`, [asking, ...alsoAsking]);
  if (asking) return [await findRun(shell, asking.run)];
  const found = first ?? (orLatest ? runs[0] : undefined);
  if (found) return [found];
  throw new Failure("failed", `${machine} has no ${orLatest ? "runs" : "unfinished run"}`, {
    code: "LO_UNKNOWN_RUN",
    hint: "`lightsout runs` lists all runs, including rollouts over several machines",
  });
}

const describe = ({ function: name, run }: NamedRun): string => `${run.slice(0, shortIdLength)} (${name})`;

const ambiguous = (what: string, runs: readonly NamedRun[]): Failure =>
  new Failure("usage", `${what}: ${listed(runs.map(describe))}`, { code: "LO_RUN_AMBIGUOUS", hint: "Specify one of these run ids" });
