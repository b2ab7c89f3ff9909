import type { KubernetesComponent } from "#adapters/machineconfig/port.ts";
import { isOlder, listed, RefusedError, UnsupportedError } from "#events";
import type { Ports } from "../define.ts";
import { keptTarget } from "../probes/system.ts";

export type Comparing = Pick<Ports, "configs" | "inventory" | "talos">;

/** How a machine's configuration would change. It has no secret. */
export type ConfigChange = {
  /** The fingerprints of what it runs, and of what it would get. */
  readonly from: string;
  readonly to: string;
  /** The differences, in words. */
  readonly lines: readonly string[];
  /** Its Talos takes the change only with a reboot, and refuses to try it. */
  readonly needsReboot: boolean;
  /** From 1.14 on Talos takes every change without a reboot, also those that have no effect before one. */
  readonly neverAsks: boolean;
  /** Talos will show that the change is on its disk. It cannot before 1.10, or if the same was staged before. */
  readonly showsStored: boolean;
};

/** Identifies a change, with its hidden values. An approval holds for one digest. */
export const digestOf = ({ from, to }: Pick<ConfigChange, "from" | "to">): string => `${from}..${to}`;

/** The ports of earlier releases lack what this needs. */
function given<Value>(value: Value | undefined, machine: string): Value {
  if (value === undefined) throw new UnsupportedError(machine, "config apply", "this port cannot compare or try configurations");
  return value;
}

/** The same for texts that mean the same. */
export const fingerprintOf = (machine: string, text: string, { configs }: Pick<Ports, "configs">): string =>
  given(configs.fingerprint?.(text), machine);

/** The fingerprint of the configuration that a machine runs. */
export const runningFingerprint = async (machine: string, ports: Comparing, signal: AbortSignal): Promise<string> =>
  fingerprintOf(machine, await ports.talos.of(machine).configuration(signal), ports);

const components: readonly KubernetesComponent[] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet"];

/** The declared configuration, with the versions of Kubernetes that run: only an upgrade of Kubernetes changes them in a safe order. */
export async function wantedFor(machine: string, running: string, ports: Comparing, signal: AbortSignal): Promise<string> {
  const { text } = await ports.configs.render(machine, await keptTarget(machine, ports, signal), running);
  return withKubernetesOf(running, text, ports);
}

/** A configuration with the versions of Kubernetes that `other` has. */
export function withKubernetesOf(other: string, text: string, { configs }: Pick<Ports, "configs">): string {
  return components.reduce((wanted, component) => {
    const version = configs.kubernetesVersion(other, component);
    return (version === undefined ? undefined : configs.withKubernetes(wanted, component, version)) ?? wanted;
  }, text);
}

/**
 * Compares what a machine runs with its declared configuration, and has the machine check that in a dry run. Returns `null` if they are the
 * same. Refuses a configuration that has an error, or other secrets of the cluster.
 */
export async function readChange(machine: string, ports: Comparing, signal: AbortSignal): Promise<ConfigChange | null> {
  const { configs } = ports;
  const refuse = (why: string, hint: string) =>
    new RefusedError(`${machine} does not get its declared configuration: ${why}`, { code: "LO_MACHINE_CONFIG", hint });
  const talos = ports.talos.of(machine);
  const [running, stored, { tag }] = await Promise.all([
    talos.configuration(signal),
    talos.storedConfiguration?.(signal),
    talos.version(signal),
  ]);
  const wanted = await wantedFor(machine, running, ports, signal);
  const { lines, secrets } = given(configs.compare?.(wanted, running), machine);
  const [from, to] = [fingerprintOf(machine, running, ports), fingerprintOf(machine, wanted, ports)];
  const onDisk = stored === undefined ? from : fingerprintOf(machine, stored, ports);
  if (lines.length === 0 && onDisk === from) return null;
  if (secrets.length > 0) {
    const hint = "Make its base from the secrets of this cluster. To replace a CA, use talosctl rotate-ca, and then update the base";
    throw refuse(`it would change secrets of the cluster (${listed(secrets)})`, hint);
  }
  const problem = (await configs.problems(machine)).find(({ level }) => level === "error");
  if (problem) throw refuse([problem.path, problem.message].filter(Boolean).join(": "), `lightsout config check ${machine}`);
  const { needsReboot, refusal } = given(await talos.dryRun?.(wanted, signal), machine);
  if (refusal !== undefined) throw refuse(`Talos ${tag} refuses it: ${refusal}`, "Correct its base or its patches");
  return {
    from,
    to,
    lines: onDisk === from ? lines : [...lines, "Its disk has another configuration than it runs, which is replaced"],
    needsReboot,
    neverAsks: !isOlder(tag, "v1.14.0-alpha.0"),
    showsStored: talos.storedConfiguration !== undefined && !isOlder(tag, "v1.10.0") && !(stored !== undefined && onDisk === to),
  };
}
