import { type PodView, petsAmong } from "#adapters/cluster/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import type { ActIntent } from "#events";
import { byOperator, disrupts, isConfirmedCorrection, recovers, restoresQuorum, takesDown } from "../shared/rules/acts.ts";
import { allow, ask, type BuiltinGuard, refuse } from "../shared/rules/verdict.ts";

/** Never interrupts a machine that runs Lightsout or its event store, unless an operator confirms the machine's name in the request. */
export function selfProtectionGuard(inventory: Inventory): BuiltinGuard {
  const concerns = (intent: ActIntent) => inventory.machine(intent.machine).carriesLightsout && disrupts(intent);
  return {
    name: "self-protection",
    concerns,
    async check(intent) {
      if (!concerns(intent)) return allow("it does not interrupt Lightsout");
      const { confirm } = intent.event.data as { confirm?: string };
      if (confirm === intent.machine && byOperator(intent) !== undefined)
        return allow("an operator confirmed its name, although it runs Lightsout");
      return refuse(`it runs Lightsout or its event store. To do it anyway: --confirm ${intent.machine}`);
    },
  };
}

/**
 * Asks for approval for machines that are declared as pets or run pet pods. While etcd has no quorum, the pods that were last seen count.
 */
export function petGuard(options: {
  inventory: Inventory;
  pods: (machine: string) => Promise<readonly PodView[]>;
  /** The stored pets of a control plane; `undefined` if its pods have not been read. */
  lastPets: (machine: string) => Promise<readonly string[] | undefined>;
}): BuiltinGuard {
  const petsOn = async (intent: ActIntent): Promise<readonly string[] | undefined> => {
    if (restoresQuorum(intent)) return options.lastPets(intent.machine);
    const pods = await options.pods(intent.machine).catch((error: unknown) => {
      if (isConfirmedCorrection(intent)) return [];
      throw error;
    });
    return petsAmong(pods);
  };
  return {
    name: "pet",
    withdrawsQuestions: true,
    concerns: disrupts,
    async check(intent) {
      if (!disrupts(intent)) return allow("no disruption");
      const { machine } = intent;
      const declared = options.inventory.machine(machine).pet ? [`${machine} is declared a pet`] : [];
      // An operator's run drains the machine first, and itself asks about the pods that it cannot move. Pods are still checked right before
      // the shutdown, because new pods may start until then.
      if (byOperator(intent) !== undefined && (!takesDown(intent) || recovers(intent)))
        return declared[0] === undefined ? allow("an operator requested it") : ask(declared[0]);
      const names = await petsOn(intent);
      if (!names) return ask([...declared, `The pods on ${machine} have not been read yet, so it may run pets`].join(". "));
      const running = names.length === 0 ? [] : [`Pets run on ${machine}: ${names.join(", ")}`];
      const reasons = [...declared, ...running];
      return reasons.length === 0
        ? allow("nothing on it is marked as a pet")
        : { ...ask(reasons.join(". ")), about: [...declared, ...names] };
    },
  };
}
