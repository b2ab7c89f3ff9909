import { listed } from "#events";

/** The power caps in watts: for all machines together, and for each rack. */
export interface WattsLimits {
  readonly limit?: number | undefined;
  readonly perRack?: number | undefined;
}

/** The facts about a machine that the power caps need. */
export interface Drawing {
  readonly name: string;
  readonly rack?: string | undefined;
  readonly pool: string;
  /** See `peakWatts`. */
  readonly most?: number | undefined;
  readonly isOn: boolean;
}

/** The minimum draw in watts that is assumed for a machine if no draw is known in its pool. */
const assumed = 1000;

/** A machine's peak draw: the larger of the declared and the measured value. */
export const peakWatts = (declared: number | undefined, measured: number | undefined): number | undefined =>
  Math.max(declared ?? 0, measured ?? 0) || undefined;

/** The draw of a site or a rack. */
interface Sum {
  watts: number;
  /** The machines whose draw is unknown. */
  readonly guessed: string[];
  /** `guessed` as text. It is cached because `listed` sorts the names. */
  guessedText?: string | undefined;
}

/** The total peak draw of the machines that are on, checked against the power caps. */
export interface WattsTally {
  /** Why the machine would exceed a power cap together with the other machines that are on; `undefined` if it fits. */
  vetoOf(machine: string): string | undefined;
  /** Like `vetoOf`, but a machine that is already on always fits, and a machine that fits is counted as on in later calls. */
  admit(machine: string): string | undefined;
}

/** Returns the `admit` of a new tally. */
export const createWattsBudget = (limits: WattsLimits | undefined, machines: readonly Drawing[]): WattsTally["admit"] =>
  createWattsTally(limits, machines).admit;

/**
 * A machine whose draw is unknown is counted with the largest draw in its pool. If that is unknown too, the largest draw of all machines is
 * used, and at least 1,000 W. Machines without a rack count as one rack.
 */
export function createWattsTally(limits: WattsLimits | undefined, machines: readonly Drawing[]): WattsTally {
  const byName = new Map(machines.map((machine) => [machine.name, machine]));
  const ofPool = new Map<string, number>();
  for (const { most, pool } of machines) if (most !== undefined) ofPool.set(pool, Math.max(most, ofPool.get(pool) ?? 0));
  const largest = Math.max(assumed, ...ofPool.values());
  const drawOf = ({ most, pool }: Drawing) => most ?? ofPool.get(pool) ?? largest;

  const on = new Set<string>();
  const empty = (): Sum => ({ watts: 0, guessed: [] });
  const site = empty();
  const racks = new Map<string | undefined, typeof site>();
  const count = (machine: Drawing) => {
    const rack = racks.get(machine.rack) ?? empty();
    racks.set(machine.rack, rack);
    on.add(machine.name);
    for (const sum of [site, rack]) {
      sum.watts += drawOf(machine);
      if (machine.most === undefined) sum.guessed.push(machine.name);
      sum.guessedText = undefined;
    }
  };
  for (const machine of machines) if (machine.isOn) count(machine);

  const exceeds = (machine: Drawing, key: keyof WattsLimits, where: string, sum = empty()) => {
    const limit = limits?.[key];
    const others = on.has(machine.name) ? Math.round(sum.watts - drawOf(machine)) : sum.watts;
    if (limit === undefined || others + drawOf(machine) <= limit) return undefined;
    sum.guessedText ??= listed(sum.guessed);
    const guessed = machine.most === undefined ? machine.name : sum.guessedText;
    const hint = guessed === "" ? "" : `. The draw of ${guessed} is an estimate. Set it with the watts key`;
    return `${machine.name} may draw ${drawOf(machine)} W and the machines that are on${where} may draw ${others} W, but watts.${key} is ${limit} W${hint}`;
  };
  const vetoOf: WattsTally["vetoOf"] = (name) => {
    const machine = byName.get(name);
    if (!machine) return `${name} is not in the inventory, so its draw is unknown`;
    const where = machine.rack === undefined ? " and have no rack" : ` in rack ${machine.rack}`;
    return exceeds(machine, "limit", "", site) ?? exceeds(machine, "perRack", where, racks.get(machine.rack));
  };
  return {
    vetoOf,
    admit(name: string): string | undefined {
      if (on.has(name)) return undefined;
      const machine = byName.get(name);
      const veto = vetoOf(name);
      if (machine && veto === undefined) count(machine);
      return veto;
    },
  };
}
