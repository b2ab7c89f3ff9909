import type { Template } from "#adapters/scheduling/port.ts";
import { type Clock, createAges, forEachConcurrently } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { type Fleet, isSwitchedOn, type Member } from "../../shared/fleet/fleet.ts";
import { type Learned, type ScaleRecords, steadyMs, withTemplate } from "../../shared/records/scaling.ts";
import type { IdleVerdict } from "../planner/down.ts";
import { createWaitFinder, sleepPeriodsOf } from "../planner/would-sleep.ts";

/** The time at which a machine falls asleep is not written again if it has moved by less than this. */
const toleranceMs = 10_000;

/** Returns a function that records what a round has seen, and restores the Nodes of sleeping machines that started without a wake. */
export function createLearner(records: ScaleRecords, clock: Clock, ports: Pick<Ports, "capacity" | "scheduling">) {
  const templates = createAges<Template | undefined>(clock);
  const remembered = new WeakSet<Template>();
  /** The run ids of the sleeps whose saved labels and taints were restored, because the machine started although it is meant to be off. */
  const restored = new Set<string>();
  const findWaiting = createWaitFinder(ports);

  const noteFoundOn = async (member: Member) => {
    const { learned, name, power, run, state } = member;
    if (state !== "asleep" || run || !isSwitchedOn(member)) return;
    const disturbed = `it was found powered on at ${power?.since}`;
    if (disturbed === learned.sleep?.disturbed) return;
    await records.learn(name, ({ sleep }) => (sleep && sleep.run === learned.sleep?.run ? { sleep: { ...sleep, disturbed } } : {}));
  };

  const restoreIfStarted = async (member: Member) => {
    const { entry, learned, name, node, run } = member;
    if (!learned.sleep || !node?.ready || run) return;
    if (entry.want !== "off") await ports.capacity.adopt(name);
    else if (!entry.asleep && isSwitchedOn(member) && !restored.has(learned.sleep.run)) {
      await ports.scheduling.restoreNode(name, learned.sleep.node);
      restored.add(learned.sleep.run);
    }
  };

  const noteTemplate = async ({ learned, name, node, state }: Member, steadyFor: number, now: number) => {
    if (state !== "serving" || !node || remembered.has(node.template) || (learned.template && steadyFor < steadyMs)) return;
    await records.learn(name, (stored) => withTemplate(stored, node.template, now));
    remembered.add(node.template);
  };

  const noteVerdict = async (member: Member, verdict: IdleVerdict | undefined, waiting: ReadonlySet<string>, now: number) => {
    const { sleepsAt, stays, wouldSleep } = member.learned;
    const next = shown(member, verdict, waiting, now);
    if (next.stays !== stays || next.sleepsAt !== sleepsAt || next.wouldSleep !== wouldSleep) await records.learn(member.name, () => next);
  };

  return async (fleet: Fleet, verdicts: ReadonlyMap<string, IdleVerdict>): Promise<void> => {
    const members = [...fleet.members.values()].filter(({ learned, scale }) => scale ?? learned.sleep);
    // A Node's template does not count as steady while a run works on the machine: the Node may have a label that ends with the run, such
    // as a reboot request. Nor does it count while the machine is meant to sleep: if the machine has started by itself, its new Node lacks
    // the labels that a wake restores.
    const steadyFor = templates(members.map(({ learned, node, run }) => (run || learned.sleep ? undefined : node?.template)));
    const waiting = findWaiting(fleet);
    await forEachConcurrently(members, 16, async (member) => {
      await noteFoundOn(member);
      await restoreIfStarted(member);
      await noteTemplate(member, steadyFor(member.node?.template), fleet.now);
      await noteVerdict(member, verdicts.get(member.name), waiting, fleet.now);
    });
  };
}

/** The fields of a verdict that operators see. A field that has not changed keeps its previous value, so that `!==` detects a change. */
function shown(
  member: Member,
  verdict: IdleVerdict | undefined,
  waiting: ReadonlySet<string>,
  now: number,
): Pick<Learned, "sleepsAt" | "stays" | "wouldSleep"> {
  const { learned } = member;
  const inMs = verdict && "inMs" in verdict ? verdict.inMs : undefined;
  const isKnown =
    inMs !== undefined && learned.sleepsAt !== undefined && Math.abs(Math.max(0, learned.sleepsAt - now) - inMs) < toleranceMs;
  return {
    stays: verdict && "stays" in verdict ? verdict.stays : undefined,
    sleepsAt: isKnown ? learned.sleepsAt : inMs === undefined ? undefined : Math.round(now + inMs),
    wouldSleep: sleepPeriodsOf(member, inMs, waiting, now),
  };
}
