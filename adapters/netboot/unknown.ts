import {
  type Clock,
  dayMs,
  isPlaceholderSerial,
  isPlaceholderUuid,
  type Kv,
  normaliseUuid,
  oneAtATime,
  present,
  singleRecord,
} from "#events";
import { createIdentifier, normaliseMac, type Seen, withOtherSerials } from "./identify.ts";
import type { Bootable } from "./port.ts";

/** A client of the boot server that matches no machine of the inventory. Its identity is what it claims. */
type Visit = {
  readonly uuid?: string;
  readonly serial?: string;
  readonly macs: readonly string[];
  readonly address: string;
  /** Milliseconds since the epoch. */
  readonly at: number;
};

export interface UnknownMachines {
  /** Returns whether the machine is new on the list. */
  record(seen: Seen, address: string): Promise<boolean>;
  /** The newest first, without those that the inventory has by now. */
  list(): Promise<readonly (Visit & { readonly why: string })[]>;
}

const visitsRecord = singleRecord<readonly Visit[]>("seen", "unknown-boots");
const mostKept = 100;
const keptMs = 7 * dayMs;
const windowMs = 60_000;

const idOf = ({ macs, serial, uuid }: Visit): string => JSON.stringify([uuid, serial, macs]);

/**
 * Keeps the list in one record that all instances share. The boot server needs no login, so the writes are bounded too: each minute, one
 * for each machine and `mostKept` in all.
 */
export function createUnknownMachines(options: {
  kv: Kv;
  clock: Clock;
  machines: () => readonly Bootable[];
  serialsOf?: ((machine: string) => Promise<readonly string[]>) | undefined;
}): UnknownMachines {
  const { clock, kv } = options;
  const identify = withOtherSerials(createIdentifier(options.machines), options.serialsOf);
  let window = { since: clock.mono(), ids: new Set<string>() };
  const inTurn = oneAtATime();

  const recent = (visits: readonly Visit[] = []): Visit[] => visits.filter(({ at }) => clock.now() - at < keptMs);
  const write = async (visit: Visit): Promise<boolean> => {
    let isNew = false;
    await visitsRecord.change({ kv }, (stored) => {
      const others = recent(stored).filter((one) => idOf(one) !== idOf(visit));
      isNew = others.length === recent(stored).length;
      return [visit, ...others].slice(0, mostKept);
    });
    return isNew;
  };

  return {
    async record(seen, address) {
      const visit: Visit = { ...identityIn(seen), address, at: clock.now() };
      if ((visit.uuid ?? visit.serial ?? visit.macs[0]) === undefined) return false;
      if (clock.mono() - window.since >= windowMs) window = { since: clock.mono(), ids: new Set() };
      if (window.ids.has(idOf(visit)) || window.ids.size >= mostKept) return false;
      window.ids.add(idOf(visit));
      return inTurn(() => write(visit));
    },
    async list() {
      await inTurn.idle();
      const rows = recent(await visitsRecord.get({ kv })).map(async (visit) => {
        const { macs, serial, uuid } = visit;
        const found = await identify({ uuids: uuid ? [uuid] : [], serials: serial ? [serial] : [], macs });
        return found.machine ? [] : [{ ...visit, why: found.why }];
      });
      return (await Promise.all(rows)).flat();
    },
  };
}

function identityIn({ macs, serials, uuids }: Seen): Pick<Visit, "uuid" | "serial" | "macs"> {
  const uuid = uuids.map((one) => normaliseUuid(one)).find((one) => one !== undefined && !isPlaceholderUuid(one));
  const serial = serials.find((one) => !isPlaceholderSerial(one))?.replace(/[^ -~]/g, "?");
  return { ...present({ uuid, serial: serial?.trim().slice(0, 100) }), macs: [...new Set(macs.flatMap((one) => normaliseMac(one) ?? []))] };
}
