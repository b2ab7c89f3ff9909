import { basename } from "node:path/posix";
import type { DiskBoot, Offer } from "./port.ts";

/**
 * iPXE scripts. They contain nothing that a machine sent, only checked paths and arguments, tokens, and names from the inventory. Every
 * script boots the disk when a command fails, because some firmware stays at a prompt when a script aborts.
 */

/** The first script, the same for all machines. It requests the machine's own script and sends everything that identifies the machine. */
export const firstScript = (url: string): string => ["#!ipxe", ...askFor(url)].join("\n");

/**
 * The first script for a network whose DHCP server names none. When firmware has loaded iPXE over HTTP, iPXE looks for this file next to
 * its own program. iPXE's network is not up at that point, so the script starts with `dhcp`. iPXE: interface/efi/efi_autoexec.c
 */
export const autoexecScript = (url: string): string => ["#!ipxe", "dhcp || goto disk", ...askFor(url)].join("\n");

const askFor = (url: string): string[] => [
  `chain --replace ${url}/ipxe?uuid=\${uuid}&mac=\${netX/mac:hexhyp}&serial=\${serial:uristring}&arch=\${buildarch}&platform=\${platform} || goto disk`,
  ...toDisk("auto"),
];

/** Exits iPXE and boots the disk. `why` is shown on the machine's console. */
export const diskScript = (how: DiskBoot, why: string): string => ["#!ipxe", ...echo(why), ...toDisk(how)].join("\n");

/**
 * Repeats a failed download for at least a minute. The boot server may be restarting, or its address may be moving to another host. The
 * token stays valid, whereas a boot from the disk would fail the install.
 */
const retryLoad = [":retry", "inc attempts || goto disk", `iseq \${attempts} 13 && goto disk ||`, "sleep 5 || goto disk", "goto load"];

/** Boots the arm's profile. While `arm.wiping` is set, this boot wipes the disk, and a later one installs. */
export function bootScript(url: string, { arm, token }: Offer, how: DiskBoot): string {
  const { kernel, initramfs, args } = arm.profile;
  const files = `${url}/boot/${token}`;
  const own = arm.wiping ? ["talos.experimental.wipe=system"] : [];
  // UEFI kernels find their initramfs by this name; others ignore it.
  const line = [`initrd=${basename(initramfs)}`, ...args, ...own, `talos.config=${url}/config/${token}`].join(" ");
  return [
    "#!ipxe",
    ...echo(`${arm.machine} boots Talos ${arm.wiping ? "to wipe its disk" : "to install"}`),
    "set attempts:int32 0",
    ":load",
    "imgfree",
    `kernel ${files}/${basename(kernel)} ${line} || goto retry`,
    `initrd ${files}/${basename(initramfs)} || goto retry`,
    "boot ||",
    "goto disk",
    ...retryLoad,
    ...toDisk(how),
  ].join("\n");
}

function toDisk(how: DiskBoot): string[] {
  const exits = [`iseq \${platform} efi && goto efi ||`, "exit", ":efi", "exit 1"];
  const commands = { auto: exits, exit: ["exit"], "exit-1": ["exit 1"], sanboot: ["sanboot --no-describe --drive 0x80 || exit 1"] };
  return [":disk", ...commands[how], ""];
}

/** Prints a line on the console. Leaves out text with characters that could have a meaning in iPXE. */
const echo = (text: string): string[] => (/^[A-Za-z0-9 .,:_-]+$/.test(text) ? [`echo Lightsout: ${text}`] : []);
