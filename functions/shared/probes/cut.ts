import { leakWatts, type Outlet } from "#adapters/power/mains/port.ts";
import { explain, onDeviceFailure, RefusedError } from "#events";
import type { PublicPorts } from "../define/define.ts";
import { isCutByOutlets } from "../rules/mains.ts";
import { askBmc, unprovenNow, whatAnswersOn } from "./mains.ts";

// The readings before and after a machine is forced off, which show whether this machine, and no other, has lost power.

type Looking = Pick<PublicPorts, "inventory" | "power" | "mains" | "drills" | "os" | "cluster">;

/** The other nodes that are Ready now. */
export async function servingNodes(
  machine: string,
  ports: Pick<PublicPorts, "inventory" | "cluster">,
  signal: AbortSignal,
): Promise<string[]> {
  const own = ports.inventory.machine(machine).node;
  const nodes = await ports.cluster.nodes(signal);
  return nodes.filter((node) => node.name !== own && node.ready === "true" && node.leaseRenewed !== undefined).map((node) => node.name);
}

/** `draws`: a meter shows a load at every outlet, so no cord was moved to another plug. `others` is null without a cluster. */
export type BeforeCut = { readonly draws: boolean; readonly others: readonly string[] | null };

export async function lookBeforeCut(machine: string, ports: Looking, signal: AbortSignal): Promise<BeforeCut> {
  const [others, draws] = await Promise.all([
    servingNodes(machine, ports, signal).catch(onDeviceFailure(null)),
    drawsPower(machine, ports, signal),
  ]);
  return { others, draws };
}

/** Whether a meter shows a load at every outlet of the machine. */
export async function drawsPower(machine: string, { mains }: Pick<Looking, "mains">, signal: AbortSignal): Promise<boolean> {
  const watts = await Promise.all(mains.outlets(machine).map((outlet) => outlet.watts(signal).catch(onDeviceFailure(0))));
  return watts.every((one = 0) => one >= leakWatts);
}

/** Throws if something on a machine that was shut down answers. */
export async function requireSilent(machine: string, ports: Pick<PublicPorts, "inventory" | "os">, signal: AbortSignal): Promise<void> {
  const life = await whatAnswersOn(machine, ports, signal);
  if (life !== undefined) throw new RefusedError(`${machine} has started in the meantime (its ${life} responds), so its outlets stay on`);
}

/**
 * Reads a machine whose outlets were turned off. `doubt` is any evidence that it still has power. `mayLag` is true if that evidence comes
 * only from an outlet, whose readings may be delayed.
 */
export async function lookWithoutMains(machine: string, ports: Looking, signal: AbortSignal) {
  let isSure = true;
  let isFed = false;
  const ofOutlet = async (outlet: Outlet) => {
    const [{ raw, seems, state }, watts = 0] = await Promise.all([outlet.state(signal), outlet.watts(signal)]);
    isSure &&= !seems;
    isFed ||= state === "on" || watts >= leakWatts;
    if ((seems ?? state) !== "off") return `${outlet.name} is no longer off (${raw})`;
    return watts < leakWatts ? undefined : `${outlet.name} still delivers ${watts} W: its relay is stuck`;
  };
  const [unproven, life, bmc, ...outlets] = await Promise.all([
    unprovenNow(machine, ports, signal),
    whatAnswersOn(machine, ports, signal),
    isCutByOutlets(ports.inventory.machine(machine)) ? "no BMC" : askBmc(machine, ports, signal),
    ...ports.mains.outlets(machine).map((outlet) => ofOutlet(outlet).catch(explain)),
  ]);
  const elsewhere = "it has another power supply, or the outlets feed another machine";
  const ofMachine = [
    life && `its ${life} still responds: ${elsewhere}`,
    typeof bmc !== "string" && bmc.state === "on" && `its BMC reports ${bmc.raw}: ${elsewhere}`,
  ].find((one) => typeof one === "string");
  const doubt = outlets.find((one) => one !== undefined) ?? ofMachine ?? null;
  return {
    doubt,
    /** The machine evidently still has power. An outlet that does not respond sets `doubt`, but not this. */
    hasPower: isFed || ofMachine !== undefined,
    mayLag: doubt !== null && ofMachine === undefined,
    bmcAnswers: typeof bmc !== "string",
    isProven: unproven === undefined && isSure,
  };
}
