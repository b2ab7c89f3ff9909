import { commands, replaceableCommands } from "#adapters/chat/port.ts";
import type { FunctionSpec } from "#events";
import { isTimezone, readCron } from "../schema/cron.ts";

/** Telegram sends `start` when somebody opens the bot, and `lightsout` may come before any command. */
const reservedCommands: readonly string[] = [...Object.keys(commands), "help", "start", "lightsout"];

/** Why a function's schedule or chat command cannot work beside the site's functions that were loaded before it. */
export function triggerMistake(
  { acts, on }: Pick<FunctionSpec, "acts" | "on">,
  before: readonly FunctionSpec[],
): readonly [why: string, hint: string] | undefined {
  const { command, schedule } = on;
  if (typeof on.type !== "string")
    return [
      `on is ${JSON.stringify(on)}, not an event`,
      "Import a built-in event, or use defineMachineEvent, defineSchedule or defineCommand",
    ];
  if (schedule?.timezone !== undefined && !isTimezone(schedule.timezone))
    return [`"${schedule.timezone}" is not a time zone`, "Use a time zone such as Europe/Berlin"];
  if (schedule && !readCron(schedule.cron, "UTC"))
    return [
      `"${schedule.cron}" is not a valid cron expression, or never fires`,
      'Write minute, hour, day, month and weekday, such as "0 3 * * *"',
    ];
  if (acts.length > 0 && (schedule || (command && !command.args.includes("machine"))))
    return [`it declares acts, but the event ${on.type} names no machine`, "Remove acts, and use step.restart or step.emit"];
  if (!command) return undefined;
  if (reservedCommands.includes(command.name) && !replaceableCommands.includes(command.name))
    return [`the chat command ${command.name} is built in`, "Give it another name"];
  const twin = before.find((other) => other.on.command?.name === command.name);
  return twin && [`the function ${twin.id} already handles the chat command ${command.name}`, "Give it another name"];
}
