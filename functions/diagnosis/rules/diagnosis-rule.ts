import type { Clue, Diagnosis, Remedy } from "#adapters/operator/port.ts";
import { shellWord } from "#events";
import { noted } from "./diagnosis-evidence.ts";
import type { Symptoms } from "./diagnosis-facts.ts";
import { repeated } from "./diagnosis-history.ts";

// What the rules of diagnoses make their findings of.

/** What a rule has found. */
export interface RuleMatch extends Pick<Diagnosis, "code" | "subject" | "summary" | "remedy"> {
  /** Replaces `summary` until the trouble lasts, if the state is normal for a short time. */
  readonly earlySummary?: string;
  readonly evidence: readonly Clue[];
  /** What a person must do if no restart mends it, or none has. */
  readonly hands: string;
}

export type Rule = (symptoms: Symptoms) => RuleMatch | false | undefined;

export const hands: Remedy = { level: "hands" };
export const reboot: Remedy = { level: "reboot" };
export const restart = (service: string): Remedy => ({ level: "restart", service });

export const podsOf = ({ machine }: Symptoms): string => `kubectl get pods -A --field-selector spec.nodeName=${machine.node}`;

export const talosctl = ({ machine }: Symptoms): string => `talosctl -n ${shellWord(machine.address ?? machine.node)}`;

export function ofTimes(what: "outages" | "restarts", symptoms: Symptoms): Clue[] {
  const times = repeated(symptoms.record, what, symptoms.now);
  if (!times) return [];
  const did = what === "outages" ? "become unhealthy" : "restarted by itself";
  const hours = Math.max(1, Math.ceil(((times.at(-1) ?? 0) - (times[0] ?? 0)) / 3_600_000));
  return [noted("history", `it has ${did} ${times.length} times within ${hours}h`, symptoms, times.at(-1))];
}
