import type { WhyPod } from "#adapters/operator/port.ts";
import type { Load, PendingPod } from "#adapters/scheduling/port.ts";
import { commandText, humanDuration, listed, type RunSummary, shellWord } from "#events";
import { type Fleet, isAwake, type Member, otherScaler, podsToPlace, waitsForPerson, whyNotWoken } from "../../shared/fleet/fleet.ts";
import { whyNot } from "../rules/fit.ts";
import { whyNotBeside } from "../rules/neighbours.ts";
import { type Reason, whyNotOthers } from "../rules/placement.ts";
import { arrivalText, readyAt } from "./arrival.ts";
import { findBlocked } from "./blocked.ts";
import { openAttempts } from "./room.ts";
import { triedLike } from "./tried.ts";
import { asSleeper, heldCauses, type Plan } from "./up.ts";

type Other = Reason & { readonly machine: string; readonly is?: "blocked" | "full" };

/**
 * Says why a pending pod waits, which machine it waits for, and why not for the others. Reads and changes nothing.
 *
 * @param plan what `planWakes` returns for this fleet
 */
export function whyPod(pod: PendingPod, fleet: Fleet, load: Load, plan: Plan): WhyPod {
  const said = explain(pod, fleet, load, plan);
  const { tried = [], refused, stopped } = fleet.demands.get(pod.workload) ?? {};
  // Only the ResourceSlices show which devices are parts of one card, so this limit is mentioned only after a prediction was wrong.
  const parts = pod.shape.devices.length > 0 && (refused ?? tried.length > 0) ? ["devices that share counters"] : [];
  const unmodelled = [...(pod.unmodelled ?? []), ...parts];
  const notes = [
    ...(stopped ? [] : tried.map(({ why }) => why)),
    ...(unmodelled.length > 0 ? [`Lightsout does not evaluate ${unmodelled.join("; nor ")}`] : []),
  ];
  // The suggested command must come last in the answer, after the notes.
  const next =
    said.reason === "stopped" ? `. Next: lightsout ${stopped ? `scale retry ${shellWord(pod.workload, "last")}` : "questions"}` : "";
  const lostNode = lostNodeOf(pod, fleet);
  const bound =
    lostNode === undefined ? [] : [`The pod is bound to ${lostNode}, which is not responding, so Lightsout plans for its replacement`];
  return { ...said, answer: [...bound, said.answer, ...notes].join(". ") + next };
}

const lostNodeOf = (pod: PendingPod, { displaced }: Fleet): string | undefined => displaced.find(({ name }) => name === pod.name)?.lostNode;

function explain(pod: PendingPod, fleet: Fleet, load: Load, plan: Plan): WhyPod {
  const { delayMs, name, workload } = pod;
  const says = (reason: WhyPod["reason"], answer: string, more?: Partial<WhyPod>) => ({ pod: name, reason, answer, others: [], ...more });
  const demand = fleet.demands.get(workload);
  if (!demand || demand.dormant || !podsToPlace(fleet, load).some((one) => one.name === name)) {
    const wait = delayMs ? `its pod-scale-up-delay annotation is ${humanDuration(delayMs)}` : "more pods of its workload may follow";
    return says("settling", `The pod has not been pending long enough to wake a machine: ${wait}`);
  }
  const held = heldCauses(fleet).get(workload);
  if (held !== undefined) return says("stopped", `No more machines will be woken for ${workload}: ${held}`);
  const behind = behindOthers(pod, fleet, load, plan);
  if (behind) return says("full", behind, { others: grouped(othersOf(pod, fleet, load, plan, undefined)) });
  const node = plan.onServing.get(name) ?? plan.afterOthers.get(name);
  const next = lostNodeOf(pod, fleet) === undefined ? "the scheduler" : "the recovery of its Node";
  const awaited = plan.afterOthers.has(name) ? "the pods that its affinity or its topology spread depends on" : next;
  const hasRoom = (where: string) => `${where} is awake and has room, so the pod is waiting for ${awaited}`;
  if (node !== undefined) {
    return says("has-room", hasRoom(node), { machine: fleet.members.values().find(({ machine }) => machine.node === node)?.name });
  }

  const target = fleet.members.get(plan.placement.on.get(name) ?? "");
  const all = othersOf(pod, fleet, load, plan, target);
  const others = grouped(all);
  if (target) {
    const { name: machine, planned, run, state } = target;
    const more = { machine, why: planned?.why ?? plan.wakes.find((wake) => wake.machine === machine)?.why, others };
    if (state === "serving") return says("has-room", hasRoom(machine), more);
    if (target.entry.shed && !run)
      return says("waking", `The pod is waiting for ${machine}, which is queued to power on after a power failure`, more);
    const at = readyAt(target, fleet.now);
    const coming = { ...more, readyAt: at === undefined ? undefined : new Date(at).toISOString() };
    const boot = arrivalText(target, fleet.now);
    if (!isAwake(target) || !run) return says("chosen", `${machine} was selected for the pod and is about to wake. ${boot}`, coming);
    const began = `${humanDuration(Math.max(0, fleet.now - Date.parse(run.startedAt)))} ago`;
    return says(
      "waking",
      `The pod is waiting for ${machine}, whose ${run.function} started ${began} and ${progressOf(run)}. ${boot}`,
      coming,
    );
  }
  const blocked = all.find(({ is }) => is === "blocked");
  if (blocked) return says("blocked", `No machine can be woken for the pod: ${blocked.machine} ${blocked.why}`, { others });
  const full = all.filter(({ is }) => is === "full").map(({ machine }) => machine);
  if (full.length > 0) return says("full", `No sleeping machine is available: the pod fits only on ${listed(full)}`, { others });
  return says("nothing-fits", "The pod does not fit on any machine in a pool with scaling enabled", { others });
}

