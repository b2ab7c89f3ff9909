import type { MachineStatus, MachineVersions, RunningVersion } from "#adapters/operator/port.ts";
import { talosRecord } from "#adapters/os/port.ts";
import { bucketCopy, type RuntimeContext, talosVersionIn } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { MachineFacts } from "../../shared/fleet/status.ts";
import { type Learned, learnedKey } from "../../shared/records/scaling.ts";

export type VersionsOf = (facts: Pick<MachineFacts, "machine" | "node">, status: Pick<MachineStatus, "node" | "states">) => MachineVersions;

const versionOf = (running: string | undefined, declared: string | undefined): RunningVersion =>
  running && declared ? { running, declared } : running ? { running } : declared ? { declared } : {};

const differs = (name: string, { declared, running }: RunningVersion): string | undefined =>
  running && declared && running !== declared ? `${name} ${running}, but ${declared} is declared` : undefined;

/** Returns a function that looks up a machine's versions in the fleet picture. It asks no device and no API. */
export async function readVersions(sources: {
  readonly runtime: Pick<RuntimeContext, "picture">;
  readonly ports: Pick<Ports, "configs">;
}): Promise<VersionsOf> {
  const { picture } = sources.runtime;
  const { configs } = sources.ports;
  const [seen, learned] = await Promise.all([bucketCopy(picture, "seen"), picture.records<Learned>("capacity")]);
  return ({ machine: { hypervisor, name }, node }, status) => {
    const serves = status.node === "ready";
    const sleep = serves ? undefined : learned.get(learnedKey(name))?.value.sleep;
    // If the Node is not Ready, the machine may have booted another version since the Node's last report, so prefer the version from Talos.
    const booted = () => sleep?.system?.version ?? talosRecord.in(seen, name)?.boot?.version;
    const onNode = talosVersionIn(node?.osImage || sleep?.osImage);
    const declared = hypervisor ? undefined : configs.versions(name);
    const talos = versionOf(serves ? (onNode ?? booted()) : (booted() ?? onNode), declared?.version);
    const kubernetes = versionOf(node?.kubeletVersion || sleep?.kubelet, declared?.kubernetes);
    const talosDrift = differs("Talos", talos);
    const kubernetesDrift = differs("Kubernetes", kubernetes);
    const drift = talosDrift && kubernetesDrift ? `${talosDrift}, and ${kubernetesDrift}` : (talosDrift ?? kubernetesDrift);
    const isOld = !serves && !status.states.includes("on") && Boolean(talos.running ?? kubernetes.running);
    return { talos, kubernetes, ...(isOld && { lastKnown: true }), ...(drift && { drift: `runs ${drift}` }) };
  };
}
