import { type Clock, canonical, stableId } from "#events";
import type { GpuReport } from "../port.ts";
import type { KubeClient } from "./client.ts";
import { refusal } from "./failures.ts";
import { field, items, textAt } from "./json.ts";
import { follow } from "./watch.ts";

/** The conditions that NVSentinel (github.com/NVIDIA/NVSentinel) sets to True at a fault. */
const conditionTypes =
  /^(Gpu\w{1,30}(Watch|Error)|SysLogs(XIDError|SXIDError|GPUFallenOff)|NVSwitchFatalError|(RepeatedXID|XID\d)\w{1,50})$/;
/** A monitor that cannot reach DCGM says nothing about a card. */
const aboutGpus = /gpu(?!dcgm)|xid|nvlink|nvswitch/i;

/** Whether NVSentinel reports a GPU fault with this condition. Sites name their own checks, but the reason always has the same form. */
export const isGpuCondition = (type: string, reason: string | undefined): boolean =>
  conditionTypes.test(type) || (reason === `${type}IsNotHealthy` && aboutGpus.test(type));

const actions = new Map<string, GpuReport["asks"]>([
  ["COMPONENT_RESET", "reset"],
  ["RESTART_VM", "reboot"],
  ["RESTART_BM", "reboot"],
  ["CONTACT_SUPPORT", "service"],
  ["REPLACE_VM", "service"],
  ["RUN_FIELDDIAG", "service"],
  ["RUN_DCGMEUD", "service"],
]);
/** A semicolon alone does not end a fault, because a process may have one in its name. */
const endOfFault = /(?<=Recommended ?Action[=:] ?\w{1,30});/;
/** The most reports that are kept for one Node. */
const maxReports = 32;

/** Reads one part of a message, such as `ErrorCode:119 PCI:0000:03:00 GPU_UUID:GPU-… what happened Recommended Action=COMPONENT_RESET`. */
function reportOf(type: string, since: string, message: string): GpuReport {
  // What follows the leading fields may quote the name of a process.
  const [head = ""] = /^(?:(?:ErrorCode|[A-Z_]{3,20}):\S{1,60} ){0,12}/.exec(message) ?? [];
  const value = (name: string) => new RegExp(`(?:^| )${name}:(\\S+)`).exec(head)?.[1];
  const code = /^\d{1,6}$/.test(value("ErrorCode") ?? "") && /xid/i.test(type) ? Number(value("ErrorCode")) : undefined;
  const gpu = value("GPU_UUID") ?? value("PCI");
  const asks = actions.get(/Recommended ?Action[=:] ?(\w{1,30})$/.exec(message)?.[1] ?? "");
  const ofCode = type === "SysLogsSXIDError" ? "sxid" : "xid";
  return {
    key: stableId(type, since, head || message),
    kind: type === "SysLogsGPUFallenOff" ? "fallen-off" : code === undefined ? "unhealthy" : ofCode,
    text: `${type}: ${message.slice(0, 200)}`,
    ...(code !== undefined && { code }),
    ...(gpu !== undefined && { gpu }),
    ...(asks && { asks }),
  };
}

/** What NVSentinel reports in the conditions of a Node. One condition may list several faults. */
export function conditionReports(node: unknown): GpuReport[] {
  const faulty = items(field(node, "status", "conditions")).filter(
    (one) => field(one, "status") === "True" && isGpuCondition(textAt(one, "type"), textAt(one, "reason")),
  );
  return faulty
    .flatMap((one) => {
      const parts = textAt(one, "message")
        .slice(0, 50_000)
        .split(endOfFault, maxReports)
        .map((part) => part.trim().slice(0, 2000))
        .filter(Boolean);
      const since = textAt(one, "lastTransitionTime");
      const written = textAt(one, "lastHeartbeatTime") || since;
      return (parts.length > 0 ? parts : [""]).map((part) => ({
        ...reportOf(textAt(one, "type"), since, part),
        ...(written && { written }),
      }));
    })
    .slice(0, maxReports);
}

const driver = "gpu.nvidia.com";
const slicesOf = (...fields: string[]) =>
  `/apis/resource.k8s.io/v1/resourceslices?${new URLSearchParams({ fieldSelector: [`spec.driver=${driver}`, ...fields].join(",") })}`;

/** The uuid of a device's card. A MIG device names it as its parent. */
const cardOf = (device: unknown) => textAt(device, "attributes", "parentUUID", "string") || textAt(device, "attributes", "uuid", "string");

