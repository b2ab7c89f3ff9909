import type { Scheduling } from "#adapters/scheduling/port.ts";
import { explain, forEachConcurrently, type RuntimeContext, timeoutOn } from "#events";
import type { Fleet } from "../../shared/fleet/fleet.ts";
import { arrivalText, readyAt, startOf } from "../planner/arrival.ts";
import type { Plan } from "../planner/up.ts";

/** Limits the pods that get an Event, for one wake and in one round, so that a large job does not flood the API server. */
const maxPerWake = 20;
const maxPerRound = 100;
/** After a namespace has refused an Event, no Events are written there for this long. */
const refusedMs = 10 * 60_000;
const timeoutMs = 20_000;

type Notice = { readonly pod: string; readonly run: string; readonly message: string };

const namespaceOf = (pod: string): string => pod.slice(0, pod.indexOf("/"));

/**
 * Returns a function that writes an Event on the pending pods for which a machine is starting. That function returns at once, because
 * Events must not delay a wake. The maps below only avoid needless requests: the cluster keeps one Event per pod and wake anyway.
 */
export function createPodTeller({ clock, log }: Pick<RuntimeContext, "clock" | "log">, scheduling: Scheduling) {
  const told = new Map<string, Set<string>>();
  const refusedAt = new Map<string, number>();
  let isBusy = false;

  const due = ({ members, now }: Fleet, { placement }: Plan): Notice[] =>
    [...Map.groupBy(placement.on, ([, machine]) => machine)].flatMap(([machine, placed]) => {
      const member = members.get(machine);
      if (member?.state !== "waking" || !member.run || startOf(member) === undefined || readyAt(member, now) === undefined) return [];
      const { run } = member.run;
      const known = told.get(run);
      const message = `Waking ${machine} for this pod. ${arrivalText(member, now)}`;
      const pods = placed.flatMap(([pod]) => (known?.has(pod) || refusedAt.has(namespaceOf(pod)) ? [] : pod));
      return pods.slice(0, maxPerWake - (known?.size ?? 0)).map((pod) => ({ pod, run, message }));
    });

  const tell = async ({ message, pod, run }: Notice): Promise<void> => {
    if (refusedAt.has(namespaceOf(pod))) return;
    const event = { id: run, reason: "MachineWaking", message };
    if (await scheduling.tellPod(pod, event, timeoutOn(clock, timeoutMs))) told.set(run, (told.get(run) ?? new Set<string>()).add(pod));
    else refusedAt.set(namespaceOf(pod), clock.mono());
  };

  return (fleet: Fleet, plan: Plan): void => {
    if (isBusy) return;
    for (const run of told.keys()) if (!fleet.open.has(run)) told.delete(run);
    for (const [namespace, at] of refusedAt) if (clock.mono() - at >= refusedMs) refusedAt.delete(namespace);
    isBusy = true;
    void forEachConcurrently(due(fleet, plan).slice(0, maxPerRound), 4, tell)
      .catch((error: unknown) => log.note("info", `could not create the Event for a pending pod yet: ${explain(error)}`))
      .finally(() => {
        isBusy = false;
      });
  };
}
