import { reviveRequested } from "../catalogue/mod.ts";
import { builtinTypeOf } from "../catalogue/shadowing.ts";
import type { PowerFailure } from "../observed/power-failure.ts";
import { lightsout } from "../problems/command.ts";
import type { Problem } from "../problems/problem.ts";
import { isRecovery } from "../state/incidents.ts";
import { failedRevival } from "../state/ledger.ts";
import { groupByPlace, isDown, patienceMs, type SiteRecords, severityOfDown } from "./site.ts";

type Silent = PowerFailure & { readonly machine: string; readonly since: string };

/** How each cause is named and fixed. `devices` is "its BMC", "their outlets" and so on. */
const causes = {
  silence: (devices: string) => ({ seen: `no response from ${devices}`, hands: `Check the network and the power of ${devices}` }),
  error: (devices: string) => ({ seen: `${devices} returned only errors`, hands: `Check the settings and the state of ${devices}` }),
  login: (devices: string) => ({
    seen: `${devices} rejected the login`,
    hands: `Correct the user or password of ${devices}, then reload or restart Lightsout. A BMC password file is reread automatically`,
  }),
  certificate: (devices: string) => ({
    seen: `the certificate of ${devices} has changed or is not trusted`,
    hands: `Verify the new certificate of ${devices}, then set tls.pin or tls.ca in lightsout.yaml. After a new mainboard, use lightsout replace`,
  }),
};

/** The device works, and Lightsout's settings for it are wrong. */
const isRejected = ({ cause }: Silent): boolean => cause === "login" || cause === "certificate";

/** Whether the machine has a BMC that can switch it off, and outlets that can revive that BMC. */
export function hasBmcAndOutlets(machine: string, { placeOf }: SiteRecords): boolean {
  const { bmc, mains } = placeOf(machine) ?? {};
  return bmc !== undefined && bmc.can?.includes("off") !== false && mains !== undefined;
}

/** BMCs that cannot be read, and the outlets of machines that have no BMC. */
export function silentBmcs(site: SiteRecords): Problem[] {
  const silent = site.offOrSilent.flatMap(({ machine, silent }) => (silent ? [{ machine, ...silent }] : []));
  const kindOf = (one: Silent) => {
    const { machine } = one;
    const { bmc, mains } = site.placeOf(machine) ?? {};
    if (!bmc) return mains ? "outlets" : "nothing";
    if (isRejected(one)) return "bmc";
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
  const revive = (first: Silent, { length }: readonly string[]) =>
    length === 1 && !isRejected(first) && hasBmcAndOutlets(first.machine, site) ? [lightsout("revive", first.machine)] : [];
  const describe = ({ cause }: Silent, { length }: readonly string[]) => causes[cause ?? "silence"](length === 1 ? its : their);
  return [
    ...groupByCause(`${kind}-lost` as const, stuck, site).map(({ first, who, ...found }) => {
      const run = recoveryOf(found.machines);
      const { hands, seen } = describe(first, found.machines);
      const revival = revive(first, found.machines);
      return {
        ...found,
        severity: severityOfDown(found.machines, site),
        what: `${who} down and cannot be recovered: ${seen}`,
        why: run ? `${first.why}. ${run.function} of ${run.key} (run ${run.run}) is waiting` : first.why,
        ...(revival.length === 0 && { hands }),
        commands: [...revival, lightsout("why", found.machines[0]), lightsout("doctor")],
        afterMs: patienceMs,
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
    commands: [lightsout("show", run), lightsout("doctor")],
    since,
    // A BMC needs minutes to start.
    afterMs: 2 * patienceMs,
  };
}
