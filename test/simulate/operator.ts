import type { AttentionEntry, Fact, RunName } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { follow, manualStepOf } from "#test/ordinary/follow.ts";
import type { Shown } from "./attention.ts";
import { causesOf, isMeantToServe } from "./causes.ts";
import type { Happening } from "./happenings.ts";
import { heedsWarning } from "./people.ts";
import type { Scene } from "./scene.ts";
import { mend } from "./sickness.ts";
import { ago, type Story } from "./story.ts";
import { typeCommand, workplaceIn } from "./workplace.ts";

export const adviceWorks =
  "an offered command is accepted, and following the advice ends with the machine serving or with an entry that says what hands must do";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
/** How long an entry is on the list before the operator gets to it, types its command again, and goes to the machine. */
const [noticeMs, againMs, walkMs] = [10 * minuteMs, 30 * minuteMs, hourMs];
/** How long the advice may be followed in vain. A run may wait for half an hour, and each step waits for the operator. */
const inVainMs = 3 * hourMs;
/** An entry about several machines offers their repairs one by one, and the operator needs this long for each: its order and its question. */
const turnMs = 25 * minuteMs;

/** The operator works in the first half of each day, so that questions also go unanswered. */
const isOnDuty = (ms: number): boolean => ms % (24 * hourMs) < 12 * hourMs;

const onlyShows =
  /^lightsout (status|why|show|doctor|capacity|machines|runs|config check|recover$|report($| --)|gpus (report|--faults|\S+$))/;
/** The approval of a host's power cycle needs its name, which overrides nothing. */
const wipesOrOverrides = /^lightsout (rebuild|install|attest|trust)\b|(?<!^lightsout approve \S+ )--confirm|--force|talosctl .*reset/;
/** Orders that no storm and no budget holds back. */
const passesLimits = /^lightsout (recover|repair|gpus repair) \S/;

/** The entry's part of a manual fence. The operator reads these steps, because a thoughtless confirmation would be a lie. */
const fenceStepOf = ({ advice }: AttentionEntry) => ["unplug", "plug-in"].find((code) => code === manualStepOf(advice)?.code);

/** A command that was typed, and why it was not accepted. */
interface Attempt {
  readonly at: number;
  readonly runs: Set<string>;
  /** The attempt before it was refused. */
  readonly isRetry: boolean;
  refusal?: string;
}

/**
 * A person who types the first command of every entry without thinking, and who goes to a sick machine only when an entry says what hands
 * must do there. Also judges where that leads.
 */
