import { listed } from "#events";
import type { Ports } from "../define/define.ts";

/** The kernel parameters and modules that are configured and not in effect. */
export async function readUnapplied(machine: string, { talos }: Ports, signal: AbortSignal): Promise<string[]> {
  const { modules, parameters } = await talos.of(machine).unappliedSettings(signal);
  return [...parameters.map((name) => `kernel parameter ${name}`), ...modules.map((name) => `kernel module ${name}`)];
}

/** Names the settings that are not in effect, except those that were not in effect `before` the change either. */
export async function newlyUnapplied(
  machine: string,
  before: readonly string[],
  ports: Ports,
  signal: AbortSignal,
): Promise<string | null> {
  const names = (await readUnapplied(machine, ports, signal)).filter((name) => !before.includes(name));
  return names.length === 0 ? null : `Talos could not apply ${listed(names)}`;
}
