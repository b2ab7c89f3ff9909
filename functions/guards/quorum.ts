import {
  type ActIntent,
  builtinTypeOf,
  createSlot,
  onDeviceFailure,
  powerCycle,
  powerOffRequested,
  type Reservations,
  type Runs,
  reviveRequested,
  timeoutOn,
} from "#events";
import type { Ports } from "../shared/define/define.ts";
import { askMembers, canAskEtcd, controlPlanesOf, etcdOf, pictureOf } from "../shared/probes/etcd-picture.ts";
import {
  byOperator,
  isConfirmedCorrection,
  isHardOrder,
  isNameConfirmed,
  isPreflight,
  mayStopWork,
  recovers,
  worksWithoutCluster,
} from "../shared/rules/acts.ts";
import { judgeQuorum, memberNameOf } from "../shared/rules/etcd.ts";
import { traitsOf } from "../shared/rules/traits.ts";
import { type Answer, type AnswerOrQuestion, allow, type BuiltinGuard, refuse, wait } from "../shared/rules/verdict.ts";
import { hasEtcdFailedToStart } from "../upgrade/probes/etcd-service.ts";
import { type ControlPlaneSources, judgeUnknownEtcd } from "./unknown-etcd.ts";

/** How long the control planes have to answer questions about etcd. */
const askMs = 5000;

interface QuorumOptions extends ControlPlaneSources, Pick<Ports, "talos" | "etcd"> {
  readonly reservations: Reservations;
  readonly runs: Runs;
}

/**
 * Allows one control plane to go down at a time, across all functions, and only if etcd responds and keeps a healthy quorum without it. A
 * run reserves the only slot before it checks etcd, so that two runs cannot rely on each other's machine, and keeps it until it ends or
 * has to wait. The recovery of a member that is down needs no slot while all others are healthy.
 * By confirming the machine's name, an operator can take down the only control plane, restart one of two for an upgrade or a
 * configuration change, or force any off with `--hard`. Asks for approval if neither Talos nor `etcd` is configured.
 */
export function quorumGuard(options: QuorumOptions): BuiltinGuard {
  const { runs } = options;
  const slot = createSlot("control-plane", options);
  // This is a separate slot, because a run that held the control-plane slot when etcd was lost keeps it until etcd is back.
  const starting = createSlot("etcd-start", options);

  const judged = async (intent: ActIntent): Promise<AnswerOrQuestion> => {
    const answer = await (canAskEtcd(options) ? judgeByEtcd : judgeUnknownEtcd)(intent, options);
    if (answer.says === "allow") return answer;
    const why = answer.says === "ask" ? "etcd cannot be queried" : answer.reason;
    if (isNameConfirmed(intent) && isHardOrder(intent)) return allow(`${byOperator(intent)} confirmed the machine's name, although ${why}`);
    if (answer.says === "ask") return answer;
    // Refuse a person's request at once. An automatic run waits, because etcd may recover, and so does a run that has already acted.
    const message = `etcd could lose quorum: ${why}${hardPowerHint(intent)}`;
    return intent.first && byOperator(intent) !== undefined ? refuse(message) : wait(isHardOrder(intent) ? message : why);
  };

  return {
    name: "quorum",
    // This guard asks for approval only if no access to etcd is configured. After a reload that changes this, the action is judged again.
    withdrawsQuestions: false,
    reserves: true,
    concerns: (intent) => mayStopWork(intent) || intent.verb === "bootstrap",
    preview: async (intent) => (await exemption(intent, options)) ?? (await judged(intent)),
    async check(intent) {
      // Before its bootstrap etcd has no quorum to check. The slot keeps two runs from bootstrapping etcd at the same time.
      if (intent.verb === "bootstrap") return (await oneAtATime(await starting.take(intent.run))) ?? allow("no other run is starting etcd");
      const exempt = await exemption(intent, options);
      if (exempt) return exempt;
      const holder = await slot.take(intent.run);
      if (holder !== undefined && isHardOrder(intent)) return answerWhileTaken(holder, intent);
      if (holder !== undefined && (await recoversDeadMember(intent, options)))
        return allow(`its etcd member is down and all others are healthy, so it does not wait for run ${holder}`);
      const busy = await oneAtATime(holder);
      if (busy) return busy;
      // A run that may not act releases the slot, because it may be waiting for another control plane whose recovery needs the slot. At
      // this point the run has no action in progress.
      const releaseSlot = () => slot.giveBack(intent.run);
      const answer = await judged(intent).catch(async (error: unknown) => {
        await releaseSlot();
        throw error;
      });
      if (answer.says !== "allow") await releaseSlot();
      return answer;
    },
  };

  /**
   * Answers `wait` while another run holds the slot. If that run is waiting for an operator, which may take long, the reason says how to
   * review or cancel it.
   */
  async function oneAtATime(holder: string | undefined): Promise<Answer | undefined> {
    if (holder === undefined) return undefined;
    const run = await runs.unfinished(holder);
    if (run?.status !== "parked" && run?.status !== "asking")
      return wait(`run ${holder} is working on a control plane, and only one may be down at a time`, holder);
    return wait(
      `${run.function} of ${run.key} needs attention, and only one control plane may be down at a time. Review that run (lightsout show ${holder}), or cancel it (lightsout cancel ${holder})`,
      holder,
    );
  }
}

