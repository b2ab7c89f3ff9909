// Reads what a node knows about its cluster (pve-manager, PVE/API2/Cluster.pm).
import { DeviceError } from "#events";
import { numeric, text } from "../fields.ts";
import type { ListedHost } from "../port.ts";
import type { Api } from "./api.ts";

/** A VM or a container. Its `state` is seconds or minutes old, so it proves nothing. */
export interface ListedGuest {
  readonly vmid: number;
  readonly node: string;
  readonly name: string;
  readonly state: string;
  readonly isVm: boolean;
  readonly lock: string | undefined;
  readonly ha: string | undefined;
}

export interface Resources {
  readonly nodes: ReadonlyMap<string, ListedHost["hostState"]>;
  /** All guests that the token may see, without templates. */
  readonly guests: ReadonlyMap<number, ListedGuest>;
}

/** The list has no pages, and takes about 500 bytes for each VM. So this is enough for 30,000. */
const maxListBytes = 16 * 1024 * 1024;

const entriesOf = (data: unknown): readonly unknown[] => (Array.isArray(data) ? data : []);

export async function listResources(api: Api, signal?: AbortSignal): Promise<Resources> {
  const nodes = new Map<string, ListedHost["hostState"]>();
  const guests = new Map<number, ListedGuest>();
  for (const entry of entriesOf(await api.get("/cluster/resources", signal, maxListBytes))) {
    const [type, node, state = "unknown", lock, ha] = ["type", "node", "status", "lock", "hastate"].map((key) => text(entry, key));
    if (node === undefined) continue;
    if (type === "node") nodes.set(node, state === "online" || state === "offline" ? state : "unknown");
    const vmid = numeric(entry, "vmid");
    if (vmid === undefined || numeric(entry, "template") === 1) continue;
    const name = text(entry, "name") ?? `vm-${vmid}`;
    guests.set(vmid, { vmid, node, name, state, isVm: type === "qemu", lock, ha: ha === "ignored" ? undefined : ha });
  }
  return { nodes, guests };
}

export interface Membership {
  /** A host outside a cluster needs no quorum. */
  readonly isQuorate: boolean;
  /** The IP address of each node that is online, except the one that has answered. */
  readonly others: ReadonlyMap<string, string | undefined>;
}

/** `undefined` if Proxmox refuses to tell, as it does without Sys.Audit. */
export async function readMembership(api: Api, signal?: AbortSignal): Promise<Membership | undefined> {
  try {
    const entries = entriesOf(await api.get("/cluster/status", signal));
    const cluster = entries.find((entry) => text(entry, "type") === "cluster");
    const others = entries.filter((entry) => numeric(entry, "online") === 1 && numeric(entry, "local") !== 1);
    return {
      isQuorate: cluster === undefined ? entries.length === 1 : numeric(cluster, "quorate") === 1,
      others: new Map(others.map((entry) => [text(entry, "name") ?? "", text(entry, "ip")])),
    };
  } catch (error) {
    if (error instanceof DeviceError && error.code === "LO_BMC_REFUSED") return undefined;
    throw error;
  }
}
