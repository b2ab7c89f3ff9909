import type { Inventory } from "#adapters/inventory/port.ts";
import {
  type ActIntent,
  batteryBackRequested,
  batteryOffRequested,
  cached,
  functionsIn,
  type Guard,
  type RuntimeContext,
  switchesOn,
} from "#events";
import { type Supply, upsSeen } from "../shared/fleet/supplies.ts";
import { isEmitted, isNameConfirmed, isShedding, obeysQuietHours } from "../shared/rules/acts.ts";
import { changesFirmware } from "../shared/rules/firmware/journal.ts";
import { traitsOf } from "../shared/rules/traits.ts";
import { batteryReason, coldStartObstacle, dueSince } from "../shared/rules/ups/battery.ts";
import { supplyOf } from "../shared/rules/ups/ups-status.ts";
import { type Answer, allow, type BuiltinGuard, held, refuse, wait, withAdaptedChecks } from "../shared/rules/verdict.ts";

const isShutdown = ({ function: { on } }: ActIntent): boolean => on === batteryOffRequested;
const isReturn = ({ function: { on } }: ActIntent): boolean => on === batteryBackRequested;
/**
 * Whether the action turns off the outlets of a machine that is already shut down. This is allowed even if utility power is back, because a
 * machine without a BMC starts only when its outlets are turned off and on.
 */
const endsShutdown = (intent: ActIntent): boolean => isShutdown(intent) && intent.observed.isDown === true;

/**
 * Only with `ups`. While a machine's UPS is on battery, blocks firmware changes, and also power-ons and power cycles unless an operator
 * confirms the machine's name. A battery shutdown is cancelled when utility power returns. Powering machines back on stops if utility power
 * fails again. A cold start may power machines on once an unreadable UPS has outlasted its battery.
 */
export function batteryGuard(
  supplies: readonly Supply[],
  inventory: Inventory,
  runtime: Pick<RuntimeContext, "clock" | "ledger" | "store">,
): BuiltinGuard {
  const { clock, ledger, store } = runtime;
  const all = supplies.map((supply) => ({ ...supply, now: cached(clock, () => supply.device.read().then(supplyOf, () => "unknown")) }));
  const feeding = (machine: string) => all.filter(({ feeds }) => feeds.has(machine));

  const ofOthers = async (intent: ActIntent): Promise<Answer> => {
    const { first, function: spec, machine, verb } = intent;
    // Every action of a firmware run waits, because its restarts can write firmware too.
    const leadsToFlash = spec.acts.some(changesFirmware);
    if (!leadsToFlash && !switchesOn(verb) && !(first && spec.acts.includes("power-on")))
      return allow("this action does not power on a machine");
    const isColdStart = !leadsToFlash && functionsIn(intent.event).at(-1) === "cold-start";
    const reason = (isColdStart ? coldStartObstacle : batteryReason)(await upsSeen(feeding(machine), store));
    if (reason === undefined) return allow("not on battery");
    if (leadsToFlash) return wait(`${reason}, so firmware changes are blocked`);
    if (isNameConfirmed(intent)) return allow(`${reason}, but an operator confirmed the machine's name`);
    const text = `${reason}. To power it on anyway: lightsout power on ${machine} --confirm ${machine}`;
    return spec.recovery || obeysQuietHours(traitsOf(spec), intent.event) ? wait(text) : held(intent, text);
  };
  const byStore = async (intent: ActIntent): Promise<Answer> => {
    if (!isShutdown(intent) && !isReturn(intent)) return ofOthers(intent);
    if (endsShutdown(intent)) return allow("it is already shut down");
    const [feeds, entry] = await Promise.all([upsSeen(feeding(intent.machine), store), ledger.of(intent.machine)]);
    if (isShutdown(intent)) {
      const isDue = dueSince(inventory.machine(intent.machine), feeds, entry, clock.now()) !== undefined;
      return isDue ? allow("its shutdown stage has been reached") : refuse("it no longer needs to shut down to save battery");
    }
    if (!entry.shed) return refuse("it is no longer shut down to save battery");
    return feeds.some(({ steady }) => steady) ? allow("utility power is stable") : refuse("utility power is not stable");
  };

  return {
    name: "battery",
    atGate: byStore,
    async check(intent) {
      // Nothing will be sent, and the run must still record why the machine is off.
      if (isShutdown(intent) && intent.observed.is === "done") return allow("it is already off");
      const stored = await byStore(intent);
      if (stored.says !== "allow" || endsShutdown(intent) || !(isShutdown(intent) || isReturn(intent))) return stored;
      // Read the UPS itself, because after a restart of Lightsout the stored state may be hours old.
      const hasMains = (await Promise.all(feeding(intent.machine).map(({ now }) => now()))).includes("mains");
      return hasMains === isReturn(intent) ? stored : refuse(hasMains ? "utility power is back" : "its UPS does not report utility power");
    },
  };
}

/** The guards that judge a shutdown to save battery. What the other guards protect is lost anyway when the battery is empty. */
const judgeShedding = ["freeze", "hold", "trust", "self-protection", "identity", "firmware"];

/** Makes a guard treat `ups` in the configuration as an operator's command: no approval is needed, and most guards skip the shutdown. */
export function obeyingBattery(guard: BuiltinGuard): BuiltinGuard {
  const adapt =
    (judge: Guard["check"]): Guard["check"] =>
    async (intent) => {
      if (isEmitted(intent) || (!isShedding(intent) && !isReturn(intent))) return judge(intent);
      if (isShedding(intent) && !judgeShedding.includes(guard.name)) return allow("skipped for a shutdown on battery");
      const answer = await judge(intent);
      if (answer.says === "ask") return allow(`${answer.reason}; allowed by the ups configuration`);
      // Wait instead of refusing, so that the run continues as soon as the hold is released.
      return guard.name === "hold" && answer.says === "refuse" ? wait(answer.reason) : answer;
    };
  return withAdaptedChecks(guard, adapt);
}
