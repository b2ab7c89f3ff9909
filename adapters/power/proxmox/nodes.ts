import { type Clock, DeviceError, raceAbort } from "#events";
import { numeric, text } from "../fields.ts";
import { type Api, isElsewhere, NodeUnreachableError } from "./api.ts";

/** A VM in the cluster's list. Its state is seconds old there, so it is only shown to people. */
export interface ListedVm {
  readonly vmid: number;
  readonly node: string;
  readonly name: string;
  readonly state: string;
}

/** The list has no pages, and takes about 500 bytes for each VM. So this is enough for 30,000. */
const maxListBytes = 16 * 1024 * 1024;

/** All VMs that the token may see, without containers and templates. */
export async function listVms(api: Api, signal?: AbortSignal): Promise<ListedVm[]> {
  const entries = await api.get("/cluster/resources?type=vm", signal, maxListBytes);
  return (Array.isArray(entries) ? entries : []).flatMap((entry: unknown) => {
    const [vmid, node] = [numeric(entry, "vmid"), text(entry, "node")];
    if (text(entry, "type") !== "qemu" || numeric(entry, "template") === 1 || vmid === undefined || node === undefined) return [];
    return { vmid, node, name: text(entry, "name") ?? `vm-${vmid}`, state: text(entry, "status") ?? "unknown" };
  });
}

export interface VmAccess {
  readonly machine: string;
  readonly vmid: number;
  readonly api: Api;
}

/** Finds the node of each VM in one cluster. */
export interface Nodes {
  /** Reads a path below the VM's own, at the node that has the VM now. */
  read(vm: VmAccess, path: string, signal?: AbortSignal): Promise<{ readonly node: string; readonly data: unknown }>;
}

/** One request for the list of VMs, and how many callers wait for it. */
interface Listing {
  readonly done: Promise<void>;
  readonly unwanted: AbortController;
  callers: number;
}

/** While a node is down or a VM is missing, the cluster is listed at most this often. */
const listAgainMs = 5000;
const listMs = 30_000;

/**
 * All VMs of a cluster share one list. It only says which node to ask. A node refuses to answer for a VM that has left it. The
 * list is read again only after such a refusal, or if the node is silent or the VM is missing.
 */
export function createNodes(clock: Clock): Nodes {
  let nodes = new Map<number, string>();
  let listedAt = Number.NEGATIVE_INFINITY;
  let listing: Listing | undefined;

  const startListing = (api: Api): Listing => {
    const unwanted = new AbortController();
    const done = listVms(api, AbortSignal.any([unwanted.signal, AbortSignal.timeout(listMs)])).then((vms) => {
      nodes = new Map(vms.map(({ node, vmid }) => [vmid, node]));
      listedAt = clock.mono();
    });
    return { done, unwanted, callers: 0 };
  };

  const list = async (api: Api, signal: AbortSignal | undefined): Promise<void> => {
    signal?.throwIfAborted();
    listing ??= startListing(api);
    const shared = listing;
    shared.callers += 1;
    try {
      await (signal ? raceAbort(shared.done, signal) : shared.done);
    } finally {
      shared.callers -= 1;
      // Others may wait for the same list, so only the last caller ends its request.
      if (shared.callers === 0) {
        listing = undefined;
        shared.unwanted.abort();
      }
    }
  };
  const isOld = () => clock.mono() - listedAt >= listAgainMs;

  return {
    async read({ api, machine, vmid }, path, signal) {
      const about = { target: machine, operation: `find VM ${vmid}`, effect: "none" } as const;
      const relist = () =>
        list(api, signal).catch((cause: unknown) => {
          if (!(cause instanceof DeviceError)) throw new DeviceError("LO_BMC_TIMEOUT", about, "timed out", { cause });
          if (cause.target === machine) throw cause;
          // The list was another machine's request, and its error names that machine.
          const details = { cause, ...(cause.hint !== undefined && { hint: cause.hint }) };
          throw new DeviceError("LO_BMC_UNREACHABLE", about, "the cluster could not be listed", details);
        });
      const ask = async (node: string | undefined) => {
        if (node !== undefined) return { node, data: await api.get(`${pathOfVm(node, vmid)}${path}`, signal) };
        const hint = "Check bmc.vmid, and that the token has VM.Audit on this VM";
        throw new DeviceError("LO_BMC_REFUSED", about, "Proxmox lists no such VM", { hint });
      };
      if (!nodes.has(vmid) && isOld()) await relist();
      const node = nodes.get(vmid);
      try {
        return await ask(node);
      } catch (error) {
        if (!(error instanceof DeviceError)) throw error;
        const mayHaveMoved = isElsewhere(error.message) || (error instanceof NodeUnreachableError && isOld());
        if (mayHaveMoved && nodes.get(vmid) === node) await relist();
        if (nodes.get(vmid) === node) throw error;
        return ask(nodes.get(vmid));
      }
    },
  };
}

export const pathOfVm = (node: string, vmid: number): string => `/nodes/${encodeURIComponent(node)}/qemu/${vmid}`;
