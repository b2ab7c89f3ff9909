import { fields } from "../fields.ts";
import type { BmcAbout, BmcCheck } from "../port.ts";
import { overrideOf } from "./boot.ts";
import { cardsOf, haState } from "./vm.ts";

const forPower = ["VM.Audit", "VM.PowerMgmt"];
/** Proxmox counts the boot order among the disks, and the notes among the options (qemu-server, PVE/API2/Qemu.pm). */
const forBoot = ["VM.Config.Disk", "VM.Config.Options"];

/** The token's rights on the VM, from the answer to `/access/permissions`. */
export const rightsOf = (permissions: unknown, vmid: number): readonly string[] => Object.keys(fields(permissions, `/vms/${vmid}`));

export const maySetBoot = (rights: readonly string[]): boolean => forBoot.every((right) => rights.includes(right));

/** Judges the token's rights, and what in the VM's settings matters for its power. */
export function aboutVm(vm: { vmid: number; rights: readonly string[]; config: unknown; status: unknown }): BmcAbout {
  const { config, rights, status, vmid } = vm;
  const hasMore = rights.some((right) => ![...forPower, ...forBoot].includes(right));
  const may = forPower.every((right) => rights.includes(right)) ? (hasMore ? "too-much" : "enough") : "too-little";
  const role = `a token with ${rights.length > 4 ? `${rights.length} rights` : rights.toSorted().join(", ") || "no rights"} on VM ${vmid}`;
  const checks: BmcCheck[] = [];
  const { raw, target } = overrideOf(config);
  if (target !== "none") {
    const todo = "If no installation is running, restore the boot order recorded in the VM's notes, and delete that line";
    checks.push({ name: "boot order", result: "warning", seen: `${raw}; changed by Lightsout and not restored yet`, todo });
  } else if (!maySetBoot(rights)) {
    checks.push({ name: "boot order", result: "ok", seen: `the token cannot change it; installing needs ${forBoot.join(" and ")}` });
  }
  if (haState(status) !== undefined) {
    checks.push({ name: "HA", result: "ok", seen: "Proxmox keeps this VM running, so it is shut down through Proxmox, not through Talos" });
  }
  const needs = `${forPower.join(" and ")}, and for installing ${forBoot.join(" and ")}`;
  return { account: { role, needs, may }, macs: cardsOf(config).map(({ mac }) => mac), checks };
}
