import type { Ports } from "../../shared/define/define.ts";

/** Whether a control plane's own Talos says that its boot has not finished and its etcd is not healthy. Throws if Talos does not answer. */
export async function hasEtcdFailedToStart(machine: string, { talos }: Pick<Ports, "talos">, signal: AbortSignal): Promise<boolean> {
  const [{ stage }, services] = await Promise.all([talos.of(machine).status(signal), talos.of(machine).services(signal)]);
  return stage === "booting" && !services.some(({ healthy, name }) => name === "etcd" && healthy);
}
