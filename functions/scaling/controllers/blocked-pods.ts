import type { Load, Pod } from "#adapters/scheduling/port.ts";
import { lightsout, minuteMs, type Problem, patienceMs } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { Fleet } from "../../shared/fleet/fleet.ts";
import { type BlockedPod, findBlocked } from "../planner/blocked.ts";
import { type Plan, planWakes } from "../planner/up.ts";

/**
 * A workload is checked after waiting this long. The attention list notices its problem within two minutes and lists it after `patienceMs`,
 * which makes about ten minutes in all.
 */
const waitedMs = 4 * minuteMs;

const summaries: Readonly<Record<BlockedPod["is"], string>> = {
  movable: "Pods are pending behind other pods that could move",
  unmovable: "Pods are pending behind Jobs or other pods that cannot move",
  "move-failed": "Pods are still pending after an attempt to make room",
};

/** Reports the pods that other pods keep waiting, with one problem for each kind of obstacle. */
export function findPodsBehindOthers(fleet: Fleet, load: Load, ports: Pick<Ports, "policy" | "scheduling">): Problem[] {
  const { demands, members, now } = fleet;
  const hasWaited = ({ workload }: Pod): boolean => now - (demands.get(workload)?.since ?? now) >= waitedMs;
  if (!load.pending.some(hasWaited)) return [];
  const plan = planWakes(fleet, load, ports);
  // While every machine is awake, the pod would wait without scaling too.
  const anySleeps = members.values().some(({ state }) => state === "asleep");
  const groups = Map.groupBy(findBlocked(fleet, load, plan, hasWaited), ({ is }) => is);
  const blocked = [...groups].flatMap(([is, [first]]): Problem[] => {
    if (!first) return [];
    const severity = is === "move-failed" || (is === "movable" && anySleeps) ? "normal" : "news";
    const advice = { hands: first.remedy, commands: [lightsout("why pod", first.pod.name), ...first.commands] };
    return [{ kind: "no-room", subject: is, severity, what: summaries[is], why: first.why, machines: [], ...advice, afterMs: patienceMs }];
  });
  return [...blocked, ...notStarted(plan)];
}

/** A move that is ready normally starts within seconds. */
const notStarted = ({ moves }: Plan): Problem[] =>
  moves
    .filter(({ isReady }) => isReady)
    .slice(0, 1)
    .map(({ machine, pod }) => ({
      kind: "no-room",
      subject: pod.name,
      severity: "normal",
      what: `${pod.name} is pending, and the move that would make room on ${machine} does not start`,
      hands: "Check that the function make-room is enabled, and how its runs end",
      machines: [],
      commands: [lightsout("runs", undefined, "--function", "make-room")],
      afterMs: patienceMs,
    }));
