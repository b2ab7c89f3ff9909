import type { EtcdAlarm } from "#adapters/os/port.ts";
import type { Timeline } from "./timeline.ts";

export interface FakeMember {
  /** 16 hexadecimal digits. */
  readonly id: string;
  readonly machine: string;
  learner: boolean;
  /** False until the member has started for the first time. */
  started: boolean;
  /** The member's data is gone from its machine, so the member never serves again. */
  lost: boolean;
  /** The errors that the member reports in its status. */
  errors: string[];
}

/** The etcd cluster of the fake control planes. Members, alarms and errors may be changed at any time. */
export interface FakeEtcd {
  members: FakeMember[];
  alarms: EtcdAlarm[];
  /** Machines that still have the data of an etcd that a restore has replaced. They do not join until they are wiped. */
  readonly replaced: Set<string>;
  /** Safety violations: a message for each thing that happened but must never happen. */
  readonly violations: string[];
  /** Increases whenever a member is added or removed. Snapshots contain this number. */
  revision: number;
  of(machine: string): FakeMember | undefined;
  /** Whether more than half of the voters serve. */
  quorate(): boolean;
  leader(): FakeMember | undefined;
  /** Moves the leadership away from a machine, and returns the new leader. */
  forfeit(machine: string): FakeMember | undefined;
  /** Adds a machine that is a voter from the start. */
  found(machine: string): void;
  /** Makes a machine the only member: a new cluster, or one recovered from a snapshot. */
  begin(machine: string, recover: boolean): void;
  /** Removes a member. It is a violation if the removal costs etcd its quorum. */
  remove(member: FakeMember, how: "leave" | "remove"): void;
  /** Called when the machine's disk was wiped. */
  wiped(machine: string): void;
  /** Called when a machine is up. Control planes that are not voters yet join the cluster, if there is one. */
  came(): void;
  /**
   * Called when Lightsout has told a machine to go down. It is a violation unless the members that are serving and were not told to go down
   * are still a majority. If another member fails by itself before the machine is down, that is not a violation.
   */
  asked(machine: string, what: string): void;
  /** Called when the machine is down or starts again, which completes the request that `asked` recorded. */
  went(machine: string): void;
}

/** How long a machine that is up takes to become a learner, and a learner to become a voter. */
const joinMs = 5000;

/** @param runs whether a machine is up and reaches the other members. Called during state changes, so it must have no side effects */
export function createFakeEtcd(options: {
  timeline: Timeline;
  runs: (machine: string) => boolean;
  controlPlanes: () => readonly string[];
}): FakeEtcd {
  const { timeline, runs } = options;
  let members: FakeMember[] = [];
  let leading: string | undefined;
  let next = 0x8e9e05c52164694dn;
  const voters = () => etcd.members.filter(({ learner }) => !learner);
  const serves = (member: FakeMember) => member.started && !member.lost && runs(member.machine);
  const add = (machine: string, learner: boolean): FakeMember => {
    const member = { id: next.toString(16), machine, learner, started: !learner, lost: false, errors: [] };
    next += 0x0101n;
    etcd.members.push(member);
    etcd.revision += 1;
    return member;
  };
  /** Before a machine without etcd data joins, it removes the old member that has its name. */
  const replace = (machine: string): FakeMember => {
    etcd.members = etcd.members.filter((member) => member.machine !== machine);
    return add(machine, true);
  };
  const joining = new Set<string>();
  const leaving = new Set<string>();
  /**
   * Adds a machine as a learner, and makes it a voter when it has caught up. If that fails, it is tried again when the next machine comes
   * up.
   */
  const join = (machine: string) => {
    joining.add(machine);
    timeline.after(joinMs, () => {
      const member = runs(machine) && etcd.quorate() ? (etcd.of(machine) ?? replace(machine)) : undefined;
      timeline.after(joinMs, () => {
        joining.delete(machine);
        if (!member || etcd.of(machine) !== member || !runs(machine) || !etcd.quorate()) return;
        member.started = true;
        member.learner = false;
      });
    });
  };

  const etcd: FakeEtcd = {
    get members() {
      timeline.catchUp();
      return members;
    },
    set members(set) {
      members = set;
    },
    alarms: [],
    replaced: new Set(),
    violations: [],
    revision: 1,
    of: (machine) => etcd.members.findLast((member) => member.machine === machine && !member.lost),
    quorate() {
      let lead = 0;
      for (const member of etcd.members) if (!member.learner) lead += serves(member) ? 1 : -1;
      return lead > 0;
    },
    leader() {
      if (!etcd.quorate()) return undefined;
      const able = voters().filter(serves);
      const leader = able.find(({ id }) => id === leading) ?? able[0];
      leading = leader?.id;
      return leader;
    },
    forfeit(machine) {
      if (etcd.leader()?.machine !== machine) return undefined;
      const heir = voters().find((member) => member.machine !== machine && serves(member));
      if (heir) leading = heir.id;
      return heir;
    },
    found(machine) {
      add(machine, false);
    },
    begin(machine, recover) {
      const other = etcd.members.find((member) => member.machine !== machine && !member.lost);
      if (recover ? etcd.quorate() : other !== undefined) {
        etcd.violations.push(`etcd was bootstrapped on ${machine} while it ${recover ? "had a majority" : `lived on ${other?.machine}`}`);
      }
      for (const member of etcd.members) if (member.machine !== machine && !member.lost) etcd.replaced.add(member.machine);
      etcd.members = [];
      add(machine, false);
      etcd.came();
    },
    remove(member, how) {
      if (how === "remove" && serves(member)) etcd.violations.push(`etcd member ${member.machine} was removed while it served`);
      const before = etcd.quorate() && voters().length > 1;
      etcd.members = etcd.members.filter((one) => one !== member);
      etcd.revision += 1;
      if (before && !etcd.quorate()) etcd.violations.push(`etcd lost its majority: ${member.machine} was taken out of etcd`);
    },
    wiped(machine) {
      etcd.replaced.delete(machine);
      const member = etcd.of(machine);
      if (!member) return;
      if (etcd.quorate()) etcd.violations.push(`${machine} was wiped while it was still a member of etcd`);
      member.lost = true;
    },
    came() {
      if (etcd.members.length === 0) return;
      for (const machine of options.controlPlanes().filter((name) => runs(name) && !joining.has(name) && !etcd.replaced.has(name))) {
        if (etcd.of(machine)?.learner ?? true) join(machine);
      }
    },
    asked(machine, what) {
      leaving.add(machine);
      const left = voters().filter((member) => serves(member) && !leaving.has(member.machine));
      if (etcd.quorate() && voters().length > 1 && left.length * 2 <= voters().length)
        etcd.violations.push(`etcd lost its majority: ${what}`);
    },
    went(machine) {
      leaving.delete(machine);
    },
  };
  return etcd;
}
