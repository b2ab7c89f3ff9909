import type { PowerSeen } from "../observed/power.ts";
import type { Entry } from "./journal.ts";
import { lastAct, outcomeOf } from "./journal-queries.ts";
import type { ActVerb } from "./permit.ts";

/** What a run has seen of a machine's power after it switched it. `at` is ISO 8601. */
export interface Switched {
  readonly to: "on" | "off" | "unknown";
  readonly at: string;
  /** The function of that run. Only the ledger has it, and earlier releases did not write it. */
  readonly function?: string;
}

/** Not every machine starts when its outlets are switched on. */
const effects: { readonly [Verb in ActVerb]?: Switched["to"] } = {
  "power-on": "on",
  reset: "on",
  "mains-on": "unknown",
  "power-off": "off",
  "force-off": "off",
  "os-shutdown": "off",
  "mains-off": "off",
};

/** The effect of the run's last switch, if the run has seen it. */
export function switchedIn(entries: readonly Entry[]): Switched | undefined {
  const intent = lastAct(entries, (verb) => effects[verb] !== undefined);
  const [to, outcome] = intent ? [effects[intent.verb], outcomeOf(entries, intent)] : [];
  return to && outcome?.result === "done" ? { to, at: new Date(outcome.at).toISOString() } : undefined;
}

/** What else tells whether a machine is on. */
export interface PowerEvidence {
  /** Every BMC has been read since then, ISO 8601. */
  readonly readAt: string | undefined;
  /** Its entry in the ledger, and its open runs. */
  readonly entry: { readonly switched?: Switched } | undefined;
  readonly runs: readonly { readonly switched?: Switched }[] | undefined;
  readonly node: { readonly ready: string; readonly readySince?: string | undefined } | undefined;
}

/**
 * The last reading of a machine's power, unless a run has switched the machine or its Node has become Ready since. A BMC is read only every
 * minute or so. For what people are told: whatever acts looks for itself.
 */
export function latestPower(seen: PowerSeen | undefined, { entry, node, readAt, runs }: PowerEvidence): PowerSeen | undefined {
  if (!seen?.state || seen.silent) return seen;
  // Most machines are on, and nothing says otherwise.
  if (seen.state === "on" && !runs && (entry?.switched?.to ?? "on") === "on") return seen;
  const switches = [entry, ...(runs ?? [])].flatMap((one) => one?.switched ?? []);
  if (node?.ready === "true" && node.readySince) switches.push({ to: "on", at: node.readySince });
  const last = switches.toSorted((one, other) => timeOf(one.at) - timeOf(other.at)).at(-1);
  if (!last || last.to === seen.state || timeOf(last.at) <= Math.max(timeOf(seen.since), timeOf(readAt))) return seen;
  const { bmc, disproved, host, machine } = seen;
  return {
    machine,
    ...(disproved && { disproved }),
    ...(bmc && { bmc }),
    ...(host && { host }),
    ...(last.to !== "unknown" && { state: last.to }),
    ...(last.to === "off" && bmc?.can.includes("prove-off") === false && { unproven: true }),
    raw: `${last.to} (not read again yet)`,
    since: last.at,
  };
}

const timeOf = (iso: string | undefined): number => (iso ? Date.parse(iso) : 0);
