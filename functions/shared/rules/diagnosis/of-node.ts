import type { Remedy } from "#adapters/operator/port.ts";
import { noted, ofCondition, ofGpus, ofReadiness, ofService } from "./evidence.ts";
import { lackOfGpus, problemsOf, type Symptoms, startupTaint } from "./facts.ts";
import { losesLink } from "./history.ts";
import { hands, ofTimes, podsOf, type Rule, type RuleMatch, reboot, restart } from "./rule.ts";
import { answers, conditionOf, diskConditions, isFlapping, isReady, reports, says, serviceOf } from "./signs.ts";

// The rules for causes that a machine's Node and kubelet show. Their order is set by `causes` in causes.ts.

/** A rule for a condition of the Node. */
const ifCondition =
  (types: readonly string[], finding: (type: string, symptoms: Symptoms) => Omit<RuleMatch, "evidence">): Rule =>
  (symptoms) => {
    const condition = conditionOf(symptoms, ...types);
    return condition && { ...finding(condition.type, symptoms), evidence: [ofCondition(condition, symptoms)] };
  };

const problem = (type: string, remedy: Remedy, todo: string): Omit<RuleMatch, "evidence"> => ({
  code: "node-problem",
  subject: type,
  summary: `the Node reports ${type}`,
  remedy,
  hands: todo,
});

export const brokenDisk = ifCondition(diskConditions, (type) =>
  problem(type, hands, "Check its disk and its file system, and replace the disk if it has errors"),
);
export const brokenHardware = ifCondition(["CperHardwareErrorFatal"], (type) =>
  problem(type, hands, "Find the failed part in the log of its BMC, and replace it"),
);
export const deadlock = ifCondition(["KernelDeadlock"], (type) => problem(type, reboot, "Look for the hung task in its kernel log"));

export const fullDisk: Rule = (symptoms) => {
  const condition = conditionOf(symptoms, "DiskPressure");
  if (!condition && !says(symptoms, "full")) return undefined;
  return {
    code: "disk-pressure",
    summary: "the disk is full",
    evidence: condition ? [ofCondition(condition, symptoms)] : [],
    remedy: hands,
    hands: "Free space on its disk: look for large logs, images and local volumes",
  };
};

export const pressure = ifCondition(["MemoryPressure", "PIDPressure"], (type, symptoms) => ({
  code: type === "PIDPressure" ? "pid-pressure" : "memory-pressure",
  summary: `the machine is short of ${type === "PIDPressure" ? "process ids" : "memory"}`,
  remedy: reboot,
  hands: `Find the pod with the highest usage, and give it a limit (${podsOf(symptoms)})`,
}));

/** No restart fixes a cable, so this diagnosis has no automatic repair. */
export const flappingLink: Rule = (symptoms) => {
  if (!isFlapping(symptoms) || !losesLink(symptoms.record, symptoms.now)) return undefined;
  const { at, lines = [] } = symptoms.record?.trouble?.linkLog ?? {};
  return {
    code: "flapping",
    subject: "link",
    summary: "the Node keeps disconnecting and returning without a reboot",
    evidence: [...ofTimes("outages", symptoms), ...lines.map((line) => noted("talos", line, symptoms, at))],
    ...(reports(symptoms) && { remedy: hands }),
    hands: "Check its network link: the cable, the switch port and the network card",
  };
};

export const flapping: Rule = (symptoms) => {
  if (!isFlapping(symptoms)) return undefined;
  const said = symptoms.record?.trouble?.said;
  return {
    code: "flapping",
    summary: "the Node is flapping",
    evidence: [...ofTimes("outages", symptoms), ...(said ? [noted("node", `NotReady: ${said.text}`, symptoms, said.at)] : [])],
    // An unresponsive machine may be restarting. A recovery waits for that and a repair does not, so offer a repair only while the kubelet
    // reports.
    ...(reports(symptoms) && { remedy: reboot }),
    hands: "Check its load, its disk and its network link at these times",
  };
};

export const runtimeDown: Rule = (symptoms) => {
  const service = serviceOf(symptoms, "cri", "containerd");
  const condition = conditionOf(symptoms, "ContainerRuntimeUnhealthy");
  const evidence = [
    ...(says(symptoms, "runtime") ? ofReadiness(symptoms) : []),
    ...(service ? [ofService(service, symptoms)] : []),
    ...(condition ? [ofCondition(condition, symptoms)] : []),
  ];
  const todo = "Check its system disk, and read the log of its container runtime";
  return evidence.length > 0 && { code: "runtime-down", summary: "the container runtime is down", evidence, remedy: reboot, hands: todo };
};

