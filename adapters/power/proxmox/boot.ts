import { at, type Fields, text } from "../fields.ts";
import type { BootOverride } from "../port.ts";
import { cardsOf, devicesOf, property } from "./vm.ts";

// A VM has no override for one start, only its boot order. The request that changes the order also writes the old one into the VM's notes.
// So any worker can restore it, also after a crash, and can tell whether a person has changed it since.
// The old form of an order, such as `cdn`, names its disk in `bootdisk`. Proxmox deletes that key when it gets an `order=` (qemu-server,
// PVE/API2/Qemu.pm), and the old form boots no disk without it. So it is noted and set back too.

const notePattern =
  /\n{0,2}Lightsout set the boot order "([^"\n]*)" for one start, and sets it back to "([^"\n]*)"(?: with bootdisk (\w+))?\./;
const note = (set: string, { boot, bootdisk }: Order) =>
  `Lightsout set the boot order "${set}" for one start, and sets it back to "${boot}"${bootdisk ? ` with bootdisk ${bootdisk}` : ""}.`;

interface Order {
  /** Empty if the VM has Proxmox's default. */
  readonly boot: string;
  readonly bootdisk: string | undefined;
}

function read(config: unknown) {
  // Not read with `text`, which cuts long values: the notes are written back.
  const notes = at(config, "description");
  const description = typeof notes === "string" ? notes : "";
  const boot = text(config, "boot") ?? "";
  const [found, set, was = "", bootdisk] = notePattern.exec(description) ?? [];
  const isOurs = set === boot;
  /** The order without Lightsout's change. */
  const own: Order = isOurs ? { boot: was, bootdisk } : { boot, bootdisk: text(config, "bootdisk") };
  return { boot, isNoted: found !== undefined, isOurs, own, description: description.replace(notePattern, "") };
}

/** A boot order that a person has set is not an override. A leftover note of ours counts as `other`, so that it is removed too. */
export function overrideOf(config: unknown): BootOverride {
  const { boot, isNoted, isOurs } = read(config);
  const raw = boot === "" ? "default order" : boot;
  if (!isOurs) return { target: isNoted ? "other" : "none", once: false, raw };
  return { target: boot.startsWith("order=net") ? "pxe" : "disk", once: true, raw };
}

/**
 * The change of the configuration that puts the network or the disks first, or takes that back. `undefined` if the VM has no such device.
 *
 * @param macs the machine's own; their cards are tried before the others
 */
export function planBoot(config: unknown, target: "pxe" | "disk" | "none", macs: readonly string[]): Fields | undefined {
  const { description, own } = read(config);
  const written = (values: Readonly<Record<string, string>>): Fields => {
    const entries = Object.entries(values);
    const gone = entries.flatMap(([key, value]) => (value.trim() === "" ? key : []));
    // With the digest, Proxmox refuses the change if somebody else was faster.
    const digest = text(config, "digest");
    return {
      ...Object.fromEntries(entries.filter(([key]) => !gone.includes(key))),
      ...(gone.length > 0 && { delete: gone.join() }),
      digest,
    };
  };
  if (target === "none") return written({ boot: own.boot, ...(own.bootdisk && { bootdisk: own.bootdisk }), description });

  const drives = devicesOf(config, /^(ide|sata|scsi|virtio)\d+$/);
  const disks = drives.filter(({ value }) => property(value, "media") !== "cdrom").map(({ key }) => key);
  const usual = property(own.boot, "order")?.split(";") ?? [...disks.filter((key) => key === own.bootdisk), ...disks];
  const cards = cardsOf(config);
  const card = cards.find(({ mac }) => macs.includes(mac)) ?? cards[0];
  const first = target === "pxe" ? card?.key : (usual.find((key) => disks.includes(key)) ?? disks[0]);
  if (first === undefined) return undefined;
  const boot = `order=${[...new Set([first, ...usual])].join(";")}`;
  return written({ boot, description: [description.trimEnd(), note(boot, own)].filter(Boolean).join("\n\n") });
}
