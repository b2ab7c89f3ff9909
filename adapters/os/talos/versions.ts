import { isAtLeast, parseVersion, present, UnsupportedError } from "#events";
import type { TalosVersion } from "../port.ts";
import { type Ask, onlyMessage } from "./client.ts";
import { talosError } from "./failures.ts";
import { MachineService } from "./gen/machine_pb.ts";
import { text } from "./spec.ts";

/** Whether a machine's answer is a whole version, such as `v1.14.0-rc.1`. */
export const isTag = (tag: string): boolean => parseVersion(tag)?.patch !== undefined;

/** Whether a machine with this tag has the features of Talos 1.`minor`. */
export const since = (tag: string, minor: number): boolean => isAtLeast(tag, 1, minor);

/** Reads the version from the machine. It is never cached: the machine may have been upgraded or rolled back between two calls. */
export async function readVersion(ask: Ask, machine: string, signal: AbortSignal | undefined): Promise<TalosVersion> {
  const operation = "version";
  const message = await ask(MachineService, { operation, signal }, async (calls, options) => onlyMessage(await calls.version({}, options)));
  const tag = message.version?.tag ?? "";
  if (!isTag(tag)) {
    throw talosError(
      { machine, operation, sent: false },
      "LO_TALOS_PROTOCOL",
      `the machine answered "${tag.slice(0, 50)}", which is not a version`,
    );
  }
  return { tag, ...present({ arch: text(message.version?.arch), mode: text(message.platform?.mode) }) };
}

/** Throws an `UnsupportedError` unless the machine's version supports `what`. */
export function requireVersion(machine: string, tag: string, minor: number, what: string): void {
  if (since(tag, minor)) return;
  throw new UnsupportedError(machine, what, `it needs Talos 1.${minor}, and the machine runs ${tag}`);
}