/** Says which pods are in the way, and what Lightsout does or an operator can do about them. */
function behindOthers(pod: PendingPod, fleet: Fleet, load: Load, plan: Plan): string | undefined {
  const open = openAttempts(fleet).find((attempt) => attempt.pod === pod.name);
  if (open) return `Lightsout is moving ${listed(open.evicts)} off ${open.machine} to make room for the pod (lightsout show ${open.run})`;
  const move = plan.moves.find((one) => one.pod.name === pod.name && one.evicts.length > 0);
  if (move) {
    const pods = listed(move.evicts.map(({ name }) => name));
    return `Lightsout will move ${pods} off ${move.machine} to make room for the pod, as soon as ${listed(move.to)} can take pods`;
  }
  const [blocked] = findBlocked(fleet, load, plan, ({ name }) => name === pod.name);
  const next = blocked?.commands.slice(-1).map((command) => `Next: ${commandText(command)}`) ?? [];
  return blocked && [blocked.why, blocked.remedy, ...next].join(". ");
}

/** What a run does or waits for, as the end of a sentence. */
export function progressOf(run: RunSummary): string {
  if (waitsForPerson(run)) return `is waiting for an operator (lightsout show ${run.run})`;
  return run.guard === undefined && run.step !== undefined ? `is at the step "${run.title ?? run.step}"` : `is waiting (${run.reason})`;
}

/** Why a machine takes no pods although it does not sleep. */
export const whyAway = ({ node, restricted, run }: Member): string =>
  restricted ??
  (run && `${run.function} ${progressOf(run)}`) ??
  (node ? `its Node is ${node.ready ? "cordoned" : "not Ready"}` : "it has no Node");

function othersOf(pod: PendingPod, fleet: Fleet, load: Load, { placement, placing, vetoed }: Plan, target: Member | undefined): Other[] {
  const { demands, members, now } = fleet;
  const beside = whyNotBeside([pod], load);
  // A machine that is already waking for this pod is compared as if it were still asleep.
  const woken = target?.planned?.causes.includes(pod.workload) && target.state !== "asleep" ? asSleeper(target) : [];
  const compared = whyNotOthers(pod, { ...placing, sleepers: [...placing.sleepers, ...woken] }, placement);
  const sleepers = new Map(compared.map(({ machine, ...reason }) => [machine, reason]));
  const judge = (member: Member): Omit<Other, "machine"> => {
    const { learned, name, node, scale, state } = member;
    const serving = state === "serving" ? node : undefined;
    const template = serving?.template ?? learned.template ?? node?.template;
    if (!template) return { why: "has never been seen in service, so its resources are unknown" };
    const misfit = whyNot(pod.shape, template, template.room, placing.selects) ?? beside(pod, template);
    if (misfit !== undefined) return { why: `does not fit: ${misfit}` };
    const tried = triedLike(member, pod, demands.get(pod.workload));
    if (tried)
      return {
        is: "full",
        why:
          tried.machine === name
            ? "was already woken without success"
            : `is like ${tried.machine}, which was already woken without success`,
      };
    if (serving) {
      const hasRoom = whyNot(pod.shape, template, serving.free, placing.selects) === undefined;
      return { is: "full", why: `is awake, but ${hasRoom ? "the scheduler does not put the pod there" : "other pods use its capacity"}` };
    }
    const forOthers = "fits, but it is being woken for other pods";
    if (isAwake(member)) return { is: "full", why: forOthers };
    const block =
      state === "away" || member.isLost ? whyAway(member) : (whyNotWoken(member, now) ?? otherScaler(scale) ?? vetoed.get(name));
    return block === undefined
      ? { is: "full", why: forOthers, ...sleepers.get(name) }
      : { is: "blocked", why: `fits, but cannot be woken: ${block}` };
  };
  return [...members.values()].filter((one) => one.scale && one !== target).map((one) => ({ machine: one.name, ...judge(one) }));
}

/** Machines that fit come first. Reasons that differ only in the machine's name or in their figures are one group. */
function grouped(others: readonly Other[]): WhyPod["others"] {
  const sorted = others.toSorted((a, b) => Number(!a.is) - Number(!b.is));
  const general = ({ machine, why }: Other) => why.replace(`: ${machine} `, ": it ");
  const full = ({ figures, why }: Other) => (figures ? `${why} (${figures})` : why);
  return [...Map.groupBy(sorted, general)].map(([why, same]) => {
    const [text = why, ...different] = new Set(same.map(full));
    return { machines: same.map(({ machine }) => machine), why: different.length === 0 ? text : why };
  });
}
