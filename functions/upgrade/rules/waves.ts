/** One machine of a rollout. */
export interface RolloutMachine {
  readonly machine: string;
  readonly role: "worker" | "control-plane";
  readonly profile: string;
  /** Why it did not serve when the plan was made. */
  readonly sick?: string;
  /** It has had repeated unplanned outages, so it goes last and is never a canary. */
  readonly offender?: true;
  /** It is broken, and the change is to correct that. It goes first, and is no canary. */
  readonly corrects?: true;
  /** The changed settings that Talos accepts now, and reads only at boot. */
  readonly atBoot?: readonly string[];
}

/** A canary stands for the machines of its kind. */
export const kindOf = ({ atBoot = [], profile, role }: RolloutMachine): string => [role, profile, ...atBoot].join(" ");

/** A machine with its role in the rollout. A canary goes first, and tests the version for the machines like it. */
export interface Placed extends RolloutMachine {
  readonly canary: boolean;
  /** The machines like it wait until it has been healthy for a while. */
  readonly soaks: boolean;
}

/**
 * The order of a rollout: one worker of each hardware profile, then the control planes, then the other workers. A worker cannot stand in
 * for a control plane, so the first control plane of each profile is a canary too. Control planes come before most workers, so that
 * problems that only show in etcd or an API server are found while most machines still run the old version.
 */
export function wavesOf<Member extends RolloutMachine>(given: readonly Member[]): (Member & Placed)[] {
  // A sick machine shows little about a version, and its failure would keep those after it waiting.
  const rank = ({ offender, sick }: Member): number => (offender ? 2 : Number(sick !== undefined));
  const members = given.toSorted((a, b) => rank(a) - rank(b));
  const byKind = Map.groupBy(
    members.filter(({ corrects }) => !corrects),
    kindOf,
  );
  const placed = members.map((one) => {
    const [first, second] = byKind.get(kindOf(one)) ?? [];
    const canary = first === one && !one.offender;
    return { ...one, canary, soaks: canary && second !== undefined };
  });
  const wave = ({ canary, role }: Placed) => (role === "control-plane" ? (canary ? 1 : 2) : canary ? 0 : 3);
  return placed.toSorted((a, b) => Number(!a.corrects) - Number(!b.corrects) || wave(a) - wave(b));
}
