import type { NodeCondition } from "#adapters/cluster/port.ts";
import type { Clue } from "#adapters/operator/port.ts";
import type { TalosService } from "#adapters/os/port.ts";
import { wrongDateText } from "#adapters/os/port.ts";
import { excerpt, type PartFault } from "#events";
import { bootErrorText, serviceText } from "../talos-health.ts";
import { lackOfGpus, problemsOf, type Symptoms } from "./facts.ts";

// Turns observations into the evidence of a diagnosis. No text contains a duration, so that a text changes only when the facts do.

const maxLength = 300;

/** One piece of evidence, with a text that is safe to print. If `when` is not a valid time, the start of the outage is used. */
export function noted(source: Clue["source"], text: string, { now, record }: Symptoms, when?: number | string): Clue {
  const given = typeof when === "string" ? Date.parse(when) : when;
  const at = given !== undefined && Number.isFinite(given) ? given : (record?.trouble?.downSince ?? now);
  return { source, at: new Date(at).toISOString(), text: excerpt(text, maxLength) };
}

/** The kubelet's explanation of why its Node is not Ready; empty unless the Ready condition is False. */
export const kubeletSays = ({ node }: Symptoms): string => (node?.ready === "false" ? (node.readyMessage ?? node.readyReason ?? "") : "");

/** The Ready condition, unless it is True. */
export function ofReadiness(symptoms: Symptoms): Clue[] {
  const { cluster, machine, node, record, seen } = symptoms;
  if (cluster !== "answers" || seen.node === "ready") return [];
  if (!node) return [noted("node", `the cluster has no Node ${machine.node}`, symptoms)];
  if (node.ready !== "false") return [noted("node", "its kubelet does not report", symptoms, node.readySince)];
  const said = kubeletSays(symptoms);
  const saidFirst = record?.trouble?.said?.text;
  const isSame = saidFirst?.replace(/[\d.hms]+/g, "") === said.replace(/[\d.hms]+/g, "");
  return [noted("node", `NotReady: ${(isSame ? saidFirst : said) || "its kubelet gives no reason"}`, symptoms, node.readySince)];
}

export const ofCondition = ({ message, reason, since, type }: NodeCondition, symptoms: Symptoms): Clue =>
  noted("node", `${type}: ${message ?? reason ?? "True"}`, symptoms, since);

export const ofService = (service: TalosService, symptoms: Symptoms): Clue => ofTalos(serviceText(service), symptoms);

/** The errors that have stopped an unfinished boot, or else the services that the boot is waiting for. */
export function ofBoot(symptoms: Symptoms): Clue[] {
  const { bootErrors, pending = [] } = symptoms.record?.os ?? {};
  return (bootErrors?.map(bootErrorText) ?? pending.map(serviceText)).map((text) => ofTalos(text, symptoms));
}

export const ofTalos = (text: string, symptoms: Symptoms): Clue => noted("talos", text, symptoms, symptoms.record?.os?.at);

export const ofUnmet = ({ name, reason }: { name: string; reason: string }, symptoms: Symptoms): Clue =>
  ofTalos(`Talos is waiting for ${name}: ${reason}`, symptoms);

export const partText = ({ kind, name, serial }: PartFault): string =>
  [kind, name, serial && `(serial ${serial})`].filter(Boolean).join(" ");

export const partFaultText = (fault: PartFault): string =>
  `${partText(fault)} ${fault.health === "failed" ? "has failed" : "is degraded"}: ${fault.raw}`;

export const ofPart = (fault: PartFault, symptoms: Symptoms): Clue =>
  noted("bmc", partFaultText(fault), symptoms, symptoms.record?.trouble?.bmc?.at);

/** Why the Talos at the machine's address is not trusted. */
export function ofCertificate(symptoms: Symptoms): Clue[] {
  const { talos, wrongDate } = symptoms.record?.os ?? {};
  if (wrongDate) return [ofTalos(`Talos presents ${wrongDateText(wrongDate)}`, symptoms)];
  return talos === "foreign" ? [ofTalos("a different machine, or Talos from a different cluster, responds at its address", symptoms)] : [];
}

export function ofGpus(symptoms: Symptoms): Clue[] {
  const lack = lackOfGpus(symptoms);
  return lack ? [noted("node", `its Node offers ${lack.offered} of ${lack.expected} GPUs`, symptoms)] : [];
}

/** Which ports of a machine answer while its kubelet does not report. */
function ofPorts(symptoms: Symptoms): Clue[] {
  const { answering, at } = symptoms.record?.os ?? {};
  if (!answering || symptoms.node?.ready === "true" || symptoms.node?.ready === "false") return [];
  const text =
    answering.length === 0
      ? "neither the kubelet port nor the Talos port responds"
      : `it answers on the port of ${answering.join(" and ")}`;
  return [noted("network", text, symptoms, at)];
}

/** All evidence of something wrong with the machine, whatever the cause. */
export function allEvidence(symptoms: Symptoms): Clue[] {
  const { os, trouble } = symptoms.record ?? {};
  const isListed = (part: string) => os?.services?.some(({ name }) => part.startsWith(`${name} `));
  const repeats = ({ name, reason }: { name: string; reason: string }) =>
    name === "nodeReady" || (name === "services" && reason.split(", ").every(isListed));
  return [
    ...ofReadiness(symptoms),
    ...ofCertificate(symptoms),
    ...problemsOf(symptoms.node).map((condition) => ofCondition(condition, symptoms)),
    ...ofGpus(symptoms),
    ...(os?.services ?? []).map((service) => ofService(service, symptoms)),
    ...(os?.status?.unmet ?? []).filter((unmet) => !repeats(unmet)).map((unmet) => ofUnmet(unmet, symptoms)),
    ...ofBoot(symptoms),
    ...(os?.unread ? [ofTalos(`Talos cannot be read: ${os.unread.why}`, symptoms)] : []),
    ...ofPorts(symptoms),
    ...(trouble?.bmc?.faults ?? []).map((fault) => ofPart(fault, symptoms)),
    ...(trouble?.bmc?.log ?? []).map(({ at, message }) => noted("bmc", `its BMC logged: ${message}`, symptoms, at ?? trouble?.bmc?.at)),
  ];
}
