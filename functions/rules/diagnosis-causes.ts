import type { Diagnosis, Clue, Remedy } from "#adapters/operator/port.ts";
import {
  kubeletSays,
  noted,
  ofCondition,
  ofGpus,
  ofPart,
  ofReadiness,
  ofService,
  ofTalos,
  ofUnmet,
  partText,
} from "./diagnosis-evidence.ts";
import { lackOfGpus, problemsOf, type Symptoms, startupTaint } from "./diagnosis-facts.ts";
import { repeated } from "./diagnosis-history.ts";

/** What a rule has found. */
export interface Finding extends Pick<Diagnosis, "code" | "subject" | "summary" | "remedy"> {
  readonly evidence: readonly Clue[];
  /** What a person must do if no restart mends it, or none has. */
  readonly hands: string;
}

type Rule = (symptoms: Symptoms) => Finding | false | undefined;

const hands: Remedy = { level: "hands" };
const reboot: Remedy = { level: "reboot" };
const restart = (service: string): Remedy => ({ level: "restart", service });

/** The kubelet gives one reason for every NotReady. Only its message tells them apart (pkg/kubelet/runtime.go, nodeshutdown). */
const kubeletPhrases = {
  runtime: /container runtime is down|container runtime status check may not have completed|PLEG is not healthy/i,
  network: /network not ready|NetworkPluginNotReady|NetworkReady=false|cni (plugin|config)/i,
  shutdown: /node is shutting down/i,
} as const;

const says = (symptoms: Symptoms, what: keyof typeof kubeletPhrases): boolean => kubeletPhrases[what].test(kubeletSays(symptoms));
const isReady = ({ seen }: Symptoms): boolean => seen.node === "ready";
/** Whether its kubelet is heard of, Ready or not. */
const reports = ({ seen }: Symptoms): boolean => seen.node === "ready" || seen.node === "not-ready";
const answers = ({ record }: Symptoms): boolean =>
  record?.os?.talos === "ours" || Boolean(record?.os?.answering?.length || record?.os?.refuses);
const conditionOf = ({ node }: Symptoms, ...types: string[]) => problemsOf(node).find(({ type }) => types.includes(type));
const serviceOf = ({ record }: Symptoms, ...names: string[]) => record?.os?.services?.find(({ name }) => names.includes(name));
const podsOf = ({ machine }: Symptoms): string => `kubectl get pods -A --field-selector spec.nodeName=${machine.node}`;

const renamed: Rule = (symptoms) => {
  const { machine, record } = symptoms;
  const twin = record?.trouble?.twin;
  if (twin === undefined) return undefined;
  return {
    code: "node-renamed",
    summary: "the machine has joined the cluster under another name",
    evidence: [noted("node", `the Ready Node ${twin} has the uuid of ${machine.name}`, symptoms)],
    remedy: hands,
    hands: `Give it the hostname ${machine.node} again, or write node: ${twin} for it in lightsout.yaml. Then delete the Node that is left over`,
  };
};

const moved: Rule = (symptoms) => {
  const { machine, record } = symptoms;
  const [to] = record?.os?.movedTo ?? [];
  if (to === undefined) return undefined;
  return {
    code: "address-changed",
    summary: "the machine has another address than lightsout.yaml says",
    evidence: [noted("node", `its Node is Ready at ${to}, and its Talos is not found at ${machine.address}`, symptoms, record?.os?.at)],
    remedy: hands,
    hands: `Write address: ${to} for it in lightsout.yaml, or reserve ${machine.address} for it in DHCP`,
  };
};

/** A failed part explains only what it can cause: machines serve for months with one supply, or without one of their data drives. */
const failedPart: Rule = (symptoms) => {
  const { now, record } = symptoms;
  const isUnsteady = repeated(record, "restarts", now) !== undefined;
  const isDead = isUnsteady || (!reports(symptoms) && !answers(symptoms));
  const isDiskBound = !isReady(symptoms) && !says(symptoms, "network") && !awaited(symptoms);
  const failed = record?.trouble?.bmc?.faults.filter(({ health }) => health === "failed") ?? [];
  const fault = failed.find(({ kind }) =>
    kind === "drive" ? isUnsteady || isDiskBound || conditionOf(symptoms, ...diskConditions) : isDead,
  );
  if (!fault) return undefined;
  return {
    code: fault.kind === "drive" ? "drive-failed" : "part-failed",
    subject: fault.kind,
    summary: `the BMC reports ${fault.kind === "memory" ? "failed memory" : `a failed ${fault.kind}`}`,
    evidence: [ofPart(fault, symptoms), ...ofTimes("restarts", symptoms)],
    remedy: hands,
    hands: `Replace its ${partText(fault)}`,
  };
};

const off: Rule = (symptoms) =>
  symptoms.seen.power === "off" &&
  !isReady(symptoms) && {
    code: "off",
    summary: "the power is off",
    evidence: [noted("bmc", "it reads Off", symptoms)],
    hands: "Check that nobody is working on it, and switch it on",
  };

