import { byHand, groupByPlace, lightsout, type Problem, patienceMs } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { type Fleet, isAwake, whyNotWoken } from "../../shared/fleet/fleet.ts";
import { isRecent, wornBy } from "../../shared/records/scaling.ts";
import { findMissedWakes, findSleptThrough } from "../planner/timed-wakes.ts";
import { heldCauses, wattsBudgetOf } from "../planner/up.ts";
import { whyNot } from "../rules/fit.ts";
import { findPodsBehindOthers } from "./blocked-pods.ts";

type Judging = Pick<Ports, "policy" | "scheduling">;

/** Finds the scaling problems that need an operator. */
export function findInCapacity(fleet: Fleet, ports: Judging): Problem[] {
  const { demands, load, members, now, pools } = fleet;
  if (!load) {
    const what = "Lightsout cannot read the cluster's pods, so no machine wakes or sleeps";
    return [{ kind: "capacity", severity: "normal", what, machines: [], commands: [lightsout("doctor")], afterMs: patienceMs }];
  }
  const podOf = new Map(load.pending.map(({ name, workload }) => [workload, name]));
  const stopped = [...demands.values()].flatMap(({ cause, failed = [], stopped }): Problem[] => {
    const pod = podOf.get(cause);
    if (!stopped || (stopped.shapes && pod === undefined)) return [];
    const machines = failed.map(({ machine }) => machine);
    const explain = stopped.shapes ? [lightsout("why pod", pod)] : machines.map((machine) => lightsout("why", machine));
    const commands = [...explain, lightsout("scale retry", cause)];
    const severity = !stopped.shapes && pod !== undefined ? "urgent" : "normal";
    const hands = stopped.shapes
      ? "Find out why the scheduler does not place the pods on the woken machines"
      : "Fix the cause of the failed wakes";
    return [
      {
        kind: "demand",
        subject: cause,
        severity,
        what: `Lightsout stopped waking machines for ${cause}`,
        why: stopped.why,
        hands,
        machines,
        commands,
      },
    ];
  });
  const short = [...pools.values()].flatMap(({ members, name, scale }): Problem[] => {
    const awake = members.filter(isAwake).length;
    const minimum = scale.minAt(now);
    if (awake >= minimum || !members.some(({ state }) => state === "asleep")) return [];
    const what = `Pool ${name} has ${awake} of ${minimum} machines awake, and its sleeping machines are not being woken`;
    const advice = { hands: "Find out what blocks the wakes, and fix that", commands: [lightsout("capacity")] };
    return [{ kind: "minimum", subject: name, severity: "normal", what, machines: [], ...advice, afterMs: patienceMs }];
  });
  const all = [...members.values()];
  const placeOf = (name: string) => members.get(name)?.machine;
  const on = all.filter((one) => one.state === "asleep" && !one.run && !one.entry.quarantine && one.power?.state === "on");
  const switchedOn = groupByPlace(
    "sleeper-on",
    "pdu:",
    on.map(({ bootMs, name }) => ({ machine: name, bootMs })),
    placeOf,
  ).map(
    ({ first: { bootMs, machine }, who, ...found }): Problem => ({
      ...found,
      severity: "normal",
      what: `${who} supposed to be asleep, but powered on and not in service: someone may be working on the hardware`,
      ...byHand(`Check whether someone is working on ${machine}`, machine, lightsout("power cycle", machine)),
      afterMs: bootMs + patienceMs,
    }),
  );
  const worn = all.flatMap(({ learned, name, scale, state }) => {
    const why = state === "serving" ? wornBy(learned, scale, now) : undefined;
    return why === undefined ? [] : { machine: name, why };
  });
  const keptAwake = groupByPlace("worn", "rack", worn, placeOf).map(
    ({ first: { machine, why }, who, ...found }): Problem => ({
      ...found,
      severity: "news",
      what: `${who} kept awake for a day to limit hardware wear from frequent boots`,
      why: `${machine}: ${why}. A longer scale.idle avoids this, and a higher scale.wakesPerDay allows it`,
      commands: [lightsout("capacity")],
    }),
  );
  return [
    ...stopped,
    ...short,
    ...switchedOn,
    ...keptAwake,
    ...stoppedPools(fleet),
    ...sleepless(fleet),
    ...findMissedWakes(fleet),
    ...findSleptThrough(fleet),
    ...blockedPods(fleet, ports),
    ...findPodsBehindOthers(fleet, load, ports),
  ];
}

function stoppedPools({ pools }: Fleet): Problem[] {
  return [...pools.values()].flatMap(({ members, name }): Problem[] => {
    const next = members.find(({ entry, poolStopped, state }) => poolStopped && state === "asleep" && !entry.quarantine);
    if (!next) return [];
    const what = `Lightsout stopped waking machines in pool ${name}`;
    const why = `${next.poolStopped}. Scaling resumes after a successful wake`;
    return [{ kind: "wakes", subject: name, severity: "urgent", what, why, machines: [], commands: [lightsout("wake", next.name)] }];
  });
}

/** A problem is reported after this many unsuccessful sleeps in a row. */
const maxTries = 3;

function sleepless({ members, now }: Fleet): Problem[] {
  const found = [...members.values()].flatMap(({ learned: { backoff, sleep }, name }) =>
    backoff?.of === "sleep" && (backoff.times ?? 1) >= maxTries && isRecent(backoff, now) && !sleep?.off
      ? { machine: name, why: backoff.why }
      : [],
  );
  return groupByPlace("sleepless", "rack", found, (name) => members.get(name)?.machine).map(
    ({ first: { machine, why }, who, ...rest }) => ({
      ...rest,
      severity: "normal",
      what: `${who} idle, but cannot be put to sleep`,
      why: `${machine}: ${why}`,
      commands: [lightsout("why", machine), lightsout("sleep", machine)],
    }),
  );
}

/** Limits the pod shapes that are checked, because each is compared with every sleeping machine. */
const maxShapes = 50;

/**
 * Finds a pending pod that fits on a sleeping machine which may not be woken. Leaves out the causes and machines that are reported as
 * separate problems.
 */
function blockedPods(fleet: Fleet, { policy, scheduling }: Judging): Problem[] {
  const { demands, load, members, now, wakes } = fleet;
  const handled = new Set([...heldCauses(fleet).keys(), ...Object.values(wakes).flatMap(({ causes }) => causes)]);
  const waiting = load?.pending.filter(({ workload }) => demands.has(workload) && !handled.has(workload)) ?? [];
  if (waiting.length === 0) return [];
  const pods = [...new Map(waiting.map((pod) => [pod.shape.id, pod])).values().take(maxShapes)];
  const budget = wattsBudgetOf([...members.values()], policy);
  for (const member of members.values()) {
    const { entry, learned, name, poolStopped, power, run, scale, state } = member;
    const { template } = learned;
    const isListed = run ?? entry.quarantine ?? poolStopped ?? power?.silent ?? power?.state === "on";
    if (state !== "asleep" || scale?.by !== "lightsout" || !template || isListed) continue;
    const pod = pods.find(({ shape }) => whyNot(shape, template, template.room, scheduling.selects) === undefined);
    const block = pod && (whyNotWoken(member, now) ?? budget(name));
    if (!pod || !block) continue;
    const what = "Pods are waiting for a sleeping machine that Lightsout is not allowed to wake";
    const why = `${pod.name} fits on ${name}, but ${block}`;
    const commands = [lightsout("why pod", pod.name)];
    return [{ kind: "blocked-pods", severity: "normal", what, why, machines: [name], commands, afterMs: patienceMs }];
  }
  return [];
}
