import type { EtcdMember } from "#adapters/os/port.ts";
import { type ActIntent, type Guard, powerCycle, powerOffRequested, type Reservations, type Runs, reviveRequested } from "#events";
import type { Ports } from "../define.ts";
import { canAskEtcd, controlPlanesOf, type EtcdPicture, etcdOf, memberNameOf, pictureOf } from "../etcd-picture.ts";
import { byOperator, isHardOrder, isNamedAgain, mayStopWork } from "../rules/acts.ts";
import { createSlot } from "./slot.ts";
import { type ControlPlaneSources, judgeUnknownEtcd } from "./unknown-etcd.ts";
import { type Answer, allow, refuse, wait } from "./verdict.ts";

export interface QuorumAnswer {
  readonly safe: boolean;
  readonly why: string;
  /** It is safe, but this machine is the etcd leader and must forfeit leadership first. */
  readonly leads: boolean;
}

/**
 * Whether etcd keeps a healthy majority without the machine `self`. All other voters must have started, answer without errors and see the
 * same leader, and they must be more than half of all voters. Learners do not count. No alarm may be raised. A missing answer means that it
 * is not safe.
 * @param self the machine's etcd member name
 * @param consent a person has confirmed that the only control plane of this cluster may go down
 */
export function judgeQuorum({ members, alarms, statuses }: EtcdPicture, self: string, { consent = false } = {}): QuorumAnswer {
  const no = (why: string): QuorumAnswer => ({ safe: false, why, leads: false });
  if (!members || members.length === 0) return no("no control plane reports the etcd members");
  if (!alarms) return no("no control plane reports whether etcd has alarms");
  const [alarm] = alarms;
  if (alarm) return no(`etcd has an alarm: ${alarm.alarm} of member ${nameOf(members, alarm.member)}`);

  const mine = members.filter(({ name }) => name === self);
  if (mine.length > 1) return no(`etcd has ${mine.length} members named ${self}`);
  const voters = members.filter(({ learner }) => !learner);
  const others = voters.filter(({ name }) => name !== self);
  const leaders = new Set<string>();
  for (const { id, name } of others) {
    if (name === "") return no(`etcd member ${id} has not started`);
    const told = statuses.filter(({ member }) => member === id);
    if (told.length === 0) return no(`etcd member ${name} does not answer`);
    for (const { errors, learner, leader } of told) {
      if (errors.length > 0) return no(`etcd member ${name} has errors: ${errors.join(", ")}`);
      if (learner) return no(`etcd member ${name} reports that it is a learner`);
      if (leader === undefined) return no(`etcd member ${name} knows no leader`);
      leaders.add(leader);
    }
  }
  if (leaders.size > 1) return no("etcd members see different leaders");

  const unlisted = statuses.find(({ member }) => !members.some(({ id }) => id === member));
  if (unlisted) return no(`the control planes disagree about the members of etcd: ${unlisted.member} answers, but is not listed`);

  const [me] = mine;
  if (others.length === 0) {
    if (!me || me.learner) return no("etcd has no voters");
    return consent
      ? { safe: true, why: "it is the only etcd member, and a person has confirmed its name", leads: false }
      : no(`${self} is the only etcd member: without it there is no cluster`);
  }
  if (others.length * 2 <= voters.length)
    return no(`without ${self}, ${others.length} of ${voters.length} etcd voters are left, which is not a majority`);
  const why = `without ${self}, ${others.length} of ${voters.length} etcd voters are left, all healthy`;
  return { safe: true, why, leads: me !== undefined && leaders.has(me.id) };
}

const nameOf = (members: readonly EtcdMember[], id: string): string => members.find((member) => member.id === id)?.name || id;

/** How long the control planes have to answer questions about etcd. */
const askMs = 5000;

interface QuorumOptions extends ControlPlaneSources, Pick<Ports, "talos" | "etcd"> {
  readonly reservations: Reservations;
  readonly runs: Runs;
}

/**
 * Only one control plane may go down at a time, across all functions, and only while etcd keeps a healthy majority without it. A run
 * reserves the only slot before it checks etcd, so that two runs cannot each rely on the other's machine. It keeps the slot until it ends
 * or has to wait. If etcd does not answer, the act is not allowed. A person who confirms the machine's name may take down the only control
 * plane of a cluster, and with `--hard` may cut the power of any control plane, whatever the state of etcd. If neither Talos nor `etcd`
 * is configured, a person is asked whether etcd keeps its majority.
 */
