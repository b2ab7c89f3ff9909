import { uuidByteOrders } from "#events";
import { fields, numeric, text } from "../fields.ts";
import type { BmcIdentity, PowerStatus } from "../port.ts";

// Reads what Proxmox reports about a VM in `status/current` and `config`.

/** What Proxmox's high availability (HA) wants of the VM; `undefined` if it leaves the VM alone. */
export function haState(status: unknown): string | undefined {
  const state = numeric(status, "ha", "managed") === 1 ? (text(status, "ha", "state") ?? "unknown") : undefined;
  return state === "ignored" ? undefined : state;
}

/** In these states HA does not start a VM. */
const staysStopped = ["stopped", "disabled", "error"];

/** A VM is off only if it has no process, no saved memory, and nothing is about to start it. A paused one still holds its volumes. */
export function powerOf(status: unknown): PowerStatus {
  const [process, guest, lock, ha] = [text(status, "status"), text(status, "qmpstatus"), text(status, "lock"), haState(status)];
  const notes = [guest !== process && guest, lock && `lock ${lock}`, ha && `HA ${ha}`].filter(Boolean);
  const raw = `${process ?? "not reported"}${notes.length > 0 ? ` (${notes.join(", ")})` : ""}`;
  // A backup of a stopped VM starts its process, but not its guest.
  if (process === "running") return { state: guest === "prelaunch" ? "unknown" : "on", raw };
  if (process !== "stopped" || (ha !== undefined && !staysStopped.includes(ha))) return { state: "unknown", raw };
  if (lock === "suspended") return { state: "unknown", seems: "off", raw };
  return { state: lock === undefined ? "off" : "unknown", raw };
}

/** States of QEMU in which the guest is silent because of a person or of the host, so a restart would not help. */
const held = ["paused", "suspended", "io-error", "inmigrate", "postmigrate", "finish-migrate", "save-vm", "restore-vm", "debug"];

/** Why the VM must be left alone now; `undefined` if it need not. */
export function whyBusy(status: unknown): string | undefined {
  const [guest = "", lock, ha = ""] = [text(status, "qmpstatus"), text(status, "lock"), haState(status)];
  if (lock !== undefined) return `Proxmox has locked it (${lock})`;
  if (held.includes(guest)) return `Proxmox has halted it (${guest})`;
  return ["migrate", "relocate", "fence", "recovery"].includes(ha) ? `Proxmox's HA is moving it (${ha})` : undefined;
}

/** One part of a value such as `uuid=…,serial=…`. */
export const property = (value: string | undefined, key: string): string | undefined =>
  value
    ?.split(",")
    .find((part) => part.startsWith(`${key}=`))
    ?.slice(key.length + 1);

export function identityOf(config: unknown): BmcIdentity {
  const smbios = text(config, "smbios1");
  const written = property(smbios, "serial");
  const serial = written && property(smbios, "base64") === "1" ? Buffer.from(written, "base64").toString() : written;
  return { uuids: uuidByteOrders(property(smbios, "uuid") ?? ""), ...(serial && { serial }), manufacturer: "Proxmox", model: "VM" };
}

/** The VM's devices whose key matches, in the order of their numbers. */
export const devicesOf = (config: unknown, keys: RegExp): { readonly key: string; readonly value: string }[] =>
  Object.keys(fields(config))
    .filter((key) => keys.test(key))
    .sort((a, b) => a.localeCompare(b, "en", { numeric: true }))
    .map((key) => ({ key, value: text(config, key) ?? "" }));

export const cardsOf = (config: unknown): { readonly key: string; readonly mac: string }[] =>
  devicesOf(config, /^net\d+$/).flatMap(({ key, value }) => {
    const mac = /([0-9a-f]{2}:){5}[0-9a-f]{2}/.exec(value.toLowerCase())?.[0];
    return mac === undefined ? [] : { key, mac };
  });
