/** One machine of a rollout. */
export interface RolloutMachine {
  readonly machine: string;
  readonly role: "worker" | "control-plane";
  readonly profile: string;
  /** Why the machine was unhealthy when the plan was made. */
  readonly sick?: string;
  /** The machine has had repeated unplanned outages, so it goes last and is never a canary. */
  readonly offender?: true;
  /** The machine ran Jobs when the plan was made, so it follows the idle machines of its stage. */
  readonly hasJobs?: true;
  /** The machine is broken, and the change is meant to fix it. Such a machine goes first, and is not a canary. */
  readonly corrects?: true;
  /** The changed settings that Talos accepts now, and reads only at boot. */
  readonly atBoot?: readonly string[];
}

/** The key that groups similar machines. A canary tests the change for all machines with the same key. */
export const kindOf = ({ atBoot = [], profile, role }: RolloutMachine): string => [role, profile, ...atBoot].join(" ");

/** A machine with its role in the rollout. A canary goes first, and tests the version for the other machines of its kind. */
export interface Placed extends RolloutMachine {
  readonly canary: boolean;
  /** The other machines of its kind wait until this canary has been healthy for the soak time. */
  readonly soaks: boolean;
}

/**
 * The order of a rollout: one worker of each hardware profile, then the control planes, then the other workers. A worker cannot stand in
 * for a control plane, so the first control plane of each profile is a canary too. Control planes come before most workers, so that
 * problems that only show in etcd or an API server are found while most machines still run the old version.
 */
export function wavesOf<Member extends RolloutMachine>(given: readonly Member[]): (Member & Placed)[] {
  // An unhealthy machine is a poor test of a version, and its failure would block the machines after it.
  const rank = ({ offender, sick }: Member): number => (offender ? 2 : Number(sick !== undefined));
  const members = given.toSorted((a, b) => rank(a) - rank(b) || Number(a.hasJobs ?? false) - Number(b.hasJobs ?? false));
  const byKind = Map.groupBy(
    members.filter(({ corrects }) => !corrects),
    kindOf,
  );
  const placed = members.map((member) => {
    const [first, second] = byKind.get(kindOf(member)) ?? [];
    const canary = first === member && !member.offender;
    return { ...member, canary, soaks: canary && second !== undefined };
  });
  const wave = ({ canary, role }: Placed) => (role === "control-plane" ? (canary ? 1 : 2) : canary ? 0 : 3);
  return placed.toSorted((a, b) => Number(!a.corrects) - Number(!b.corrects) || wave(a) - wave(b));
}
