import type { NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { DrillRow, Held, Trusted, Way } from "#adapters/operator/port.ts";
import { type Drill, holdsCovering, ignoreDeviceFailure, personText, present } from "#events";
import { drillLapsed } from "../shared/fleet/drills.ts";
import { trustNow } from "../shared/fleet/restrictions.ts";
import type { MachineFacts } from "../shared/fleet/status.ts";
import { annotationText, heldAsLastSeen, heldByNode, holdText } from "../shared/rules/holds.ts";

import { whyUnproven } from "../shared/rules/mains.ts";
import { type WayFacts, waysOf } from "../shared/rules/ways.ts";
import type { FleetSources } from "./fleet-view.ts";

// The parts of a machine's state that the list of machines and `why` both show.

/**
 * What each power method of the machine can do and confirm.
 *
 * @param can the capabilities that the machine's BMC has reported, if it has been read
 */
export function waysWith(machine: Machine, can: WayFacts["can"], drill: Drill | undefined): Way[] {
  if (!machine.mains) return waysOf(machine, { can });
  return waysOf(machine, {
    can,
    outletsProven: whyUnproven(machine, drill) === undefined,
    startsWithMains: drill?.startsWithMains === true,
  });
}

/** The machine's power methods, judged by its BMC's last known capabilities and by its drill. */
export async function waysNow(machine: Machine, { ports, runtime }: FleetSources): Promise<Way[]> {
  const read = async () => ports.power.of(machine.name).capabilities();
  return waysWith(machine, machine.bmc && (await read().catch(ignoreDeviceFailure)), await runtime.settings.drill(machine.name));
}

/** All holds on a machine: those that operators have set in Lightsout, and the hold annotation on its Node. */
export async function holdsOn(
  machine: Machine,
  { runtime: { clock, settings } }: FleetSources,
  /** `undefined` without a Node; `"silent"` while the cluster does not answer. */
  node: NodeView | undefined | "silent",
): Promise<string[]> {
  const now = clock.now();
  const stored = holdsCovering(await settings.holds(now), machine).map(holdText);
  const onNode = node === "silent" ? heldAsLastSeen(machine.name, await settings.nodeHold(machine.name), now) : heldByNode(node, now);
  return onNode === undefined ? stored : [...stored, onNode];
}

/** The holds on a machine, without querying the cluster. For the Node's hold annotation, the last observed value is used. */
export async function heldByStore(machine: Machine, { clock, incidents, ledger, settings }: FleetSources["runtime"]): Promise<Held> {
  const now = clock.now();
  const [holds, seen, { quarantine }, incident] = await Promise.all([
    settings.holds(now),
    settings.nodeHold(machine.name),
    ledger.of(machine.name),
    incidents.of(machine.name),
  ]);
  const ended = incident?.state === "open" ? incident.ended : undefined;
  const onNode = annotationText(seen, now);
  const mine = holdsCovering(holds, machine);
  const own = mine.filter(({ scope }) => scope === "machine");
  return {
    own: [
      ...(quarantine ? [`quarantine: ${quarantine.reason}`] : []),
      ...own.map(({ by, reason }) => `hold: ${reason} (${personText(by)})`),
      ...(ended ? [`its recovery was stopped (${ended.why}) and now restarts`] : []),
    ],
    others: [
      ...mine.filter((hold) => !own.includes(hold)).map(holdText),
      ...(onNode === undefined ? [] : [`its Node was last seen with the annotation ${onNode}`]),
    ],
  };
}

/** The pending cleanup that runs have left on a machine, such as a cordon, each with the command that undoes it. */
export const leftOn = ({ left }: MachineFacts): string[] => left.map(({ kind, run, undo }) => `${kind} of run ${run}: ${undo}`);

/**
 * @param drills whether trust `auto` requires a passed drill
 */
export async function trustedNow({ name }: Machine, { runtime: { settings }, ports }: FleetSources, drills: boolean): Promise<Trusted> {
  const lapsed = drills ? (machine: string) => drillLapsed(machine, settings, ports) : undefined;
  const { inForce, set, why } = await trustNow(name, settings, ports.inventory, lapsed);
  return { trust: set, trustInForce: inForce, ...(why === undefined ? {} : { trustWhy: why }) };
}

/** The last drill that the machine passed, and why it no longer counts, if so. */
export async function drillOf({ mains, name }: Machine, { runtime: { settings }, ports }: FleetSources): Promise<DrillRow | undefined> {
  const drill = await settings.drill(name);
  if (!drill) return undefined;
  const { at, bootMs, gpus, offMs, requestMs, run } = drill;
  const lapsed = await drillLapsed(name, settings, ports);
  const untested = [...(drill.forceOff ? [] : (["force-off"] as const)), ...(mains && !drill.outlets ? (["outlets"] as const) : [])];
  return { at, run, offMs, bootMs, gpus, ...(untested.length > 0 && { untested }), ...present({ requestMs, lapsed }) };
}
