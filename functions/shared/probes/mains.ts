import type { Outlet } from "#adapters/power/mains/port.ts";
import type { PowerStatus } from "#adapters/power/port.ts";
import { answerOrReason, ignoreDeviceFailure, RefusedError } from "#events";
import type { PublicPorts } from "../define/define.ts";
import { type OutletIds, whyUnproven } from "../rules/mains.ts";

/** The ids of the plugs and PDUs that feed a machine. One that does not answer has none. */
export async function outletIds(machine: string, { mains }: Pick<PublicPorts, "mains">, signal?: AbortSignal): Promise<OutletIds> {
  const idOf = async ({ deviceId, name }: Outlet) => [name, (await deviceId(signal).catch(ignoreDeviceFailure)) ?? null] as const;
  return Object.fromEntries(await Promise.all(mains.outlets(machine).map(idOf)));
}

/** The state of each outlet of a machine. One that does not answer is `unknown`, with the error. */
export function outletStates(machine: string, { mains }: Pick<PublicPorts, "mains">, signal?: AbortSignal) {
  const stateOf = async (outlet: Outlet): Promise<PowerStatus & { readonly name: string }> => {
    const status = await answerOrReason(() => outlet.state(signal));
    return { name: outlet.name, ...(typeof status === "string" ? { state: "unknown", raw: status } : status) };
  };
  return Promise.all(mains.outlets(machine).map(stateOf));
}

/** Throws if an outlet does not answer, because a machine with half its outlets cut is neither off nor safe. */
export async function requireOutlets(machine: string, { mains }: Pick<PublicPorts, "mains">, signal: AbortSignal): Promise<void> {
  await Promise.all(mains.outlets(machine).map((outlet) => outlet.state(signal)));
}

/** Whether the machine has outlets, and all of them read off. */
export async function hasNoMains(machine: string, ports: Pick<PublicPorts, "mains">, signal?: AbortSignal): Promise<boolean> {
  const states = await outletStates(machine, ports, signal);
  return states.length > 0 && states.every(({ state }) => state === "off");
}

/** Like `whyUnproven`, with the machine's drill and the devices that answer now. */
export const unprovenNow = async (machine: string, ports: Pick<PublicPorts, "drills" | "inventory" | "mains">, signal?: AbortSignal) =>
  whyUnproven(ports.inventory.machine(machine), await ports.drills.of(machine), await outletIds(machine, ports, signal));

/** What the BMC itself reports, or why it does not answer. Outlets and attestations are not consulted. */
export const askBmc = (machine: string, { power }: Pick<PublicPorts, "power">, signal?: AbortSignal): Promise<PowerStatus | string> =>
  answerOrReason(() => power.of(machine, "bmc-only").state(signal));

/** Whether the machine's BMC itself answers. */
export const bmcAnswers = async (machine: string, ports: Pick<PublicPorts, "power">, signal?: AbortSignal): Promise<boolean> =>
  typeof (await askBmc(machine, ports, signal)) !== "string";

/** The service that responds on the machine: its kubelet, Talos, or the target of its liveness check (`alive`). */
export async function whatAnswersOn(machine: string, { inventory, os }: Pick<PublicPorts, "inventory" | "os">, signal?: AbortSignal) {
  const { alive } = inventory.machine(machine);
  const [signs, own] = await Promise.all([os.signsOfLife(machine, signal), alive === undefined ? undefined : os.probe(alive, signal)]);
  return signs.find(({ answered }) => answered)?.service ?? (own?.answered ? alive : undefined);
}

/** The error for a BMC that is still unresponsive although a run has power-cycled the machine's outlets. */
export const revivalFailed = (machine: string, run: string): RefusedError =>
  new RefusedError(`The BMC of ${machine} has not responded since run ${run} turned its outlets off. It needs manual work on site`, {
    hint: "Lightsout will not turn them off again until the BMC responds. Check the BMC's cable, address and settings",
  });
