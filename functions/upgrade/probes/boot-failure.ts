import { ignoreDeviceFailure } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { findBootFailure } from "../rules/boot-failure.ts";

/** Why the previous boot did not finish, quoted from its kernel log; `undefined` if the log does not say, or cannot be read. */
export async function readBootFailure(machine: string, { talos }: Pick<Ports, "talos">, signal: AbortSignal): Promise<string | undefined> {
  return findBootFailure((await talos.of(machine).previousKernelLog(signal).catch(ignoreDeviceFailure)) ?? []);
}
