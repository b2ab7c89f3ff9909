import { builtinTypeOf } from "../catalogue/shadowing.ts";
import type { PowerFailure } from "../observed/power-failure.ts";
import { lightsout } from "../problems/command.ts";
import type { Problem } from "../problems/problem.ts";
import { isRecovery } from "../state/incidents.ts";
import { failedRevival } from "../state/ledger.ts";
import { listed } from "../util/text/words.ts";
import { manualStep } from "./advice.ts";
import { describeFailure, hasBmcAndOutlets, isRejected } from "./devices.ts";
import { openRevivalOf } from "./machine-runs.ts";
import { hasManualFence, isOperatorFencing } from "./manual-fences.ts";
import { nextAction } from "./next-action.ts";
import { groupByPlace, isDown, patienceMs, type SiteRecords, severityOfDown } from "./site.ts";

type Silent = PowerFailure & { readonly machine: string; readonly since: string };

/** BMCs that cannot be read, and the outlets of machines that have no BMC. */
export function silentBmcs(site: SiteRecords): Problem[] {
  const silent = site.offOrSilent.flatMap(({ machine, silent }) => (silent ? [{ machine, ...silent }] : []));
  const kindOf = (one: Silent) => {
    const { machine } = one;
    const { bmc, mains } = site.placeOf(machine) ?? {};
    if (isOperatorFencing(machine, site)) return "nothing";
    if (!bmc) return mains ? "outlets" : "nothing";
    if (isRejected(one)) return "bmc";
    if (mains && openRevivalOf(machine, site)) return "nothing";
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
  const revive = (first: Silent, { length }: readonly string[]) =>
    length === 1 && !isRejected(first) && hasBmcAndOutlets(first.machine, site) ? [lightsout("revive", first.machine)] : [];
  const describe = (first: Silent, { length }: readonly string[]) => describeFailure(first, length === 1 ? its : their);
  return [
    ...groupByCause(`${kind}-lost` as const, stuck, site).map(({ first, who, ...found }) => {
      const run = recoveryOf(found.machines);
      const why = run ? `${first.why}. ${run.function} of ${run.key} (run ${run.run}) is waiting` : first.why;
      const { obstacle, pods = [] } = site.incidents.get(first.machine)?.manualFence ?? {};
      const { hands, seen } = describe(first, found.machines);
      return {
        ...found,
        severity: severityOfDown(found.machines, site),
        what: `${who} down and cannot be recovered: ${seen}`,
        why: obstacle !== undefined && pods.length > 0 ? `Cannot free ${listed(pods)} now: ${obstacle}. ${why}` : why,
        ...(found.machines.length === 1
          ? nextAction(first.machine, site)
          : manualStep("check-bmc", hands, first.machine, lightsout("doctor"))),
        afterMs: found.machines.some((machine) => hasManualFence(machine, site)) ? 0 : patienceMs,
      };
    }),
    ...groupByCause(kind, others, site).map(({ first, who, ...found }) => {
      const { hands, seen } = describe(first, found.machines);
      return {
        ...found,
        severity: "normal" as const,
        what: `${who} not protected by automatic recovery: ${seen}`,
        why: first.why,
        hands,
        manual: { code: "check-bmc" as const, machine: first.machine },
        commands: [lightsout("doctor"), ...revive(first, found.machines)],
        afterMs: patienceMs,
      };
    }),
  ];
}

/** Silent devices are grouped by their switch. A password or a CA is shared wherever the machines are. */
function groupByCause<Kind extends string>(
  kind: Kind,
  all: readonly Silent[],
  { placeOf }: SiteRecords,
): ReturnType<typeof groupByPlace<Kind, Silent>> {
  return [...Map.groupBy(all, (one) => (isRejected(one) ? one.cause : undefined))].flatMap(([cause, group]) => {
    const [first] = group;
    if (!cause || !first) return groupByPlace(kind, "switch:", group, placeOf);
    const machines = group.map(({ machine }) => machine).toSorted();
    const who = group.length === 1 ? `${first.machine} is` : `${group.length} machines are`;
    return [{ kind, subject: `cause:${cause}`, machines, first, who }];
  });
}

function failedRevivalProblem({ machine, since, why }: Silent, site: SiteRecords): Problem {
  const run = site.ledger.get(machine)?.revival?.run;
  return {
    kind: "bmc-hands",
    subject: machine,
    severity: isDown(machine, site) ? severityOfDown([machine], site) : "normal",
    what: `The BMC of ${machine} needs repair on site: it is still not responding after run ${run} power-cycled its outlets`,
    why,
    machines: [machine],
    hands: `Check the network and power cables of ${machine}, or have its BMC replaced`,
    manual: { code: "check-bmc", machine },
    commands: [lightsout("show", run), lightsout("doctor")],
    since,
    // A BMC needs minutes to start.
    afterMs: 2 * patienceMs,
  };
}
