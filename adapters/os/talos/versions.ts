import { present, UnsupportedError } from "#events";
import type { TalosVersion } from "../port.ts";
import { type Ask, onlyMessage } from "./client.ts";
import { talosError } from "./failures.ts";
import { MachineService } from "./gen/machine_pb.ts";
import { text } from "./spec.ts";

/** Major and minor of a tag such as `v1.14.0-rc.1`; `undefined` if it is not a version. */
export function parseTag(tag: string): { readonly major: number; readonly minor: number } | undefined {
  const [, major, minor] = /^v?(\d{1,4})\.(\d{1,4})\.\d/.exec(tag) ?? [];
  return major === undefined ? undefined : { major: Number(major), minor: Number(minor) };
}

/** Whether a machine with this tag has the features of Talos 1.`minor`. A pre-release of that version counts. */
export function since(tag: string, minor: number): boolean {
  const version = parseTag(tag);
  return version !== undefined && (version.major > 1 || (version.major === 1 && version.minor >= minor));
}

/** Reads the version from the machine. It is never cached: the machine may have been upgraded or rolled back between two calls. */
export async function readVersion(ask: Ask, machine: string, signal: AbortSignal | undefined): Promise<TalosVersion> {
  const operation = "version";
  const message = await ask(MachineService, { operation, signal }, async (calls, options) => onlyMessage(await calls.version({}, options)));
  const tag = message.version?.tag ?? "";
  if (!parseTag(tag)) {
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
