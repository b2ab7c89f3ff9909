import type { Silence, Why } from "#adapters/operator/port.ts";
import type { Incident } from "#events";
import { humanDuration, mayBeBooting, milliseconds, startTexts } from "#events";
import { readGrace } from "../recovery/controllers/grace.ts";
import { whyApiIsUnstable } from "../recovery/controllers/unstable-api.ts";
import type { MachineFacts } from "../shared/fleet/status.ts";
import { graceMsOf } from "../shared/probes/watcher.ts";
import { chanceToReturn, nothingAnswers } from "../shared/rules/journals.ts";
import type { FleetSources } from "./fleet-view.ts";

/** The grace period of an unresponsive machine; `undefined` if Lightsout is not waiting for the machine now. */
export async function silenceOf(facts: MachineFacts, { ports, runtime }: FleetSources): Promise<Silence | undefined> {
  const { entry, incident, machine, node, now, run } = facts;
  const between = (since: number, until: number): Silence => ({
    since: new Date(since).toISOString(),
    until: new Date(until).toISOString(),
  });
  const isInFirstWait = run?.step?.startsWith(chanceToReturn);
  if (incident && (isInFirstWait || run?.step?.startsWith(nothingAnswers))) {
    const life = entry.life?.loss === incident.id && !entry.life.aliveSince ? entry.life : undefined;
    const bootsUntil = mayBeBooting(life, await graceMsOf(machine.name, ports), ports.history.moment());
    const until = isInFirstWait && run?.nextWake ? Math.max(Date.parse(run.nextWake), bootsUntil ?? 0) : bootsUntil;
    return until === undefined ? undefined : between(life?.streaks?.activity?.at ?? downSince(incident), until);
  }
  if (incident || run || node?.ready !== "unknown" || entry.want === "off" || entry.quarantine) return undefined;
  const grace = await readGrace(runtime.store);
  if (!grace || grace.until < now || whyApiIsUnstable(runtime) !== undefined) return undefined;
  await ports.inventory.learnPatience?.(machine.name);
  return between(grace.since, Math.max(grace.until, grace.since + milliseconds(ports.inventory.patience(machine.name))));
}

/** Describes the grace period. `undefined` if there is none, or if a freeze or hold will keep Lightsout from acting when it ends. */
export function silenceText(
  { frozen, holds, incident, ledger, machine, now, silence, trustInForce, ways }: Omit<Why, "answer">,
  isWakeOnly: boolean,
): string | undefined {
  if (!silence || frozen !== undefined || holds.length > 0) return undefined;
  const between = (from: string, to: string) => humanDuration(Math.max(1, Math.round((Date.parse(to) - Date.parse(from)) / 1000)) * 1000);
  const does = trustInForce === "auto" ? "recovers it" : trustInForce === "ask" ? "asks to recover it" : "shows what it would do";
  const started = incident && ledger.life?.loss === incident.id ? ledger.life.started : undefined;
  const waits = started
    ? `It ${startTexts[started.sign]} ${between(new Date(started.at).toISOString(), now)} ago, and may be booting`
    : `It has not responded for ${between(silence.since, now)}, and may be restarting`;
  if (ways.length === 0) return `${waits}. It has no BMC and no outlet, so if it stays unresponsive, you must restart it manually`;
  if (isWakeOnly) return `${waits}. Lightsout can only wake it, so if it hangs, you must restart it manually`;
  const then = `If it stays unresponsive, Lightsout ${does} in ${between(now, silence.until)}`;
  return `${waits}. ${then}${trustInForce === "observe" || started ? "" : `. To do that now: lightsout recover ${machine}`}`;
}

/** When an outage began for an operator: at the machine's last sign of life. Its incident opens only when the lease has expired. */
export const downSince = ({ openedAt, silentSince = openedAt }: Incident): number => silentSince;
