import { shellWord } from "#events";
import { hasCrashed } from "../talos-health.ts";
import { noted, ofBoot, ofPart, ofReadiness, ofService, ofTalos, ofUnmet, partText } from "./evidence.ts";
import { lackOfGpus, type Symptoms } from "./facts.ts";
import { flapsWithoutRestarts, repeated } from "./history.ts";
import { hands, ofTimes, type Rule, reboot, restart, talosctl } from "./rule.ts";
import { answers, conditionOf, diskConditions, isFlapping, isLongDown, isReady, longOutageMs, reports, says, serviceOf } from "./signs.ts";

// The rules for causes in a machine's hardware, identity and Talos. Their order is set by `causes` in causes.ts.

export const renamed: Rule = (symptoms) => {
  const { machine, record } = symptoms;
  const twin = record?.trouble?.twin;
  if (twin === undefined) return undefined;
  return {
    code: "node-renamed",
    summary: "the machine has joined the cluster under another name",
    evidence: [noted("node", `the Ready Node ${twin} has the uuid of ${machine.name}`, symptoms)],
    remedy: hands,
    hands: `Restore the hostname ${machine.node}, or set node: ${twin} for it in lightsout.yaml. Then delete the leftover Node`,
  };
};

export const moved: Rule = (symptoms) => {
  const { machine, record } = symptoms;
  const [to] = record?.os?.movedTo ?? [];
  if (to === undefined) return undefined;
  return {
    code: "address-changed",
    summary: "the machine's address differs from lightsout.yaml",
    evidence: [
      noted("node", `its Node reports the address ${to}, and its Talos is not found at ${machine.address}`, symptoms, record?.os?.at),
    ],
    remedy: hands,
    hands: `Set address: ${to} for it in lightsout.yaml, or reserve ${machine.address} for it in DHCP`,
  };
};

/**
 * A failed part is blamed only for symptoms that it can cause: machines serve for months with one power supply, or without one of their
 * data drives.
 */
export const failedPart: Rule = (symptoms) => {
  const { now, record } = symptoms;
  const isUnsteady = repeated(record, "restarts", now) !== undefined;
  // Do not blame a part for the short outages of a flapping Node. Otherwise each outage would replace the flapping diagnosis on the
  // attention list.
  const flaps = isFlapping(symptoms);
  const isDead = isUnsteady || (!flaps && !reports(symptoms) && !answers(symptoms));
  const isDiskBound = !flaps && !isReady(symptoms) && !says(symptoms, "network") && !awaited(symptoms);
  const failed = record?.trouble?.bmc?.faults.filter(({ health }) => health === "failed") ?? [];
  const fault = failed.find(({ kind }) =>
    kind === "drive" ? isUnsteady || isDiskBound || conditionOf(symptoms, ...diskConditions) : isDead,
  );
  if (!fault) return undefined;
  const part = fault.kind === "memory" ? "failed memory" : `a failed ${fault.kind}`;
  const state =
    symptoms.seen.power === "off" ? "the power is off, and " : isDead && !isUnsteady ? "the machine is not responding, and " : "";
  return {
    code: fault.kind === "drive" ? "drive-failed" : "part-failed",
    subject: fault.kind,
    summary: `${state}the BMC reports ${part}`,
    evidence: [ofPart(fault, symptoms), ...ofTimes("restarts", symptoms)],
    remedy: hands,
    hands: `Replace its ${partText(fault)}`,
  };
};

export const off: Rule = (symptoms) =>
  symptoms.seen.power === "off" &&
  !isReady(symptoms) && {
    code: "off",
    summary: symptoms.isAttested ? "an operator has confirmed that it is off" : "the power is off",
    evidence: symptoms.isAttested ? [] : [noted("bmc", "its power state is Off", symptoms)],
    hands: "Check that nobody is working on it, and power it on",
  };

export const maintenance: Rule = (symptoms) =>
  symptoms.record?.os?.talos === "maintenance" && {
    code: "maintenance-mode",
    summary: "Talos is in maintenance mode",
    evidence: [ofTalos("Talos has no configuration", symptoms)],
    remedy: hands,
    hands: `If you have replaced or wiped its system disk, run lightsout rebuild ${shellWord(symptoms.machine.name)}. Otherwise check that the disk is connected and first in the boot order`,
  };

/** Whether the machine has been down for so long since its last restart that the outage must have another cause. */
function hasOutlastedRestarts(symptoms: Symptoms): boolean {
  const { now, record } = symptoms;
  const [beforeLast = 0, last = 0] = record?.restarts?.slice(-2) ?? [];
  // Otherwise a machine that restarts and is never Ready would change its diagnosis after each restart.
  const isNextDue = beforeLast > (record?.trouble?.downSince ?? now) && now - last < 2 * (last - beforeLast);
  const goOn = isNextDue && (reports(symptoms) || answers(symptoms));
  return isLongDown(symptoms) && now - last >= longOutageMs && !goOn;
}

