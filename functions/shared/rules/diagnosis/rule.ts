import type { Clue, Diagnosis, Remedy } from "#adapters/operator/port.ts";
import { shellWord } from "#events";
import { noted } from "./evidence.ts";
import type { Symptoms } from "./facts.ts";
import { repeated } from "./history.ts";

// The types and helpers from which the diagnosis rules build their results.

/** What a rule has found. */
export interface RuleMatch extends Pick<Diagnosis, "code" | "subject" | "summary" | "remedy"> {
  /** Replaces `summary` until the diagnosis is `lasting`. For states that are normal for a short time, such as a shutdown. */
  readonly earlySummary?: string;
  readonly evidence: readonly Clue[];
  /** The manual work that is needed if a restart cannot fix the problem, or has not fixed it. */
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
