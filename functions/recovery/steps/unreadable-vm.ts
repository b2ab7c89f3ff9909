// A VM may become unreadable during its fence: its host dies, or no longer proves that the VM is off. Only an operator can fence it then.
import { type Act, explain, isMissedReading, type Step, switchesOff } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { fieldsOf } from "../../shared/rules/journals.ts";

/** The fence has stopped before it powered off or tainted anything. */
export class UnreadableVmError extends Error {}

/** Makes an action send nothing once the VM cannot be read. */
function unlessUnreadable(act: Act, { power }: Ports): Act {
  let hasWaited = false;
  return {
    ...act,
    async before(signal) {
      try {
        const observed = await (act.before ?? act.observe)(signal);
        // The cordon and the taint observe only the Node. Their first attempt is not delayed by another reading.
        if (hasWaited && observed.is !== "done") await power.of(act.machine).state(signal);
        hasWaited = true;
        return observed;
      } catch (error) {
        if (!isMissedReading(error)) throw error;
        return { is: "done", code: "not-needed", seen: `not sent: ${explain(error)}`, isNeedless: true };
      }
    },
  };
}

/**
 * Wraps the steps of a fence, so that a missed power reading throws `UnreadableVmError`. The miss is journaled, so a resumed run takes the
 * same path. A fence that has powered the VM off waits for the reading instead, because a new fence would skip the checks of that power-off.
 *
 * @param mayStartOver whether the caller can still repeat its own steps
 */
export function whileReadable(step: Step, ports: Ports, mayStartOver: () => boolean): Step {
  let hasCut = false;
  const mayStop = (): boolean => !hasCut && mayStartOver();
  return {
    ...step,
    async read(name, work, options) {
      const readOrMiss = async (signal: AbortSignal) => {
        try {
          return await work(signal);
        } catch (error) {
          if (!mayStop() || !isMissedReading(error)) throw error;
          return { unreadable: explain(error) } as never;
        }
      };
      const result = await step.read(name, readOrMiss, options);
      if (fieldsOf(result).unreadable !== undefined) throw new UnreadableVmError();
      return result;
    },
    async act(name, act, options) {
      if (!mayStop()) return await step.act(name, act, options);
      const outcome = await step.act(name, unlessUnreadable(act, ports), options);
      if (outcome.code === "not-needed") throw new UnreadableVmError();
      hasCut = switchesOff(act.verb) && outcome.result !== "already";
      return outcome;
    },
  };
}
