import { explain, ifAnswered, minuteMs, type Step, TerminalError } from "#events";
import type { PublicPorts } from "../define/define.ts";
import { bootTimeout } from "../probes/lost.ts";
import { isTalosSilent, judgeTalos, readAnywhere, type TalosVerdict } from "../probes/talos-health.ts";
import { silentTalosStep, talosFaultSuffix } from "../rules/journals.ts";
import { misconfigurationOf } from "../rules/talos-health.ts";

/** A site's own function has the Talos port only if it lists it in `uses`. */
export type TalosHealthPorts = Pick<PublicPorts, "inventory" | "cluster"> & Partial<Pick<PublicPorts, "talos" | "history">>;

export const hasTalosAccess = (ports: TalosHealthPorts): ports is TalosHealthPorts & Pick<PublicPorts, "talos"> =>
  ports.talos !== undefined && !ports.talos.absent;

/** Records whether Talos is silent beside a Ready Node before a shutdown, so that the restart is not blamed for that silence. */
export async function noteSilentTalos(machine: string, step: Step, ports: TalosHealthPorts): Promise<void> {
  if (!hasTalosAccess(ports) || ports.cluster.absent) return;
  const isSilent = async (signal: AbortSignal): Promise<boolean> => {
    const node = await ports.cluster.node(machine, signal);
    return node?.ready === "true" && (await isTalosSilent(ports.inventory.machine(machine), node, ports.talos, signal));
  };
  await step.read(silentTalosStep, async (signal) => (await ifAnswered(() => isSilent(signal), signal)) ?? false);
}

async function wasSilentBefore(machine: string, { self }: Step, { history }: TalosHealthPorts): Promise<boolean> {
  if (await history?.foundTalosSilent?.(machine, self.run)) return true;
  const record = await history?.outOfReach?.(machine);
  if (!history || !record) return false;
  const requestAgeMs = (await history.eventAgo?.(self.position)) ?? Number.POSITIVE_INFINITY;
  // The minute allows for the clock of another Lightsout instance.
  return history.now() - record.since >= requestAgeMs + minuteMs;
}

/**
 * Says that Talos is not checked, if it was out of reach before this run's request or shutdown, and still is. A silence that began later
 * may be the run's own doing, such as a configuration that closes the firewall, and must fail the verification.
 */
export async function whyTalosIsUnchecked(
  machine: string,
  step: Step,
  ports: TalosHealthPorts,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (!hasTalosAccess(ports) || !(await wasSilentBefore(machine, step, ports))) return undefined;
  const { cluster, inventory, talos } = ports;
  const isSilent = await isTalosSilent(inventory.machine(machine), await cluster.node(machine, signal), talos, signal);
  return isSilent ? "Talos was not checked, because Lightsout cannot reach it" : undefined;
}

/**
 * Waits until Talos has reached the stage `running` and, on a control plane, its etcd member is healthy. Call it when the Node is Ready and
 * has no out-of-service taint, because an extension may wait for the pod of a DaemonSet.
 *
 * @param name the name of the step, for a run that waits twice
 */
export async function requireTalosRunning(machine: string, step: Step, ports: TalosHealthPorts, name = "Talos is running"): Promise<void> {
  if (!hasTalosAccess(ports)) return;
  const isRunning = async (signal: AbortSignal): Promise<string> => {
    const { isBack, seen } = await judgeTalos(machine, ports, signal);
    const unchecked = isBack ? undefined : await whyTalosIsUnchecked(machine, step, ports, signal);
    if (unchecked !== undefined) return unchecked;
    // Run listings show the message of this error as the reason for the wait.
    if (!isBack) throw new Error(seen);
    // The next examination also replaces an outdated diagnosis, so a store that fails here must not fail the verification.
    await ports.history?.noteTalosRuns?.(machine).catch(() => undefined);
    return seen;
  };
  if (await step.until(name, isRunning, { every: "2s", within: bootTimeout(machine, ports), planned: "running" })) return;
  const unread = (error: unknown): TalosVerdict => ({ isBack: false, seen: explain(error) });
  const last = await step.read(name + talosFaultSuffix, (signal) => judgeTalos(machine, ports, signal).catch(unread));
  if (last.isBack) return;
  step.endsAs("check-failed");
  throw new TerminalError(`${machine} has a Ready Node, but ${last.seen}`, { hint: `lightsout why ${machine}` });
}

/** For a machine that has not returned in time: ends the run if its configuration is the cause, so that no stronger restart follows. */
export async function failIfMisconfigured(machine: string, step: Step, ports: TalosHealthPorts): Promise<void> {
  if (!hasTalosAccess(ports)) return;
  const read = (signal: AbortSignal): Promise<string | null> =>
    readAnywhere(ports.inventory.machine(machine), undefined, ports.talos, signal).then(
      (health) => misconfigurationOf(health)?.error ?? null,
      () => null,
    );
  const error = await step.read("check for a configuration error", read);
  if (error === null) return;
  step.endsAs("check-failed");
  throw new TerminalError(`${machine} cannot boot with its configuration: ${error}`, { hint: `lightsout why ${machine}` });
}
