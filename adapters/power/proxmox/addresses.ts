// Every node of a cluster answers for all its VMs. So if a VM's own address is dead, the addresses of the other VMs are tried.
import { type Clock, isMissedReading, type VmHost } from "#events";
import type { HttpDevice } from "../http.ts";
import { type Api, createApi } from "./api.ts";
import type { Resources } from "./resources.ts";

/** The declared VMs that have the same token. Proxmox generates a token's secret, so they are in one cluster. */
export interface DeclaredVms {
  readonly machines: Map<number, string>;
  /** The settings of the first VM at each address. */
  readonly devices: Map<string, HttpDevice>;
  /** Two of the VMs have the same number, so the token was copied to another cluster. */
  isAmbiguous?: boolean;
}

/** How one VM reaches its cluster. */
export interface Addresses {
  readonly own: string;
  /** The VM's connection to an address. Lists have their own, because a request for a dead node blocks a connection for 30 s. */
  api(address: string, use: "vm" | "lists"): Api;
  /**
   * Asks the VM's own address, and one more for each second without an answer. Rejects with the error of the own address.
   * @param last the address that answered last time
   */
  askAny<Answer extends Resources>(ask: Ask<Answer>, last: string | undefined, signal?: AbortSignal): Promise<Answered<Answer>>;
  hostOf(node: string, list: Resources): VmHost;
  machineOf(vmid: number): string | undefined;
  /** Whether other VMs of the cluster have another address. */
  hasOthers(): boolean;
  close(): Promise<void>;
}

type Ask<Answer> = (api: Api, signal: AbortSignal) => Promise<Answer>;
export type Answered<Answer> = Answer & { readonly address: string };

const nextAddressMs = 1000;
/** The head start of the VM's own address, if another one has had to answer for it. */
const retryOwnMs = 250;

/** Another VM's settings for use by `machine`. The certificate is still compared with that VM's pin. */
function borrowed(other: HttpDevice, machine: string): HttpDevice {
  const { tls } = other;
  if (!("pins" in tls)) return { ...other, machine };
  const pins = { get: () => tls.pins.get(other.machine), set: (_: string, pin: string) => tls.pins.set(other.machine, pin) };
  return { ...other, machine, tls: { ...tls, pins } };
}

/** @param hostname the VM's `bmc.address` */
export function createAddresses(device: HttpDevice, hostname: string, declared: DeclaredVms): Addresses {
  const { address: own, clock, machine } = device;
  const apis = new Map<string, Api>();
  const others = (): string[] => (declared.isAmbiguous ? [] : [...declared.devices.keys()].filter((address) => address !== own));
  let clusterId: string | undefined;

  const api: Addresses["api"] = (address, use) => {
    const key = `${address} ${use}`;
    const other = address === own ? undefined : declared.devices.get(address);
    const found = apis.get(key) ?? createApi(other ? borrowed(other, machine) : device);
    apis.set(key, found);
    return found;
  };

  return {
    own,
    api,
    askAny<Answer extends Resources>(ask: Ask<Answer>, last = own, signal?: AbortSignal) {
      const askAt = async (address: string, wanted: AbortSignal): Promise<Answered<Answer>> => {
        const answer = await ask(api(address, "lists"), wanted);
        if (address !== own && answer.nodes.size < 2) throw new Error(`${address} is in no cluster`);
        return { ...answer, address };
      };
      return firstAnswer([...new Set([own, last, ...others()])], askAt, last === own ? nextAddressMs : retryOwnMs, clock, signal);
    },
    hostOf(name, { nodes }) {
      if (nodes.size < 2) return { id: `${name}@${own}`, name, address: hostname };
      clusterId ??= [own, ...others()].toSorted()[0];
      return { id: `${name}@${clusterId}`, name };
    },
    machineOf: (vmid) => (declared.isAmbiguous ? undefined : declared.machines.get(vmid)),
    hasOthers: () => others().length > 0,
    async close() {
      await Promise.all([...apis.values()].map((one) => one.close()));
    },
  };
}

/** If the first address refuses, for example because of a wrong certificate, no other answer hides that. */
async function firstAnswer<Answer>(
  [first = "", ...rest]: readonly string[],
  ask: (address: string, signal: AbortSignal) => Promise<Answer>,
  headStartMs: number,
  clock: Clock,
  signal: AbortSignal | undefined,
): Promise<Answer> {
  const over = new AbortController();
  const wanted = signal ? AbortSignal.any([signal, over.signal]) : over.signal;
  const asked = ask(first, wanted);
  asked.catch((error: unknown) => isMissedReading(error) || over.abort());
  const later = rest.map((address, index) => clock.sleep(headStartMs + index * nextAddressMs, wanted).then(() => ask(address, wanted)));
  try {
    return await Promise.any([asked, ...later]).catch(() => asked);
  } finally {
    over.abort();
  }
}
