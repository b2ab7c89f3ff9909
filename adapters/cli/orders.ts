import { type Command, InvalidArgumentError } from "commander";
import type { PlannedRun } from "#adapters/operator/port.ts";
import type { BuiltinType } from "#events";
import { counted, forEachConcurrently, fullVersion, listed, present, waitsFor } from "#plain";
import { type Accepted, actsAtOnce, showAccepted, showPlan } from "./accepted.ts";
import { type Exit, exitCodes, Failure } from "./failure.ts";
import { addGroupOptions, chooseMachines, type GroupOptions } from "./scope.ts";
import type { Shell } from "./shell.ts";
import { watch } from "./watch.ts";

/** The options of every command that sends an event. */
export interface SendOptions {
  readonly reason?: string;
  readonly plan?: boolean;
  readonly guards?: boolean;
  readonly wait?: boolean;
}

/** Adds the options of `SendOptions` to a command. */
export const addSendOptions = (command: Command): Command =>
  addPlanAndWait(command.option("--reason <text>", "the reason, recorded with your name"));

/** Adds the options of `SendOptions` to a command, except the reason, which some events do not have. */
export const addPlanAndWait = (command: Command): Command =>
  command
    .option("--plan", "show what would happen, without changing anything")
    .option("--guards", "with --plan: include every guard's verdict, bookkeeping steps and raw results")
    .option("--wait", "follow the run until it finishes or needs your input");

/**
 * Sends an event, or with `--plan` shows what would follow.
 *
 * @param options.asks what a person will be asked before anything is done
 */
export async function send(
  shell: Shell,
  what: string,
  event: { readonly type: string; readonly data: Readonly<Record<string, unknown>> },
  options: SendOptions & { readonly asks?: string },
): Promise<Exit> {
  const { asks, guards, plan, reason, wait } = options;
  const { type } = event;
  const body = { type, data: { ...present(event.data), ...present({ reason }) } };
  if (plan) return showPlan(shell, await shell.client.post("/v1/events?plan=true", body), { type, guards });
  const accepted = await shell.client.post<Accepted>("/v1/events", body);
  return showAccepted(shell, what, accepted, { wait, type, ...(asks !== undefined && { asks }) });
}

/** The version with a leading `v`; throws if `given` is not a version. */
export function readVersion(given: string, example: string): string {
  const version = fullVersion(given);
  if (version) return version;
  throw new Failure("usage", `"${given}" is not a version`, { hint: `Specify the full version, such as ${example}` });
}

/** The options of commands that can be about several machines. */
export interface SelectOptions extends GroupOptions {
  readonly atOnce?: number;
  readonly yes?: boolean;
}

/** Adds the options of `SelectOptions` to a command. */
export const addSelectOptions = (command: Command, yesHelp = "with --pool or --rack: do not ask for confirmation"): Command =>
  addGroupOptions(command)
    .option("--at-once <count>", "for several machines: how many at the same time (default 1); none starts after a failure", readCount)
    .option("--yes", yesHelp);