export const kubelet: Rule = (symptoms) => {
  const service = serviceOf(symptoms, "kubelet");
  const condition = conditionOf(symptoms, "KubeletUnhealthy");
  if (!condition && (reports(symptoms) || !answers(symptoms))) return undefined;
  const remedy = restart("kubelet");
  if (!service && !condition && symptoms.record?.os?.answering?.includes("kubelet")) {
    const todo = "Check that it reaches the cluster's API, and that its clock and the kubelet's certificate are right";
    return (
      symptoms.node && {
        code: "not-reporting",
        summary: "the kubelet is running, but cannot reach the cluster",
        evidence: [],
        remedy,
        hands: todo,
      }
    );
  }
  const evidence = [...(service ? [ofService(service, symptoms)] : []), ...(condition ? [ofCondition(condition, symptoms)] : [])];
  return {
    code: "kubelet-down",
    summary: "the machine is alive, but the kubelet is down",
    evidence,
    remedy,
    hands: "Read the log of its kubelet",
  };
};

export const noNode: Rule = (symptoms) =>
  symptoms.seen.node === "absent" && {
    code: "no-node",
    summary: "the machine has no Node",
    evidence: [],
    ...(answers(symptoms) && { remedy: restart("kubelet") }),
    hands: `Check on its console that it has started, and that its Node is called ${symptoms.machine.node}`,
  };

export const noNetwork: Rule = (symptoms) => {
  const condition = conditionOf(symptoms, "NetworkUnavailable");
  if (!condition && !says(symptoms, "network")) return undefined;
  return {
    code: "network-not-ready",
    summary: "the pod network is not ready",
    evidence: condition ? [ofCondition(condition, symptoms)] : [],
    remedy: reboot,
    hands: `Check the pod of the network plugin on it (${podsOf(symptoms)})`,
  };
};

export const otherProblem: Rule = (symptoms) => {
  const [condition] = problemsOf(symptoms.node);
  if (!condition) return undefined;
  const { type } = condition;
  const remedy = type === "FrequentKubeletRestart" ? restart("kubelet") : type.startsWith("Frequent") ? reboot : hands;
  const todo = `Fix the cause of the Node condition (kubectl describe node ${symptoms.machine.node})`;
  return { ...problem(type, remedy, todo), evidence: [ofCondition(condition, symptoms)] };
};

export const notReady: Rule = (symptoms) =>
  !isReady(symptoms) && {
    code: "not-ready",
    summary: "the Node is not Ready",
    evidence: [],
    remedy: restart("kubelet"),
    hands: "Read the log of its kubelet",
  };

export const tainted: Rule = (symptoms) => {
  const key = startupTaint(symptoms.node);
  if (key === undefined) return undefined;
  return {
    code: "startup-taint",
    subject: key,
    summary: `the Node keeps the startup taint ${key}`,
    evidence: [noted("node", "it is Ready, but takes no pods", symptoms)],
    // A reboot restarts the agents on the Node. It does not help with a taint that a controller elsewhere has to remove.
    remedy: /\/(uninitialized|unregistered)$/.test(key) ? hands : reboot,
    hands: `Check the agent or controller that should remove the taint (${podsOf(symptoms)})`,
  };
};

export const gpusMissing: Rule = (symptoms) => {
  const { baseline, machine, node } = symptoms;
  const lack = lackOfGpus(symptoms);
  if (!lack) return undefined;
  // If only the learned count shows that GPUs are missing, an operator may have reduced their number on purpose.
  const mayBeIntended = lack.offered >= Math.max(1, machine.gpus, node?.gpus.capacity ?? 0) && !baseline?.cards?.missing;
  const check = "Check its driver and its device plugin, and then the cards and their power cables";
  return {
    code: "gpus-missing",
    summary: "GPUs are missing",
    evidence: ofGpus(symptoms),
    remedy: mayBeIntended ? hands : reboot,
    hands: mayBeIntended ? `${check}. If the lower count is intended: lightsout baseline accept ${machine.name}` : check,
  };
};
