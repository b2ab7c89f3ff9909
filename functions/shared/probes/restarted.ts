import { type Guard, ignoreDeviceFailure } from "#events";
import type { Ports } from "../define/define.ts";
import { askOs, askUptimeMs, type Witnesses } from "./start.ts";

/** An event about a boot is accepted at about the time when that boot is recorded. */
const sameMomentMs = 10_000;

/**
 * Returns a function that finds out whether a machine has booted recently: from its uptime, or without Talos from its Node's last boot.
 *
 * @param lastReadyAt when the machine's Node last became Ready with a new boot id
 */
export const createRestartedWithin =
  (
    ports: Omit<Witnesses, "talos"> & Pick<Ports, "history" | "talos">,
    lastReadyAt: (machine: string) => Promise<number | undefined>,
  ): NonNullable<Guard["restartedWithin"]> =>
  async (machine, ms, signal) => {
    const since = ports.history.now() - ms;
    const uptimeMs = await askUptimeMs(machine, ports, signal);
    if (uptimeMs === null) return ((await lastReadyAt(machine)) ?? since) > since + sameMomentMs ? { isBack: true } : undefined;
    if (uptimeMs >= ms) return undefined;
    const [node, os] = await Promise.all([ports.cluster.node(machine, signal).catch(ignoreDeviceFailure), askOs(machine, ports, signal)]);
    return { isBack: node?.ready === "true" && node.bootID === os.bootId };
  };