/**
 * Whether the act recovers a member that is down while all others are up. That costs no quorum, so it needs no slot: the run that has the
 * slot cannot take its own machine down until this member responds again.
 */
async function recoversDeadMember(intent: ActIntent, options: QuorumOptions): Promise<boolean> {
  if (!recovers(intent) || !canAskEtcd(options)) return false;
  const [[own], others] = await Promise.all([
    askMembers([intent.machine], etcdOf(options), timeoutOn(options.clock, askMs / 2)),
    judgeByEtcd(intent, options),
  ]);
  return own?.status === undefined && others.says === "allow";
}

/**
 * The command with which a person can cut the power of a control plane although quorum is lost or unknown. Often that is what brings the
 * control plane back.
 */
function hardPowerHint(intent: ActIntent): string {
  // In a machine listing, nobody has requested a power-off, so the command would read as advice for fixing etcd.
  if (isPreflight(intent)) return "";
  const { event, machine } = intent;
  const command = { [powerCycle.type]: "power cycle", [powerOffRequested.type]: "power off", [reviveRequested.type]: "revive" }[
    builtinTypeOf(event)
  ];
  return command === undefined ? "" : `. To force it off anyway: lightsout ${command} ${machine} --hard --confirm ${machine}`;
}

/** Judges an operator's request to force a control plane off while another run holds the slot. */
function answerWhileTaken(holder: string, intent: ActIntent): Answer {
  const why = `run ${holder} is working on a control plane`;
  if (isNameConfirmed(intent)) return allow(`${byOperator(intent)} confirmed the machine's name, although ${why}`);
  return wait(`${why}, and only one may be down at a time${hardPowerHint(intent)}`, holder);
}

/**
 * Allows an act that cannot affect the quorum, and returns `undefined` if the quorum must be checked. Refuses if the inventory and the Node
 * disagree about the machine's role.
 */
async function exemption(intent: ActIntent, options: QuorumOptions): Promise<Answer | undefined> {
  const { inventory, node } = options;
  // This includes the out-of-service taint, whose action itself verifies that the machine is already off.
  if (!mayStopWork(intent)) return allow("this action does not stop an etcd member");
  const { role } = inventory.machine(intent.machine);
  if (role === "control-plane") {
    // A confirmed correction of a member that failed to start takes no slot. The run that holds the slot may be waiting for the majority
    // that this member restores.
    const isDown =
      isConfirmedCorrection(intent) &&
      (await hasEtcdFailedToStart(intent.machine, options, timeoutOn(options.clock, askMs)).catch(onDeviceFailure(false)));
    return isDown
      ? allow(`its etcd member has not started in this boot, and ${byOperator(intent)} confirmed the machine's name`)
      : undefined;
  }
  const found = await node(intent.machine).catch((error: unknown) => {
    if (worksWithoutCluster(intent)) return undefined;
    throw error;
  });
  if (!found?.controlPlane) return allow("not a control-plane machine");
  return refuse(
    `the inventory says ${role}, but Node ${found.name} is a control-plane node: etcd could lose quorum. Correct its role in the inventory, or the Node's label`,
  );
}

/**
 * Judges etcd as the other control planes report it. If the machine is the only control plane, it is queried itself, because no other
 * machine can confirm that it is the only member.
 */
async function judgeByEtcd(intent: ActIntent, options: QuorumOptions): Promise<Answer> {
  const { machine } = intent;
  const others = controlPlanesOf(options).filter((name) => name !== machine);
  const picture = await pictureOf(others.length === 0 ? [machine] : others, etcdOf(options), timeoutOn(options.clock, askMs));
  // The member that answers on this machine is the one that goes down, whatever its name.
  const own = others.length === 0 ? picture.members?.find(({ id }) => id === picture.statuses[0]?.member) : undefined;
  const self = own?.name ?? memberNameOf(options.inventory.machine(machine), picture.members);
  const consent = isNameConfirmed(intent);
  // Without this exception, a cluster with two control planes could never be upgraded or reconfigured.
  const ofTwo = consent && others.length === 1 && traitsOf(intent.function).mayRestartOneOfTwo;
  const { safe, why } = judgeQuorum(picture, self, { consent, ofTwo });
  return safe ? allow(why) : wait(why);
}
