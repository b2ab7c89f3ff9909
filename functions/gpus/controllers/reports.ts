import type { GpuReport, NodeView } from "#adapters/cluster/port.ts";
import { alertsRecord, type EventStore, type GpuSign, type MachineGpus, onDeviceFailure, stableId, withTimeout } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { GpuHint } from "../../shared/ports/gpus.ts";
import { lacksOf, nodeWithGpus, startMs } from "../../shared/probes/gpus-offered.ts";
import { judgeSign } from "../../shared/rules/gpus/gpu-verdict.ts";
import { pciAddress, type Sighting, signText } from "./kernel-log.ts";

// The signs that do not come from the kernel's log.

/** A sign that persists, such as a Node condition. Its key distinguishes it from earlier and later ones. */
export type LastingSign = Sighting & { readonly key: string };

/** The signs that each source reports now. A source that could not be read is absent, so its signs are neither added nor ended. */
export type Reports = { readonly [Source in GpuSign["source"]]?: readonly LastingSign[] };

/** A BMC log entry that is older than this says nothing about the current state. */
export const bmcMs = 3_600_000;
/** A BMC that does not answer must not hold a repair up. */
const bmcTimeoutMs = 15_000;
/** Matches the messages of a BMC that are about a GPU or its bus. */
const aboutGpus = /\b(gpus?|xid|nvswitch|nvlink|pcie?)\b|\bGPU_|bus (fatal|uncorrectable)/i;

const gpuOf = (named: string | undefined) => (named ? { gpu: pciAddress(named) ?? named } : {});
const matters = (sign: Sighting) => judgeSign(sign).remedy !== "none";

/** The sign of a hint; `undefined` if it reports an application's own error. */
export function hintedSign({ gpu, reason = "another program reports a fault", xid }: GpuHint): Sighting | undefined {
  const what = xid ? ({ kind: "xid", code: xid } as const) : ({ kind: "unhealthy" } as const);
  const sign: Sighting = { source: "hint", ...what, text: signText(reason), ...gpuOf(gpu) };
  return matters(sign) ? sign : undefined;
}

/**
 * The signs in the conditions or taints of a Node. They survive a restart until the program that wrote them runs again, or for ever if that
 * program was removed. So a sign from before the Node's current boot, or from before the Node last became Ready, is only a hint.
 */
function signsOf(source: GpuSign["source"], reports: readonly GpuReport[], node: NodeView | undefined, bootId: string): LastingSign[] {
  const isOld = (written = "") => (node && node.bootID !== bootId) || Date.parse(written) < Date.parse(node?.readySince ?? "");
  return reports
    .map(
      ({ gpu, key, text, written, ...report }): LastingSign => ({
        ...{ ...report, ...gpuOf(gpu), source: isOld(written) ? "hint" : source },
        ...{ key: `${source}/${key}`, text: signText(text) },
      }),
    )
    .filter(matters);
}

/** The signs for GPUs that are missing in this boot: from the PCI bus, or else from the count that the Node offers. */
export function countSigns({ boot, gpus }: MachineGpus, node: NodeView | undefined, expected: number, now: number): LastingSign[] {
  const sign = (text: string, what: string): LastingSign => ({
    source: "count",
    kind: "missing",
    text,
    key: `count/${stableId(boot?.id ?? "", what)}`,
  });
  const absent = gpus.filter((gpu) => gpu.missing);
  if (absent.length > 0) return absent.map(({ address }) => ({ ...sign("it is not on the PCI bus any more", address), gpu: address }));
  const wanted = node && node.bootID === boot?.id && now - boot.at >= startMs ? lacksOf(node, expected) : undefined;
  return wanted === undefined ? [] : [sign(`the Node offers ${node?.gpus.allocatable} of ${wanted} GPUs`, "node")];
}

/** Reads the Node, with NVSentinel's conditions, and the taints of its devices. Never throws. */
export async function readCluster(
  machine: string,
  bootId: string,
  ports: Pick<Ports, "cluster" | "inventory">,
  signal: AbortSignal | undefined,
) {
  const [node, taints] = await Promise.allSettled([nodeWithGpus(machine, ports, signal), ports.cluster.gpuTaints(machine, signal)]);
  if (node.status === "rejected") return { reports: {}, node: undefined, answers: false };
  const reports: Reports = {
    nvsentinel: signsOf("nvsentinel", node.value?.gpuReports ?? [], node.value, bootId),
    ...(taints.status === "fulfilled" && { dra: signsOf("dra", taints.value, node.value, bootId) }),
  };
  return { reports, node: node.value, answers: true };
}

/** What the BMC has sent or logged about GPUs and their bus since `from`, in the last hour. Never throws. */
export async function readBmc(
  machine: string,
  { from, now, withLog }: { readonly from: number; readonly now: number; readonly withLog: boolean },
  { power, store }: Pick<Ports, "power"> & { readonly store: EventStore },
  signal: AbortSignal | undefined,
): Promise<LastingSign[]> {
  const read = async () => {
    const within = withTimeout(signal, bmcTimeoutMs);
    return (await power.of(machine, "to-show").eventLog({}, within)).map((entry) => ({ ...entry, at: Date.parse(entry.at ?? "") }));
  };
  const logged = withLog ? await read().catch(onDeviceFailure([])) : [];
  const record = await alertsRecord.get(store, machine).catch(() => undefined);
  const sent = record?.alerts ?? [];
  // An entry of a BMC whose clock is wrong does not count.
  const isNew = (at: number) => at >= Math.max(from, now - bmcMs) && at <= now + 60_000;
  return [...logged, ...sent]
    .filter(({ at, message, severity }) => severity === "critical" && isNew(at) && aboutGpus.test(message))
    .map(({ message }) => ({ source: "bmc", kind: "unhealthy", text: signText(message), key: `bmc/${stableId(from, message)}` }));
}
