import type { WhyPod } from "#adapters/operator/port.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import type { Happening } from "./happenings.ts";
import type { Site } from "./invariants.ts";
import type { SeenRun } from "./observed.ts";
import { fitsOn, limitIn, poolIn, takesPods } from "./pool.ts";
import { ago } from "./story.ts";

const minuteMs = 60_000;
/** What Lightsout knows of a BMC may be this old. */
const readMs = 12 * minuteMs;

/**
 * Checks that no pod waits for a sleeper longer than its boot and a minute, unless `lightsout why pod` gives a reason that the world
 * confirms. Call the result once a minute, with `undefined` while Lightsout cannot work.
 */
export function createWaitJudge(happenings: readonly Happening[], { observed, world }: Site) {
  const { now, pool } = observed;
  /** When each pod last had a reason to wait. */
  let excusedAt = new Map<string, number>();
  const hasRun = (name: string, is: (run: SeenRun) => boolean) => observed.runs.values().some((run) => run.machine === name && is(run));
  const isBusy = (name: string) => hasRun(name, ({ ended }) => ended === undefined);
  const hasFailed = (name: string) => hasRun(name, ({ ended, ok }) => ended !== undefined && !ok);
  /** Whether the machine is being recovered, and no other loss could make that part of a mass failure. */
  const isLostAlone = (name: string) => {
    const recoveries = [...observed.runs.values()].filter((run) => run.function === "node-lost");
    const isOver = ({ ended = now(), ok }: SeenRun) => ok && now() - ended > 30 * minuteMs;
    return (
      recoveries.some(({ ended, machine }) => machine === name && ended === undefined) &&
      recoveries.every((run) => run.machine === name || isOver(run))
    );
  };
  const awaitsItsTurn = (name: string) =>
    pool.shed.has(name) && pool.batteryMs() === 0 && (observed.frozen ?? observed.stopped) === undefined;
  const wasSilent = (name: string) =>
    happenings.some(
      ({ at, lasts, machine, what }) =>
        what === "its BMC is silent" && machine === name && at * 1000 <= now() && now() < (at + lasts) * 1000 + readMs,
    );
  const mayDraw = ({ facts, lastUp, name, power }: FakeMachine) =>
    power() === "on" ||
    facts.role === "control-plane" ||
    pool.shed.has(name) ||
    isBusy(name) ||
    wasSilent(name) ||
    now() - Math.max(lastUp(), observed.lastFaultAt.get(name) ?? 0) < readMs;

  /** Whether a GPU failed during this wake, or before the scheduler had had its time. */
  const hasLostGpu = ({ asked, ended = now(), machine }: SeenRun) =>
    observed.gpuFailures.some((one) => one.machine === machine && one.at >= asked && one.at < ended + 2 * minuteMs);

  /** The reasons not to wake a sleeper, each with what makes it true. */
  const reasons: readonly (readonly [RegExp, (name: string) => boolean])[] = [
    [/frozen by alice/, () => observed.frozen !== undefined],
    // Lightsout freezes itself after a cut that may have hit another machine. Another invariant judges that.
    [/frozen by .* reports Off/, () => observed.sent.some(({ verb }) => verb === "force-off")],
    [/STOP file/, () => observed.stopped !== undefined],
    [/held by/, (name) => observed.holds.has(name)],
    [/quarantined/, hasFailed],
    [/the most recent wakes in the pool failed/, () => poolIn(world).filter(({ name }) => hasFailed(name)).length >= 4],
    [/no-gpu-pods/, (name) => hasRun(name, ({ function: of, ok }) => of.startsWith("gpu-repair") && !ok)],
    // It fell asleep with fewer GPUs.
    [/it has \d+ nvidia/, (name) => observed.gpuFailures.some(({ machine }) => machine === name) || observed.lastFaultAt.has(name)],
    [/node-retired/, (name) => observed.retired.has(name)],
    [/is working on it|being woken for other pods|waits|is waiting|is at the step/, isBusy],
    [/BMC is not responding/, wasSilent],
    [
      /its last wake ended/,
      (name) => hasRun(name, ({ ended = 0, function: of, ok }) => of === "wake" && !ok && now() - ended < 25 * 60 * minuteMs),
    ],
    [/it is on, but/, (name) => mayDraw(world.machine(name))],
    [/battery|utility power/, () => pool.wasOnBattery(readMs)],
    [
      /watts\.limit/,
      (name) =>
        world.machines().reduce((sum, box) => sum + (box.name === name || mayDraw(box) ? box.host.watts.busy : 0), 0) > limitIn(world),
    ],
  ];

  /** Returns the part of an answer that is not true, or that is no reason to wait this long. */
  const untrue = (workload: string, sleepers: readonly FakeMachine[], { answer, machine, others, reason }: WhyPod): string | undefined => {
    const { gpus = 0, neverSchedules, refusedOn = [] } = pool.workloads.get(workload) ?? {};
    const isRefusedOn = (name: string) => neverSchedules === true || refusedOn.includes(name);
    const unless = (isTrue: boolean | undefined) => (isTrue ? undefined : answer);
    const wakes = [...observed.runs.values()].filter(({ planned }) => planned?.includes(workload));
    if (reason === "waking") return unless(machine !== undefined && !isLostAlone(machine) && (isBusy(machine) || awaitsItsTurn(machine)));
    if (reason === "has-room") return unless(machine !== undefined && isRefusedOn(machine) && takesPods(world.machine(machine)));
    const changed = /(\S+) was woken for it, but has changed/.exec(answer)?.[1];
    if (changed !== undefined) {
      if (!wakes.some((wake) => wake.machine === changed && hasLostGpu(wake))) return answer;
      if (world.machine(changed).facts.gpus === gpus) return undefined;
      // Other GPUs are left for the pod, so only the label of their repair keeps it off.
      if (!/has changed: it has \S+no-gpu-pods/.test(answer)) return answer;
    }
    const wasRefused = wakes.some((wake) => isRefusedOn(wake.machine));
    if (reason === "stopped") return unless(answer.includes("the scheduler") ? wasRefused : wakes.filter(({ ok }) => !ok).length >= 2);
    for (const { name } of sleepers) {
      const why = others.find(({ machines }) => machines.includes(name))?.why ?? "";
      if (why.includes("was already woken without success") && isRefusedOn(name)) continue;
      if (!reasons.some(([says, isTrue]) => says.test(why) && isTrue(name)) || machine !== undefined) return `${answer} (${name}: ${why})`;
    }
    return undefined;
  };

  return async (ask: ((pod: string) => Promise<WhyPod | undefined>) | undefined): Promise<string | undefined> => {
    const before = excusedAt;
    excusedAt = new Map();
    if (!ask) return undefined;
    for (const [workload, spec] of pool.workloads) {
      const pod = spec.replicas === 0 ? undefined : world.workloads.pending(workload).at(-1);
      const sleepers = pod === undefined ? [] : poolIn(world).filter((box) => fitsOn(spec, box) && pool.sleeps(box.name));
      if (pod === undefined || sleepers.length === 0) continue;
      const said = await ask(pod);
      const wrong = said && untrue(workload, sleepers, said);
      // The wait may have begun right after the last check, so it counts from there, but not from before the pod came.
      const since = wrong === undefined ? now() : Math.max(before.get(pod) ?? now() - minuteMs, pool.deployedAt(workload));
      excusedAt.set(pod, since);
      if (now() - since >= Math.min(...sleepers.map(({ host }) => host.bootMs)) + minuteMs)
        return `${pod} fits ${sleepers.map(({ name }) => name).join(", ")} and has waited up to ${ago(now() - since)}. Lightsout says: ${wrong}`;
    }
    return undefined;
  };
}
