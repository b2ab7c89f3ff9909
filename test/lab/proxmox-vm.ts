import { createHash } from "node:crypto";
import type { Host, HostAction } from "./host.ts";

/** The machine inside a VM. */
export interface Guest extends Pick<Host, "name" | "macs" | "power" | "reportedPower" | "press" | "bootOrder"> {
  readonly identity: Pick<Host["identity"], "uuid" | "serial">;
  readonly faults: Partial<Pick<Host["faults"], "reports">>;
}

/** A VM of the simulated Proxmox. A test may change all of it at any time. */
export interface LabVm<Machine extends Guest = Host> {
  readonly vmid: number;
  readonly host: Machine;
  node: string;
  /** `backup`, `migrate`, `suspended`, … */
  lock: string | undefined;
  /** What QEMU says instead of `running`: `paused`, `io-error`, … */
  halted: string | undefined;
  /** What HA wants, if it manages the VM. With `started` it starts a VM that has shut down. */
  ha: "started" | "stopped" | "fence" | undefined;
  /** The next task ends with this error, and does nothing. */
  failsWith: string | undefined;
  /** With pending changes, as the API shows it. A new boot order counts from the next start. */
  readonly config: Record<string, string>;
}

export function createVm<Machine extends Guest>(vmid: number, host: Machine, node: string): LabVm<Machine> {
  const cards = Object.fromEntries(host.macs.map((mac, index) => [`net${index}`, `virtio=${mac.toUpperCase()},bridge=vmbr0`]));
  const drives = { scsi0: `local-lvm:vm-${vmid}-disk-0,size=32G`, ide2: "none,media=cdrom" };
  const config = { name: host.name, boot: "order=scsi0;ide2;net0", ...drives, ...cards };
  return { vmid, host, node, config, lock: undefined, halted: undefined, ha: undefined, failsWith: undefined };
}

export function configOf({ config, host, lock }: LabVm<Guest>): Record<string, string> {
  const { serial, uuid } = { ...host.identity, ...host.faults.reports };
  const all = { ...config, smbios1: `base64=1,serial=${Buffer.from(serial).toString("base64")},uuid=${uuid}`, ...(lock && { lock }) };
  return { ...all, digest: createHash("sha1").update(JSON.stringify(all)).digest("hex") };
}

export function statusOf({ config, ha, halted, host, lock, vmid }: LabVm<Guest>) {
  const status = host.reportedPower() === "off" ? "stopped" : "running";
  const qmpstatus = status === "running" ? (halted ?? status) : status;
  return { vmid, name: config.name, status, qmpstatus, ha: ha ? { managed: 1, state: ha } : { managed: 0 }, ...(lock && { lock }) };
}

/** Starts the VM's process, which reads the boot order once. */
export function start(vm: LabVm<Guest>, via: string): "done" | "already" {
  if (vm.host.power() === "off") {
    vm.host.bootOrder = vm.config.boot?.startsWith("order=net") ? "network" : "disk";
    vm.halted = undefined;
  }
  return vm.host.press("on", via);
}

const actions: Readonly<Record<string, HostAction>> = { stop: "force-off", shutdown: "graceful-off", reset: "reset" };

/** Does the work of a task, and returns its exit status. */
export function runTask(vm: LabVm<Guest>, command: string): string {
  const { failsWith, host, lock, vmid } = vm;
  vm.failsWith = undefined;
  if (failsWith !== undefined) return failsWith;
  if (lock !== undefined && !(lock === "suspended" && command === "start")) return `VM is locked (${lock})`;
  vm.lock = undefined;
  if (vm.ha && command !== "reset") vm.ha = command === "start" ? "started" : "stopped";
  const action = actions[command];
  if (action === undefined) return start(vm, "proxmox") === "already" ? `VM ${vmid} already running` : "OK";
  return host.press(action, "proxmox") === "already" && command === "reset" ? `VM ${vmid} not running` : "OK";
}
