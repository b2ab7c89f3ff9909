import type { Clue } from "#adapters/operator/port.ts";
import { wrongDateRemedy } from "#adapters/os/port.ts";
import { correctionAdvice, isJoinTimeout, isStarted } from "../talos-health.ts";
import { noted, ofBoot, ofCertificate, ofService, ofTalos } from "./evidence.ts";
import { type ConfigChange, isRetryingBoot, type Symptoms } from "./facts.ts";
import { hands, type Rule, reboot, talosctl } from "./rule.ts";
import { isReady, reports, serviceOf } from "./signs.ts";

// The rules for causes that only Talos shows. Their order is set by `causes` in causes.ts.

function ofChange(change: ConfigChange | undefined, symptoms: Symptoms): Clue {
  if (!change) return noted("history", "Lightsout has no record of a configuration change", symptoms);
  const at = new Date(change.at).toISOString();
  const how = change.run === undefined ? `was detected at ${at}` : `was made by run ${change.run} at ${at}`;
  return noted("history", `the last configuration change ${how}`, symptoms, change.at);
}

export const misconfigured: Rule = (symptoms) => {
  const { machine, record } = symptoms;
  const os = record?.os;
  if (!os?.misconfiguration || !(isStarted(os) || isRetryingBoot(symptoms))) return undefined;
  const { error, isDeclared, subject } = os.misconfiguration;
  return {
    code: "configuration-failed",
    subject,
    summary: `the machine configuration stops ${os.status?.stage === "running" ? `the service ${subject}` : "the boot"}`,
    evidence: [ofTalos(error, symptoms), ofChange(os.lastChange, symptoms)],
    remedy: hands,
    hands: correctionAdvice(machine.name, isDeclared),
  };
};

/** Applies only while the kubelet is not reporting, because the kubelet's reports are better evidence than a certificate's dates. */
export const wrongClock: Rule = (symptoms) =>
  symptoms.record?.os?.wrongDate &&
  !reports(symptoms) && {
    code: "clock-wrong",
    summary: "the machine's clock or Lightsout's clock is wrong",
    evidence: ofCertificate(symptoms),
    remedy: hands,
    hands: wrongDateRemedy,
  };

export const abandonedJoin: Rule = (symptoms) => {
  const service = serviceOf(symptoms, "etcd");
  if (service?.state !== "Failed" || !isJoinTimeout(service.message)) return undefined;
  return {
    code: "etcd-unhealthy",
    subject: "join",
    summary: "etcd has stopped trying to join the cluster",
    evidence: [ofService(service, symptoms)],
    remedy: reboot,
    hands: `Check that it reaches the other control planes on ports 2379 and 2380, then reboot it (${talosctl(symptoms)} reboot)`,
  };
};

export const sickEtcd: Rule = (symptoms) => {
  const { etcdFault, lastChange } = symptoms.record?.os ?? {};
  if (etcdFault === undefined || !isReady(symptoms)) return undefined;
  const service = serviceOf(symptoms, "etcd");
  return {
    code: "etcd-unhealthy",
    summary: "the etcd member is not healthy",
    evidence: [ofTalos(etcdFault, symptoms), ...(service ? [ofService(service, symptoms)] : []), ofChange(lastChange, symptoms)],
    remedy: hands,
    hands: `Check etcd for alarms (${talosctl(symptoms)} etcd alarm list), then read its log (${talosctl(symptoms)} logs etcd)`,
  };
};

/** The Node is Ready and runs pods, so Lightsout does not restart the machine on a guess. */
export const unfinishedBoot: Rule = (symptoms) =>
  symptoms.record?.os?.status?.stage === "booting" && {
    code: "talos-waits",
    subject: "services",
    summary: "the Node is Ready, but Talos is still booting",
    evidence: [...ofBoot(symptoms), ofChange(symptoms.record.os.lastChange, symptoms)],
    remedy: hands,
    hands: `Fix the service that Talos waits for (${talosctl(symptoms)} services). After 70 minutes, Talos reboots without a drain`,
  };
