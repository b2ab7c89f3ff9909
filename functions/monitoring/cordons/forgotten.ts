import type { NodeView } from "#adapters/cluster/port.ts";
import type { Load, PendingPod, Scheduling } from "#adapters/scheduling/port.ts";
import {
  type AttentionEntry,
  bucketCopy,
  cached,
  groupByPlace,
  hourMs,
  ignoreDeviceFailure,
  lightsout,
  minuteMs,
  type Problem,
  program,
  type RuntimeContext,
  timeoutOn,
} from "#events";
import { whyNot } from "../../scaling/rules/fit.ts";
import type { Ports } from "../../shared/define/define.ts";
import { readFacts } from "../../shared/fleet/read-facts.ts";
import { type MachineFacts, shouldServe } from "../../shared/fleet/status.ts";
import { type CordonRecord, cordonRecord } from "../../shared/records/cordons.ts";
import { outForRepairOf } from "../../shared/rules/out-for-repair.ts";

/** Long enough for a drain and a firmware update. */
const lastingHours = 4;
/** Whoever has just started the machine gets this long to uncordon it. */
const afterBootMs = 15 * minuteMs;
/** Pods are watched only if a pool scales. Otherwise they are listed, which is expensive in a large cluster. */
const listEveryMs = 10 * minuteMs;

const isHealthy = ({ health, node }: MachineFacts): boolean => node?.ready === "true" && health?.trouble?.downSince === undefined;

const hasRebooted = ({ node }: MachineFacts, { bootId }: CordonRecord): boolean => Boolean(bootId) && node?.bootID !== bootId;

/** Returns a function that finds a waiting pod which fits only on a cordoned Node. */
function waitingPodFinder({ nodes, pending }: Load, selects: Scheduling["selects"]): (node: string) => PendingPod | undefined {
  const open = [...nodes.values()].filter(({ cordoned, ready }) => ready && !cordoned);
  const isBatch = ({ gang, workload }: PendingPod): boolean => gang === true || /\/(Cron)?Job\//.test(workload);
  // A busy cluster always has a queue of jobs. They get their turn on any Node that is large enough.
  const isQueued = (pod: PendingPod): boolean =>
    isBatch(pod) && open.some(({ template }) => whyNot(pod.shape, template, template.room, selects) === undefined);
  const distinct = new Map(pending.map((pod) => [`${isBatch(pod)} ${pod.shape.id}`, pod]));
  const waiting = [...distinct.values()].filter((pod) => !isQueued(pod));
  return (name) => {
    const node = nodes.get(name);
    return node && waiting.find(({ shape }) => whyNot(shape, node.template, node.free, selects) === undefined);
  };
}

/** Returns a function that reports the cordons that have lasted for hours. They are news unless they seem forgotten, or keep a pod waiting. */
export function findLastingCordons(runtime: RuntimeContext, ports: Ports): (nodes: ReadonlyMap<string, NodeView>) => Promise<Problem[]> {
  const { clock, picture } = runtime;
  const { inventory, scheduling } = ports;
  const listLoad = cached(clock, async () => scheduling.list?.(timeoutOn(clock, 10_000)).catch(ignoreDeviceFailure), listEveryMs);
  /** When each cordoned Node was last seen not Ready, for `afterBootMs`. */
  const recentlyDown = new Map<string, number>();

  /** A problem that has alerted people stays until its cordon ends, so that the next reboot or pod does not alert them again. */
  async function readAlerted(): Promise<ReadonlySet<string>> {
    const entries = [...(await picture.records<AttentionEntry>("attention")).values()];
    return new Set(entries.flatMap(({ value }) => (value.kind === "foreign-cordon" && value.severity !== "news" ? value.machines : [])));
  }

  const problemsOf = (severity: "normal" | "news", cordons: readonly { machine: string; since: string; why: string }[]): Problem[] =>
    groupByPlace("foreign-cordon", "rack", cordons, (name) => inventory.machine(name)).map(({ first, subject, who, ...group }) => ({
      ...group,
      subject: severity === "news" ? `repair/${subject}` : subject,
      severity,
      what: `${who} still cordoned by someone else after ${lastingHours} hours`,
      why: `${first.why}. Lightsout removes only its own cordons`,
      ...(severity === "news" && { hands: `Uncordon ${first.machine} when the work on it is done` }),
      commands: [program("kubectl", "uncordon", inventory.machine(first.machine).node), lightsout("why", first.machine)],
    }));

  return async (nodes) => {
    for (const [machine, { ready }] of nodes) if (ready !== "true") recentlyDown.set(machine, clock.mono());
    for (const [machine, at] of recentlyDown) if (clock.mono() - at >= afterBootMs) recentlyDown.delete(machine);
    const records = cordonRecord.allIn(await bucketCopy(picture, "seen"));
    const lasting = records.filter(({ machine, since }) => nodes.has(machine) && clock.now() - since >= lastingHours * hourMs);
    if (lasting.length === 0) return [];
    const [factsOf, alerted] = await Promise.all([readFacts({ runtime, ports }, { nodes }), readAlerted()]);
    // An unhealthy machine is already reported as another problem, and may have been cordoned for that reason.
    const unexplained = lasting
      .map((record) => ({ record, facts: factsOf(inventory.machine(record.machine)) }))
      .filter(({ facts }) => shouldServe(facts) && outForRepairOf(facts)?.reason === "cordon")
      .filter(({ facts, record }) => isHealthy(facts) || alerted.has(record.machine));
    if (unexplained.length === 0) return [];
    const load = scheduling.seen() ?? (await listLoad());
    const waitingFor = load && waitingPodFinder(load, scheduling.selects);
    const usual = `A cordoned Node takes no new pods${load ? "" : ", and the waiting pods could not be listed"}`;
    const cordons = unexplained.map(({ facts, record }) => {
      const { machine, since } = record;
      const pod = waitingFor?.(facts.machine.node);
      const looksRepaired = isHealthy(facts) && hasRebooted(facts, record) && !recentlyDown.has(machine);
      const repaired = looksRepaired ? `${machine} has rebooted since, and is healthy` : undefined;
      const cause = pod ? `The pod ${pod.name} is waiting, and fits only on ${machine}` : repaired;
      return { machine, since: new Date(since).toISOString(), why: cause ?? usual, alerts: cause !== undefined || alerted.has(machine) };
    });
    const { news = [], normal = [] } = Object.groupBy(cordons, ({ alerts }) => (alerts ? "normal" : "news"));
    return [...problemsOf("normal", normal), ...problemsOf("news", news)];
  };
}
