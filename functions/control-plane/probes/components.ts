// Reads the components of Kubernetes on a machine. Talos answers even while the API server is down.
import type { Machine } from "#adapters/inventory/port.ts";
import type { KubernetesComponent } from "#adapters/machineconfig/port.ts";
import { type Command, ifAnswered, isOlder, minorOf, program } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { hideArgumentValues } from "../../shared/rules/talos-health.ts";
import { serverComponents } from "../../shared/rules/upgrade/kubernetes-path.ts";
import { talosctl } from "../controllers/talosctl.ts";

type ComponentPorts = Pick<Ports, "cluster" | "configs" | "talos">;

/** A static pod of the control plane. */
export interface ComponentState {
  readonly component: KubernetesComponent;
  readonly ready: boolean;
  readonly reason?: string;
}

/** Why a component does not run, as far as that can be read, and what to do. */
export interface ComponentFailure {
  /** The last error in its log. */
  readonly error: string | undefined;
  readonly showLog: Command;
  /** Set only if an upgrade has stopped at this component. */
  readonly rollback: { readonly version: string; readonly command: Command } | undefined;
}

const podOf = ({ node }: Machine, component: KubernetesComponent): string => `kube-system/${component}-${node}`;

/** The static pods of a control plane. Empty if it runs none, as with k3s. Throws if neither Talos nor the cluster can tell. */
export async function readServerComponents(machine: Machine, ports: ComponentPorts, signal: AbortSignal): Promise<ComponentState[]> {
  const pods = await ifAnswered(() => ports.talos.of(machine.name).staticPods(signal), signal);
  const fromTalos = serverComponents.flatMap((component): ComponentState | [] => {
    const pod = pods?.find(({ id }) => id === podOf(machine, component));
    return pod ? { ...pod, component } : [];
  });
  // Talos keeps a pod's last status while it cannot query the kubelet, so a pod counts as ready only if the Kubernetes API does not report
  // otherwise.
  const fromCluster = await ports.cluster.components(machine.name, signal).catch((error: unknown) => {
    if (fromTalos.length === 0) throw error;
    return [];
  });
  const states = serverComponents.flatMap((component): ComponentState | [] => {
    const reports = [...fromTalos, ...fromCluster].filter((one) => one.component === component);
    return reports.find(({ ready }) => !ready) ?? reports[0] ?? [];
  });
  // Only a missing API server is a fault, because the controller manager and the scheduler can be disabled.
  const lacksApiServer = states.length > 0 && !states.some(({ component }) => component === "kube-apiserver");
  return lacksApiServer ? [{ component: "kube-apiserver", ready: false, reason: "it has no pod" }, ...states] : states;
}

/**
 * Reads the log and the configuration of a component that does not run. Whatever cannot be read is left out.
 *
 * @param failed `before` is the component's version before an upgrade, if that is known
 */
export async function explainFailure(
  machine: Machine,
  { before, component }: { readonly component: KubernetesComponent; readonly before?: string | undefined },
  ports: ComponentPorts,
  signal: AbortSignal,
): Promise<ComponentFailure> {
  const { name, node } = machine;
  if (ports.talos.absent)
    return { error: undefined, rollback: undefined, showLog: program("kubectl", "-n", "kube-system", "logs", `${component}-${node}`) };
  const id = component === "kubelet" ? component : `${podOf(machine, component)}:${component}`;
  const [lines = [], rollback] = await Promise.all([
    ifAnswered(() => ports.talos.of(name).containerLog(id, signal), signal),
    ifAnswered(async () => {
      const running = await ports.talos.of(name).configuration(signal);
      const version = previousVersion(running, component, before, ports);
      const patch = version && ports.configs.kubernetesPatch(running, component, version);
      if (!version || !patch) return undefined;
      return { version, command: talosctl(machine, "patch", "machineconfig", "--mode", "no-reboot", "--patch", patch) };
    }, signal),
  ]);
  return { error: lastError(lines), rollback, showLog: talosctl(machine, "logs", ...(component === "kubelet" ? [] : ["-k"]), id) };
}

/**
 * The version to roll a component back to. Every upgrade, including one by talosctl, handles the components in the same order, so the next
 * component still has the previous version.
 */
function previousVersion(
  running: string,
  component: KubernetesComponent,
  before: string | undefined,
  { configs }: ComponentPorts,
): string | undefined {
  const order: readonly KubernetesComponent[] = [...serverComponents, "kubelet"];
  const next = order[order.indexOf(component) + 1];
  const current = configs.kubernetesVersion(running, component);
  if (current === undefined) return undefined;
  const isOneStepBack = (version: string | undefined): boolean =>
    version !== undefined && isOlder(version, current) && (minorOf(current) ?? 0) - (minorOf(version) ?? 0) <= 1;
  return before !== undefined && isOlder(before, current) ? before : [next && configs.kubernetesVersion(running, next)].find(isOneStepBack);
}

/** The container runtime and klog each prefix a line with a timestamp, which would make every restart look like a new error. */
const runtimePrefix = /^\S+ std(?:out|err) [FP] /;
const klogError = /^[EF]\d{4} [\d:.]+ +\d+ \S+\] /;
const fatal = /^(?:Error|error|panic): |"command failed"/;
const maxErrorLength = 300;

/** The error with which a program exited, or else the last error that it logged, without the values of arguments. */
export function lastError(log: readonly string[]): string | undefined {
  const lines = log.map((line) => line.replace(runtimePrefix, ""));
  const line = lines.findLast((one) => fatal.test(one)) ?? lines.findLast((one) => klogError.test(one));
  if (line === undefined) return undefined;
  // The name of a feature gate is the value of an argument too, but it is not a secret.
  const gate = /unrecognized feature gate: \w+|cannot set feature gate \w+ to \w+/.exec(line)?.[0];
  const error = line
    .replace(klogError, "")
    .replace(/^\{"ts":[\d.e+]+,/, "{")
    .replace(/(:\/\/)[^\s/]*@/g, "$1(hidden)@")
    .replace(/\?[\w-]+=[^\s"]*/g, "?(hidden)");
  return (gate ?? hideArgumentValues(error)).slice(0, maxErrorLength);
}
