// The usual triggers of a site's own functions. Each is an ordinary event, so `lightsout emit` can send it too.
import { z } from "zod";
import { type Duration, isDuration, milliseconds } from "../util/duration.ts";
import { type ChatCommand, declaredBy, defineEvent, type EventDefinition } from "./define-event.ts";
import { machine, reason } from "./fields.ts";

const machineData = z.strictObject({ machine, reason });
const machineKey = (data: { machine: string }): string => data.machine;
const tickData = z.strictObject({ at: z.iso.datetime().optional() });
const tickKeys = new WeakSet<object>();

/** Which trigger has made an event's schema and key, if they are not site code. */
export function standardTriggerOf({ key, schema, version }: EventDefinition): "machine" | "schedule" | undefined {
  if (version !== 1) return undefined;
  if (schema === machineData && key === machineKey) return "machine";
  return schema === tickData && tickKeys.has(key) ? "schedule" : undefined;
}

/**
 * Declares an event about one machine, which alerts, webhooks, HTTP and NATS may send. Its data is `{ machine, reason? }`.
 * @example
 * const nicStuck = defineMachineEvent("nic-stuck");
 */
export function defineMachineEvent(type: string): EventDefinition<string, { machine: string; reason?: string | undefined }> {
  const event = defineEvent(type, { origin: "external", schema: machineData, key: machineKey });
  // biome-ignore lint/complexity/noArguments: options that a caller passes by mistake get a warning, and must not compile
  return declaredBy("defineMachineEvent", [...arguments], event);
}

/** The options of `defineSchedule`. */
export interface ScheduleOptions {
  /** An IANA time zone. Default: the site's `timezone`. */
  readonly timezone?: string;
  /** How late the last tick may still run if Lightsout was down when it was due: from 1 minute to 1 day. Default 10 minutes. */
  readonly catchUp?: Duration;
}

/**
 * Declares an event that Lightsout sends once per tick of a cron expression, however many instances run. Its data is `{ at }`, the tick's time.
 * @example
 * const nightly = defineSchedule("nightly", "0 3 * * *");
 */
export function defineSchedule(
  type: string,
  cron: string,
  options: ScheduleOptions = {},
): EventDefinition<string, { at?: string | undefined }> {
  const { catchUp = "10m", timezone } = options;
  const catchUpMs = isDuration(catchUp) ? milliseconds(catchUp) : 0;
  if (catchUpMs < milliseconds("1m") || catchUpMs > milliseconds("1d"))
    throw new TypeError(`catchUp of the schedule ${type} is ${JSON.stringify(catchUp)}, not a duration from 1m to 1d`);
  const event = defineEvent(type, { origin: "operator", lane: "std", schema: tickData, key: ({ at }) => at ?? type });
  tickKeys.add(event.key);
  return declaredBy("defineSchedule", [type, cron, options], { ...event, schedule: { cron, timezone, catchUpMs } });
}

/** The options of `defineCommand`. */
export interface CommandOptions<Args> {
  /** The lowest role that may use the command. */
  readonly role: ChatCommand["role"];
  /** Shown in help and in the menus of Telegram and Discord. At most 100 characters. */
  readonly description: string;
  /** A string, number or boolean schema for each word, in order. The last gets the rest of the line. Default: no arguments. */
  readonly args?: Args;
}

/**
 * Declares a chat command, as the event `chat-<name>`. Its data is the arguments, and the text that the handler returns is the reply.
 * @example
 * const reboot = defineCommand("reboot", { role: "operator", description: "Reboot a machine", args: { machine: z.string() } });
 */
export function defineCommand<Args extends Record<string, z.ZodType> = Record<never, never>>(
  name: string,
  options: CommandOptions<Args>,
): EventDefinition<string, z.output<z.ZodObject<Args, z.core.$strict>>> {
  const { args = {} as Args, description, role } = options;
  // Telegram and Discord reject a whole menu for one name or description that is too long.
  if (!/^[a-z][a-z0-9-]{0,31}$/.test(name))
    throw new TypeError(`the command name "${name}" must begin with a letter, and have at most 32 lowercase letters, digits and hyphens`);
  if (typeof description !== "string" || !/^.{1,100}$/.test(description))
    throw new TypeError(`the command ${name} needs a description of one line and at most 100 characters`);
  if (!["viewer", "operator", "admin"].includes(role))
    throw new TypeError(`the role of the command ${name} is ${JSON.stringify(role)}, not viewer, operator or admin`);
  const usage = Object.entries(args).map(([arg, schema]) => (schema.safeParse(undefined).success ? `[${arg}]` : `<${arg}>`));
  const key = (data: unknown): string => (data as { machine?: string }).machine ?? name;
  const event = defineEvent(`chat-${name}`, { origin: "operator", schema: z.strictObject(args), key });
  const command = { name, role, does: description, takes: usage.join(" "), args: Object.keys(args) };
  return declaredBy("defineCommand", [name, options], { ...event, command });
}
