import { traitsOf } from "../problems/kinds.ts";
import type { Problem } from "../problems/problem.ts";
import { isDown, mayLackPower, type SiteRecords } from "./site.ts";

/** Returns a test for whether a problem is about machines that are down. A failed fan is not, even if its machine is down. */
export function outageTest(site: SiteRecords): (problem: Pick<Problem, "kind" | "machines">) => boolean {
  const cut = new Set(site.runs.filter(({ key, obligations }) => mayLackPower(key, obligations, site)).map(({ key }) => key));
  const isOut = (machine: string): boolean => {
    const { left, want } = site.ledger.get(machine) ?? {};
    if (isDown(machine, site) || cut.has(machine) || mayLackPower(machine, left?.obligations, site)) return true;
    return want !== "off" && site.isReady(machine) === false;
  };
  return ({ kind, machines }) => {
    const { covers, mayBeOutage } = traitsOf(kind);
    return (covers === "down" || covers === "any-diagnosis" || mayBeOutage === true) && machines.some(isOut);
  };
}
