import {
  type ActIntent,
  createSlot,
  cutsPower,
  type GuardSources,
  lastAct,
  listed,
  maxClockSkewMs,
  milliseconds,
  outcomeOf,
  outcomeOfRun,
  readJournal,
  switchesOn,
} from "#events";
import { askMember, askQuorum, askWorkers, type WorkersSeen } from "../control-plane/probes/quorum.ts";
import type { Ports } from "../shared/define/define.ts";
import { isOnTrial } from "../shared/fleet/trials.ts";
import { controlPlanesOf } from "../shared/probes/etcd-picture.ts";
import { readLossWithoutApi } from "../shared/probes/judged-loss.ts";
import { bootTimeout } from "../shared/probes/lost.ts";
import { blackoutRecord, isDownInBlackout } from "../shared/records/blackout.ts";
import { type ApiOutage, apiOutageRecord, lastNodeRecord } from "../shared/records/control-plane.ts";
import { restoresQuorum } from "../shared/rules/acts.ts";
import { blackoutReason, mayBeConfirmed } from "../shared/rules/blackout.ts";
import { memberWitness, offDoubt, type QuorumSeen, whyNeedless } from "../shared/rules/quorum-loss.ts";
import { withoutAddress } from "../shared/rules/recovery/preconditions.ts";
import { type Answer, type AnswerOrQuestion, allow, ask, type BuiltinGuard, refuse, wait } from "../shared/rules/verdict.ts";

/** In `atGate`, the last check before a request is sent, every guard must answer within a second. */
const gateMs = 700;
/** Most upgrades and reboots end within this time, so the guard waits this long before it asks for approval. */
const maintenanceMs = 15 * 60_000;

/** A run has switched a control plane's power, or may have, and its Node has not been Ready in a new boot since. */
interface Restart {
  readonly machine: string;
  readonly run: string;
  /** When the power state was changed, and until when the machine may still be booting. Both are wall clock milliseconds. */
  readonly at: number;
  readonly until: number;
}

/** Reasons to ask for approval, each under a key that stays the same when the wording changes. */
type Doubts = Record<string, string>;

/**
 * Whether this action begins the power cycle, even if the machine is already off. A power-off that has begun is completed without another
 * check.
 */
function concerns(intent: ActIntent): boolean {
  const { first, hasCut, observed, verb } = intent;
  if (!restoresQuorum(intent) || observed.isNeedless) return false;
  return verb === "force-off" ? first || observed.is !== "done" : verb === "mains-off" && !hasCut;
}

/**
 * While the Kubernetes API is down, allows one power cycle of a control plane that has been silent for its grace period, one machine at a
 * time, and only while no etcd member reports a leader. Asks for approval unless `guards.quorumLoss` is `power-cycle` and another machine
 * confirms the outage. Also asks about a machine that is off or was last seen in maintenance, and after one that did not come back.
 * After a blackout it waits for a cold start instead.
 */
