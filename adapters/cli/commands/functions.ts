import type { Command } from "commander";
import type { FunctionView } from "#adapters/operator/port.ts";
import { personText, shellWord } from "#plain";
import type { Accepted } from "../accepted.ts";
import { table } from "../layout.ts";
import type { Shell } from "../shell.ts";
import { functionsNewCommand } from "./functions-new.ts";

/** `functions`: lists, pauses and resumes functions. */
export function functionsCommand(program: Command, shell: Shell): void {
  const functions = program.command("functions").description("list, create, pause or resume functions");
  functionsNewCommand(functions, shell);
  functions
    .command("list", { isDefault: true })
    .description("list every function with its trigger and recent results")
    .action(
      shell.action(async () => {
        const answer = await shell.client.get<{ functions: FunctionView[] }>("/v1/functions");
        shell.show(answer, () => [
          ...table(["FUNCTION", "KIND", "TRIGGER", "STATE", "LAST RUN", "RECENT", "NEXT RUN"], answer.functions.map(row)),
          ...answer.functions.flatMap(pauseNote),
          ...answer.functions.flatMap(failureNote),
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

function row({ builtin, disabled, id, nextAt, open, paused, recent, trigger }: FunctionView): (string | undefined)[] {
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