/** The taints with this key that keep pods off a device. NVIDIA's DRA driver marks an application's own error with the effect `None`. */
const taintsOf = (device: unknown, name: string): unknown[] =>
  items(field(device, "taints")).filter(
    (taint) => textAt(taint, "key") === `${driver}/${name}` && ["NoSchedule", "NoExecute"].includes(textAt(taint, "effect")),
  );

function xidReports(device: unknown): GpuReport[] {
  const gpu = cardOf(device);
  return taintsOf(device, "xid").flatMap((taint): GpuReport[] => {
    const [key, value, written] = [textAt(taint, "key"), textAt(taint, "value"), textAt(taint, "timeAdded")];
    if (!/^\d{1,4}$/.test(value)) return [];
    const text = `the device ${textAt(device, "name")} has the taint ${key}=${value}`;
    return [
      { key: stableId(gpu, key, value, written), kind: "xid", code: Number(value), text, ...(gpu && { gpu }), ...(written && { written }) },
    ];
  });
}

/** The driver does not know which card it has lost, and taints all devices of the Node. So that is one report, and it names no card. */
function lostReports(devices: readonly unknown[]): GpuReport[] {
  const times = devices.flatMap((device) => taintsOf(device, "gpu-lost")).map((taint) => textAt(taint, "timeAdded"));
  const written = times.toSorted().at(-1);
  if (written === undefined) return [];
  const text = `its devices have the taint ${driver}/gpu-lost`;
  return [{ key: stableId("gpu-lost", written), kind: "fallen-off", text, ...(written && { written }) }];
}

/** What NVIDIA's DRA driver (github.com/kubernetes-sigs/dra-driver-nvidia-gpu) reports with taints in the ResourceSlices of one Node. */
function taintReports(slices: readonly unknown[]): GpuReport[] {
  const devices = slices.flatMap((slice) => items(field(slice, "spec", "devices")));
  return [...lostReports(devices), ...devices.flatMap(xidReports)];
}

async function readSlices(client: KubeClient, node: string, signal: AbortSignal | undefined): Promise<unknown[]> {
  const { items: slices } = await client.list({ path: slicesOf(`spec.nodeName=${node}`), target: node, operation: "list GPUs", signal });
  const generationOf = (slice: unknown) => Number(field(slice, "spec", "pool", "generation") ?? 0);
  const newest = Math.max(...slices.map(generationOf));
  return slices.filter((slice) => generationOf(slice) === newest);
}

/** Implements `Cluster.gpuTaints`. */
export const readGpuTaints = async (client: KubeClient, node: string, signal?: AbortSignal): Promise<GpuReport[]> =>
  taintReports(await readSlices(client, node, signal)).slice(0, maxReports);

/** Implements `Cluster.draGpus`. A card with a taint counts, because the taint is a sign of its own. */
export async function countDraGpus(client: KubeClient, node: string, signal?: AbortSignal): Promise<number> {
  const slices = await readSlices(client, node, signal).catch((error: unknown) => {
    if ([403, 404].includes(refusal(error)?.status ?? 0)) return [];
    throw error;
  });
  const devices = slices.flatMap((slice) => items(field(slice, "spec", "devices")));
  return new Set(devices.map((device) => cardOf(device) || textAt(device, "name"))).size;
}

/** Implements `Cluster.watchGpuTaints`. Resolves when `signal` has ended it. */
export function followGpuTaints(
  options: { readonly client: KubeClient; readonly clock: Clock; readonly idleMs: number; machineOf(node: string): string | undefined },
  onChange: (machine: string) => void,
  signal: AbortSignal,
): Promise<void> {
  /** The slices that have taints, by name. */
  const tainted = new Map<string, { readonly node: string; readonly taints: string }>();
  const see = (name: string, slice?: unknown) => {
    const [before, reports] = [tainted.get(name), taintReports([slice])];
    const now = reports.length > 0 ? { node: textAt(slice, "spec", "nodeName"), taints: canonical(reports) } : undefined;
    if (now) tainted.set(name, now);
    else tainted.delete(name);
    const machine = options.machineOf((now ?? before)?.node ?? "");
    if (machine !== undefined && now?.taints !== before?.taints) onChange(machine);
  };
  const nameOf = (slice: unknown) => textAt(slice, "metadata", "name");
  return follow(
    // A cluster without DRA always refuses, so it is rarely asked again.
    { ...options, path: slicesOf(), maxBackoffMs: 600_000 },
    {
      all(slices) {
        const byName = new Map(slices.map((slice) => [nameOf(slice), slice]));
        for (const name of new Set([...tainted.keys(), ...byName.keys()])) see(name, byName.get(name));
      },
      changed: (slice) => see(nameOf(slice), slice),
      gone: (slice) => see(nameOf(slice)),
    },
    signal,
  );
}
