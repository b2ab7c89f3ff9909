import type { VmHost } from "#events";
import { fields, numeric } from "../fields.ts";
import type { BmcAbout, BmcCheck } from "../port.ts";
import { overrideOf } from "./boot.ts";
import { cardsOf, haState } from "./vm.ts";

const forPower = ["VM.Audit", "VM.PowerMgmt"];
/** Proxmox counts the boot order among the disks, and the notes among the options (qemu-server, PVE/API2/Qemu.pm). */
const forBoot = ["VM.Config.Disk", "VM.Config.Options"];

/** The token's rights on the VM, from the answer to `/access/permissions`. */
export const rightsOf = (permissions: unknown, vmid: number): readonly string[] => Object.keys(fields(permissions, `/vms/${vmid}`));

export const maySetBoot = (rights: readonly string[]): boolean => forBoot.every((right) => rights.includes(right));

interface VmFacts {
  readonly vmid: number;
  readonly rights: readonly string[];
  readonly config: unknown;
  readonly status: unknown;
  readonly host: VmHost;
  readonly isQuorate: boolean | undefined;
  readonly hasOtherAddresses: boolean;
}

/** Finds what would be missing after a failure of the VM's host. */
function checkHost({ config, hasOtherAddresses, host, isQuorate, status, vmid }: VmFacts): BmcCheck[] {
  const checks: BmcCheck[] = [];
  const warn = (name: string, seen: string, todo: string): number => checks.push({ name, result: "warning", seen, todo });
  if (numeric(config, "onboot") !== 1 && haState(status) === undefined)
    warn("onboot", `the VM does not start with its host ${host.name}`, `On ${host.name}, run: qm set ${vmid} --onboot 1`);
  if (isQuorate === undefined) {
    const seen = "the token lacks Sys.Audit on /, so Lightsout cannot read Proxmox's quorum, or fence this VM when its host is off";
    warn(
      "quorum",
      seen,
      "Grant it: pveum role add LightsoutAudit --privs Sys.Audit; pveum acl modify / --users <user> --roles LightsoutAudit",
    );
  }
  if (isQuorate === false) warn("quorum", "Proxmox has no quorum, so no VM is restarted", "Bring its other hosts back. See pvecm status");
  if (host.address === undefined && !hasOtherAddresses) {
    const seen = "all VMs with this token have one bmc.address, so none can be read or restarted while that host is down";
    warn("address", seen, "Give each VM its own host as bmc.address, with the same token. If they share a host, give one VM another host");
  }
  return checks;
}

/** Judges the token's rights, and what in the VM's settings matters for its power. */
export function aboutVm(vm: VmFacts): BmcAbout {
  const { config, rights, status, vmid } = vm;
  const hasMore = rights.some((right) => ![...forPower, ...forBoot, "Sys.Audit"].includes(right));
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
    checks.push({
      name: "HA",
      result: "ok",
      seen: "Proxmox keeps this VM running, so it is shut down through Proxmox, not through Talos. It is never fenced because its host is off",
    });
  }
  const needs = `${forPower.join(" and ")}, and for installing ${forBoot.join(" and ")}`;
  return { account: { role, needs, may }, macs: cardsOf(config).map(({ mac }) => mac), checks: [...checks, ...checkHost(vm)] };
}
