import type { PowerDriver, Recognised } from "#adapters/power/driver.ts";
import { type BmcKind, bmcKinds, drivers } from "#adapters/power/drivers.ts";

/** A protocol that an address answers. */
export interface Answer extends Recognised {
  readonly kind: BmcKind;
  /** The protocol's name. */
  readonly name: string;
}

export interface Answering {
  /** In the order of the drivers. */
  readonly answers: readonly Answer[];
}

/** Finds out which protocols an address speaks. Tries all of them, or only `only`, at the same time and without a login. Never rejects. */
export async function probe(
  host: string,
  options: { port?: number | undefined; legacy?: boolean; only?: BmcKind | undefined; signal: AbortSignal },
): Promise<Answering> {
  const { legacy = false, only, port, signal } = options;
  const ask = async (kind: BmcKind): Promise<Answer[]> => {
    const driver: PowerDriver = drivers[kind];
    try {
      const found = await driver.probe({ host, port: port ?? driver.port, legacy, signal });
      return found ? [{ ...found, kind, name: driver.name }] : [];
    } catch {
      // No response and another protocol mean the same here.
      return [];
    }
  };
  return { answers: (await Promise.all((only === undefined ? bmcKinds : [only]).map(ask))).flat() };
}
