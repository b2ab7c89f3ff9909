import type { Machine } from "#adapters/inventory/port.ts";
import { type ActIntent, drillRequested } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { agreedDrill } from "../shared/fleet/drills.ts";
import { bmcAnswers, outletIds, revivalFailed } from "../shared/probes/mains.ts";
import { isHardOrder, recovers, sleeps } from "../shared/rules/acts.ts";
import { concernsOf, hasOnlyOutlets, isCutByOutlets, type OutletIds, replacedDevice } from "../shared/rules/mains.ts";
import { type AnswerOrQuestion, allow, ask, type BuiltinGuard, refuse } from "../shared/rules/verdict.ts";

/**
 * Only with `mains`. Asks for approval before turning off an outlet, unless a drill verified that it feeds the machine. For a machine with
 * a BMC it always asks, and does not turn the outlets off again until that BMC has responded.
 */
export function mainsGuard(ports: Pick<Ports, "childRuns" | "drills" | "inventory" | "mains" | "power" | "restrictions">): BuiltinGuard {
  const askAbout = async ({ event, function: { on }, machine }: ActIntent, about: readonly string[]): Promise<AnswerOrQuestion> => {
    const agreed = on === drillRequested ? await agreedDrill(event, machine, ports.childRuns) : undefined;
    if (about.every((one) => agreed?.concerns?.includes(one))) return allow("approved as part of a drill of several machines");
    return { ...ask(`For ${machine}, ${about.join("; ")}`), about };
  };
  const judgeCut = async (intent: ActIntent, ids: OutletIds): Promise<AnswerOrQuestion> => {
    const machine = ports.inventory.machine(intent.machine);
    const { name } = machine;
    const tried = isCutByOutlets(machine) ? undefined : await ports.restrictions.failedRevivalOf(name);
    if (tried && tried.run !== intent.run && !(await bmcAnswers(name, ports))) return refuse(revivalFailed(name, tried.run).message);
    const about = concernsOf(machine, await ports.drills.of(name), ids);
    if (about.length === 0) return allow("a drill verified its outlets");
    // A sleep is not urgent enough for an approval request.
    if (sleeps(intent)) return refuse(`${about.join("; ")}: lightsout drill ${name}`);
    return askAbout(intent, about);
  };
  return {
    name: "mains",
    withdrawsQuestions: true,
    async check(intent) {
      const { first, machine, observed, verb } = intent;
      const beginsCut = first && willCut(intent, ports.inventory.machine(machine));
      // Ask for approval before the machine is drained and shut down.
      if (beginsCut && verb === "cordon") return judgeCut(intent, await outletIds(machine, ports));
      // Machine listings ask about these actions for every machine, so do not read the plug or PDU.
      if (beginsCut && (verb === "force-off" || verb === "power-off")) return judgeCut(intent, {});
      if (!verb.startsWith("mains-") || observed.is === "done") return allow("this action does not change an outlet");
      if (verb === "mains-off") return judgeCut(intent, await outletIds(machine, ports));
      const replaced = replacedDevice(await ports.drills.of(machine), await outletIds(machine, ports));
      return replaced === undefined ? allow("this action only turns its outlets on") : askAbout(intent, [replaced]);
    },
  };
}

/**
 * Whether the run will turn the machine's outlets off. With Wake-on-LAN, only a forced power-off uses the outlets, and a shutdown does not.
 */
const willCut = (intent: ActIntent, machine: Machine): boolean =>
  intent.function.acts.includes("mains-off") &&
  (hasOnlyOutlets(machine) || (isCutByOutlets(machine) && (recovers(intent) || isHardOrder(intent))));