export function quorumLossGuard(ports: Ports, { runs, runtime }: GuardSources): BuiltinGuard {
  const { clock, incidents, reservations, store } = runtime;
  const slotName = "quorum-loss";
  const slot = createSlot(slotName, { reservations, runs, now: () => clock.now() });

  const lastRestart = async (machine: string, ownRun: string): Promise<Restart | undefined> => {
    const readyAt = (await lastNodeRecord.get(store, machine))?.readyAt ?? 0;
    for (const summary of await runs.since(readyAt - maxClockSkewMs, machine)) {
      if (summary.run === ownRun || outcomeOfRun(summary)?.status === "ok") continue;
      const { entries } = await readJournal(store, summary.subject);
      const act = lastAct(entries, (verb) => cutsPower(verb) || switchesOn(verb));
      const at = act ? (outcomeOf(entries, act) ?? act).at : 0;
      if (at > readyAt) return { machine, run: summary.run, at, until: at + milliseconds(bootTimeout(machine, ports)) };
    }
    return undefined;
  };
  const readRestarts = async ({ run }: ActIntent): Promise<Restart[]> =>
    (await Promise.all(controlPlanesOf(ports).map((name) => lastRestart(name, run)))).filter((one) => one !== undefined);

  /** Finds a reason against the power cycle in the stored records. */
  const objection = async (machine: string, own: Restart | undefined): Promise<Answer | undefined> => {
    if (own) return refuse(`run ${own.run} has already switched its power, and it has not served since. Check its console`);
    const incident = await incidents.of(machine);
    if (incident?.state === "open" && incident.ended) return refuse(`an operator stopped its recovery (${incident.ended.why})`);
    if (await isDownInBlackout(store, machine, clock.now())) return wait(blackoutReason);
    if (isOnTrial(await ports.restrictions.trials.of(machine), clock.now()))
      return wait("a configuration is on trial, and the machine may return when Talos reverts it");
    return undefined;
  };

  const judge = async (intent: ActIntent): Promise<AnswerOrQuestion> => {
    const { machine } = intent;
    const [outage, node, all] = await Promise.all([apiOutageRecord.get(store), lastNodeRecord.get(store, machine), readRestarts(intent)]);
    const own = all.find((restart) => restart.machine === machine);
    const stored = await objection(machine, own);
    if (stored?.says === "refuse") return stored;
    const { isOff, verdict } = stored ? {} : await readLossWithoutApi(machine, { isReadOnly: true }, ports);
    const objected = verdict && verdict.is !== "lost" ? wait(verdict.why) : stored;
    // Read etcd and the worker nodes last, so that a slow BMC cannot make these readings stale.
    const mayNeedWorkers = !objected && !Object.values(outage?.members ?? {}).some(({ is }) => is === "answering");
    const [seen, workers] = await Promise.all([askQuorum(ports, clock), mayNeedWorkers ? askWorkers(ports, clock) : noWorkers]);
    const needless = whyNeedless(machine, seen);
    // Waiting is enough: the action finds the same at its next observation, and then ends the run without a failure.
    if (needless !== undefined) return wait(`${needless}, so Lightsout does not power-cycle it now`);
    if (objected) return objected;
    const member = seen.members.find((one) => one.machine === machine);
    if (member?.is !== "silent") return wait(withoutAddress.why);
    const state = outage?.members[machine];
    if (!outage || state?.is !== "silent" || !state.hasLasted) return wait("it has not been silent for its grace period yet");
    if (isOff && mayBeConfirmed(await blackoutRecord.get(store), state.offAt, clock.now()))
      return wait("it is off, and Lightsout is checking whether the whole site lost power");
    const restarts = all.filter(({ until }) => until > outage.since);
    const booting = restarts.find((restart) => mayRestoreQuorum(restart, seen, outage, clock.now()));
    if (booting) return wait(`${booting.machine} was power-cycled first, and may bring quorum back`, booting.run);
    const marks = node?.marks ?? [];
    const maintenance = `${machine} may be in maintenance: when last seen, ${marks.map(({ text }) => text).join(", and ")}`;
    if (marks.length > 0 && clock.now() - outage.since < maintenanceMs)
      return wait(`${maintenance}. Lightsout asks for approval if this lasts for ${maintenanceMs / 60_000} minutes`);

    const hasMember = seen.members.some(({ is }) => is === "answering");
    const restarted = restarts.map((restart) => restart.machine);
    const witness = hasMember ? memberWitness(seen, restarted) : workerWitness(workers);
    const doubts: Doubts = {};
    for (const { machine: other } of restarts.filter((restart) => !isAnswering(restart.machine, seen)))
      doubts[`after ${other}`] = `${other} was power-cycled, and still does not respond`;
    if (marks.length > 0) doubts[marks.map(({ kind }) => kind).join()] = maintenance;
    if (isOff) doubts[offDoubt] = `${machine} is off and would be powered on, but somebody may be working on it`;
    if (verdict?.is === "lost" && verdict.doubt !== undefined) doubts.started = `${machine} is silent, but ${verdict.doubt}`;
    if (member.refusesConnections) doubts.refuses = `${machine} refuses connections, so its kernel may still run`;
    if (!node || state.wasUnwatched) doubts.unwatched = `Lightsout was not watching when ${machine} went down`;
    if (witness === undefined && !isOff) doubts.unconfirmed = whyUnconfirmed(hasMember ? noWorkers : workers);
    if (ports.policy.quorumLoss !== "power-cycle")
      doubts.setting = witness === undefined ? "" : `The outage is confirmed: ${witness}. You are asked because guards.quorumLoss is ask`;
    const about = Object.keys(doubts);
    if (about.length === 0) return allow(`it is silent, and ${witness}`);
    return { ...ask(Object.values(doubts).filter(Boolean).join(". ")), about };
  };

  const exempt = allow("this action does not restore etcd's quorum");
  return {
    name: "quorum-loss",
    reserves: true,
    withdrawsQuestions: true,
    concerns,
    interrupts: (intent) =>
      concerns(intent) ? async (signal) => whyNeedless(intent.machine, await askQuorum(ports, signal)) !== undefined : undefined,
    preview: async (intent) => (concerns(intent) ? judge(intent) : exempt),
    has: async ({ run }) => (await reservations.uses(slotName)).some((use) => use.run === run),
    giveBack: ({ run }) => slot.giveBack(run),
    async check(intent) {
      if (!concerns(intent)) return exempt;
      // A run holds the slot until its journal shows the power cycle. From then on, that journal entry keeps the other runs waiting.
      const [uses, restarts] = await Promise.all([reservations.uses(slotName), readRestarts(intent)]);
      for (const { run } of uses) if (restarts.some((restart) => restart.run === run)) await slot.giveBack(run);
      const holder = await slot.take(intent.run);
      if (holder !== undefined) return wait(`run ${holder} recovers another control plane first`, holder);
      let answer: AnswerOrQuestion | undefined;
      try {
        answer = await judge(intent);
        return answer;
      } finally {
        // A run that asks for approval keeps the slot, so that only one approval request is open at a time.
        if (answer?.says !== "allow" && answer?.says !== "ask") await slot.giveBack(intent.run);
      }
    },
    /** Checks the etcd members again, because logging in to the BMC may have taken many seconds. A running machine responds at once. */
    async atGate(intent) {
      if (!concerns(intent)) return exempt;
      const members = await Promise.all(controlPlanesOf(ports).map((name) => askMember(name, ports, clock, gateMs)));
      const needless = whyNeedless(intent.machine, { members, apiAnswers: false });
      return needless === undefined ? allow("it is still silent") : wait(needless);
    },
  };
}