export function quorumGuard(options: QuorumOptions): Guard {
  const { runs } = options;
  const slot = createSlot("control-plane", options);
  // This is a separate slot, because a run that held the control-plane slot when etcd was lost keeps it until etcd is back.
  const starting = createSlot("etcd-start", options);

  const judged = async (intent: ActIntent): Promise<Answer> => {
    const answer = await (canAskEtcd(options) ? judgeByEtcd : judgeUnknownEtcd)(intent, options);
    if (answer.says === "allow") return answer;
    const why = answer.says === "ask" ? "etcd cannot be asked" : answer.reason;
    if (isNamedAgain(intent) && isHardOrder(intent)) return allow(`${byOperator(intent)} has confirmed its name, although ${why}`);
    if (answer.says === "ask") return answer;
    // Refuse a person's request at once. An automatic run waits, because etcd may recover, and so does a run that has already acted.
    const said = `etcd could lose its majority: ${why}${hardPowerHint(intent)}`;
    return intent.first && byOperator(intent) !== undefined ? refuse(said) : wait(isHardOrder(intent) ? said : why);
  };

  return {
    name: "quorum",
    reserves: true,
    preview: async (intent) => (await exemption(intent, options)) ?? (await judged(intent)),
    async check(intent) {
      // Before its bootstrap etcd has no quorum to check. The slot keeps two runs from bootstrapping etcd at the same time.
      if (intent.verb === "bootstrap") return (await oneAtATime(await starting.take(intent.run))) ?? allow("no other run is starting etcd");
      const exempt = await exemption(intent, options);
      if (exempt) return exempt;
      const holder = await slot.take(intent.run);
      if (holder !== undefined && isHardOrder(intent)) return answerWhileTaken(holder, intent);
      const busy = await oneAtATime(holder);
      if (busy) return busy;
      // A run that may not act gives the slot back, because the recovery of the machine that it waits for may need the slot. At this point
      // the run has nothing in progress.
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
   * Answers `wait` while another run holds the slot. If that run waits for a person, which may take long, the answer says how to end that.
   */
  async function oneAtATime(holder: string | undefined): Promise<Answer | undefined> {
    if (holder === undefined) return undefined;
    const run = await runs.get(holder);
    if (run?.status !== "parked" && run?.status !== "asking")
      return wait(`run ${holder} is working on a control plane, and only one may be down at a time`, holder);
    return wait(
      `${run.function} of ${run.key} is working on a control plane and waits for a person, and only one may be down at a time. Answer it (lightsout show ${holder}), or end it (lightsout cancel ${holder})`,
      holder,
    );
  }
}

/**
 * The command with which a person can cut the power of a control plane although quorum is lost or unknown. Often that is what brings the
 * control plane back.
 */
function hardPowerHint({ event, machine }: ActIntent): string {
  const command = { [powerCycle.type]: "power cycle", [powerOffRequested.type]: "power off", [reviveRequested.type]: "revive" }[event.type];
  return command === undefined ? "" : `. To cut its power anyway: lightsout ${command} ${machine} --hard --confirm ${machine}`;
}

/** Answers a person who wants to cut the power of one control plane while another run holds the slot. */
function answerWhileTaken(holder: string, intent: ActIntent): Answer {
  const why = `run ${holder} is working on a control plane`;
  if (isNamedAgain(intent)) return allow(`${byOperator(intent)} has confirmed its name, although ${why}`);
  return wait(`${why}, and only one may be down at a time${hardPowerHint(intent)}`, holder);
}

/**
 * Allows an act that cannot affect the quorum, and returns `undefined` if the quorum must be checked. Refuses if the inventory and the Node
 * disagree about the machine's role.
 */
async function exemption(intent: ActIntent, { inventory, node }: QuorumOptions): Promise<Answer | undefined> {
  // This includes the out-of-service taint: the machine is already off, and the act itself proves that.
  if (!mayStopWork(intent)) return allow("it takes no etcd member down");
  const { role } = inventory.machine(intent.machine);
  if (role === "control-plane") return undefined;
  const found = await node(intent.machine).catch((error: unknown) => {
    if (isHardOrder(intent)) return undefined;
    throw error;
  });
  if (!found?.controlPlane) return allow("not a control-plane machine");
  return refuse(
    `the inventory says ${role}, but Node ${found.name} is a control-plane node: etcd could lose its majority. Correct its role in the inventory, or the Node's label`,
  );
}

/**
 * Judges etcd as the other control planes report it. The only control plane is asked itself: nobody else can tell that it is the only
 * member.
 */
async function judgeByEtcd(intent: ActIntent, options: QuorumOptions): Promise<Answer> {
  const { machine } = intent;
  const others = controlPlanesOf(options).filter((name) => name !== machine);
  const picture = await pictureOf(others.length === 0 ? [machine] : others, etcdOf(options), AbortSignal.timeout(askMs));
  // Whatever its name is, the member that answers on this machine does not stay.
  const own = others.length === 0 ? picture.members?.find(({ id }) => id === picture.statuses[0]?.member) : undefined;
  const self = own?.name ?? memberNameOf(options.inventory.machine(machine), picture.members);
  const { safe, why } = judgeQuorum(picture, self, { consent: isNamedAgain(intent) });
  return safe ? allow(why) : wait(why);
}
