import { humanDuration } from "#events";
import { type Member, waitsForPerson } from "../fleet/fleet.ts";
import { wakesOnly } from "../rules/ways.ts";
import { turnStep } from "./planner.ts";

/** Whether a wake or a drill has measured the machine's boot. */
export const isBootMeasured = ({ drill, learned }: Member): boolean => (learned.bootMs ?? drill?.bootMs) !== undefined;

/** When a run has switched the machine on, or will when its turn has come; `undefined` before that is known. */
export function startOf({ machine, run }: Member): number | undefined {
  // With Wake-on-LAN, a machine is seen on only after its boot.
  if (run && wakesOnly(machine) && (run.switched || run.step === "power on")) return Date.parse(run.startedAt);
  if (run?.switched && run.switched.to !== "off") return Date.parse(run.switched.at);
  return run?.step === turnStep && run.nextWake ? Date.parse(run.nextWake) : undefined;
}

/** When a machine that is chosen or on its way should serve. `undefined` while a guard or a person holds its run back. */
export function readyAt(member: Member, now: number): number | undefined {
  const { bootMs, run, state } = member;
  if (waitsForPerson(run) || run?.guard !== undefined) return undefined;
  // A sleep that is called off needs no boot.
  if (state === "leaving") return undefined;
  return Math.round(((startOf(member) ?? now) + bootMs) / 1000) * 1000;
}

/** Says when the machine should serve, and how that is known. */
export function arrivalText(member: Member, now: number): string {
  const at = readyAt(member, now);
  const boot = humanDuration(member.bootMs);
  const basis = isBootMeasured(member) ? `A boot takes about ${boot}` : `No boot has been measured yet, and bootTime is ${boot}`;
  if (at === undefined) return basis;
  return `${basis}, so it should ${at < now ? "have been" : "be"} ready at ${new Date(at).toISOString().replace(".000Z", "Z")}`;
}
