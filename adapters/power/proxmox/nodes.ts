import {
  type Clock,
  DeviceError,
  type DeviceErrorCode,
  ignoreDeviceFailure,
  isMissedReading,
  raceAbort,
  timeoutOn,
  type VmHost,
} from "#events";
import type { Addresses, Answered } from "./addresses.ts";
import { type Api, isElsewhere, mayStillRun } from "./api.ts";
import { type ListedGuest, listResources, type Resources, readMembership } from "./resources.ts";

export interface VmAccess {
  readonly machine: string;
  readonly vmid: number;
  readonly addresses: Addresses;
}

/** An answer about a VM, with the host that gave it and the connection that reaches that host. */
export interface VmAnswer {
  readonly data: unknown;
  readonly host: VmHost;
  readonly api: Api;
}

type List = Answered<Resources>;
export type FreshList = List & { readonly isQuorate: boolean | undefined };

/** Finds the node of each VM that has one address. */
export interface Nodes {
  /** Reads a path below the VM's own, at the node that has the VM now. */
  read(vm: VmAccess, path: string, signal?: AbortSignal): Promise<VmAnswer>;
  /** Lists the cluster without joining a request that is already under way. */
  listAfresh(vm: VmAccess, signal?: AbortSignal): Promise<FreshList>;
}

/** One request for the list of VMs, and how many callers wait for it. */
interface Listing {
  readonly done: Promise<List>;
  readonly unwanted: AbortController;
  callers: number;
}

/** While a node is down or a VM is missing, the cluster is listed at most this often. */
const listAgainMs = 5000;
const listMs = 30_000;
/** After this long without an answer, the list is checked for the reason. */
const slowMs = 2000;
/** An offline node may only have lost its cluster network, so it still gets this long to answer. */
const offlineMs = 500;

const aboutSearch = ({ machine, vmid }: VmAccess) => ({ target: machine, operation: `find VM ${vmid}`, effect: "none" }) as const;

/** The VM's entry in a list. Throws if it has none. */
export function findVm(vm: VmAccess, { guests }: Resources): ListedGuest {
  const guest = guests.get(vm.vmid);
  if (guest?.isVm) return guest;
  const hint = "Check bmc.vmid, and that the token has VM.Audit on this VM";
  throw new DeviceError("LO_BMC_REFUSED", aboutSearch(vm), "Proxmox lists no such VM", { hint });
}

const hasNewRoute = ({ vmid }: VmAccess, before: List, now: List): boolean =>
  before.address !== now.address || before.guests.get(vmid)?.node !== now.guests.get(vmid)?.node;

/**
 * All VMs at an address share one list. It only says which node to ask, and through which address. A node refuses to answer for a VM that
 * has left it. The list is read again only after such a refusal, or if the node is silent or the VM is missing.
 */
export function createNodes(clock: Clock): Nodes {
  let known: List | undefined;
  let listedAt = Number.NEGATIVE_INFINITY;
  let listing: Listing | undefined;

  const keep = <Found extends List>(found: Found): Found => {
    known = found;
    listedAt = clock.mono();
    return found;
  };

  const startListing = ({ addresses }: VmAccess): Listing => {
    const unwanted = new AbortController();
    const signal = AbortSignal.any([unwanted.signal, timeoutOn(clock, listMs)]);
    return { done: addresses.askAny(listResources, known?.address, signal).then(keep), unwanted, callers: 0 };
  };

  const list = async (vm: VmAccess, signal: AbortSignal | undefined): Promise<List> => {
    if (signal?.aborted) throw new DeviceError("LO_BMC_TIMEOUT", aboutSearch(vm), "timed out", { cause: signal.reason });
    listing ??= startListing(vm);
    const shared = listing;
    shared.callers += 1;
    try {
      return await (signal ? raceAbort(shared.done, signal) : shared.done);
    } catch (cause) {
      if (!(cause instanceof DeviceError)) throw new DeviceError("LO_BMC_TIMEOUT", aboutSearch(vm), "timed out", { cause });
      if (cause.target === vm.machine) throw cause;
      // The list was another machine's request, and its error names that machine.
      const details = { cause, ...(cause.hint !== undefined && { hint: cause.hint }) };
      throw new DeviceError(cause.code as DeviceErrorCode, aboutSearch(vm), "the cluster could not be listed", details);
    } finally {
      shared.callers -= 1;
      // Others may wait for the same list, so only the last caller ends its request.
      if (shared.callers === 0) {
        listing = undefined;
        shared.unwanted.abort();
      }
    }
  };

  const recentList = async (vm: VmAccess, signal: AbortSignal | undefined): Promise<List> =>
    known && clock.mono() - listedAt < listAgainMs ? known : await list(vm, signal);

  /** Rejects once the list shows that a request is in vain, which saves the rest of its timeout. */
  const failIfNodeIsGone = async (vm: VmAccess, used: List, signal: AbortSignal): Promise<never> => {
    const { node } = findVm(vm, used);
    for (let now = used; ; ) {
      await clock.sleep(now.nodes.get(node) === "offline" ? offlineMs : slowMs, signal);
      now = (await recentList(vm, signal).catch(ignoreDeviceFailure)) ?? now;
      if (now.nodes.get(node) === "offline" || hasNewRoute(vm, used, now))
        throw new DeviceError("LO_BMC_UNREACHABLE", aboutSearch(vm), `its host ${node} does not answer`, { hint: mayStillRun });
    }
  };

  const ask = async (vm: VmAccess, path: string, used: List, signal: AbortSignal | undefined): Promise<VmAnswer> => {
    const { node } = findVm(vm, used);
    const api = vm.addresses.api(used.address, "vm");
    const over = new AbortController();
    try {
      const asked = api.get(`${pathOfVm(node, vm.vmid)}${path}`, signal ? AbortSignal.any([signal, over.signal]) : over.signal);
      const data = await (used.nodes.size < 2 ? asked : Promise.race([asked, failIfNodeIsGone(vm, used, over.signal)]));
      return { data, api, host: vm.addresses.hostOf(node, used) };
    } finally {
      over.abort();
    }
  };

  return {
    async read(vm, path, signal) {
      const used = known?.guests.has(vm.vmid) ? known : await recentList(vm, signal);
      const askedAt = clock.mono();
      try {
        return await ask(vm, path, used, signal);
      } catch (error) {
        if (!(error instanceof DeviceError)) throw error;
        // During a slow failure, the list has been tried already.
        const isQuick = clock.mono() - askedAt < slowMs;
        if (known === used && isElsewhere(error.message)) await list(vm, signal);
        else if (isQuick && (isMissedReading(error) || used.address !== vm.addresses.own))
          await recentList(vm, signal).catch(ignoreDeviceFailure);
        if (!known || !hasNewRoute(vm, used, known)) throw error;
        return await ask(vm, path, known, signal);
      }
    },
    async listAfresh({ addresses }, signal) {
      // The quorum is read first. A node that rejoins between the two requests would otherwise vouch for its outdated list.
      const readBoth = async (api: Api, wanted: AbortSignal) => ({
        isQuorate: (await readMembership(api, wanted))?.isQuorate,
        ...(await listResources(api, wanted)),
      });
      return keep(await addresses.askAny(readBoth, known?.address, signal));
    },
  };
}

export const pathOfVm = (node: string, vmid: number): string => `/nodes/${encodeURIComponent(node)}/qemu/${vmid}`;
