import { LightsoutError } from "#events";
import { readText } from "../files/read.ts";
import type { Assets } from "./assets.ts";
import { isAssetPath } from "./assets.ts";
import type { BootProfile } from "./port.ts";

/** iPXE ends a command at these tokens (`command_terminators`, core/exec.c), so none of them can be a kernel argument. */
const terminators = new Set(["&&", "||", ";", "#"]);
/** Maximum length of the kernel arguments: a command line of 4096 characters, minus 512 for what the boot server adds. */
const longest = 4096 - 512;

/** Throws `LO_BOOT_PROFILE` for values that cannot be written into an iPXE script. iPXE expands `${…}` and has no escape for it. */
export function checkProfile(machine: string, { kernel, initramfs, args }: BootProfile): void {
  for (const asset of [kernel, initramfs]) if (!isAssetPath(asset)) throw refused(machine, `${JSON.stringify(asset)} is not a boot asset`);
  for (const arg of args) {
    if (!/^[!-~]+$/.test(arg)) throw refused(machine, `the kernel argument ${JSON.stringify(arg)} contains a space or a control character`);
    if (arg.includes("${")) throw refused(machine, `iPXE would expand the kernel argument ${arg}`);
    if (terminators.has(arg) || arg.endsWith("\\")) throw refused(machine, `the kernel argument ${arg} would end the command in iPXE`);
    if (/^(talos\.config|talos\.experimental\.wipe|initrd)=/.test(arg)) throw refused(machine, `${keyOf(arg)} is set by the boot server`);
  }
  const length = args.join(" ").length;
  if (length > longest) throw refused(machine, `the kernel arguments are ${length} characters long, at most ${longest} fit`);
}

const keyOf = (arg: string) => arg.slice(0, arg.indexOf("="));

const refused = (machine: string, what: string) =>
  new LightsoutError("LO_BOOT_PROFILE", `Cannot enable network boot for ${machine}: ${what}`, {
    hint: "Change extraKernelArgs of its schematic; in a URL, write the braces of a variable as %7B and %7D",
  });

/** Input of `createProfile`. */
export interface ProfileParts {
  readonly schematic: string;
  /** With `v`: `v1.13.9`. */
  readonly version: string;
  readonly arch: "amd64" | "arm64";
  /** Kernel arguments in addition to those of the schematic. */
  readonly args?: readonly string[];
  readonly wipe?: boolean;
}

/**
 * Creates the profile of a schematic and version. Caches the kernel, the initramfs and the Image Factory's command line, so that booting
 * needs no other server. Throws `LO_ASSET`.
 */
export async function createProfile(assets: Pick<Assets, "ensure">, parts: ProfileParts, signal?: AbortSignal): Promise<BootProfile> {
  const at = (file: string) => `${parts.schematic}/${parts.version}/${file}`;
  const kernel = at(`kernel-${parts.arch}`);
  const initramfs = at(`initramfs-${parts.arch}.xz`);
  const line = await assets.ensure(at(`cmdline-metal-${parts.arch}`), signal);
  await assets.ensure(kernel, signal);
  await assets.ensure(initramfs, signal);
  const own = (await readText(line.file, "other")).split(/\s+/).filter((arg) => arg !== "");
  return { kernel, initramfs, args: [...own, ...(parts.args ?? [])], ...(parts.wipe !== undefined && { wipe: parts.wipe }) };
}
