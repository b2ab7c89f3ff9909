import { Argument, type Command, InvalidArgumentError, Option } from "commander";
import type { RunStory } from "#adapters/operator/port.ts";
import type { RunSummary } from "#events";
import { waitsFor } from "#plain";
import type { Accepted } from "../accepted.ts";
import { segment } from "../client.ts";
import { findRun, findRunOrMachine, findRuns } from "../find-run.ts";
import { journalLines, nextLines, saysOf, summaryLine } from "../journal.ts";
import { table } from "../layout.ts";
import { findRollout, rolloutLines } from "../rollout.ts";
import { chooseMachines, type GroupOptions, readMachine } from "../scope.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";
import { readRun, showList, watch } from "../watch.ts";

const states = ["queued", "running", "waiting", "asking", "parked", "finished"];

type ListOptions = GroupOptions & { readonly machine?: readonly string[]; readonly watch?: boolean };

/** `runs`: lists current and past runs. */
export function runsCommand(program: Command, shell: Shell): void {
  program
    .command("runs")
    .description("list runs with their cause and result, the newest first")
    .argument("[machines...]", "only runs on these machines")
    .addOption(new Option("--status <status>", "only runs with this status").choices(states))
    .option("--machine <name>", "the same as naming the machine; may be repeated", addMachine)
    .option("--pool <pool>", "only runs on the machines of this pool")
    .option("--rack <rack>", "only runs on the machines in this rack")
    .option("--function <name>", "only runs of this function")
    .addOption(new Option("--limit <count>", "how many, at most (1 to 1000)").default("50").argParser(readLimit))
    .option("--watch", "keep running, and print the list again when it changes")
    .action(
      shell.action(async (given: readonly string[], { machine = [], watch: watches, ...rest }: ListOptions) => {
        const names = [...given, ...machine].map(readMachine);
        // The server checks names, because a machine that was removed keeps its runs.
        if ((rest.pool ?? rest.rack) !== undefined) await chooseMachines(shell, names, rest);
        const filters = { ...rest, ...(names.length > 0 && { machine: names.join(",") }) };
        const query = Object.entries(filters).map(([name, value]) => `${name}=${segment(String(value))}`);
        return showList(shell, watches, {
          read: () => shell.client.get<{ runs: Listed[]; more: boolean }>(`/v1/runs?${query.join("&")}`),
          ignored: ["updatedAt"],
          lines: ({ more, runs }) =>
            runs.length === 0
              ? ["No runs"]
              : [
                  ...table(["RUN", "FUNCTION", "FOR", "STATUS", "STEP", "SINCE", "CAUSE", "RESULT"], runs.map(row), { spare: ["STEP"] }),
                  ...(more ? ["There are more; see them with a higher --limit"] : []),
                ],
        });
      }),
    );
}

function addMachine(name: string, before: readonly string[] = []): readonly string[] {
  if (name.startsWith("-")) throw new InvalidArgumentError("It must be the name of a machine.");
  return [...before, name];
}

function readLimit(text: string): string {
  if (/^[1-9]\d{0,3}$/.test(text) && Number(text) <= 1000) return text;
  throw new InvalidArgumentError("It must be a whole number from 1 to 1000.");
}

type Listed = RunSummary & Partial<RunStory>;

const row = (run: Listed) => [
  run.run.slice(0, 12),
  run.function,
  run.key,
  run.status,
  run.title ?? run.step,
  run.startedAt,
  run.cause?.text,
  run.reason === (run.title ?? run.step) ? "" : [run.reason, run.outcome?.result].filter(Boolean).join(": "),
];