const noWorkers: WorkersSeen = { withApi: [], withoutApi: [] };

/** Only a failed connection is evidence. If another worker can connect, the network may be split, so the workers confirm nothing. */
const workerWitness = ({ withApi, withoutApi }: WorkersSeen): string | undefined =>
  withoutApi.length > 0 && withApi.length === 0 ? `${listed(withoutApi)} cannot reach the API either` : undefined;

function whyUnconfirmed({ withApi, withoutApi }: WorkersSeen): string {
  const fact = withoutApi.length > 0 ? "The workers disagree about the outage" : "No etcd member and no worker confirms the outage";
  const doubt = `${fact}, so the control planes may be healthy, and only Lightsout's route to them may have failed`;
  if (withApi.length === 0) return doubt;
  return `${doubt}. ${listed(withApi)} can open a TCP connection to the API's address, but a load balancer accepts that even if no API server runs`;
}

const isAnswering = (name: string, { members }: QuorumSeen): boolean =>
  members.some(({ is, machine }) => machine === name && is === "answering");

/**
 * Whether a restarted machine may still bring quorum back: it is booting, its etcd member is starting, or a majority is up and has yet to
 * elect a leader.
 */
function mayRestoreQuorum({ machine, until }: Restart, seen: QuorumSeen, { members }: ApiOutage, now: number): boolean {
  if (!isAnswering(machine, seen)) return now < until;
  if (members[machine]?.is !== "answering" || !members[machine].hasLasted) return true;
  return now < until && 2 * seen.members.filter(({ is }) => is === "answering").length > seen.members.length;
}
