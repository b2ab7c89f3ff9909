import {
  coldStartRequested,
  cut,
  type Duration,
  findProblemHelp,
  freezeRequested,
  helpLines,
  holdReleased,
  holdRequested,
  LightsoutError,
  milliseconds,
  personText,
  plural,
  readDuration,
  runText,
  sleepRequested,
  wakeRequested,
} from "#events";
import { formatIsoTimes } from "#plain";
import { builtinCommands, commands, menuItems } from "../chat/port.ts";
import type { Caller, NotifierContext, Send } from "./context.ts";
import { commandEvents, runFunctionCommand, usageOf } from "./function-commands.ts";
import { attest, power, recover } from "./recovery-commands.ts";
import { repeatedText, replyToOrder } from "./replies.ts";
import { capacity, scale, whyPod } from "./scaling-commands.ts";
import { stateOf, statesOf } from "./wording.ts";

type Name = keyof typeof commands;
/** Returns the reply, or `undefined` if the words do not fit the command. */
type Handler = (words: readonly string[], send: Send, context: NotifierContext, caller: Caller) => Promise<readonly string[] | undefined>;

const maxListed = 6;

/** Carries out what a person has written, and returns the reply. */
export async function runCommand(text: string, caller: Caller, send: Send, context: NotifierContext): Promise<readonly string[]> {
  // People copy commands from messages, and phones write the first letter as a capital.
  const [first = "", ...words] = text
    .trim()
    .replace(/^(help:\s+)?lightsout\s+/i, "")
    .split(/\s+/);
  if (first.toLowerCase() === "help" && words[0]?.toLowerCase() === "problem") return explainProblem(words[1] ?? "");
  const own = commandEvents(context);
  const ownCommands = own.map(({ command }) => command);
  const all = [
    ...builtinCommands(ownCommands).map((name) => ({
      name,
      ...commands[name],
      words: name === "attest" ? withoutReasonFlag(words) : words,
      run: async (given: readonly string[]) => (await handlers[name](given, send, context, caller))?.map(context.policy.withLocalTimes),
    })),
    ...own.map((event) => ({
      ...event.command,
      words,
      run: (given: readonly string[]) => runFunctionCommand(event, given, { caller, send }, context),
    })),
  ];
  // Telegram's menu has underscores for hyphens.
  const command = all.find(({ name }) => name === first.toLowerCase().replaceAll("_", "-"));
  if (!command && first.toLowerCase() === "approve")
    return [
      "Nothing was done. Use the buttons of the request. If it has no Approve button, open the dashboard or run this command in a terminal.",
    ];
  if (!command) {
    const usages = menuItems(ownCommands, all.length).map((one) => `${usageOf(one)}: ${one.does}`);
    return ["Available commands:", ...usages, `${helpUsage}: Explain a problem`];
  }
  // An option of the CLI, such as --plan, must not pass as a reason. Phones turn two hyphens into a dash.
  const reply = command.words.some((word) => /^(--|—|–)\w/.test(word)) ? undefined : await command.run(command.words);
  return reply ?? [`Nothing was done. Usage: ${usageOf(command)}`];
}

/** Messages offer `attest` as a command of the CLI, which must also work when it is pasted. */
const withoutReasonFlag = (words: readonly string[]): string[] => words.filter((word) => !/^(--|—|–)reason$/.test(word));

const helpUsage = "help problem <kind>";

function explainProblem(kind: string): readonly string[] {
  const help = findProblemHelp(kind);
  return help ? helpLines(help, (command) => command) : [`Usage: ${helpUsage}. Copy the kind from the last line of a notification.`];
}