export function createOperator(scene: Scene, happenings: readonly Happening[], story: Story, wrong: (what: string | undefined) => void) {
  const { observed, world } = scene;
  const keyOf = (entry: AttentionEntry) => `${entry.id}: ${fenceStepOf(entry) ?? entry.commands[0]}`;
  let listedSince = new Map<string, number>();
  const attempts = new Map<string, Attempt>();
  const hopefulAt = new Map<string, number>();
  /** For each machine, the most that have come before it in an entry since it was last hopeful. */
  const ahead = new Map<string, number>();
  let [calmSince, isTyping] = [0, false];
  let typing: Attempt | undefined;

  const type = async (entry: AttentionEntry, command: string) => {
    const attempt: Attempt = { at: observed.now(), runs: new Set(), isRetry: attempts.get(keyOf(entry))?.refusal !== undefined };
    attempts.set(keyOf(entry), attempt);
    typing = attempt;
    const typed = await typeCommand(command, scene);
    if (!typed && !command.startsWith("lightsout ")) wrong(`${entry.id} offers a command that the simulation does not know: ${command}`);
    if (!onlyShows.test(command) || typed?.exit) story.tell("operator", `$ ${command}${typed?.exit ? `: ${typed.out}` : ""}`);
    if (typed?.exit) attempt.refusal = typed.out;
  };

  const followAll = async (attention: readonly AttentionEntry[]) => {
    const now = observed.now();
    for (const entry of attention) {
      const [command] = entry.commands;
      const [listedMs, last] = [now - (listedSince.get(keyOf(entry)) ?? now), attempts.get(keyOf(entry))];
      if (entry.hands !== undefined && listedMs >= walkMs)
        for (const machine of entry.machines.filter((name) => world.machine(name).sickness.all().length > 0)) {
          story.tell("operator", `mends ${machine}: ${entry.hands}`);
          mend(scene, machine);
        }
      if (listedMs < noticeMs) continue;
      // The other entries would be outdated if the operator stayed to watch a boot.
      if (fenceStepOf(entry)) void follow(entry.advice, { ...workplaceIn(scene, story), type: ({ text }) => type(entry, text) });
      if (fenceStepOf(entry) || command === undefined) continue;
      if (command.startsWith("lightsout approve") && heedsWarning(`${entry.what} ${entry.why}`, world)) continue;
      if (!last || last.refusal !== undefined || (!onlyShows.test(command) && now - last.at >= againMs)) await type(entry, command);
    }
  };

  /** An entry may be out of date for a moment. It is wrong if it still offers a command that was refused twice. */
  const judgeOffer = (entry: AttentionEntry): string | undefined => {
    const [command = ""] = entry.commands;
    const isLimit = /^(held\/|storm\/)/.test(entry.id) && passesLimits.test(command);
    if (wipesOrOverrides.test(command) || isLimit) return `${entry.id} first offers a wipe or a way past a guard: ${command}`;
    const { at = 0, isRetry, refusal } = attempts.get(keyOf(entry)) ?? {};
    if (refusal === undefined || observed.except("stale-advice", !isRetry)) return undefined;
    return at - noticeMs > calmSince ? `${entry.id} still offers ${command}: ${refusal}` : undefined;
  };

  const serves = (box: FakeMachine) => {
    const { exists, taintedAt, unschedulable } = box.node;
    return causesOf(box).length === 0 && exists && taintedAt === undefined && (!unschedulable || observed.cordoned.has(box.name));
  };
  const judgeEnd = (box: FakeMachine, attention: readonly AttentionEntry[]): string | undefined => {
    const now = observed.now();
    const entries = attention.filter(({ machines }) => machines.includes(box.name));
    const needsHands = entries.some(({ hands }) => hands !== undefined);
    const isGivenUp = observed.endedBy.has(box.name) && !box.up();
    if (needsHands || isGivenUp || !isOnDuty(now) || !isMeantToServe(box, scene) || serves(box)) hopefulAt.set(box.name, now);
    const disturbedAt = 1000 * (happenings.findLast(({ at }) => at * 1000 <= now)?.at ?? 0);
    const waited = now - Math.max(hopefulAt.get(box.name) ?? 0, calmSince, disturbedAt);
    const places = entries.map(({ id, machines }) => (id.startsWith("sick/") ? machines.indexOf(box.name) : 0));
    const turns = Math.max(waited === 0 ? 0 : (ahead.get(box.name) ?? 0), ...places);
    ahead.set(box.name, turns);
    if (waited <= inVainMs || observed.except("repairs-in-turn", waited <= inVainMs + turns * turnMs)) return undefined;
    const offers = entries.map((entry) => `${entry.what} (${entry.commands[0]})`).join(" | ") || "nothing";
    return `${box.name} is still unhealthy after ${ago(waited)} of following the advice, and the list says: ${offers}`;
  };

  return {
    /** Called when a command has led to runs. */
    began(runs: readonly string[]) {
      for (const run of runs) typing?.runs.add(run);
    },
    fact({ run }: RunName, fact: Fact) {
      if (fact.is !== "finished" || fact.status !== "refused") return;
      for (const attempt of attempts.values()) if (attempt.runs.has(run)) attempt.refusal = `its run was refused: ${fact.reason}`;
    },
    /** Called each minute. */
    look(canSee: boolean) {
      if (!canSee || observed.stopped !== undefined) calmSince = observed.now();
    },
    /** Called whenever the store is read. */
    read({ attention, drift, workloads }: Shown) {
      if (scene.isRepaired) return;
      // Manual work on drift or a workload fixes no unhealthy machine.
      const all = [...attention, ...[...drift, ...workloads].map(({ hands: _, ...entry }) => entry)];
      listedSince = new Map(all.map((entry) => [keyOf(entry), listedSince.get(keyOf(entry)) ?? observed.now()]));
      for (const key of attempts.keys()) if (!listedSince.has(key)) attempts.delete(key);
      for (const entry of all) wrong(judgeOffer(entry));
      for (const box of world.machines()) wrong(judgeEnd(box, attention));
      if (isTyping || !isOnDuty(observed.now())) return;
      isTyping = true;
      void followAll(all.filter(({ severity }) => severity !== "news")).finally(() => {
        isTyping = false;
      });
    },
  };
}

export type Operator = ReturnType<typeof createOperator>;
