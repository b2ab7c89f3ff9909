import { Code, ConnectError } from "@connectrpc/connect";
import { present } from "#events";
import type { Extension, MachineStage, MachineStatus, SystemInformation, TalosMember, TalosNode } from "../port.ts";
import { type Ask, type Call, checkedMessage } from "./client.ts";
import { talosError } from "./failures.ts";
import { State } from "./gen/cosi_pb.ts";
import { MachineService } from "./gen/machine_pb.ts";
import { getResource, type Kind, listResources } from "./resources.ts";
import { flag, items, record, strings, text } from "./spec.ts";
import { readVersion, since } from "./versions.ts";

const runtime = (type: string, id: string): Required<Kind> => ({ namespace: "runtime", type: `${type}.runtime.talos.dev`, id });

const bootIdPath = "/proc/sys/kernel/random/boot_id";

/** Reads a small file of the machine, or the start of a large one. Needs os:admin. */
export const readFileStart = (ask: Ask, path: string, call: Call): Promise<string> =>
  ask(MachineService, call, async (calls, options) => {
    let read = "";
    for await (const chunk of calls.read({ path }, options)) {
      read += Buffer.from(checkedMessage(chunk).bytes).toString("latin1");
      if (read.length > 4096) break;
    }
    return read;
  });

/** The kernel's boot id. From 1.14 on it is a resource that every role may read. Before that it is a file that only an admin may read. */
export async function readBootId(ask: Ask, machine: string, signal: AbortSignal | undefined): Promise<string> {
  const call = { operation: "boot id", signal };
  const { tag } = await readVersion(ask, machine, signal);
  const found = since(tag, 14)
    ? text((await getResource(ask, runtime("BootIDs", "boot-id"), call))?.bootID)
    : text(await readFileStart(ask, bootIdPath, call));
  if (found && /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(found)) return found.toLowerCase();
  const seen = found === undefined ? "nothing" : `"${found.slice(0, 50)}"`;
  throw talosError(
    { machine, operation: call.operation, sent: false },
    "LO_TALOS_PROTOCOL",
    `the machine answered ${seen}, which is not a boot id`,
  );
}

/**
 * When Talos created its MachineStatus, to the nanosecond. It does that once in each boot. The kernel's boot time in SystemStat would not
 * do: that moves whenever the clock is stepped.
 */
export const readBootMarker = (ask: Ask, signal: AbortSignal | undefined): Promise<string> =>
  ask(State, { operation: "machine status", signal }, async (state, options) => {
    const { resource } = await state.get(runtime("MachineStatuses", "machine"), options);
    const created = resource?.metadata?.created;
    if (!created) throw new ConnectError("the status has no creation time", Code.Internal);
    return `${created.seconds}.${String(created.nanos).padStart(9, "0")}`;
  });

export async function readUptimeMs(ask: Ask, machine: string, signal: AbortSignal | undefined): Promise<number> {
  const operation = "uptime";
  const found = await readFileStart(ask, "/proc/uptime", { operation, signal });
  const [, seconds] = /^(\d+\.\d+) \d/.exec(found) ?? [];
  if (seconds !== undefined) return Math.round(Number(seconds) * 1000);
  const seen = found === "" ? "nothing" : `"${found.slice(0, 50)}"`;
  throw talosError({ machine, operation, sent: false }, "LO_TALOS_PROTOCOL", `the machine answered ${seen}, which is not an uptime`);
}

/** All extensions except the one that represents the schematic. */
export async function readExtensions(ask: Ask, signal: AbortSignal | undefined): Promise<readonly Extension[]> {
  return (await extensionStatuses(ask, signal)).flatMap(({ name, version }) => (name === "schematic" ? [] : { name, version }));
}

/** From 1.14 on the schematic has its own resource. Without it, read the extension that the factory adds to its images. */
export async function readSchematic(ask: Ask, machine: string, signal: AbortSignal | undefined): Promise<string | undefined> {
  const { tag } = await readVersion(ask, machine, signal);
  if (since(tag, 14)) {
    const kind = { namespace: "runtime", type: "ImageFactorySchematics.runtime.talos.dev" };
    for (const { spec } of await listResources(ask, kind, { operation: "schematic", signal })) {
      const id = text(spec.schematicId);
      if (id) return id;
    }
  }
  return (await extensionStatuses(ask, signal)).find(({ name }) => name === "schematic")?.version;
}

