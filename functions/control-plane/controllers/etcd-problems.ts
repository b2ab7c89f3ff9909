// Derives the problems of etcd from its last reading. Nothing here reads a device or the store.
import type { NodeView } from "#adapters/cluster/port.ts";
import type { EtcdAlarm, EtcdMember } from "#adapters/os/port.ts";
import { type Command, lightsout, listed, type Problem, patienceMs, program } from "#events";
import type { EtcdReading } from "../../shared/records/control-plane.ts";
import { judgeQuorum, memberNameOf } from "../../shared/rules/etcd.ts";
import { memberFault } from "../../shared/rules/talos-health.ts";
import type { ControlPlane } from "./machines.ts";
import { talosctl } from "./talosctl.ts";

/** The facts from which the problems of etcd are derived. */
export interface EtcdFacts {
  readonly reading: EtcdReading;
  readonly planes: readonly ControlPlane[];
  /** The Nodes of control planes; `undefined` while the cluster's API does not answer. */
  readonly nodes: readonly NodeView[] | undefined;
  /** Whether to advise `talosctl`, or else `etcdctl`. */
  readonly viaTalos: boolean;
}

const blocks = "Lightsout cannot recover or restart the other control planes";

/** Why the quorum guard would refuse to take down some member. Having only one or two members is a site's choice, not a fault. */
function quorumRefusal(reading: EtcdReading): string | undefined {
  const names = reading.members?.length ? reading.members.map(({ name }) => name) : [""];
  return names.map((name) => judgeQuorum(reading, name, { consent: true, ofTwo: true })).find(({ safe }) => !safe)?.why;
}

/** Whether every control plane has a healthy member, and etcd has no other members and no alarm. */
export const isEtcdWell = (reading: EtcdReading): boolean =>
  reading.failures.length === 0 &&
  reading.statuses.length === reading.members?.length &&
  reading.statuses.every((status) => memberFault(status) === undefined) &&
  quorumRefusal(reading) === undefined;

/**
 * The evidence that etcd has lost its quorum. Members that do not respond are no evidence by themselves: the fault may be between Lightsout
 * and the members.
 */
export function quorumLoss({ failures, statuses }: EtcdReading): string | undefined {
  if (statuses.length === 0 || statuses.some(({ leader }) => leader !== undefined)) return undefined;
  const silent = failures.length === 0 ? "" : `, and does not answer on ${listed(failures.map(({ machine }) => machine))}`;
  return `etcd has no leader on ${listed(statuses.map(({ machine }) => machine))}${silent}`;
}

/** One problem for each cause. */
export function etcdProblems(facts: EtcdFacts): Problem[] {
  const { nodes, planes, reading } = facts;
  const alarms = [...Map.groupBy(reading.lastAlarms, ({ alarm }) => alarm)].map(([alarm, raised]) => alarmProblem(alarm, raised, facts));
  const leftovers = (reading.members ?? []).flatMap((member) => leftoverProblem(member, facts) ?? []);
  // While the Kubernetes API is down, the problem from `clusterDown` reports a lost quorum.
  if (!nodes) return [...alarms, ...leftovers];
  const loss = quorumLoss(reading);
  if (loss !== undefined) return [...alarms, ...quorumProblems(loss, facts)];
  const problems = [...alarms, ...leftovers, ...unreadProblems(facts), ...memberProblems(facts)];
  const why = problems.length === 0 && planes.every(({ state }) => state === "serving") ? quorumRefusal(reading) : undefined;
  if (why === undefined) return problems;
  const what = "etcd is not healthy, so Lightsout cannot recover or restart a control plane";
  const commands = etcdCommands(facts, "status", planes);
  return [{ kind: "etcd", subject: "unhealthy", severity: "normal", machines: namesOf(planes), what, why, commands, afterMs: patienceMs }];
}

const namesOf = (planes: readonly ControlPlane[]): string[] => planes.map(({ machine }) => machine.name);

const answering = ({ planes, reading }: EtcdFacts): ControlPlane[] =>
  planes.filter((plane) => reading.statuses.some(({ machine }) => machine === plane.machine.name));

const etcdctlWords = {
  status: ["endpoint", "status", "--cluster"],
  defrag: ["defrag", "--cluster"],
  alarm: ["alarm"],
  members: ["member", "list"],
  "remove-member": ["member", "remove"],
} as const;

/** The command for each of these control planes, or one for all with `etcdctl`. */
function etcdCommands(facts: EtcdFacts, verb: keyof typeof etcdctlWords, on: readonly ControlPlane[], ...args: string[]): Command[] {
  if (!facts.viaTalos) return [program("etcdctl", ...etcdctlWords[verb], ...args)];
  return on.map(({ machine }) => talosctl(machine, "etcd", verb, ...args));
}

/** One control plane to which a command for the whole of etcd can be sent. */
const anyMember = (facts: EtcdFacts): ControlPlane[] => [...answering(facts), ...facts.planes].slice(0, 1);

const alarmTexts: Readonly<Record<EtcdAlarm["alarm"], { readonly what: string; readonly fix: string }>> = {
  "no-space": {
    what: "etcd is out of space (alarm NOSPACE): the cluster accepts no writes, although its Nodes look Ready",
    fix: "Defragment one member at a time, raise quota-backend-bytes if the database is still too large",
  },
  corrupt: {
    what: "etcd has found corrupt data (alarm CORRUPT), and refuses requests",
    fix: "Replace the corrupt member or restore a snapshot",
  },
  unknown: { what: "etcd has raised an alarm", fix: "List the alarms and fix their cause" },
};

