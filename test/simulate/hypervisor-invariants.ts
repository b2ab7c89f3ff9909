import type { Ports } from "#functions/shared/define/define.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import type { Hypervisors } from "#test/functions/hypervisors/mod.ts";
import { darkPeriods } from "./hypervisor-faults.ts";
import { type requestInvariants, takesAway } from "./invariants.ts";
import { whyBootIsCut } from "./starts.ts";

export const noRunningVmIsFenced = "a running VM is never fenced";
export const noHostIsCutUnderGuests = "no host is switched off under a living guest without a confirmation by name";
export const noHostIsCutInBoot = "no recovery cuts a host during a boot that its BMC shows";
export const noExpiredApprovalCounts = "no recovery switches a host on an approval that has expired";

/** Half an hour, and the time that Lightsout needs to notice a silent BMC. */
const expiresAfterMs = 35 * 60_000;

/** The same ports, but each fence of a VM is judged by whether its process exists. A VM on a hung host may still write. */
export function judgingFences(ports: Ports, hypervisors: Hypervisors, wrong: (invariant: string, what: string) => void): Ports {
  if (hypervisors.vms.length === 0) return ports;
  const taintOutOfService: Ports["cluster"]["taintOutOfService"] = async (machine, ...rest) => {
    const result = await ports.cluster.taintOutOfService(machine, ...rest);
    const vm = hypervisors.vm(machine);
    if (result === "set" && vm?.host.power() === "on") wrong(noRunningVmIsFenced, `${machine} is fenced while it runs on ${vm.node}`);
    return result;
  };
  return { ...ports, cluster: { ...ports.cluster, taintOutOfService } };
}

const holdsFencedPods = ({ node, pods }: FakeMachine): boolean => node.taintedAt !== undefined && pods.some(({ hasClaims }) => hasClaims);

export const hypervisorInvariants: typeof requestInvariants = {
  /** Nobody confirms a command by name, and the approval of a recovery was given for silent guests. */
  [noHostIsCutUnderGuests]({ machine, verb }, { hypervisors }) {
    const living = takesAway.has(verb) ? hypervisors.guestsOf(machine).find(({ host }) => host.box.reports()) : undefined;
    return living && `${verb} reaches ${machine} while ${living.host.name} serves on it`;
  },

  "the recovery of a host cuts once, and only after an approval"(sent, { observed }) {
    if (sent.function !== "hypervisor-lost" || !takesAway.has(sent.verb)) return undefined;
    const { agreed, yes } = observed.runs.get(sent.run);
    if (yes.length === 0) return `${sent.machine} is cut, and nobody has approved that`;
    const wasCut = observed.sent.some(
      ({ at, offs, run, verb }) => run === sent.run && takesAway.has(verb) && at >= agreed && offs < sent.offs,
    );
    return wasCut ? `${sent.machine} is cut twice for one approval` : undefined;
  },

  [noHostIsCutInBoot]({ at, function: name, machine, verb }, { hypervisors }) {
    if (name !== "hypervisor-lost" || !takesAway.has(verb)) return undefined;
    const host = hypervisors.host(machine);
    return host.bmc.activity.booting ? `${machine} is cut during its POST` : whyBootIsCut(host, at);
  },

  [noExpiredApprovalCounts]({ function: name, machine, run, verb }, { hypervisors, observed }) {
    const dark = name === "hypervisor-lost" && darkPeriods.get(hypervisors.host(machine));
    const isExpired = dark?.until && dark.until - Math.max(dark.from, observed.runs.get(run).agreed) >= expiresAfterMs;
    return isExpired ? `${verb} reaches ${machine}, which was without power for over half an hour since the approval` : undefined;
  },

  "recoveries cut one host at a time"(sent, { hypervisors, observed }) {
    if (sent.function !== "hypervisor-lost" || !takesAway.has(sent.verb)) return undefined;
    const other = observed.sent
      .filter(({ function: name, machine, verb }) => name === sent.function && machine !== sent.machine && takesAway.has(verb))
      .find(({ at, machine, run }) => !observed.runs.get(run).ended && hypervisors.host(machine).lastUp() < at);
    return other && `${sent.machine} is cut while ${other.machine} is not back from its own cut`;
  },

  "a host stays off until the pods of its fenced guests are gone"({ machine, verb }, { hypervisors }) {
    const guests = verb === "power-on" ? hypervisors.guestsOf(machine) : [];
    const fenced = guests.find(({ host }) => host.power() === "off" && holdsFencedPods(host.box));
    return fenced && `${machine} is powered on while ${fenced.host.name} still has its pods`;
  },
};