function readCount(text: string): number {
  if (/^[1-9]\d{0,3}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("It must be a whole number of at least 1.");
}

const plansAtOnce = 8;

/** An order for one machine or several. */
export interface MachineOrder {
  /** The order's name in messages, such as `power cycle`. */
  readonly what: string;
  /** The type of the event that orders it. */
  readonly type: BuiltinType;
  readonly data?: Readonly<Record<string, unknown>>;
  /** What a person will be asked before anything is done. */
  readonly asks?: string;
}

/** Sends an order for each chosen machine, or with `--plan` shows what would follow. */
export async function sendToEach(
  shell: Shell,
  names: readonly string[],
  order: MachineOrder,
  options: SendOptions & SelectOptions,
): Promise<Exit> {
  const { data, type, what, ...more } = order;
  const { guards, plan, reason, wait, ...choosing } = options;
  const machines = await chooseMachines(shell, names, choosing);
  const [first] = names;
  // A pool or a rack is confirmed and followed in the same way whatever its size, because scripts cannot know that.
  if (first !== undefined && machines.length === 1) {
    return send(shell, `${what} ${first}`, { type, data: { machine: first, ...data } }, { ...options, ...more });
  }
  const body = (machine: string) => ({ type, data: present({ machine, reason, ...data }) });
  if (plan) {
    const plans = new Map<string, readonly PlannedRun[]>();
    await forEachConcurrently(machines, plansAtOnce, async (machine) => {
      plans.set(machine, (await shell.client.post<{ plan: readonly PlannedRun[] }>("/v1/events?plan=true", body(machine))).plan);
    });
    return showPlan(
      shell,
      { plan: machines.flatMap((machine) => (plans.get(machine) ?? []).map((run) => ({ machine, ...run }))) },
      { type, guards },
    );
  }
  const post = (machine: string) => shell.client.post<Accepted>("/v1/events", body(machine));
  return sendInSequence(shell, machines, { ...choosing, type, what, post });
}

/** Sends an order for several machines, and follows each run until it has ended. After a failure, it sends no more orders. */
async function sendInSequence(
  shell: Shell,
  machines: readonly string[],
  options: SelectOptions & Pick<MachineOrder, "type" | "what"> & { readonly post: (machine: string) => Promise<Accepted> },
): Promise<Exit> {
  const { atOnce = 1, pool, post, rack, type, what, yes } = options;
  if ((pool ?? rack) !== undefined && !yes) await confirm(shell, what, machines);
  const stop = new AbortController();
  const ends: { readonly machine: string; readonly exit: Exit; readonly run?: string; readonly reason: string }[] = [];
  const one = async (machine: string) => {
    const { runs, waits = [] } = await post(machine);
    const [run] = runs;
    if (run !== undefined) {
      shell.say(`${machine}: run ${run}`, ...waits.map((wait) => `${machine}: waiting: ${wait}`));
      return { machine, run, ...(await follow(shell, machine, run)) };
    }
    if (actsAtOnce(type)) return { machine, exit: "ok" as const, reason: "ok" };
    return { machine, exit: "failed" as const, reason: "no function handles this event" };
  };
  await forEachConcurrently(
    machines,
    atOnce,
    async (machine) => {
      const end = await one(machine).catch((error: unknown) => {
        if (error instanceof Failure) return { machine, exit: error.exit, reason: error.message };
        throw error;
      });
      ends.push(end);
      shell.say(`${machine}: ${end.reason}`);
      if (end.exit !== "ok") stop.abort();
    },
    stop.signal,
  );
  const begun = new Set(ends.map(({ machine }) => machine));
  const left = machines.filter((machine) => !begun.has(machine));
  shell.show({ ends, left }, () => (left.length === 0 ? [] : [`Not started: ${listed(left)}`]));
  return ends.map(({ exit }) => exit).toSorted((one, other) => exitCodes[other].code - exitCodes[one].code)[0] ?? "ok";
}

async function follow(shell: Shell, machine: string, run: string): Promise<{ readonly exit: Exit; readonly reason: string }> {
  // The steps are not printed, because those of several machines would be mixed.
  const silent: Shell = Object.assign(Object.create(shell) as Shell, { say: () => undefined });
  let followed = await watch(silent, run, { untilPerson: true });
  if (followed.exit === "person") {
    const [what, next] = waitsFor(followed.journal)?.is === "asked" ? ["an approval", "approve"] : ["an operator", "show"];
    shell.say(`${machine}: waiting for ${what}. Next: lightsout ${next} ${run}`);
    followed = await watch(silent, run, { untilPerson: false });
  }
  const end = followed.journal.at(-1);
  const reason = end?.is === "finished" ? `${end.status}${end.reason ? `: ${end.reason}` : ""}` : followed.summary.reason;
  return { exit: followed.exit, reason };
}

/** Asks the person at the terminal whether to go on with these machines, and throws unless they agree. */
export async function confirm({ terminal }: Shell, what: string, machines: readonly string[]): Promise<void> {
  const about = `${what}: ${counted(machines.length, "machine")} (${listed(machines)})`;
  if (!terminal) throw new Failure("usage", `${about} must be confirmed`, { hint: "Check the list, then add --yes" });
  if (/^y(es)?$/i.test((await terminal.ask(`${about}. Continue? [y/N] `)).trim())) return;
  throw new Failure("failed", "Nothing was done");
}
