import { listed } from "#events";

/** The most that all machines, and those of one rack, may draw together. */
export interface WattsLimits {
  readonly limit?: number | undefined;
  readonly perRack?: number | undefined;
}

/** A machine as the limits count it. */
export interface Drawing {
  readonly name: string;
  readonly rack?: string | undefined;
  readonly pool: string;
  /** See `peakWatts`. */
  readonly most?: number | undefined;
  readonly isOn: boolean;
}

/** The least that a machine counts as if no draw is known in its pool. */
const assumed = 1000;

/** The most that a machine draws: the larger of what is declared and what was measured. */
export const peakWatts = (declared: number | undefined, measured: number | undefined): number | undefined =>
  Math.max(declared ?? 0, measured ?? 0) || undefined;

/** The draw of a site or a rack. */
interface Sum {
  watts: number;
  /** The machines whose draw is unknown. */
  readonly guessed: string[];
  /** Kept, because listing them sorts them. */
  guessedText?: string | undefined;
}

/** What the machines that are on may draw together. */
export interface WattsTally {
  /** Why the machine does not fit beside the other machines that are on. */
  vetoOf(machine: string): string | undefined;
  /** Like `vetoOf`, but a machine that is on always fits, and one that fits counts as on from then on. */
  admit(machine: string): string | undefined;
}

/** Returns the `admit` of a new tally. */
export const createWattsBudget = (limits: WattsLimits | undefined, machines: readonly Drawing[]): WattsTally["admit"] =>
  createWattsTally(limits, machines).admit;

/**
 * A machine whose draw is unknown counts as the largest of its pool; if that is unknown too, as the largest of all, and at least as
 * 1,000 W. Machines without a rack count as one rack.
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