const maintenance: Rule = (symptoms) =>
  symptoms.record?.os?.talos === "maintenance" && {
    code: "maintenance-mode",
    summary: "Talos is in maintenance mode",
    evidence: [ofTalos("Talos has no configuration", symptoms)],
    remedy: hands,
    hands:
      "Check that its system disk is there and first in the boot order, and that no installation medium is in it. A new or wiped machine needs its configuration",
  };

function ofTimes(what: "outages" | "restarts", symptoms: Symptoms): Clue[] {
  const times = repeated(symptoms.record, what, symptoms.now);
  if (!times) return [];
  const did = what === "outages" ? "stopped serving again and again:" : "restarted by itself";
  const hours = Math.max(1, Math.ceil(((times.at(-1) ?? 0) - (times[0] ?? 0)) / 3_600_000));
  return [noted("history", `it has ${did} ${times.length} times within ${hours} h`, symptoms, times.at(-1))];
}

/** An outage that lasts this long has a cause of its own, whatever came before. */
const longOutageMs = 10 * 60_000;
const isLongDown = ({ now, record }: Symptoms): boolean => now - (record?.trouble?.downSince ?? now) >= longOutageMs;

const restarting: Rule = (symptoms) =>
  repeated(symptoms.record, "restarts", symptoms.now) &&
  (!isLongDown(symptoms) || symptoms.now - (symptoms.record?.restarts?.at(-1) ?? 0) < longOutageMs) && {
    code: "restarting",
    summary: "the machine keeps restarting by itself",
    evidence: ofTimes("restarts", symptoms),
    remedy: hands,
    hands: "Look for a kernel panic or a watchdog on its console, and check its memory, cooling and power",
  };

const stuckShutdown: Rule = (symptoms) => {
  const stage = symptoms.record?.os?.status?.stage;
  const isGoingDown = stage === "rebooting" || stage === "shutting-down";
  return (
    (isGoingDown || says(symptoms, "shutdown")) && {
      code: "shutdown-stuck",
      summary: "a shutdown has begun and does not end",
      evidence: isGoingDown ? [ofTalos(`Talos is still ${stage}`, symptoms)] : ofReadiness(symptoms),
      remedy: { level: "power-cycle" },
      hands: "Switch it off and on",
    }
  );
};

/** A rule for a condition of the Node. */
const ifCondition =
  (types: readonly string[], finding: (type: string, symptoms: Symptoms) => Omit<Finding, "evidence">): Rule =>
  (symptoms) => {
    const condition = conditionOf(symptoms, ...types);
    return condition && { ...finding(condition.type, symptoms), evidence: [ofCondition(condition, symptoms)] };
  };

const problem = (type: string, remedy: Remedy, todo: string): Omit<Finding, "evidence"> => ({
  code: "node-problem",
  subject: type,
  summary: `the Node reports ${type}`,
  remedy,
  hands: todo,
});

const diskConditions = ["ReadonlyFilesystem", "XfsShutdown"];
const brokenDisk = ifCondition(diskConditions, (type) =>
  problem(type, hands, "Check its disk and its file system, and replace the disk if it has errors"),
);
const brokenHardware = ifCondition(["CperHardwareErrorFatal"], (type) =>
  problem(type, hands, "Find the failed part in the log of its BMC, and replace it"),
);
const deadlock = ifCondition(["KernelDeadlock"], (type) => problem(type, reboot, "Look for the hung task in its kernel log"));

const fullDisk = ifCondition(["DiskPressure"], () => ({
  code: "disk-pressure",
  summary: "the disk is full",
  remedy: hands,
  hands: "Free space on its disk: look for large logs, images and local volumes",
}));

const pressure = ifCondition(["MemoryPressure", "PIDPressure"], (type, symptoms) => ({
  code: type === "PIDPressure" ? "pid-pressure" : "memory-pressure",
  summary: `the machine is short of ${type === "PIDPressure" ? "process ids" : "memory"}`,
  remedy: reboot,
  hands: `Find the pod that uses them up, and give it a limit (${podsOf(symptoms)})`,
}));

/** Talos starts no kubelet without these. One that runs does not need them. */
const awaited = (symptoms: Symptoms) =>
  reports(symptoms) ? undefined : symptoms.record?.os?.status?.unmet.findLast(({ name }) => name === "time" || name === "network");

const talosWaits: Rule = (symptoms) => {
  const unmet = awaited(symptoms);
  if (!unmet) return undefined;
  return {
    code: "talos-waits",
    subject: unmet.name,
    summary: `Talos waits for ${unmet.name === "time" ? "a time server" : "the network"}`,
    evidence: [ofUnmet(unmet, symptoms)],
    remedy: hands,
    hands:
      unmet.name === "time"
        ? "Check that it reaches its time servers (UDP port 123) and can resolve their names"
        : "Check its links, DHCP, gateway and DNS",
  };
};

