import {
  type ActIntent,
  bucketCopy,
  filterAsync,
  type GuardSources,
  ifAnswered,
  listed,
  manualFenceOf,
  minuteMs,
  powerRecord,
  switchesOn,
} from "#events";
import type { Ports } from "../shared/define/define.ts";
import { notYetEvicted } from "../shared/probes/evicted.ts";
import { allow, type BuiltinGuard, wait } from "../shared/rules/verdict.ts";

/** How long a host stays off for a fence that has not set its taint yet, and for one that has. */
const untilTaintMs = minuteMs;
const untilFreedMs = 7 * minuteMs;

/**
 * Keeps a hypervisor off until the pods and volumes of its fenced VMs are gone, because the VMs may start with it. It waits for at most
 * seven minutes, or for one minute if no VM has the out-of-service taint yet.
 */
export function fencedGuestsGuard(
  ports: Pick<Ports, "cluster" | "inventory" | "power">,
  { clock, incidents, picture }: GuardSources["runtime"],
): BuiltinGuard {
  const { cluster, inventory, power } = ports;
  const waitingSince = new Map<string, number>();
  const concerns = ({ isLater, machine, observed, planned, verb }: ActIntent): boolean =>
    switchesOn(verb) && observed.is !== "done" && !isLater && !planned && inventory.machine(machine).hypervisor !== undefined;

  const isAboutToBeFenced = async (vm: string): Promise<boolean> => {
    const incident = await incidents.of(vm);
    if (incident?.state !== "open" || incident.ended) return false;
    return manualFenceOf(incident)?.stage === "confirmed" || (await power.of(vm).state()).inheritedFrom !== undefined;
  };

  const needsHostOff = async (vm: string, waitedMs: number): Promise<boolean> => {
    const seen = cluster.seen();
    const lastNode = seen?.nodes.find(({ machine }) => machine === vm);
    // The Kubernetes API may need this host, so without it only a taint that is known keeps the host off.
    if (seen?.reachable === false) return lastNode?.outOfService === true;
    const node = (await ifAnswered(() => cluster.node(vm))) ?? lastNode;
    const isFenced = node?.outOfService || (waitedMs < untilTaintMs && (await ifAnswered(() => isAboutToBeFenced(vm))));
    return isFenced === true && (await ifAnswered(() => notYetEvicted(vm, ports, undefined, { exceptDetaching: true })))?.length !== 0;
  };

  return {
    name: "fenced-guests",
    concerns,
    async check(intent) {
      if (!concerns(intent)) return allow("this action does not start a hypervisor");
      const since = waitingSince.get(intent.run) ?? clock.mono();
      const waitedMs = clock.mono() - since;
      if (waitedMs >= untilFreedMs) return allow("the pods of its VMs were not freed in time");
      const guests = [...powerRecord.allIn(await bucketCopy(picture, "seen"))].flatMap(({ host, machine }) =>
        host?.machine === intent.machine && inventory.has(machine) ? machine : [],
      );
      const fenced = await filterAsync(guests, (vm) => needsHostOff(vm, waitedMs));
      if (fenced.length === 0) return allow("no fence relies on it being off");
      waitingSince.set(intent.run, since);
      return wait(`it stays off until the pods and volumes of ${listed(fenced)} are freed`);
    },
    ended: async ({ run }) => void waitingSince.delete(run),
  };
}
