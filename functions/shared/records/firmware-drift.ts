import type { Machine } from "#adapters/inventory/port.ts";
import { type EventStore, machineRecord, present } from "#events";
import { tokenOf } from "../rules/digest-tokens.ts";
import type { FirmwareDifference } from "../rules/firmware/declared.ts";

/** The last comparison of a machine's firmware with its declaration. Kept in the bucket `seen`. */
export interface FirmwareDrift {
  readonly at: number;
  /** A digest of the declaration that was compared. */
  readonly declaration: string;
  readonly differences: readonly FirmwareDifference[];
  /** The model that the BMC reports, if firmware is declared only for other models. */
  readonly unmatchedModel?: string;
  /** Why the last reading failed. If set, `differences` comes from an earlier reading. */
  readonly failure?: string;
}

export type Comparison = Pick<FirmwareDrift, "differences" | "unmatchedModel">;

export const firmwareDriftRecord = machineRecord<FirmwareDrift>("seen", "firmware-drift.");

/** A digest of a machine's firmware declaration. Image paths are left out, because they may differ between Lightsout instances. */
export const declarationOf = ({ bmc, firmware }: Machine): string =>
  tokenOf(
    bmc?.address,
    JSON.stringify(firmware, (key, value) => (key === "file" ? undefined : value)),
  );

/** Stores the differences of a machine, or why they could not be read. */
export async function storeDrift(store: Pick<EventStore, "kv">, machine: Machine, found: Comparison | string, at: number): Promise<void> {
  const declaration = declarationOf(machine);
  await firmwareDriftRecord.change(store, machine.name, (last) =>
    typeof found === "string"
      ? { at, declaration, differences: last?.declaration === declaration ? last.differences : [], failure: found }
      : { at, declaration, differences: found.differences, ...present({ unmatchedModel: found.unmatchedModel }) },
  );
}
