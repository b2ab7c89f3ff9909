import type { Talos } from "#adapters/os/port.ts";

/** How the drivers of network cards and bonds log a change of their link. */
const linkChange =
  /\blink (?:is |status definitely )?(?:down|up)\b|\bcarrier (?:lost|off|on)\b|NETDEV WATCHDOG|Detected (?:Hardware|Tx) Unit Hang/i;
/** Disks and PCIe slots have links too. */
const otherLink = /SATA link|pciehp|pcieport|nvlink/i;
const maxLines = 4;
const maxLineLength = 200;

/** The kernel's last lines about network links, oldest first. */
export async function readLinkLog(talos: Talos, signal: AbortSignal): Promise<string[]> {
  let lines: string[] = [];
  for await (const line of talos.dmesg({}, signal)) {
    if (!linkChange.test(line) || otherLink.test(line)) continue;
    lines = [...lines, line.replace(/^kern: +\w+: /, "").slice(0, maxLineLength)].slice(-maxLines);
  }
  return lines;
}
