import type { Machine } from "#adapters/inventory/port.ts";
import type { EtcdAlarm, EtcdMember, EtcdStatus } from "#adapters/os/port.ts";
import { plainAddress } from "#events";

/** Whether `serving` of all `voters` are enough for a quorum. Exactly half of them are not. */
export const hasMajority = (serving: number, voters: number): boolean => 2 * serving > voters;

/** `whole`: every voter serves. `majority`: more than half of the voters serve. `none`: etcd accepts no writes. */
export interface EtcdHealth {
  readonly is: "whole" | "majority" | "none";
  readonly why: string;
}

/**
 * The health of etcd as a whole. A voter serves when it has started, answers without errors, and sees the leader that most voters see. A
 * voter that does not answer does not serve.
 */
export function judgeEtcd({ members, statuses }: Pick<EtcdState, "members" | "statuses">): EtcdHealth {
  if (!members || members.length === 0) return { is: "none", why: "no control plane reports the etcd members" };
  const voters = members.filter(({ learner }) => !learner);
  const sound = statuses.filter(({ errors, leader, learner }) => errors.length === 0 && leader !== undefined && !learner);
  const following = (leader: string) =>
    voters.filter(({ id, name }) => name !== "" && sound.some((one) => one.member === id && one.leader === leader));
  const [serving = []] = [...new Set(sound.flatMap(({ leader }) => leader ?? []))].map(following).sort((a, b) => b.length - a.length);
  const missing = voters.filter((voter) => !serving.includes(voter)).map(({ id, name }) => name || `${id}, which has not started`);
  if (missing.length === 0) return { is: "whole", why: `all ${voters.length} etcd voters are healthy` };
  const why = `${serving.length} of ${voters.length} etcd voters are healthy, missing ${missing.join(", ")}`;
  return { is: hasMajority(serving.length, voters.length) ? "majority" : "none", why };
}

/**
 * The name of a machine's etcd member, which is usually the name of its Node. With `registerWithFQDN`, the Node has the full name and the
 * member has the short name, so the member is then found by its address or by the short name. If no member matches, returns the name of the
 * Node.
 */
export function memberNameOf({ address, node }: Pick<Machine, "address" | "node">, members: readonly EtcdMember[] = []): string {
  const started = members.filter(({ name }) => name !== "");
  const hostOf = (url: string) => URL.parse(url)?.hostname;
  const found =
    started.find(({ name }) => name === node) ??
    started.find(({ peerUrls }) => address !== undefined && peerUrls.some((url) => hostOf(url) === (plainAddress(address) ?? address))) ??
    started.find(({ name }) => name === node.split(".")[0]);
  return found?.name ?? node;
}

/** The part of a member's status that decides whether it is healthy. */
export type MemberStatus = Pick<EtcdStatus, "member" | "leader" | "learner" | "errors">;

/** The state of etcd. `undefined` means that no control plane answered. */
export interface EtcdState {
  readonly members: readonly EtcdMember[] | undefined;
  readonly alarms: readonly EtcdAlarm[] | undefined;
  /** The status that each member reports about itself. Members that did not answer are left out. */
  readonly statuses: readonly MemberStatus[];
}

/** The state of etcd as it was read just now. */
export interface EtcdPicture extends EtcdState {
  readonly statuses: readonly EtcdStatus[];
}

export interface QuorumAnswer {
  readonly safe: boolean;
  readonly why: string;
  /** Taking the machine down is safe, but it is the etcd leader and must forfeit leadership first. */
  readonly leads: boolean;
}

/**
 * Whether etcd keeps a healthy majority without the machine `self`. All other voters must have started, answer without errors and see the
 * same leader, and they must be more than half of all voters. Learners do not count. No alarm may be raised. A missing answer means that it
 * is not safe.
 * @param self the machine's etcd member name
 * @param consent a person has confirmed that the only control plane of this cluster may go down
 * @param ofTwo the same for one of only two
 */
export function judgeQuorum({ members, alarms, statuses }: EtcdState, self: string, { consent = false, ofTwo = false } = {}): QuorumAnswer {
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
    const reports = statuses.filter(({ member }) => member === id);
    if (reports.length === 0) return no(`etcd member ${name} does not answer`);
    for (const { errors, learner, leader } of reports) {
      if (errors.length > 0) return no(`etcd member ${name} has errors: ${errors.join(", ")}`);
      if (learner) return no(`etcd member ${name} reports that it is a learner`);
      if (leader === undefined) return no(`etcd member ${name} has no leader`);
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
      ? { safe: true, why: "it is the only etcd member, and an operator confirmed its name", leads: false }
      : no(`${self} is the only etcd member, so the cluster is down without it`);
  }
  if (ofTwo && voters.length === 2 && others.length === 1)
    return { safe: true, why: "it is one of two etcd members, the other is healthy, and an operator confirmed its name", leads: false };
  if (!hasMajority(others.length, voters.length))
    return no(`without ${self}, ${others.length} of ${voters.length} etcd voters are left, which is not a majority`);
  const why = `without ${self}, ${others.length} of ${voters.length} etcd voters are left, all healthy`;
  return { safe: true, why, leads: me !== undefined && leaders.has(me.id) };
}

const nameOf = (members: readonly EtcdMember[], id: string): string => members.find((member) => member.id === id)?.name || id;
