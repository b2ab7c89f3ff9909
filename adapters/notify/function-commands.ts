import { type ChatCommand, type EventDefinition, harmless, invalidEvent, outcomeOfEnd, outcomeText, parseEvent, withinOr } from "#events";
import type { Caller, NotifierContext, Send } from "./context.ts";
import { newNotice } from "./notices.ts";
import { createMatters } from "./notification.ts";

/** The event of a chat command that one of the site's functions offers. */
export type CommandEvent = EventDefinition & { readonly command: ChatCommand };

interface ReadArguments {
  /** The data to send, before the schema's transforms. */
  readonly data: Record<string, unknown>;
  readonly parsed: Awaited<ReturnType<typeof parseEvent>>;
}

/** How long a command waits for its result. Some services pass on one command at a time, and the next may be `freeze`. */
const replyWithinMs = 2000;
const pollMs = 100;
/** The schema of the arguments is site code, whose process may be restarting. */
const parseWithinMs = 10_000;

/** The commands of the site's functions. */
export const commandEvents = ({ operator }: NotifierContext): CommandEvent[] =>
  operator.events.filter((event): event is CommandEvent => event.command !== undefined);

/** How to write a command, such as `why <machine>`. */
export const usageOf = ({ name, takes }: Pick<ChatCommand, "name" | "takes">): string => `${name} ${takes}`.trim();

/** Starts a command's function, and returns the reply. The result of a longer run follows as a message to the caller. */
export async function runFunctionCommand(
  event: CommandEvent,
  words: readonly string[],
  { caller, send }: { readonly caller: Caller; readonly send: Send },
  context: NotifierContext,
): Promise<readonly string[] | undefined> {
  const { args, name } = event.command;
  const { clock, store } = context.runtime;
  if (args.length === 0 && words.length > 0) return undefined;
  const valueAt = (index: number): string | undefined => (index === args.length - 1 ? words.slice(index).join(" ") : words[index]);
  const texts = Object.fromEntries(args.slice(0, words.length).map((arg, index) => [arg, valueAt(index)]));
  const read = await withinOr(clock, parseWithinMs, readArguments(event, texts), undefined);
  if (!read) return [`${name} was not started, because the site's functions are busy. Try again in a minute.`];
  const { data, parsed } = read;
  if ("issues" in parsed) return [invalidEvent(name, parsed.issues).message, `Nothing was done. Usage: ${usageOf(event.command)}`];

  const [run = ""] = (await send(event, data)).runs;
  for (const end = clock.mono() + replyWithinMs; clock.mono() < end; ) {
    await clock.sleep(pollMs);
    const reply = await readReply(run, context);
    if (reply !== undefined) return reply.split(/\r?\n/);
  }
  const notice = newNotice(run, { from: event.type, to: [caller.person], chat: caller.chat, run }, clock.now());
  const text = [name, ...words].join(" ");
  await createMatters(store).change(notice.id, (stored) => stored, { ...notice, state: "working", text });
  return [`${name} has started as run ${run}. You will get a message with the result.`];
}

/** Chat has only text, so a word becomes a number or a boolean if its schema takes no text. */
async function readArguments(event: CommandEvent, texts: Record<string, string | undefined>): Promise<ReadArguments> {
  const parsed = await parseEvent(event, texts);
  if (!("issues" in parsed)) return { data: texts, parsed };
  const data: Record<string, unknown> = { ...texts };
  for (const [arg, text = ""] of Object.entries(texts)) {
    if (!parsed.issues.some(({ code, path }) => code === "invalid_type" && path[0] === arg)) continue;
    if (/^[+-]?\d+(\.\d+)?$/.test(text)) data[arg] = Number(text);
    else if (text === "true" || text === "false") data[arg] = text === "true";
  }
  return { data, parsed: await parseEvent(event, data) };
}

/** What the run's handler has returned, or why the run did not succeed. `undefined` until the run has ended. */
export async function readReply(run: string, { operator, policy }: NotifierContext): Promise<string | undefined> {
  const last = (await operator.run(run))?.journal.at(-1);
  if (last?.is !== "finished") return undefined;
  if (last.status !== "ok") return policy.withLocalTimes(harmless(outcomeText(outcomeOfEnd(last))));
  // An untyped handler can return anything.
  const reply: unknown = last.reason ?? last.result ?? "";
  return (typeof reply === "string" ? reply.trim() : JSON.stringify(reply)) || "Done.";
}
