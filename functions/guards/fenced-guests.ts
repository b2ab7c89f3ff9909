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
  silentHostOf,
  switchesOn,
} from "#events";
import type { Ports } from "../shared/define/define.ts";
import { notYetEvicted } from "../shared/probes/evicted.ts";
import { allow, ask, type BuiltinGuard, wait } from "../shared/rules/verdict.ts";

/** How long a host stays off for a fence that has not set its taint yet, and for one that has. */
const untilTaintMs = minuteMs;
const untilFreedMs = 7 * minuteMs;

/**
 * Keeps a hypervisor off until the pods and volumes of its fenced VMs are gone, because the VMs may start with it. After seven
 * minutes it asks for approval instead. A lost VM that has no out-of-service taint yet gets one minute for its fence to begin.
 */
export function fencedGuestsGuard(
  ports: Pick<Ports, "cluster" | "inventory">,
  { clock, incidents, picture }: GuardSources["runtime"],
): BuiltinGuard {
  const { cluster, inventory } = ports;
  const waitingSince = new Map<string, number>();
  const concerns = ({ isLater, machine, observed, planned, verb }: ActIntent): boolean =>
    switchesOn(verb) && observed.is !== "done" && !isLater && !planned && inventory.machine(machine).hypervisor !== undefined;

  const isAboutToBeFenced = async (vm: string): Promise<boolean> => {
    const incident = await incidents.of(vm);
    if (incident?.state !== "open" || incident.ended) return false;
    const host = silentHostOf(await powerRecord.inPicture(picture, vm));
    // The VMs of a host outside a cluster never inherit Off, because no other host can list them.
    return manualFenceOf(incident)?.stage === "confirmed" || (host !== undefined && host.address === undefined);
  };

  const needsHostOff = async (vm: string, waitedMs: number): Promise<boolean> => {
    const seen = cluster.seen();
    const lastNode = seen?.nodes.find(({ machine }) => machine === vm);
    // The Kubernetes API may need this host, so without it only a taint that is known keeps the host off.
    if (seen?.reachable === false) return lastNode?.outOfService === true;
    const node = (await ifAnswered(() => cluster.node(vm))) ?? lastNode;
    const isFenced = node?.outOfService || (waitedMs < untilTaintMs && (await isAboutToBeFenced(vm)));
    return isFenced === true && (await ifAnswered(() => notYetEvicted(vm, ports, undefined, { exceptDetaching: true })))?.length !== 0;
  };

  return {
    name: "fenced-guests",
    withdrawsQuestions: true,
    concerns,
    async check(intent) {
      if (!concerns(intent)) return allow("this action does not start a hypervisor");
      const since = waitingSince.get(intent.run) ?? clock.mono();
      const waitedMs = clock.mono() - since;
      const guests = [...powerRecord.allIn(await bucketCopy(picture, "seen"))].flatMap(({ host, machine }) =>
        host?.machine === intent.machine && inventory.has(machine) ? machine : [],
      );
      const fenced = await filterAsync(guests, (vm) => needsHostOff(vm, waitedMs));
      if (fenced.length === 0) return allow("no fence relies on it being off");
      waitingSince.set(intent.run, since);
      if (waitedMs < untilFreedMs) return wait(`it stays off until the pods and volumes of ${listed(fenced)} are freed`);
      const risk = "A VM that starts with its host may use volumes that are being moved";
      return { ...ask(`The pods and volumes of ${listed(fenced)} are not known to be freed. ${risk}. Power it on anyway?`), about: fenced };
    },
    ended: async ({ run }) => void waitingSince.delete(run),
  };
}
