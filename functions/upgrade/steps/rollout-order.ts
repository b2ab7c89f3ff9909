import { isRunningJob } from "#adapters/cluster/port.ts";
import { ignoreDeviceFailure, type Step } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { Planned } from "../../shared/rules/upgrade/rollout-plan.ts";
import { kindOf } from "../../shared/rules/upgrade/waves.ts";

/** The search is limited, so that the requests of a rollout grow only linearly with its machines. */
const lookAhead = 50;

interface Queue {
  readonly queue: Planned[];
  readonly reached: number;
  /** The kinds of machines whose canary has succeeded. */
  readonly tested: ReadonlySet<string>;
}

/** Jobs start and end during a rollout. If the next machine runs Jobs now, it swaps places with an idle machine of the same stage. */
export async function preferIdleMachine({ queue, reached, tested }: Queue, step: Step, { cluster }: Ports): Promise<void> {
  const next = queue[reached];
  const mayMove = (one: Planned): boolean => tested.has(kindOf(one)) && one.reboots !== false && !one.offender && one.sick === undefined;
  if (!next || !mayMove(next)) return;
  const stage = queue.slice(reached, reached + lookAhead).filter((one) => mayMove(one) && one.role === next.role && one.pool === next.pool);
  if (stage.length < 2) return;
  const findIdle = async (signal: AbortSignal): Promise<string | undefined> => {
    for (const { machine } of stage) {
      if ((await cluster.pods(machine, signal)).some(isRunningJob)) continue;
      // A machine that has failed runs no Jobs either.
      if (machine === next.machine || (await cluster.node(machine, signal))?.ready === "true") return machine;
    }
    return undefined;
  };
  const name = `Look for a machine without Jobs (${reached + 1})`;
  const found = await step.read(name, (signal) => findIdle(signal).catch(ignoreDeviceFailure), { planned: next.machine });
  const idle = stage.find(({ machine }) => machine === found) ?? next;
  queue[queue.indexOf(idle, reached)] = next;
  queue[reached] = idle;
}