function alarmProblem(alarm: EtcdAlarm["alarm"], raised: readonly EtcdAlarm[], facts: EtcdFacts): Problem {
  const { planes, reading } = facts;
  const { fix, what } = alarmTexts[alarm];
  const members = raised.map(({ member }) => reading.members?.find(({ id }) => id === member)?.name || member).toSorted();
  const defrag = alarm === "no-space" ? etcdCommands(facts, "defrag", planes) : [];
  return {
    kind: "etcd",
    subject: alarm,
    severity: "urgent",
    machines: namesOf(planes),
    what,
    why: `Raised for ${listed(members)}${reading.alarms ? "" : "; the alarms cannot be read now"}. A restart does not clear an alarm`,
    hands: `${fix}, and then disarm the alarm`,
    commands: [
      ...etcdCommands(facts, "alarm", anyMember(facts), "list"),
      ...defrag,
      ...etcdCommands(facts, "alarm", anyMember(facts), "disarm"),
    ],
  };
}

function quorumProblems(why: string, facts: EtcdFacts): Problem[] {
  const { planes } = facts;
  // With one or two members, planned work on any member stops etcd, which is not a fault.
  if (2 * planes.filter(({ state }) => state === "planned").length >= planes.length) return [];
  return [
    {
      kind: "etcd",
      subject: "quorum",
      severity: "urgent",
      machines: namesOf(planes),
      what: "etcd has lost its quorum: the cluster accepts no writes",
      why,
      hands: "Bring back the missing members, and check the network between the control planes",
      commands: etcdCommands(facts, "status", planes),
      afterMs: patienceMs,
    },
  ];
}

function unreadProblems({ planes, reading }: EtcdFacts): Problem[] {
  const serving = namesOf(planes.filter(({ state }) => state === "serving"));
  const failures = reading.failures.filter(({ machine }) => serving.includes(machine));
  const [first] = failures;
  if (!first) return [];
  const machines = failures.map(({ machine }) => machine);
  const what = `The state of etcd on ${listed(machines)} is unknown, which blocks the recovery of control planes`;
  return [
    { kind: "etcd-unread", severity: "normal", machines, what, why: first.error, commands: [lightsout("doctor")], afterMs: patienceMs },
  ];
}

/** Unhealthy members that have no diagnosis, as at a site without Talos. */
function memberProblems(facts: EtcdFacts): Problem[] {
  const { planes, reading } = facts;
  // Every member repeats the alarms among its errors, and each alarm already has its own problem.
  if (reading.lastAlarms.length > 0) return [];
  return reading.statuses.flatMap((status): Problem | [] => {
    const { machine } = status;
    const plane = planes.find((one) => one.machine.name === machine);
    const why = memberFault(status);
    if (why === undefined || plane?.state !== "serving") return [];
    const what = `The etcd member of ${machine} is not healthy`;
    const commands = etcdCommands(facts, "status", [plane]);
    return { kind: "etcd-member", subject: machine, severity: "urgent", machines: [machine], what, why, commands, afterMs: patienceMs };
  });
}

/** The problem of an etcd member that does not run on any control plane in service. */
function leftoverProblem(member: EtcdMember, facts: EtcdFacts): Problem | undefined {
  const { nodes, planes, reading } = facts;
  const { id, learner, name } = member;
  if (reading.statuses.some((status) => status.member === id)) return undefined;
  const silent = planes.filter((plane) => !answering(facts).includes(plane));
  const owner = silent.find(({ machine }) => memberNameOf(machine, reading.members) === name);
  const remove = [...etcdCommands(facts, "members", anyMember(facts)), ...etcdCommands(facts, "remove-member", anyMember(facts), id)];
  const effect = learner ? "no other control plane can join" : blocks;
  const others = reading.members?.filter((one) => one.id !== id && !one.learner);
  const replace = others?.length === 2 ? " and add a third control plane, because two members tolerate no failure" : "";
  const common = { kind: "etcd-leftover", subject: id, severity: "normal", machines: [], afterMs: 2 * patienceMs } as const;
  if (owner?.state === "out-of-service") {
    const machine = owner.machine.name;
    const what = `${machine} is out of service but still a member of etcd, so ${effect}`;
    const hands = `Power ${machine} on, or if it is gone for good, remove its member${replace}`;
    return { ...common, machines: [machine], what, hands, commands: [...remove, lightsout("power on", machine)] };
  }
  // A member that is joining has no name yet, and a silent control plane may run a member under a name that we do not know.
  const lacksMember = ({ machine, state }: ControlPlane): boolean =>
    state !== "out-of-service" && !reading.members?.some((one) => one.name === memberNameOf(machine, reading.members));
  if (owner || silent.some(lacksMember)) return undefined;
  const what = `The etcd member ${name || `${id}, which never started,`} belongs to no control plane in lightsout.yaml, so ${effect}`;
  const node = nodes?.find((one) => one.ready === "true" && one.machine === undefined && [one.name, one.name.split(".")[0]].includes(name));
  if (node) return { ...common, what, hands: `Add the machine of Node ${node.name} to lightsout.yaml`, commands: [lightsout("doctor")] };
  const hands = `Add its machine to lightsout.yaml as a control plane, or if it is gone for good, remove the member${replace}`;
  return { ...common, what, hands, commands: remove };
}
