import { reviveRequested } from "../catalogue/mod.ts";
import { isRecovery } from "../incidents.ts";
import { failedRevival } from "../ledger.ts";
import { builtinTypeOf } from "../shadowing.ts";
import { lightsout } from "./command.ts";
import type { Problem } from "./problem.ts";
import { groupByPlace, isDown, patienceMs, type SiteRecords, severityOfDown } from "./site.ts";

type Silent = { readonly machine: string; readonly since: string; readonly why: string };

/** Whether the machine has a BMC that can switch it off, and outlets that can revive that BMC. */
export function hasBmcAndOutlets(machine: string, { placeOf }: SiteRecords): boolean {
  const { bmc, mains } = placeOf(machine) ?? {};
  return bmc !== undefined && bmc.can?.includes("off") !== false && mains !== undefined;
}

/** BMCs that do not answer, and the outlets of machines that have no BMC. */
export function silentBmcs(site: SiteRecords): Problem[] {
  const silent = site.offOrSilent.flatMap(({ machine, silent }) => (silent ? [{ machine, ...silent }] : []));
  const kindOf = ({ machine }: Silent) => {
    const { bmc, mains } = site.placeOf(machine) ?? {};
    if (!bmc) return mains ? "outlets" : "nothing";
    if (mains && site.runs.some(({ event, key }) => key === machine && builtinTypeOf(event) === reviveRequested.type)) return "nothing";
    return failedRevival(site.ledger.get(machine), site.power.get(machine)) ? "failedRevivals" : "bmc";
  };
  const { bmc = [], failedRevivals = [], outlets = [] } = Object.groupBy(silent, kindOf);
  return [
    ...unanswered("bmc", bmc, site, ["its BMC", "their BMCs"]),
    ...unanswered("outlets", outlets, site, ["its outlets", "their outlets"]),
    ...failedRevivals.map((one) => failedRevivalProblem(one, site)),
  ];
}

function unanswered(
  kind: "bmc" | "outlets",
  silent: readonly Silent[],
  site: SiteRecords,
  [its, their]: readonly [string, string],
): Problem[] {
  // Without its BMC, a lost machine stays lost, and one that a recovery has just switched off stays off.
  const stuck = silent.filter(({ machine }) => isDown(machine, site));
  const others = silent.filter(({ machine }) => !isDown(machine, site));
  const recoveryOf = (machines: readonly string[]) =>
    site.runs.find(({ event, key }) => isRecovery(builtinTypeOf(event)) && machines.includes(key));
  // Several BMCs that fall silent together have lost their network, and cutting their mains does not help.
  const revive = ([machine, other]: readonly string[]) =>
    machine !== undefined && other === undefined && hasBmcAndOutlets(machine, site) ? [lightsout("revive", machine)] : [];
  const checkCables = ({ length }: readonly string[]) => `Check the network and the power of ${length === 1 ? its : their}`;
  return [
    ...groupByPlace(`${kind}-lost` as const, "switch:", stuck, site.placeOf).map(({ first: { why }, who, ...found }) => {
      const run = recoveryOf(found.machines);
      return {
        ...found,
        severity: severityOfDown(found.machines, site),
        what: `${who} down and cannot be brought back: no answer from ${found.machines.length === 1 ? its : their}`,
        why: run ? `${why}. ${run.function} of ${run.key} (run ${run.run}) waits for it` : why,
        ...(revive(found.machines).length === 0 && { hands: checkCables(found.machines) }),
        commands: [...revive(found.machines), lightsout("why", found.machines[0]), lightsout("doctor")],
        afterMs: patienceMs,
      };
    }),
    ...groupByPlace(kind, "switch:", others, site.placeOf).map(({ first: { why }, who, ...found }) => ({
      ...found,
      severity: "normal" as const,
      what: `${who} out of reach: no answer from ${found.machines.length === 1 ? its : their}`,
      why,
      hands: checkCables(found.machines),
      commands: [lightsout("doctor"), ...revive(found.machines)],
      afterMs: patienceMs,
    })),
  ];
}

function failedRevivalProblem({ machine, since, why }: Silent, site: SiteRecords): Problem {
  const run = site.ledger.get(machine)?.revival?.run;
  return {
    kind: "bmc-hands",
    subject: machine,
    severity: isDown(machine, site) ? severityOfDown([machine], site) : "normal",
    what: `The BMC of ${machine} needs a person on site: it does not answer, although run ${run} has cut its mains`,
    why,
    machines: [machine],
    hands: `Check the network cable and the cords of ${machine}, or have its BMC replaced`,
    commands: [lightsout("show", run), lightsout("doctor")],
    since,
    // A BMC needs minutes to start.
    afterMs: 2 * patienceMs,
  };
}