/** `show`: prints a run's journal, and with `--follow` also new entries. */
export function showCommand(program: Command, shell: Shell): void {
  program
    .command("show")
    .description("show what a run did, step by step; takes a run or a machine")
    .argument("<run>", "its id or the start of it; or a machine, for its only unfinished run, else its latest")
    .option("--follow", "follow it until it has finished")
    .option("--all", "include bookkeeping steps, raw results, every guard's verdict and the steps of a rollout")
    .action(
      shell.action(async (given: string, { all, follow }: { all?: boolean; follow?: boolean }) => {
        const { run } = await findRunOrMachine(shell, given, { orLatest: true });
        if (follow) {
          const { exit, ...ended } = await watch(shell, run, { untilPerson: false, all });
          shell.show(ended, () => []);
          return exit;
        }
        const found = await readRun(shell, run);
        const { cause, journal, summary } = found;
        const waiting = waitsFor(journal);
        const rollout = (await findRollout(shell, summary))?.rollout;
        // The journal has a guard's reason, but not the changing reason of any other wait.
        const isShown = [summary.step, summary.title, saysOf(found)].some((text) => text?.includes(summary.reason));
        const isUnexplained = summary.status === "waiting" && !rollout && summary.guard === undefined && !isShown;
        shell.show(rollout ? { ...found, rollout } : found, () => [
          paint("bold", saysOf(found)),
          ...(cause ? [`  cause  ${cause.text}${cause.parent === undefined ? "" : ` (lightsout show ${cause.parent})`}`] : []),
          `  run    ${summaryLine(summary)}`,
          ...(isUnexplained ? [`  why    ${summary.reason}`] : []),
          "",
          ...(rollout && !all ? [] : journalLines(journal, shell.clock.now(), { all })),
          ...(rollout ? rolloutLines(rollout, saysOf(found)) : []),
          ...(waiting ? ["", ...nextLines(summary, waiting)] : []),
        ]);
        return "ok";
      }),
    );
}

/** `cancel`: ends a run at its next step. */
export function cancelCommand(program: Command, shell: Shell): void {
  program
    .command("cancel")
    .description("cancel a run at its next step; an action in progress finishes first; takes a run or a machine")
    .argument("<run>", "its id or the start of it; or a machine that has one unfinished run, or one function with its child runs")
    .option("--reason <text>", "the reason, recorded with your name")
    .option("--confirm <machine>", "the machine's name; needed if the run would leave it half installed")
    .action(
      shell.action(async (given: string, body: { reason?: string; confirm?: string }) => {
        const [{ run }, ...others] = await findRuns(shell, given);
        const cancel = (id: string) => shell.client.post<Accepted & { off?: string }>(`/v1/runs/${segment(id)}/cancel`, body);
        const accepted = await cancel(run);
        for (const other of others) await cancel(other.run);
        const { off } = accepted;
        shell.show(accepted, () => [
          ...[{ run }, ...others].map((one) => `Run ${one.run} will stop at its next step; see it with: lightsout show ${one.run}`),
          ...(off === undefined
            ? []
            : [paint("yellow", `The run powered ${off} off, and it stays off. To power it on: lightsout power on ${off}`)]),
        ]);
        return "ok";
      }),
    );
}

/** `resume`: tells a parked run what became of its act, which the run cannot find out itself. */
export function resumeCommand(program: Command, shell: Shell): void {
  program
    .command("resume")
    .description("tell a parked run whether its action took effect; check the machine first")
    .argument("<run>", "its id, or the first characters of it")
    .addArgument(new Argument("<outcome>", "what you saw; abandon ends the run").choices(["happened", "did-not-happen", "abandon"]))
    .option("--step <name>", "the step's name or title; refused if the run is parked at another")
    .option("--confirm <machine>", "the machine's name; needed where `abandon` would leave it half installed")
    .action(
      shell.action(async (given: string, word: string, more: { step?: string; confirm?: string }) => {
        const { run } = await findRun(shell, given);
        const accepted = await shell.client.post<Accepted>(`/v1/runs/${segment(run)}/resume`, { word, ...more });
        shell.show(accepted, () => [`Reported "${word}" to run ${run}. Follow it with: lightsout show ${run} --follow`]);
        return "ok";
      }),
    );
}
