import { ignoreDeviceFailure } from "#events";
import type { Ports } from "../define.ts";
import { findBootFailure } from "../upgrade/rules/boot-failure.ts";

/** Why the boot before this one did not finish, in its own words; `undefined` if its kernel log does not say, or cannot be read. */
export async function readBootFailure(machine: string, { talos }: Pick<Ports, "talos">, signal: AbortSignal): Promise<string | undefined> {
  return findBootFailure((await talos.of(machine).previousKernelLog(signal).catch(ignoreDeviceFailure)) ?? []);
}