export const restarting: Rule = (symptoms) =>
  repeated(symptoms.record, "restarts", symptoms.now) &&
  !flapsWithoutRestarts(symptoms.record, symptoms.now) &&
  !hasOutlastedRestarts(symptoms) && {
    code: "restarting",
    summary: "the machine keeps restarting by itself",
    evidence: ofTimes("restarts", symptoms),
    remedy: hands,
    hands: "Look for a kernel panic or a watchdog on its console, and check its memory, cooling and power",
  };

export const stuckShutdown: Rule = (symptoms) => {
  const stage = symptoms.record?.os?.status?.stage;
  const isGoingDown = stage === "rebooting" || stage === "shutting-down";
  return (
    (isGoingDown || says(symptoms, "shutdown")) && {
      code: "shutdown-stuck",
      summary: "the shutdown is stuck",
      earlySummary: `the machine is ${stage === "rebooting" ? "rebooting" : "shutting down"}`,
      evidence: isGoingDown ? [ofTalos(`Talos is still ${stage}`, symptoms)] : ofReadiness(symptoms),
      remedy: { level: "power-cycle" },
      hands: "Power-cycle the machine",
    }
  );
};

/** The time sync or network that Talos is waiting for. Talos starts no kubelet without them, but a running kubelet does not need them. */
const awaited = (symptoms: Symptoms) =>
  reports(symptoms) ? undefined : symptoms.record?.os?.status?.unmet.findLast(({ name }) => name === "time" || name === "network");

export const talosWaits: Rule = (symptoms) => {
  const unmet = awaited(symptoms);
  if (!unmet) return undefined;
  return {
    code: "talos-waits",
    subject: unmet.name,
    summary: `Talos is waiting for ${unmet.name === "time" ? "a time server" : "the network"}`,
    evidence: [ofUnmet(unmet, symptoms)],
    remedy: hands,
    hands:
      unmet.name === "time"
        ? "Check that it reaches its time servers (UDP port 123) and can resolve their names"
        : "Check its links, DHCP, gateway and DNS",
  };
};

/**
 * Creates a rule for the failed services that can explain the symptoms. The Talos API can restart only the kubelet and extension services.
 */
const ifService =
  (explains: (name: string, symptoms: Symptoms) => boolean): Rule =>
  (symptoms) => {
    const service = symptoms.record?.os?.services?.find(({ name }) => explains(name, symptoms));
    if (!service) return undefined;
    const { name } = service;
    return {
      code: "service-failed",
      subject: name,
      summary: `the service ${name} has failed`,
      evidence: [ofService(service, symptoms)],
      remedy: name.startsWith("ext-") ? restart(name) : name === "etcd" ? hands : reboot,
      hands: `Read the service's log (${talosctl(symptoms)} logs ${shellWord(name)})`,
    };
  };

export const systemService = ifService((name, symptoms) => !isReady(symptoms) && ["etcd", "udevd", "machined", "trustd"].includes(name));
export const extension = ifService((name, symptoms) => name.startsWith("ext-") && (!lackOfGpus(symptoms) || /nvidia|amd|gpu/.test(name)));

export const expiredLogin: Rule = (symptoms) => {
  const unread = symptoms.record?.os?.unread;
  if (!unread?.isExpired || reports(symptoms)) return undefined;
  return {
    code: "talosconfig-expired",
    summary: "Talos responds, but the cause cannot be read: the talosconfig has expired",
    evidence: [ofTalos(unread.why, symptoms)],
    remedy: hands,
    hands:
      "Make a new talosconfig from the cluster's secrets (talosctl gen config <cluster> <endpoint> --with-secrets secrets.yaml --output-types talosconfig)",
  };
};

/** Talos is in a stage that should have ended. An installer must not be interrupted. */
export const stuckStage: Rule = (symptoms) => {
  const { stage, unmet = [] } = symptoms.record?.os?.status ?? {};
  const { bootErrors, isPartial } = symptoms.record?.os ?? {};
  const isBooting = stage === "booting" && !hasCrashed(serviceOf(symptoms, "kubelet"));
  if (reports(symptoms) || !(isBooting || stage === "installing" || stage === "upgrading" || stage === "resetting")) return undefined;
  return {
    code: "talos-waits",
    subject: stage,
    summary: `Talos is still ${stage}`,
    evidence: [
      ...(bootErrors ? ofBoot(symptoms) : []),
      ...unmet.filter(({ name }) => name !== "nodeReady").map((one) => ofUnmet(one, symptoms)),
    ],
    // If the reading is incomplete, the unread error may be a configuration error, which a reboot does not fix.
    remedy: isBooting && !isPartial ? reboot : hands,
    hands: "Check its console to see what Talos is waiting for",
  };
};

export const silent: Rule = (symptoms) =>
  !reports(symptoms) && {
    code: "silent",
    summary: "the machine is not responding",
    evidence: [],
    hands: "Check its console, power and network cable",
  };
