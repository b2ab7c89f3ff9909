import { isIn, machinesNamed } from "#adapters/inventory/port.ts";
import { canonical, driftCheckRequested, driftFound, driftGone, RefusedError, type Step, TerminalError } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import type { Drift } from "../shared/fleet/history.ts";
import { passive } from "../shared/rules/traits.ts";
import { sleepNow } from "../shared/steps/sleeper.ts";
import { readAhead } from "../shared/steps/steps.ts";
import { type Compared, compare, driftResult } from "./steps/drift.ts";

/** How many machines are queried at the same time. */
const atOnce = 16;

/**
 * Compare what is declared with what runs, and report new differences. Known differences are reported again only if the policy allows
 * repairing them.
 */
export default defineRunbook(
  {
    id: "drift-check",
    revision: 6,
    on: driftCheckRequested,
    timeout: "12h",
    traits: { operation: "a drift check", startsRuns: false, phrases: passive("checked for drift") },
  },
  async ({ event, step, ports }) => {
    const { machine: only } = event.data;
    const machines = selectMachines(event.data, ports);
    const unread: Record<string, string> = {};
    const compared = new Map<string, Compared>();
    const ifAwake = async (machine: string, signal: AbortSignal) =>
      (await sleepNow(machine, ports)) ? null : compare(machine, ports, signal);

    for (const [machine, read] of readAhead(machines, atOnce, ifAwake)) {
      const comparison = await step.read(`compare ${machine}`, read);
      if (!comparison && only !== undefined)
        throw new RefusedError(`${machine} is asleep`, { hint: `To wake it: lightsout wake ${machine}` });
      if (!comparison) continue;
      compared.set(machine, comparison);
      await reportDrift(machine, comparison, step, ports);
      const failures = Object.entries(comparison.unread).map(([of, why]) => `${of}: ${why}`);
      if (failures.length > 0) unread[machine] = failures.join("; ");
      if (only !== undefined && comparison.unread.version !== undefined)
        throw new TerminalError(`${machine} could not be queried: ${comparison.unread.version}`);
    }

    await step.read("what could not be read", () => unread);
    step.endsAs(undefined, driftResult(compared, Object.keys(unread), machines.length - compared.size));
  },
);

/** The requested machine, or those of the selection that declare a configuration or firmware to compare with. */
function selectMachines(
  { machine: only, machines: named, pool, rack }: Parameters<typeof driftCheckRequested.key>[0],
  ports: Ports,
): string[] {
  const chosen = machinesNamed(ports.inventory, named)
    .filter(isIn({ pool, rack }))
    .filter(({ bmc, firmware, name }) => ports.configs.has(name) || (bmc && firmware))
    .map(({ name }) => name);
  const machines = only === undefined ? chosen : [only];
  if (machines.length === 0 && (named ?? pool ?? rack)) throw new RefusedError("none of these machines has a declared configuration");
  return machines;
}

/** Reports drift that is new or due for another repair, and drift that has ended. Other known drift would only repeat a notification. */
async function reportDrift(machine: string, { before, drift }: Compared, step: Step, ports: Ports): Promise<void> {
  const mayRepair = ({ of }: Drift) => ports.policy.drift.repair.some((may) => may === of);
  // Repairable drift is not new just because its running value has changed: it still needs the same repair.
  const newsIn = (drift: readonly Drift[]) => canonical(drift.map((one) => (mayRepair(one) ? { ...one, running: "" } : one)));
  const repairable = drift.some(mayRepair);
  const isNew = newsIn(drift) !== newsIn(before);
  // While a repair waits for approval, or after an operator has declined it, another repair would only repeat the approval request.
  const isSettled = async () => (await ports.history.repairs(machine)).isSettled;
  const again = repairable && !isNew && (await step.read(`see whether ${machine} may be repaired`, isSettled));
  if (drift.length > 0 && (isNew || again)) await step.emit(`tell the drift of ${machine}`, driftFound, { machine, drift: [...drift] });
  if (drift.length === 0 && before.length > 0) await step.emit(`tell that ${machine} is as declared`, driftGone, { machine });
}
