import type { MachineRow, RolloutRow, RolloutTable } from "#adapters/operator/port.ts";
import type { RunSummary } from "#events";
import { listed } from "#plain";
import { segment } from "./client.ts";
import { type Line, table, withHashes } from "./layout.ts";
import type { Shell } from "./shell.ts";
import { paint } from "./text.ts";

/** A run, with its table if it is a rollout that has made its plan. */
export interface RolloutRun {
  readonly summary: RunSummary;
  readonly rollout?: RolloutTable;
}

export const readRollout = (shell: Shell, run: string): Promise<RolloutRun> => shell.client.get(`/v1/runs/${segment(run)}/rollout`);

/** Like `readRollout`; `undefined` for other functions, and for a server of an earlier release. */
export const findRollout = async (shell: Shell, about: Pick<RunSummary, "function" | "run">): Promise<RolloutRun | undefined> =>
  ["rollout", "config-rollout", "firmware-rollout"].includes(about.function)
    ? readRollout(shell, about.run).catch(() => undefined)
    : undefined;

const stateText = ({ state }: RolloutRow): string => state.replaceAll("-", " ");

function noteOf({ note, run, state }: RolloutRow, omitsCause: boolean): string | undefined {
  if (run === undefined || (state !== "asking" && state !== "failed")) return note;
  const command = `lightsout show ${run.slice(0, 12)}`;
  return state === "failed" && omitsCause ? command : `${note} (${command})`;
}

/** More machines than this that are up to date get one line together. */
const maxUpToDate = 10;

/** A rollout's table, with what else it changes and how far it is. Causes that the run's `outcome` states are not repeated. */
export function rolloutLines({ changes, obstacle, of, rows, says, workloads }: RolloutTable, outcome = ""): Line[] {
  const current = rows.filter(({ state }) => state === "up-to-date");
  const isFolded = current.length > maxUpToDate;
  const shown = isFolded ? rows.filter(({ state }) => state !== "up-to-date") : rows;
  const isInOutcome = ({ run }: RolloutRow): boolean => run !== undefined && outcome.includes(run);
  const cells = shown.map((row) => [row.machine, row.from, row.to, stateText(row), noteOf(row, isInOutcome(row))]);
  const spare = of === "upgrade" ? [] : ["FROM", "TO"];
  return [
    ...(shown.length > 0 ? table(["MACHINE", "FROM", "TO", "STATE", "NOTE"], cells, { spare }) : []),
    ...(isFolded ? [`Up to date: ${listed(current.map(({ machine }) => machine))}`] : []),
    ...changes.flatMap(({ lines, machines }) => ["", `On ${listed(machines)}:`, ...lines.map((line) => withHashes(`  ${line}`))]),
    ...(workloads ? ["", ...workloads] : []),
    "",
    paint(
      "bold",
      says.replace(/^./, (first) => first.toUpperCase()),
    ),
    ...(obstacle === undefined ? [] : [`${paint("yellow", "Delayed:")} ${obstacle}`]),
  ];
}

/** A line for each machine whose state has changed between two readings. A firmware update is long, so its progress is news too. */
export function newsLines(before: RolloutTable, now: RolloutTable): string[] {
  const progressOf = ({ note, state }: RolloutRow): string | undefined =>
    now.of === "firmware" && state === "under-way" ? note : undefined;
  const newsOf = (row: RolloutRow): string => progressOf(row) ?? row.state;
  const was = new Map(before.rows.map((row) => [row.machine, newsOf(row)]));
  const changed = now.rows.filter((row) => was.get(row.machine) !== newsOf(row) && row.state !== "queued" && row.state !== "not-started");
  return changed.map((row) => {
    // The cause of a failure follows when the rollout ends.
    const note = row.state === "under-way" || row.state === "done" ? progressOf(row) : noteOf(row, true);
    return `${row.machine} ${stateText(row)}${note ? `: ${note}` : ""} (${now.says})`;
  });
}

/** Names the machines that wait for their turn in a rollout. */
export function queuedLines(machines: readonly MachineRow[]): string[] {
  const groups = Map.groupBy(machines, ({ queued }) =>
    queued
      ? `${queued.of === "upgrade" ? `Talos ${queued.to}` : `the declared ${queued.of}`} (lightsout show ${queued.run.slice(0, 12)})`
      : "",
  );
  groups.delete("");
  const lines = [...groups].map(([what, some]) => `  ${listed(some.map(({ name }) => name))}: ${what}`);
  return lines.length === 0 ? [] : ["", "Queued in a rollout:", ...lines];
}