/** The factory signs its extension as `Image Factory (https://factory.talos.dev)`. */
export async function readFactory(ask: Ask, signal: AbortSignal | undefined): Promise<string | undefined> {
  const author = (await extensionStatuses(ask, signal)).find(({ name }) => name === "schematic")?.author;
  return /\(https?:\/\/([a-z0-9.:-]{1,255})\/?\)$/.exec(author ?? "")?.[1];
}

async function extensionStatuses(ask: Ask, signal: AbortSignal | undefined): Promise<(Extension & { readonly author: string })[]> {
  const kind = { namespace: "runtime", type: "ExtensionStatuses.runtime.talos.dev" };
  const found = await listResources(ask, kind, { operation: "extensions", signal });
  return found.map(({ id, spec }) => {
    const metadata = record(spec.metadata);
    return { name: text(metadata?.name) ?? id, version: text(metadata?.version) ?? "", author: text(metadata?.author) ?? "" };
  });
}

const stages: Readonly<Record<string, MachineStage>> = {
  booting: "booting",
  installing: "installing",
  maintenance: "maintenance",
  running: "running",
  rebooting: "rebooting",
  "shutting down": "shutting-down",
  resetting: "resetting",
  upgrading: "upgrading",
};

export async function readStatus(ask: Ask, signal: AbortSignal | undefined): Promise<MachineStatus> {
  const spec = await getResource(ask, runtime("MachineStatuses", "machine"), { operation: "machine status", signal });
  const status = record(spec?.status);
  return {
    stage: stages[text(spec?.stage) ?? ""] ?? "unknown",
    ready: flag(status?.ready),
    unmet: items(status?.unmetConditions).map((one) => ({ name: text(record(one)?.name) ?? "", reason: text(record(one)?.reason) ?? "" })),
  };
}

/** META key 6 names the boot entry to fall back to. A Talos controller deletes the key once the machine is running and ready. */
export async function readUpgradePending(ask: Ask, signal: AbortSignal | undefined): Promise<boolean> {
  const spec = await getResource(ask, runtime("MetaKeys", "0x06"), { operation: "upgrade state", signal });
  return text(spec?.value) !== undefined;
}

export async function readSystem(ask: Ask, signal: AbortSignal | undefined): Promise<SystemInformation> {
  const kind = { namespace: "hardware", type: "SystemInformations.hardware.talos.dev", id: "systeminformation" };
  const spec = (await getResource(ask, kind, { operation: "system information", signal })) ?? {};
  return present({
    uuid: text(spec.uuid)?.toLowerCase(),
    serial: text(spec.serialnumber),
    manufacturer: text(spec.manufacturer),
    product: text(spec.productName),
  });
}

/** The name and addresses that the kubelet is started with. */
export async function readNode(ask: Ask, signal: AbortSignal | undefined): Promise<TalosNode | undefined> {
  const call = { operation: "node name and addresses", signal };
  const kind = (type: string, id: string) => ({ namespace: "k8s", type: `${type}.kubernetes.talos.dev`, id });
  const name = text((await getResource(ask, kind("Nodenames", "nodename"), call))?.nodename);
  const ips = name === undefined ? undefined : await getResource(ask, kind("NodeIPs", "kubelet"), call);
  return name === undefined || ips === undefined ? undefined : { name, addresses: strings(ips.addresses) };
}

export async function readMembers(ask: Ask, signal: AbortSignal | undefined): Promise<readonly TalosMember[]> {
  const kind = { namespace: "cluster", type: "Members.cluster.talos.dev" };
  return (await listResources(ask, kind, { operation: "members", signal })).map(({ id, spec }) => ({
    name: id,
    hostname: text(spec.hostname) ?? "",
    addresses: strings(spec.addresses),
    role: ({ controlplane: "control-plane", worker: "worker" } as const)[text(spec.machineType) ?? ""] ?? "unknown",
    os: text(spec.operatingSystem) ?? "",
  }));
}
