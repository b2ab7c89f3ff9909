import { type Drill, isSameJson, neverNeedless, present, runOfSource, type Step } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { agreedDrill } from "../../../shared/fleet/drills.ts";
import { outletIds, requireOutlets } from "../../../shared/probes/mains.ts";
import type { ForceOffWish } from "../../../shared/rules/drill.ts";
import { mayForceSteps } from "../../../shared/rules/journals.ts";
import { concernsOf, type OutletIds } from "../../../shared/rules/mains.ts";
import { agreeToCut } from "../../../shared/steps/mains.ts";
import { coversForceOff, forceOffText, forceOffWish, notPrompted, whyNotForced } from "../../rules/drill/force-off.ts";
import { readStorageNodes } from "./forced-cycle.ts";

/** The event that requests a drill. */
interface Order {
  readonly source: string;
  readonly id: string;
  readonly data: { readonly machine: string; readonly forceOff?: ForceOffWish | false | undefined };
}

/** What an operator has approved. */
export interface Agreed {
  readonly outlets?: OutletIds | undefined;
  /** `false` if the machine is not forced off. */
  readonly forceOff: ForceOffWish | false;
  /** Why a forced power-off that was requested is skipped. */
  readonly whyNot?: string | undefined;
}

/**
 * Asks an operator to approve a drill, unless it was approved together with other drills, and decides whether the drill forces the machine
 * off.
 */
export async function agreeToDrill(event: Order, hardware: Drill["hardware"], step: Step, ports: Ports): Promise<Agreed> {
  const { machine } = event.data;
  const forceOff = forceOffWish(event, ports.inventory.site);
  const ask = `Drain ${machine}, power-cycle it, and measure how long that takes? If its BMC has a boot signal, it is also rebooted once.`;
  if (!forceOff) return { outlets: (await approve(event, { ask, hardware }, step, ports)).outlets, forceOff };

  const facts = ports.inventory.machine(machine);
  const obstacle = async (signal: AbortSignal) => whyNotForced(facts, forceOff, await readStorageNodes(forceOff, ports, signal)) ?? null;
  const before = await step.read(mayForceSteps[0], obstacle);
  const question = { ask: `${ask} ${forceOffText(facts, forceOff, before)}`, hardware, ...(before === null && { forceOff }) };
  const approval = await approve(event, question, step, ports);
  // Check again, because the approval may have taken hours. After the drain it would be too late: the pods that identify a storage node are
  // gone by then.
  const whyNot =
    before ?? (await step.read(mayForceSteps[1], (signal) => (coversForceOff(forceOff, approval) ? obstacle(signal) : notPrompted)));
  return { outlets: approval.outlets, forceOff: whyNot === null && forceOff, whyNot: whyNot ?? undefined };
}

async function approve(
  event: Order,
  { ask, forceOff, hardware }: { readonly ask: string; readonly hardware: Drill["hardware"]; readonly forceOff?: ForceOffWish },
  step: Step,
  ports: Ports,
): Promise<{ readonly outlets?: OutletIds; readonly unprompted?: true }> {
  const { machine } = event.data;
  if (runOfSource(ports.inventory.site, event.source) !== undefined) {
    const agreed = await step.read("see whether it was agreed with others", (signal) => agreedWithOthers(event, ports, signal));
    if (agreed) return agreed;
  }
  const plan = present({ forceOff });
  if (!ports.inventory.machine(machine).mains)
    return await step.approve("agree", { ask, plan: { machine, hardware, ...plan }, within: "24h", needless: neverNeedless });
  await step.read("see that its outlets can be drilled", (signal) => requireOutlets(machine, ports, signal));
  return await agreeToCut(machine, ask, step, ports, { plan, needless: neverNeedless });
}

/**
 * What the approval of several drills covers for this machine. Returns `null` if there is no such approval, or if the machine's outlets
 * have changed or raise new concerns since then.
 */
async function agreedWithOthers(event: Order, ports: Ports, signal: AbortSignal): Promise<{ outlets?: OutletIds } | null> {
  const { machine } = event.data;
  const agreed = await agreedDrill(event, machine, ports.childRuns);
  const facts = ports.inventory.machine(machine);
  if (!agreed || !facts.mains) return agreed ? {} : null;
  await requireOutlets(machine, ports, signal);
  const outlets = await outletIds(machine, ports, signal);
  const concerns = concernsOf(facts, await ports.drills.of(machine), outlets);
  return isSameJson(outlets, agreed.outlets) && concerns.every((one) => agreed.concerns?.includes(one)) ? { outlets } : null;
}
