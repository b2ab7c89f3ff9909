import { kubeletSays } from "./evidence.ts";
import { problemsOf, type Symptoms } from "./facts.ts";
import { flaps } from "./history.ts";

// The predicates with which the diagnosis rules test a machine's symptoms.

/** The kubelet gives the same reason for every NotReady. Only its message tells the causes apart (pkg/kubelet/runtime.go, nodeshutdown). */
const kubeletPhrases = {
  runtime: /container runtime is down|container runtime status check may not have completed|PLEG is not healthy/i,
  network: /network not ready|NetworkPluginNotReady|NetworkReady=false|cni (plugin|config)/i,
  full: /no space left on device|disk ?pressure/i,
  shutdown: /node is shutting down/i,
} as const;

export const says = (symptoms: Symptoms, what: keyof typeof kubeletPhrases): boolean => kubeletPhrases[what].test(kubeletSays(symptoms));
export const isReady = ({ seen }: Symptoms): boolean => seen.node === "ready";
/** Whether the kubelet reports to the cluster, either Ready or NotReady. */
export const reports = ({ seen }: Symptoms): boolean => seen.node === "ready" || seen.node === "not-ready";
export const answers = ({ record }: Symptoms): boolean => {
  const { answering, refuses, talos, wrongDate } = record?.os ?? {};
  return talos === "ours" || wrongDate !== undefined || (talos !== "foreign" && Boolean(answering?.length || refuses));
};
/** Finds a problem condition of one of these types. The conditions of an unresponsive machine are out of date, so they are ignored. */
export const conditionOf = (symptoms: Symptoms, ...types: string[]) =>
  reports(symptoms) || answers(symptoms) ? problemsOf(symptoms.node).find(({ type }) => types.includes(type)) : undefined;
export const serviceOf = ({ record }: Symptoms, ...names: string[]) => record?.os?.services?.find(({ name }) => names.includes(name));

/** An outage that lasts this long is diagnosed by itself, not as part of earlier flapping or restarts. */
export const longOutageMs = 10 * 60_000;
export const isLongDown = ({ now, record }: Symptoms): boolean =>
  now - Math.max(record?.trouble?.downSince ?? now, record?.outages?.at(-1) ?? 0) >= longOutageMs;
export const isFlapping = (symptoms: Symptoms): boolean => flaps(symptoms.record, symptoms.now) && !isLongDown(symptoms);

export const diskConditions = ["ReadonlyFilesystem", "XfsShutdown", "DiskBadBlock"];
