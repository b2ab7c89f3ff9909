import type { Inventory, Machine } from "#adapters/inventory/port.ts";
import {
  acceptableProblems,
  bucketCopy,
  type Fault,
  lightsout,
  listed,
  type Problem,
  powerRecord,
  type RuntimeContext,
  resyncMs,
  type SiteController,
} from "#events";
import { fatalDomains } from "../../shared/rules/domains.ts";
import { hasMajority } from "../../shared/rules/etcd.ts";
import { isVm } from "../../shared/rules/ways.ts";

/** A host or a failure domain, with its control planes. */
type SharedPlace = Fault & { readonly members: readonly string[]; readonly total: number };

/** A single control plane is no finding: it has to be somewhere. */
function findSharedPlaces(controlPlanes: readonly Machine[], placesOf: (machine: Machine) => string[]): SharedPlace[] {
  const total = controlPlanes.length;
  return [...new Set(controlPlanes.flatMap(placesOf))].flatMap((subject) => {
    const members = controlPlanes.filter((machine) => placesOf(machine).includes(subject)).map(({ name }) => name);
    return members.length > 1 && !hasMajority(total - members.length, total) ? { subject, key: "quorum", members, total } : [];
  });
}

const describe = ([{ members, subject, total }]: readonly [SharedPlace, ...SharedPlace[]]): Omit<Problem, "kind" | "subject"> => ({
  severity: "news",
  machines: [],
  what: `If ${subject} fails, etcd loses its quorum, and the Kubernetes API stops`,
  why: `It has ${members.length} of the ${total} control planes: ${listed(members)}`,
  hands: `Move control planes away from ${subject}, or accept the risk`,
  commands: [lightsout("doctor")],
});

/** Reports each host and failure domain that would take etcd's quorum with it. `undefined` if the control planes have neither. */
export function quorumPlacementController(
  runtime: Pick<RuntimeContext, "picture" | "store">,
  inventory: Inventory,
): SiteController | undefined {
  const controlPlanes = inventory.machines().filter(({ role }) => role === "control-plane");
  if (!controlPlanes.some((machine) => isVm(machine) || machine.domains.length > 0)) return undefined;
  return {
    name: "quorum-placement",
    task: "check whether the control planes can fail together",
    runsOn: "leader",
    source: "quorum-placement",
    isDerived: true,
    everyMs: resyncMs,
    reconcile: async () => undefined,
    async problems() {
      const seen = await bucketCopy(runtime.picture, "seen");
      const places = findSharedPlaces(controlPlanes, (machine) => fatalDomains(machine, powerRecord.in(seen, machine.name)?.host));
      return await acceptableProblems(runtime, "quorum-placement", places, describe);
    },
  };
}
