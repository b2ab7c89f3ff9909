import type { Machine } from "#adapters/inventory/port.ts";
import { type Guard, ignoreDeviceFailure } from "#events";
import { hasOnlyOutlets, isCutByOutlets, whyUnproven } from "../shared/rules/mains.ts";
import type { ReasonKey } from "../shared/rules/readiness-reasons.ts";
import { wakesOnly } from "../shared/rules/ways.ts";
import type { FleetView } from "./fleet-view.ts";
import { createPreflight, type Objection, type Prospect } from "./preflight.ts";
import { doubtWithoutQuorum, recoveryPathsIn } from "./recovery-path.ts";

type Limit = Objection & { readonly code: ReasonKey };

/** Returns a function that lists the limits of a machine's power method, and then the objections of the guards. */
export function createObjections(look: FleetView, guards: readonly Guard[], only?: Prospect): (machine: Machine) => Promise<Objection[]> {
  const preflight = createPreflight(guards, look.runtime.specs, only);
  const pathOf = recoveryPathsIn(look);
  return async (machine) => {
    const { bmc, mains, name } = machine;
    const path = await pathOf(name);
    const against = [...(await preflight(name, path))];
    const doubt = await doubtWithoutQuorum(name, path, look);
    if (doubt) against.push({ against: ["recovery"], guard: "quorum-loss", says: "ask", ...doubt });
    if (!mains) return [...(await ofBmc(machine, look)), ...against.filter(({ guard }) => bmc || guard !== "identity")];
    // A reading of the outlets confirms that the machine is off only after a drill has verified them.
    if (!isCutByOutlets(machine) || whyUnproven(machine, await look.runtime.settings.drill(name)) === undefined) return against;
    return [ofUnprovenOutlets(machine), ...against.filter(({ guard, says }) => guard !== "mains" || says !== "ask")];
  };
}

const ofUnprovenOutlets = (machine: Machine): Limit => ({
  against: hasOnlyOutlets(machine) ? ["recovery", "off"] : ["recovery"],
  guard: "mains",
  says: "ask",
  code: "undrilled",
  reason: `its outlets have not been verified by a drill: lightsout drill ${machine.name}`,
});

/** Objections because of what the BMC cannot do, whatever the guards say. */
async function ofBmc({ bmc, name }: Machine, { ports, silent }: FleetView): Promise<Limit[]> {
  if (!bmc) {
    const reason = "it has no BMC: Lightsout monitors it, but you must power it on and off manually";
    return [{ against: ["recovery", "off", "on"], guard: "bmc", says: "refuse", code: "no-bmc", reason }];
  }
  if (wakesOnly({ bmc })) {
    const reason = "Lightsout can only wake it, so you must restart it by hand if it hangs";
    return [{ against: ["recovery"], guard: "bmc", says: "refuse", code: "wake-only", reason }];
  }
  const power = ports.power.of(name);
  const can = await power.capabilities().catch(ignoreDeviceFailure);
  if (!can || can.has("prove-off") || silent.get(name)) return [];
  if ((await power.identity().catch(ignoreDeviceFailure))?.configured !== undefined) return [];
  const reason = "its BMC cannot confirm that the machine is off, so Lightsout cannot fence it";
  return [{ against: ["recovery"], guard: "bmc", says: "refuse", code: "cannot-prove-off", reason }];
}