const flapping: Rule = (symptoms) => {
  if (!repeated(symptoms.record, "outages", symptoms.now) || isLongDown(symptoms)) return undefined;
  const said = symptoms.record?.trouble?.said;
  return {
    code: "flapping",
    summary: "the Node flaps",
    evidence: [...ofTimes("outages", symptoms), ...(said ? [noted("node", `NotReady: ${said.text}`, symptoms, said.at)] : [])],
    remedy: reboot,
    hands: "Check its load, its disk and its network link at these times",
  };
};

const runtimeDown: Rule = (symptoms) => {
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

/** A rule for the failed services that can explain the symptoms. Talos restarts only the kubelet and the services of extensions. */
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
      hands: `Read why it fails (talosctl -n ${symptoms.machine.address ?? symptoms.machine.node} logs ${name})`,
    };
  };

const systemService = ifService((name, symptoms) => !isReady(symptoms) && ["etcd", "udevd", "machined", "trustd"].includes(name));
const extension = ifService((name, symptoms) => name.startsWith("ext-") && (!lackOfGpus(symptoms) || /nvidia|amd|gpu/.test(name)));

const expiredLogin: Rule = (symptoms) => {
  const unread = symptoms.record?.os?.unread;
  if (!unread?.isExpired || reports(symptoms)) return undefined;
  return {
    code: "talosconfig-expired",
    summary: "Talos answers, but cannot be asked what is wrong: the talosconfig has expired",
    evidence: [ofTalos(unread.why, symptoms)],
    remedy: hands,
    hands:
      "Make a new talosconfig from the cluster's secrets (talosctl gen config <cluster> <endpoint> --with-secrets secrets.yaml --output-types talosconfig)",
  };
};

const kubelet: Rule = (symptoms) => {
  const service = serviceOf(symptoms, "kubelet");
  const condition = conditionOf(symptoms, "KubeletUnhealthy");
  if (!condition && (reports(symptoms) || !answers(symptoms))) return undefined;
  const remedy = restart("kubelet");
  if (!service && !condition && symptoms.record?.os?.answering?.includes("kubelet")) {
    const todo = "Check that it reaches the cluster's API, and that its clock and the kubelet's certificate are right";
    return (
      symptoms.node && {
        code: "not-reporting",
        summary: "the kubelet runs, but does not reach the cluster",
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

const noNode: Rule = (symptoms) =>
  symptoms.seen.node === "absent" && {
    code: "no-node",
    summary: "the machine has no Node",
    evidence: [],
    ...(answers(symptoms) && { remedy: restart("kubelet") }),
    hands: `Check on its console that it has started, and that its Node is called ${symptoms.machine.node}`,
  };

const silent: Rule = (symptoms) =>
  !reports(symptoms) && {
    code: "silent",
    summary: "the machine is silent",
    evidence: [],
    hands: "Look at its console, and check its power and its network cable",
  };

const noNetwork: Rule = (symptoms) => {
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

const otherProblem: Rule = (symptoms) => {
  const [condition] = problemsOf(symptoms.node);
  if (!condition) return undefined;
  const { type } = condition;
  const remedy = type === "FrequentKubeletRestart" ? restart("kubelet") : type.startsWith("Frequent") ? reboot : hands;
  const todo = `Mend what the condition names (kubectl describe node ${symptoms.machine.node})`;
  return { ...problem(type, remedy, todo), evidence: [ofCondition(condition, symptoms)] };
};

const notReady: Rule = (symptoms) =>
  !isReady(symptoms) && {
    code: "not-ready",
    summary: "the Node is not Ready",
    evidence: [],
    remedy: restart("kubelet"),
    hands: "Read the log of its kubelet",
  };

const tainted: Rule = (symptoms) => {
  const key = startupTaint(symptoms.node);
  if (key === undefined) return undefined;
  return {
    code: "startup-taint",
    subject: key,
    summary: `the Node keeps the startup taint ${key}`,
    evidence: [noted("node", "it is Ready, but takes no pods", symptoms)],
    // A reboot starts the agents on the Node again, but no controller elsewhere.
    remedy: /\/(uninitialized|unregistered)$/.test(key) ? hands : reboot,
    hands: `Check the agent or controller that should remove the taint (${podsOf(symptoms)})`,
  };
};

const gpusMissing: Rule = (symptoms) =>
  lackOfGpus(symptoms) && {
    code: "gpus-missing",
    summary: "GPUs are missing",
    evidence: ofGpus(symptoms),
    remedy: reboot,
    hands: "Check its driver and its device plugin, and then the cards and their power cables",
  };

/** From cause to symptom. The first rule that finds something gives the diagnosis. */
export const causes: readonly Rule[] = [
  renamed,
  moved,
  failedPart,
  off,
  maintenance,
  restarting,
  stuckShutdown,
  brokenDisk,
  brokenHardware,
  fullDisk,
  talosWaits,
  flapping,
  deadlock,
  runtimeDown,
  expiredLogin,
  kubelet,
  systemService,
  noNode,
  silent,
  noNetwork,
  pressure,
  otherProblem,
  extension,
  notReady,
  // A device plugin may wait for the taint to go.
  tainted,
  gpusMissing,
];
