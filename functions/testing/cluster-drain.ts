import type { BudgetRefusal, DrainReport, DrainRequest, PodPreview } from "#adapters/cluster/port.ts";
import type { Clock } from "#events";
import type { FakeApi, FakePod } from "./faults.ts";
import { canDetach, type FakeMachine } from "./machine.ts";
import { hasDeadRuntime } from "./symptoms.ts";

/** How often a blocked drain checks its pods. */
const everyMs = 5000;

/** `namespace/name`. */
export const nameOf = ({ name, namespace = "default" }: FakePod): string => `${namespace}/${name}`;

const holdsDrain = ({ daemonSet, mirror }: FakePod): boolean => !daemonSet && !mirror;

/** Only the kubelet removes an evicted pod, after the runtime has stopped it. */
const cannotEnd = (machine: FakeMachine, pod: FakePod): boolean =>
  pod.terminating === true || (machine.up() && (!machine.reports() || hasDeadRuntime(machine)));

const isEvictable = ({ blockedBy, irreplaceable }: FakePod): boolean => blockedBy === undefined && irreplaceable === undefined;

interface Surroundings {
  readonly clock: Clock;
  readonly api: FakeApi;
  readonly signal: AbortSignal | undefined;
  /** Throws if the API does not answer. */
  readonly requireApi: () => unknown;
}

/** Like the real drain, reads the pods again and again, until only irreplaceable ones are left or the deadline has passed. */
export async function drainFake(machine: FakeMachine, request: DrainRequest, around: Surroundings): Promise<DrainReport> {
  const { deadlineMs, onBlocked, onlyOfMachine } = request;
  const { api, clock, requireApi, signal } = around;
  const end = clock.mono() + deadlineMs;
  const read = (): FakePod[] => machine.pods.filter((pod) => holdsDrain(pod) && (!onlyOfMachine || pod.ofMachine));
  const isGoing = (pod: FakePod): boolean => pod.irreplaceable === undefined;
  const evicted: FakePod[] = [];
  let here = read();
  for (let pauseMs = api.drainMs; ; pauseMs = Math.min(everyMs, end - clock.mono())) {
    const blocked = here.find((pod) => pod.blockedBy !== undefined);
    if (blocked) await onBlocked?.(`${nameOf(blocked)} (${whyItStays(blocked)})`);
    await clock.sleep(pauseMs, signal);
    const gone = api.reachable ? here.filter((pod) => isEvictable(pod) && !cannotEnd(machine, pod)) : [];
    evicted.push(...gone);
    machine.pods = machine.pods.filter((pod) => !gone.includes(pod));
    here = read();
    if (!here.some(isGoing) || clock.mono() >= end) break;
  }
  requireApi();
  if (request.detachMs) await detachVolumes(machine, evicted, request.detachMs, around);
  const budgets = here.flatMap(budgetOf);
  return {
    evicted: evicted.map(nameOf),
    left: here.map((pod) => ({ pod: nameOf(pod), why: whyItStays(pod) })),
    irreplaceable: here.filter((pod) => !isGoing(pod)).map(nameOf),
    ...(budgets.length > 0 && { budgets }),
  };
}

/** Detaches the volumes that only the evicted pods used, and waits for a limited time while they are stuck. */
async function detachVolumes(
  machine: FakeMachine,
  evicted: readonly FakePod[],
  withinMs: number,
  { clock, signal }: Surroundings,
): Promise<void> {
  const mounts = (pods: readonly FakePod[], volume: string): boolean => pods.some(({ volumes }) => volumes?.includes(volume));
  const isUnused = (volume: string): boolean => mounts(evicted, volume) && !mounts(machine.pods, volume);
  const end = clock.mono() + withinMs;
  while (!canDetach(machine) && machine.volumes.some(isUnused) && clock.mono() < end) await clock.sleep(everyMs, signal);
  if (canDetach(machine)) machine.volumes = machine.volumes.filter((volume) => !isUnused(volume));
}

/** What `drainFake` would do now. */
export const previewFakeDrain = (machine: FakeMachine): PodPreview[] =>
  machine.pods.filter(holdsDrain).map((pod) => {
    if (pod.blockedBy !== undefined) return { pod: nameOf(pod), is: "protected" };
    return { pod: nameOf(pod), is: isEvictable(pod) && !cannotEnd(machine, pod) ? "evictable" : "stays" };
  });

function budgetOf(pod: FakePod): BudgetRefusal[] {
  const { blockedBy, name, namespace = "default", owner = name } = pod;
  return blockedBy === undefined
    ? []
    : [{ pod: nameOf(pod), budget: `${namespace}/${blockedBy}`, protects: `the availability of ${owner}` }];
}

function whyItStays({ blockedBy, irreplaceable }: FakePod): string {
  if (blockedBy !== undefined) return `PodDisruptionBudget ${blockedBy}`;
  return irreplaceable === undefined ? "still terminating" : `irreplaceable: ${irreplaceable}`;
}
