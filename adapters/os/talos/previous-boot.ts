import { Code, ConnectError } from "@connectrpc/connect";
import { readAll } from "#events";
import type { Ask } from "./client.ts";
import { MachineService } from "./gen/machine_pb.ts";
import { bytesOf } from "./logs.ts";

/** From 1.12 on, Talos appends the kernel log of every boot to this file, and renames it to `.1` at 5 MiB. */
const path = "/var/log/kernel.log";
const maxBytes = 8 * 1024 * 1024;
const maxLines = 1000;
/** After a power cut, a boot's first line can follow an unfinished line. */
const bootBanner = /(?=kern: +notice: \[[^\]\n]{1,40}\]: Linux version \d)/;

/** Reads the last kernel lines of the boot before this one. Needs os:admin. */
export async function readPreviousKernelLog(ask: Ask, signal: AbortSignal | undefined): Promise<string[]> {
  const current = await download(ask, path, signal);
  const boots = current.split(bootBanner);
  const withRotated = boots.length > 2 ? boots : `${await download(ask, `${path}.1`, signal)}${current}`.split(bootBanner);
  return (withRotated.at(-2) ?? "")
    .replaceAll("\0", "")
    .split("\n")
    .filter((line) => line !== "")
    .slice(-maxLines);
}

const download = (ask: Ask, file: string, signal: AbortSignal | undefined): Promise<string> =>
  ask(MachineService, { operation: `read ${file}`, signal }, async (calls, options) => {
    try {
      return new TextDecoder().decode(await readAll(maxBytes, bytesOf(calls.read({ path: file }, options))));
    } catch (error) {
      if (error instanceof ConnectError && error.code === Code.NotFound) return "";
      throw error;
    }
  });
