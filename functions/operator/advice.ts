import { finderOf } from "#adapters/inventory/port.ts";
import {
  type AttentionEntry,
  needsPerson,
  nextAction,
  readSite,
  type SiteRecords,
  type Suggestion,
  suggestionsOf,
  traitsOf,
} from "#events";
import { describeDiagnosed } from "../repair/controllers/diagnosis/problems.ts";
import { type MachineFacts, statusOf } from "../shared/fleet/status.ts";
import type { FleetSources } from "./fleet-view.ts";

/** Whether the entry's advice holds for each of its machines. Other groups advise for one machine. */
const advisesForAll = ({ kind = "", machines }: AttentionEntry): boolean =>
  machines.length === 1 || traitsOf(kind).isWait === true || kind === "blackout";

/**
 * What to do next about each of these machines, also before a problem lists it. A machine that needs nothing is left out.
 *
 * @param attention the attention list, the most important entry first
 */
export async function readAdvice(
  { ports, runtime }: Pick<FleetSources, "ports" | "runtime">,
  machines: readonly MachineFacts[],
  attention: readonly AttentionEntry[],
): Promise<ReadonlyMap<string, readonly Suggestion[]>> {
  const advice = new Map<string, readonly Suggestion[]>();
  let site: SiteRecords | undefined;
  for (const facts of machines) {
    const { name } = facts.machine;
    const { diagnosis, states } = statusOf(facts);
    const entries = attention.filter((entry) => entry.machines.includes(name));
    const isInTrouble = states.includes("lost") || states.includes("found-off") || diagnosis?.lasting === true;
    const isFenced = (facts.incident?.manualFence?.stage ?? "check") !== "check";
    // An entry may know more than the machine's records, such as a refused command or a shared cause.
    const listed = isInTrouble ? entries.find((entry) => !isFenced && entry.down && advisesForAll(entry)) : entries[0];
    if (listed?.advice) advice.set(name, listed.advice);
    else if (isInTrouble) {
      site ??= await readSite(runtime, finderOf(ports.inventory), attention, ports.cluster.seen()?.nodes ?? []);
      const diagnoses = new Map(diagnosis && [[name, describeDiagnosed({ diagnosis, facts })]]);
      const own = nextAction(name, { ...site, diagnoses });
      // The shared cause of a mass failure must be ruled out before a command restarts one of its machines.
      const shared = entries.find(({ kind }) => kind === "storm")?.advice?.find((one) => one.is === "manual" && one.machine === undefined);
      advice.set(name, suggestionsOf(shared && needsPerson(own) && !own.manual && !site.freeze ? { ...own, hands: shared.text } : own));
    }
  }
  return advice;
}
