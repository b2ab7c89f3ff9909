import type { Etcd } from "#adapters/etcd/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { EtcdAlarm, EtcdMember, EtcdStatus } from "#adapters/os/port.ts";
import { LightsoutError } from "#events";
import type { Ports } from "./define.ts";
import { plainAddress } from "./rules/addresses.ts";

/** The control planes, in the order of the inventory. */
export const controlPlanesOf = (ports: Pick<Ports, "inventory">): string[] =>
  ports.inventory
    .machines()
    .filter(({ role }) => role === "control-plane")
    .map(({ name }) => name);

/**
 * The name of a machine's etcd member. Usually it is the name of its Node. With `registerWithFQDN` the Node has the full name, and the
 * member the short one; then its address decides, or the short name. If there is no such member, returns the name of the Node.
 */
export function memberNameOf({ address, node }: Pick<Machine, "address" | "node">, members: readonly EtcdMember[] = []): string {
  const started = members.filter(({ name }) => name !== "");
  const hostOf = (url: string) => URL.parse(url)?.hostname;
  const found =
    started.find(({ name }) => name === node) ??
    started.find(({ peerUrls }) => address !== undefined && peerUrls.some((url) => hostOf(url) === (plainAddress(address) ?? address))) ??
    started.find(({ name }) => name === node.split(".")[0]);
  return found?.name ?? node;
}

/** The state of etcd as it was read just now. `undefined` means that no control plane answered. */
export interface EtcdPicture {
  readonly members: readonly EtcdMember[] | undefined;
  readonly alarms: readonly EtcdAlarm[] | undefined;
  /** The status that each member reports about itself. Members that did not answer are left out. */
  readonly statuses: readonly EtcdStatus[];
}

/** Whether anything is configured through which etcd can be asked. */
export const canAskEtcd = ({ etcd, talos }: Pick<Ports, "etcd" | "talos">): boolean => etcd !== undefined || !talos.absent;

/** The members of etcd: asked directly if that is configured, else through Talos. */
export const etcdOf = ({ etcd, talos }: Pick<Ports, "etcd" | "talos">): Etcd => etcd ?? { of: (machine) => talos.of(machine).etcd };

/** Asks all these control planes at once for the members, the alarms and their own status. */
export async function pictureOf(names: readonly string[], source: Etcd, signal?: AbortSignal): Promise<EtcdPicture> {
  const told = await Promise.all(
    names.map(async (name) => {
      const ask = async <Value>(read: (etcd: ReturnType<Etcd["of"]>) => Promise<Value>) => read(source.of(name));
      const [members, alarms, status] = await Promise.allSettled([
        ask((etcd) => etcd.members(signal)),
        ask((etcd) => etcd.alarms(signal)),
        ask((etcd) => etcd.status(signal)),
      ]);
      return { members: answer(members), alarms: answer(alarms), status: answer(status) };
    }),
  );
  return {
    members: told.find(({ members }) => members !== undefined)?.members,
    alarms: told.find(({ alarms }) => alarms !== undefined)?.alarms,
    statuses: told.flatMap(({ status }) => status ?? []),
  };
}

/** Errors of Lightsout's adapters and timeouts count as no answer. Any other error is a bug and is thrown. */
function answer<Value>(asked: PromiseSettledResult<Value>): Value | undefined {
  if (asked.status === "fulfilled") return asked.value;
  if (asked.reason instanceof LightsoutError || (asked.reason as Error).name === "TimeoutError") return undefined;
  throw asked.reason;
}
