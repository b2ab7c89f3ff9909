import { humanDuration } from "#events";
import { type Member, waitsForPerson } from "../../shared/fleet/fleet.ts";
import { powerOnStep, turnStep } from "../../shared/rules/journals.ts";
import { wakesOnly } from "../../shared/rules/ways.ts";

/** Whether a wake or a drill has measured the machine's boot. */
export const isBootMeasured = ({ drill, learned }: Member): boolean => (learned.bootMs ?? drill?.bootMs) !== undefined;

/** When a run powered the machine on, or will when the machine's turn comes; `undefined` while that is not known. */
export function startOf({ machine, run }: Member): number | undefined {
  // With Wake-on-LAN, a machine is seen on only after its boot.
  if (run && wakesOnly(machine) && (run.switched || run.step === powerOnStep)) return Date.parse(run.startedAt);
  if (run?.switched && run.switched.to !== "off") return Date.parse(run.switched.at);
  return run?.step === turnStep && run.nextWake ? Date.parse(run.nextWake) : undefined;
}

/** When a selected or waking machine should be in service. `undefined` while its run waits for a guard or an operator. */
export function readyAt(member: Member, now: number): number | undefined {
  const { bootMs, run, state } = member;
  if (waitsForPerson(run) || run?.guard !== undefined) return undefined;
  // If the sleep is cancelled before the shutdown, the machine does not have to boot.
  if (state === "leaving") return undefined;
  return Math.round(((startOf(member) ?? now) + bootMs) / 1000) * 1000;
}

/** Says when the machine should be in service, and whether that estimate is based on a measured boot. */
export function arrivalText(member: Member, now: number): string {
  const at = readyAt(member, now);
  const boot = humanDuration(member.bootMs);
  const basis = isBootMeasured(member) ? `A boot takes about ${boot}` : `No boot has been measured yet, and bootTime is ${boot}`;
  if (at === undefined) return basis;
  return `${basis}, so it should ${at < now ? "have been" : "be"} ready at ${new Date(at).toISOString().replace(".000Z", "Z")}`;
}
