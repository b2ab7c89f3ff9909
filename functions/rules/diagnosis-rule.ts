import type { Clue, Diagnosis, Remedy } from "#adapters/operator/port.ts";
import { kubeletSays, noted } from "./diagnosis-evidence.ts";
import { problemsOf, type Symptoms } from "./diagnosis-facts.ts";
import { repeated } from "./diagnosis-history.ts";

// What the rules of diagnoses share.

/** What a rule has found. */
export interface Finding extends Pick<Diagnosis, "code" | "subject" | "summary" | "remedy"> {
  readonly evidence: readonly Clue[];
  /** What a person must do if no restart mends it, or none has. */
  readonly hands: string;
}

export type Rule = (symptoms: Symptoms) => Finding | false | undefined;

export const hands: Remedy = { level: "hands" };
export const reboot: Remedy = { level: "reboot" };
export const restart = (service: string): Remedy => ({ level: "restart", service });

/** The kubelet gives one reason for every NotReady. Only its message tells them apart (pkg/kubelet/runtime.go, nodeshutdown). */
const kubeletPhrases = {
  runtime: /container runtime is down|container runtime status check may not have completed|PLEG is not healthy/i,
  network: /network not ready|NetworkPluginNotReady|NetworkReady=false|cni (plugin|config)/i,
  full: /no space left on device|disk ?pressure/i,
  shutdown: /node is shutting down/i,
} as const;

export const says = (symptoms: Symptoms, what: keyof typeof kubeletPhrases): boolean => kubeletPhrases[what].test(kubeletSays(symptoms));
export const isReady = ({ seen }: Symptoms): boolean => seen.node === "ready";
/** Whether its kubelet is heard of, Ready or not. */
export const reports = ({ seen }: Symptoms): boolean => seen.node === "ready" || seen.node === "not-ready";
export const answers = ({ record }: Symptoms): boolean => {
  const { answering, refuses, talos } = record?.os ?? {};
  return talos === "ours" || (talos !== "foreign" && Boolean(answering?.length || refuses));
};
/** The conditions of a silent machine are out of date. */
export const conditionOf = (symptoms: Symptoms, ...types: string[]) =>
  reports(symptoms) || answers(symptoms) ? problemsOf(symptoms.node).find(({ type }) => types.includes(type)) : undefined;
export const serviceOf = ({ record }: Symptoms, ...names: string[]) => record?.os?.services?.find(({ name }) => names.includes(name));
export const podsOf = ({ machine }: Symptoms): string => `kubectl get pods -A --field-selector spec.nodeName=${machine.node}`;

export function ofTimes(what: "outages" | "restarts", symptoms: Symptoms): Clue[] {
  const times = repeated(symptoms.record, what, symptoms.now);
  if (!times) return [];
  const did = what === "outages" ? "stopped serving again and again:" : "restarted by itself";
  const hours = Math.max(1, Math.ceil(((times.at(-1) ?? 0) - (times[0] ?? 0)) / 3_600_000));
  return [noted("history", `it has ${did} ${times.length} times within ${hours} h`, symptoms, times.at(-1))];
}

/** An outage that lasts this long has a cause of its own, whatever came before. */
export const longOutageMs = 10 * 60_000;
export const isLongDown = ({ now, record }: Symptoms): boolean => now - (record?.trouble?.downSince ?? now) >= longOutageMs;

export const diskConditions = ["ReadonlyFilesystem", "XfsShutdown"];
