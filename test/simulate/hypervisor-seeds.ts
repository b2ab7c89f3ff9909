import { createDice, type Dice } from "#test/fuzz/mutate.ts";
import { byTheWorld } from "./faults.ts";
import { draw, type Happening } from "./happenings.ts";
import { onHypervisors } from "./hypervisor-faults.ts";
import type { ProxmoxSite } from "./hypervisor-site.ts";
import { byPeople } from "./people.ts";
import { machineNames } from "./process.ts";
import type { History } from "./simulation.ts";

/** The histories of lower seeds stay as they are. */
const firstWithHypervisors = 10_000_000;

const machines = 8;
/** `worker-5` is no VM. */
const threeHosts = { pve1: ["cp-1", "worker-1", "worker-4"], pve2: ["cp-2", "worker-2"], pve3: ["cp-3", "worker-3"] };
const vms = Object.values(threeHosts).flat();

const hangs = ["its host hangs", "its host hangs", "its host hangs and shows POST", "its host hangs and is repaired"] as const;

/** Other ranges choose their sites by powers of two, so each kind of site remains among the other seeds. */
export const hasHypervisors = (seed: number): boolean => seed >= firstWithHypervisors && seed % 3 === 0;

function drawSite(dice: Dice): ProxmoxSite {
  const onboot = dice(3) > 0;
  if (dice(6) === 0) return { hosts: { pve1: vms }, declared: ["pve1"], onboot };
  return {
    hosts: threeHosts,
    declared: Object.keys(threeHosts).filter(() => dice(4) > 0),
    ha: vms.filter(() => dice(4) === 0),
    onboot,
    sysAudit: dice(6) > 0,
    ...(dice(4) === 0 && { via: "pve3" }),
  };
}

/** A site of VMs with the everyday faults and commands, and those of its hosts. Every second of these comes just before another happening. */
export function hypervisorHistoryOf(seed: number, days: number): History {
  const dice = createDice(seed + 109_000_000);
  const proxmox = drawSite(dice);
  // HA would start the VM again, and so make the attestation false.
  const isTruthful = ({ machine, what }: Happening): boolean => what !== "attest" || !proxmox.ha?.includes(machine);
  const everyDay = draw(dice, days, machineNames(machines), { ...byTheWorld, ...byPeople }).filter(isTruthful);
  const ofHosts = draw(dice, days, vms, onHypervisors).flatMap((one, index): Happening[] => {
    const other = index % 2 === 1 ? everyDay[dice(everyDay.length)] : undefined;
    const at = other ? other.at - dice(180) : one.at;
    return [
      { ...one, at: at - 30, what: "the pods of Deployments arrive" },
      { ...one, at, ...(one.what === "its host hangs" && { what: hangs[one.nth % hangs.length] }) },
    ];
  });
  const happenings = [...everyDay, ...ofHosts].toSorted((one, other) => one.at - other.at);
  return { seed, days, machines, proxmox, happenings, processes: 1 + dice(3), operator: true, evicts: true, timing: true, pace: "leases" };
}
