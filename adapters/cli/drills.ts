import type { Entry } from "#events";
import { isObject, listed, present, waitsFor } from "#plain";
import { type Accepted, refusalsOf } from "./accepted.ts";
import { segment } from "./client.ts";
import { type Exit, Failure } from "./failure.ts";
import { type SelectOptions, type SendOptions, send } from "./orders.ts";
import { chooseMachines } from "./scope.ts";
import type { Shell } from "./shell.ts";
import { valueLines } from "./values.ts";
import { watch } from "./watch.ts";

/** The flags that only `drill` has. */
export type DrillOptions = {
  readonly now?: boolean | undefined;
  readonly manualReboot?: boolean | undefined;
  readonly forceOff?: boolean | undefined;
};

export type DrillFlags = SendOptions & SelectOptions & { readonly confirm?: string | undefined } & DrillOptions;

/** What a drill's event says for its flags. With `--yes` a script may be at work, which gets no forced power-off unless it asks for one. */
export function drillData({ confirm, forceOff, manualReboot, now, yes }: DrillFlags): Record<string, unknown> {
  return { confirm, manualReboot, now, forceOff: forceOff ?? (yes ? false : undefined) };
}

/**
 * Drills a pool or a rack in one run on the server, which asks once and goes on if this command is ended. At a terminal the question is
 * answered there. With `yes` it is left to `lightsout approve`. In both cases the run is followed to its end.
 */
export async function drillGroup(shell: Shell, names: readonly string[], options: DrillFlags): Promise<Exit> {
  const { reason, yes } = options;
  const machines = await chooseMachines(shell, names, options);
  const event = { type: "drills-requested", data: present({ machines, ...drillData(options), reason }) };
  if (!yes && !canAsk(shell))
    return send(shell, `drill ${listed(machines)}`, event, { ...options, asks: "The run asks for approval before the first drill" });

  const ended = await followDrill(shell, event, options);
  const { run } = ended.summary;
  const ends = ended.journal.flatMap(endOfDrill);
  const begun = new Set(ends.map(({ machine }) => machine));
  shell.show({ run, ends, left: machines.filter((machine) => !begun.has(machine)), ...refusalsOf([ended]) }, () => []);
  return ended.exit;
}

const canAsk = ({ json, terminal }: Shell): boolean => terminal !== undefined && !json;

/** Sends the event, and follows its run to the end. Asks the run's question at the terminal, unless `yes` is set. */
export async function followDrill(shell: Shell, event: object, { yes }: DrillFlags): ReturnType<typeof watch> {
  const [run] = (await shell.client.post<Accepted>("/v1/events", event)).runs;
  if (run === undefined) throw new Failure("failed", "No function handles this event, so no run was started");
  shell.say(`Run ${run} continues even if you exit. To follow it: lightsout show ${run} --follow`);
  // Standard error also reaches the user of --json, who would otherwise wait without a word.
  if (yes) shell.hooks.err(`--yes does not approve a drill. When the run asks, approve it in another terminal: lightsout approve ${run}`);
  const answered = !yes && canAsk(shell) ? await askHere(shell, run) : undefined;
  return watch(shell, run, { untilPerson: false, answered });
}

/** Returns the id of the question, if it was answered here. */
async function askHere(shell: Shell, run: string): Promise<Entry["id"] | undefined> {
  const silent: Shell = Object.assign(Object.create(shell) as Shell, { say: () => undefined });
  const asked = waitsFor((await watch(silent, run, { untilPerson: true })).journal);
  // If the site wants a second person, this one's yes would not count.
  if (asked?.is !== "asked" || asked.except !== undefined) return undefined;
  const { ask, digest, nonce, plan, step } = asked;
  shell.say(ask, ...valueLines(plan, 4));
  const approve = /^y(es)?$/i.test((await shell.terminal?.ask("Continue? [y/N] "))?.trim() ?? "");
  await shell.client.post(`/v1/runs/${segment(run)}/decide`, { step, nonce, digest, approve, unprompted: false });
  return asked.id;
}

function endOfDrill(entry: Entry): { machine: string; run: string; exit: Exit; reason: string }[] {
  if (entry.is !== "done" || !isObject(entry.result) || typeof entry.result.drilled !== "string") return [];
  const { drilled, reason, run, status } = entry.result;
  return [
    {
      machine: drilled,
      run: String(run),
      exit: status === "ok" ? "ok" : "failed",
      reason: status === reason ? `${status}` : `${status}: ${reason}`,
    },
  ];
}