const handlers: Readonly<Record<Name, Handler>> = {
  async status(_, __, { operator }) {
    const [entries, frozen, { cluster }, { machines }] = await Promise.all([
      operator.attention(),
      operator.frozen(),
      operator.health(),
      operator.machines(),
    ]);
    const open = entries.filter(({ severity }) => severity !== "news");
    const counts = [...Map.groupBy(machines, stateOf)].map(([state, { length }]) => `${length} ${state}`);
    // A machine that is down reaches the attention list only after some minutes.
    const named = new Set(open.flatMap((entry) => (entry.down ? entry.machines : [])));
    const down = machines.filter((row) => !named.has(row.name) && row.status.states.includes("lost"));
    return [
      `${operator.site}: ${counts.join(", ") || "no machines"}.`,
      ...statesOf(down),
      ...(frozen ? [`Frozen by ${personText(frozen.by)}: ${frozen.reason}`] : []),
      ...(cluster.ok ? [] : [`The cluster: ${cluster.detail}`]),
      open.length === 0 ? "Nothing needs attention." : `${open.length} ${plural(open.length, "problem needs", "problems need")} attention:`,
      ...open.slice(0, maxListed).map(({ what }) => cut(what, 160)),
    ];
  },
  async machines([pool, ...more], _, { operator }) {
    if (more.length > 0) return undefined;
    const { machines } = await operator.machines({ pool });
    return machines.length === 0 ? [`No machine is ${pool === undefined ? "configured" : `in the pool ${pool}`}.`] : statesOf(machines);
  },
  async why([machine, ...more], _, { operator, policy }) {
    const [pod] = more;
    if (machine === "pod" && pod !== undefined && more.length === 1) return whyPod(pod, operator);
    if (machine === undefined || more.length > 0) return undefined;
    const { answer, attention } = await operator.why(machine);
    return [formatIsoTimes(answer, policy.localTime), ...attention.map(({ what }) => what).filter((what) => !answer.includes(what))];
  },
  async runs([machine, ...more], _, { operator, policy }) {
    if (more.length > 0) return undefined;
    // Throws for an unknown machine.
    if (machine !== undefined) await operator.held(machine);
    const lines: string[] = [];
    for await (const { function: name, key, reason, startedAt, status } of operator.runs(machine)) {
      lines.push(cut(`${policy.localTime(Date.parse(startedAt))} ${runText({ function: name, key })}, ${status}: ${reason}`, 190));
      if (lines.length === maxListed) break;
    }
    return lines.length === 0 ? ["No runs yet."] : lines;
  },
  async wake([machine, length, ...more], send, context) {
    if (machine === undefined || more.length > 0) return undefined;
    return replyToOrder(
      `wake of ${machine}`,
      await send(wakeRequested, { machine, ...(length && { for: readDuration(length) ?? length }) }),
      context,
    );
  },
  async sleep([machine, ...more], send, context) {
    if (machine === undefined || more.length > 0) return undefined;
    return replyToOrder(`sleep of ${machine}`, await send(sleepRequested, { machine }), context);
  },
  async hold([machine, second = "", ...rest], send, context) {
    const length = readDuration(second);
    // Neither a second machine nor "2 hours" may pass as a reason.
    if (machine === undefined || context.placeOf(second) || (!length && /^\d/.test(second))) return undefined;
    const reason = (length ? rest : [second, ...rest]).join(" ") || "from chat";
    return [await hold({ machine, reason, length }, send, context)];
  },
  async release([machine, ...more], send, { operator }) {
    if (machine === undefined || more.length > 0) return undefined;
    const { others, own } = await operator.held(machine);
    if ((await send(holdReleased, { scope: "machine", name: machine })).repeated) return [repeatedText];
    const released = own.length === 0 ? `${machine} had no hold of its own.` : `${machine} is released from: ${own.join("; ")}`;
    return [released, ...others.map((one) => `It is still held: ${one}`)];
  },
  freeze: async (words, send) => [await freeze(words.join(" ") || "from chat", send)],
  "cold-start": (words, send, context) => coldStart(words.join(" ") || "from chat", send, context),
  recover,
  attest,
  capacity,
  scale,
  power,
};

/** Requests a cold start. Its approval request follows as a message. */
export async function coldStart(reason: string, send: Send, context: NotifierContext): Promise<string[]> {
  return replyToOrder("cold start", await send(coldStartRequested, { reason: cut(reason, 200) }), context);
}

/** Holds a machine. A hold that lasts longer stays as it is, because somebody may rely on it. */
export async function hold(
  { length, machine, reason }: { readonly machine: string; readonly reason: string; readonly length?: Duration | undefined },
  send: Send,
  { operator, policy, runtime }: NotifierContext,
): Promise<string> {
  if (length && milliseconds(length) > milliseconds("365d"))
    throw new LightsoutError("LO_DURATION", `${length} is more than a year`, {
      hint: "Omit the duration to hold the machine until you release it",
    });
  const end = length ? runtime.clock.now() + milliseconds(length) : Number.POSITIVE_INFINITY;
  // Throws for an unknown machine.
  await operator.held(machine);
  const before = (await operator.holds()).find(({ name, scope }) => scope === "machine" && name === machine);
  if (before && (before.until === undefined || Date.parse(before.until) >= end))
    return `${machine} is already held by ${personText(before.by)}: ${before.reason}`;
  const until = length && { until: new Date(end).toISOString() };
  if ((await send(holdRequested, { scope: "machine", name: machine, reason: cut(reason, 200), ...until })).repeated) return repeatedText;
  return length
    ? `${machine} is held for ${length}, until ${policy.localTime(end)}.`
    : `${machine} is held. To undo, send: release ${machine}`;
}

/** Freezes everything. Chat cannot end a freeze. */
export async function freeze(reason: string, send: Send): Promise<string> {
  if ((await send(freezeRequested, { reason: cut(reason, 200) })).repeated) return repeatedText;
  return "Everything is frozen. To undo, use the dashboard or run: lightsout unfreeze";
}
