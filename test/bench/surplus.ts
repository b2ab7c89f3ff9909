import type { Pod } from "#adapters/scheduling/port.ts";
import { chooseSurplus } from "#functions/scaling/planner/surplus.ts";
import { whyNot } from "#functions/scaling/rules/fit.ts";
import { place, type Sleeper } from "#functions/scaling/rules/placement.ts";
import { busyMember, choosingAmong } from "../functions/scaling/busy-fleet.ts";
import { selects } from "../functions/shapes.ts";
import { largeSite, slowly, tied } from "./plan.ts";

const rounds = 5;

/** Deals the pods out to the machines in turn, which spreads them as the scheduler does. */
function spread(pods: readonly Pod[], machines: readonly Sleeper[]) {
  const members = machines.map(({ template }) => busyMember(template, []));
  let at = 0;
  for (const pod of pods) {
    do at = (at + 1) % members.length;
    while (whyNot(pod.shape, machines[at].template, members[at].node.free, selects) !== undefined);
    members[at] = busyMember(machines[at].template, [...members[at].node.pods, pod]);
  }
  return { ...choosingAmong(members), selects: slowly };
}

function cpuMs(work: () => unknown): number {
  const start = process.cpuUsage();
  work();
  return process.cpuUsage(start).user / 1000;
}

/** Divides the median processor times of alternating rounds. */
function compare(what: string, work: () => unknown, baseline: () => unknown): number {
  const times = Array.from({ length: rounds }, () => [cpuMs(work), cpuMs(baseline)]);
  const [ours, theirs] = [0, 1].map((side) => times.map((pair) => pair[side]).sort((a, b) => a - b)[rounds >> 1]);
  process.stdout.write(`${what}: ${Math.round(ours)} against ${Math.round(theirs)} ms of processor time\n`);
  return Number((ours / theirs).toFixed(2));
}

/** Chooses the surplus of 1,000 machines that run 10,000 pods, beside the benchmark `plan`; then that of a site ten times as large. */
export async function surplus(): Promise<Record<string, number>> {
  const { pods, sleepers } = largeSite();
  const tiedPods = pods.map(tied);
  const planning = (waiting: Pod[]) => () => place({ pods: waiting, sleepers, serving: [], coming: [], selects: slowly });
  const choosing = (running: Pod[], machines: Sleeper[]) => {
    const given = spread(running, machines);
    const { length } = [...chooseSurplus(given).values()].filter((standing) => standing === "surplus");
    process.stdout.write(`${length} of ${given.busy.length} busy machines are surplus\n`);
    return () => chooseSurplus(given);
  };
  const plain = choosing(pods, sleepers);
  const larger = largeSite(10);
  return {
    toPlan: compare("surplus and plan", plain, planning(pods)),
    toPlanWithTies: compare("surplus and plan, with ties", choosing(tiedPods, sleepers), planning(tiedPods)),
    tenTimesTheSite: compare("10,000 and 1,000 machines", choosing(larger.pods, larger.sleepers), plain),
  };
}
