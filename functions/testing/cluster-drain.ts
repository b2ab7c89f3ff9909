import {
  awaitsLastPods,
  type BudgetRefusal,
  type DrainApprovals,
  type DrainPod,
  type DrainReport,
  type DrainRequest,
  goesLast,
  holdsDrain,
  isKept,
  lastPodsMs,
  mayStay,
  type PodPreview,
  podName,
  reportLastPods,
  switchoverMs,
  whyKept,
} from "#adapters/cluster/port.ts";
import type { Clock } from "#events";
import type { FakeApi, FakePod } from "./faults.ts";
import { canDetach, type FakeMachine } from "./machine.ts";
import { placedPod } from "./pod-view.ts";
import { hasDeadRuntime } from "./symptoms.ts";

/** How often a blocked drain checks its pods. */
const everyMs = 5000;

/** `namespace/name`. */
export const nameOf = ({ name, namespace = "default" }: FakePod): string => `${namespace}/${name}`;

/** A pod as the rules of the real drain see it. */
type Pod = DrainPod & { readonly fake: FakePod };

const readPods = ({ pods }: FakeMachine): Pod[] =>
  pods.map((fake) => ({ ...placedPod(fake), hasAttachment: Boolean(fake.volumes?.length), fake })).filter(holdsDrain);

const isProtected = ({ fake }: Pod): boolean => fake.blockedBy !== undefined;

const failsDryRun = (pod: Pod, pods: readonly Pod[], approved: DrainApprovals | undefined): boolean =>
  isProtected(pod) && !awaitsLastPods(pod, pods, approved);

/** Only the kubelet removes an evicted pod, after the runtime has stopped it. */
const cannotEnd = (machine: FakeMachine, pod: FakePod): boolean =>
  pod.terminating === true || (machine.up() && (!machine.reports() || hasDeadRuntime(machine)));

interface Surroundings {
  readonly clock: Clock;
  readonly api: FakeApi;
  readonly signal: AbortSignal | undefined;
  /** Throws if the API does not answer. */
  readonly requireApi: () => unknown;
}

/** Like the real drain, reads the pods again and again, until it waits for no pod or the deadline has passed. */
export async function drainFake(machine: FakeMachine, request: DrainRequest, around: Surroundings): Promise<DrainReport> {
  const { approved, deadlineMs, onBlocked, onlyOfMachine } = request;
  const { api, clock, requireApi, signal } = around;
  const began = clock.mono();
  let end = began + deadlineMs;
  let isLastPhase = false;
  const read = (): Pod[] => readPods(machine).filter((pod) => !onlyOfMachine || pod.ofMachine);
  let here = read();
  const evicted: Pod[] = [];

  const isWaiting = (pod: Pod): boolean => !isLastPhase && goesLast(pod, approved);
  const isPostponed = (pod: Pod): boolean => isWaiting(pod) && !failsDryRun(pod, here, approved);
  const isObstacle = (pod: Pod): boolean => !isPostponed(pod) && !mayStay(pod, isProtected(pod), approved);
  const maySwitchOver = (pod: Pod): boolean => approved !== undefined && isProtected(pod) && clock.mono() < began + switchoverMs;
  const isAwaited = (pod: Pod): boolean => isObstacle(pod) && (!isKept(pod, approved) || maySwitchOver(pod));
  const canGo = (pod: Pod): boolean => !isKept(pod, approved) && !isWaiting(pod) && !isProtected(pod) && !cannotEnd(machine, pod.fake);
  const evictEach = (): void => {
    const gone = api.reachable ? here.filter(canGo) : [];
    evicted.push(...gone);
    machine.pods = machine.pods.filter((pod) => !gone.some(({ fake }) => fake === pod));
    here = read();
  };

  for (let pauseMs = api.drainMs; ; pauseMs = Math.min(everyMs, end - clock.mono())) {
    const blocked = here.find(isProtected);
    if (blocked) await onBlocked?.(`${podName(blocked)} (${whyItStays(blocked, approved)})`);
    await clock.sleep(pauseMs, signal);
    evictEach();
    if (here.some(isWaiting) && !here.some(isObstacle)) {
      isLastPhase = true;
      end = Math.max(end, clock.mono() + lastPodsMs);
      evictEach();
    }
    if (!here.some(isAwaited) || clock.mono() >= end) break;
  }
  requireApi();
  const left = here.filter((pod) => !isPostponed(pod));
  const budgets = left.flatMap(({ fake }) => budgetOf(fake));
  const report = {
    evicted: evicted.map(podName),
    left: left.map((pod) => ({ pod: podName(pod), why: whyItStays(pod, approved) })),
    irreplaceable: left.filter((pod) => isKept(pod, approved)).map(podName),
    ...(budgets.length > 0 && { budgets }),
    ...reportLastPods({ postponed: here.filter(isPostponed), gone: evicted }, approved),
  };
  if (request.detachMs)
    await detachVolumes(
      machine,
      evicted.map(({ fake }) => fake),
      request.detachMs,
      around,
    );
  return report;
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
export const previewFakeDrain = (machine: FakeMachine, approved?: DrainApprovals): PodPreview[] =>
  readPods(machine).map((pod, _, pods) => {
    if (failsDryRun(pod, pods, approved)) return { pod: podName(pod), is: "protected" };
    return { pod: podName(pod), is: isKept(pod, approved) || cannotEnd(machine, pod.fake) ? "stays" : "evictable" };
  });

function budgetOf(pod: FakePod): BudgetRefusal[] {
  const { blockedBy, name, namespace = "default", owner = name } = pod;
  return blockedBy === undefined
    ? []
    : [{ pod: nameOf(pod), budget: `${namespace}/${blockedBy}`, protects: `the availability of ${owner}` }];
}

function whyItStays(pod: Pod, approved: DrainApprovals | undefined): string {
  if (isProtected(pod)) return `PodDisruptionBudget ${pod.fake.blockedBy}`;
  if (!isKept(pod, approved)) return "still terminating";
  return pod.irreplaceable ? `irreplaceable: ${pod.irreplaceable}` : `${whyKept(pod)}`;
}
