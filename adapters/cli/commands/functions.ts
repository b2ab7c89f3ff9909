import type { Command } from "commander";
import type { FunctionView } from "#adapters/operator/port.ts";
import { counted, cut, personText, shellWord } from "#plain";
import type { Accepted } from "../accepted.ts";
import { type Line, layOut, table } from "../layout.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";
import { functionsNewCommand } from "./functions-new.ts";

/** `functions`: lists, pauses and resumes functions. */
export function functionsCommand(program: Command, shell: Shell): void {
  const functions = program.command("functions").description("list, create, pause or resume functions");
  functionsNewCommand(functions, shell);
  functions
    .command("list", { isDefault: true })
    .description("list every function with its trigger and recent results")
    .option("--all", "in a terminal, also list the built-in functions that are working normally")
    .action(
      shell.action(async ({ all = false }: { all?: boolean }) => {
        const answer = await shell.client.get<{ functions: FunctionView[] }>("/v1/functions");
        shell.show(answer, () => [
          functionTable(answer.functions, all),
          ...answer.functions.flatMap(pauseNote),
          ...answer.functions.flatMap(failureNote),
          ...answer.functions.flatMap(warningNotes),
        ]);
        return "ok";
      }),
    );
  functions
    .command("pause")
    .description("stop new runs of a function; runs that have started continue")
    .argument("<id>", "the function")
    .option("--reason <text>", "the reason, recorded with your name")
    .action(
      shell.action(async (id: string, body: { reason?: string }) => {
        const answer = await shell.client.post<Accepted>(`/v1/functions/${encodeURIComponent(id)}/pause`, body);
        shell.show(answer, () => [`Paused ${id}. Runs that have started continue: \`lightsout runs\` lists them`]);
        return "ok";
      }),
    );
  functions
    .command("resume")
    .description("resume a function, and clear the reports of its past failures")
    .argument("<id>", "the function")
    .action(
      shell.action(async (id: string) => {
        const answer = await shell.client.post<Accepted>(`/v1/functions/${encodeURIComponent(id)}/resume`);
        shell.show(answer, () => [`Resumed ${id}`]);
        return "ok";
      }),
    );
}

const heads = ["FUNCTION", "KIND", "TRIGGER", "STATE", "LAST RUN", "RECENT", "NEXT RUN", "SUMMARY"];

/** A pipe gets every row, because a script may look for it. */
const functionTable =
  (functions: readonly FunctionView[], all: boolean): Line =>
  (page) => {
    const isWhole = all || !Number.isFinite(page.columns);
    const shown = functions.filter(({ builtin, failing, open, paused }) => isWhole || !builtin || failing || paused || open > 0);
    const hidden = functions.length - shown.length;
    const rows =
      shown.length > 0 ? table(heads, shown.map(row)) : ["You have no functions yet. Create one: lightsout functions new <name>"];
    const more = hidden > 0 ? [paint("dim", `To list ${counted(hidden, "more built-in function")}: lightsout functions --all`)] : [];
    return layOut([...rows, ...more], page);
  };

/** What a built-in function does, or how a site's function last ended. */
function summaryOf({ builtin, description, recent: [last], replaces }: FunctionView): string | undefined {
  if (builtin) return description;
  const { detail, result, status } = last?.outcome ?? {};
  const words = [status, result ?? detail].filter(Boolean).join(": ");
  return `${replaces ? "replaces the built-in function; " : ""}${last ? `last run ${cut(words, 200)}` : "no recent run"}`;
}

const warningNotes = ({ id, warnings = [] }: FunctionView): string[] =>
  warnings.map(({ at = id, fix, text }) => `${paint("yellow", "warning")}: ${at}: ${text}. ${fix}`);

function row(view: FunctionView): (string | undefined)[] {
  const { builtin, disabled, id, nextAt, open, paused, recent, trigger } = view;
  const counts = [...Map.groupBy(recent, ({ outcome }) => outcome.status)].map(([status, runs]) => `${runs.length} ${status}`);
  const results = [...(open > 0 ? [`${open} open`] : []), ...counts].join(", ");
  return [
    id,
    builtin ? "built-in" : "own",
    trigger,
    disabled ? "disabled" : paused ? "paused" : "active",
    recent[0]?.run.slice(0, 12),
    results || undefined,
    nextAt,
    summaryOf(view),
  ];
}

const failureNote = ({ failing, id, lastError }: FunctionView): string[] =>
  failing && lastError ? [`${id} failed at ${lastError.at}: ${lastError.detail}`] : [];

function pauseNote({ disabled, id, paused }: FunctionView): string[] {
  if (!paused) return [];
  const when = `at ${paused.since}${paused.reason ? `: ${paused.reason}` : ""}`;
  if (!disabled) return [`${id} was paused by ${personText(paused.by)} ${when}`];
  return [
    `${id} was disabled ${when}`,
    `  Fix its code and reload, or try it again unchanged: lightsout functions resume ${shellWord(id)}`,
  ];
}
