import { z } from "zod";
import type { OutletDriver } from "#adapters/power/mains/driver.ts";
import { type AnyOutlet, outletDrivers, outletKinds } from "#adapters/power/mains/drivers.ts";
import { choice, section } from "#adapters/values.ts";
import { present } from "#events";
import { atOneLevel } from "./bmc.ts";
import type { ConfigFinding } from "./problem.ts";

const forPdu = "Write the PDU's family: apc, apc-rpdu or raritan. For another, write command, and set program to its fence agent";

const kind = choice(outletKinds, {
  "home-assistant": "Write homeassistant",
  snmp: forPdu,
  pdu: forPdu,
  ...Object.fromEntries(["fence", "fence-agent", "script", "exec"].map((word) => [word, "Write command, and set program"])),
})
  .optional()
  .describe("The type of smart plug or PDU; apc-rpdu is for APC's AP7000 series, and command runs a fence agent or script.");

const keys: Readonly<Record<string, z.ZodType>> = Object.fromEntries(
  Object.values<OutletDriver>(outletDrivers)
    .toReversed()
    .flatMap((driver) => Object.entries(driver.keys).map(atOneLevel)),
);

const entry = section({ kind, ...keys });
type OutletEntry = Readonly<Record<string, unknown>> & z.output<typeof entry>;

/** `mains` as written, of a machine, of a pool and in `defaults`: one entry or a list. */
export const writtenMains = z.union([entry, z.array(entry).min(1)]);
type Written = z.output<typeof writtenMains> | undefined;

/**
 * Completes the outlets of one machine. Each takes what it lacks from the entries of `inherited` that name no other kind, address
 * or program, so that one device never gets the password of another. What is wrong is reported.
 *
 * @param inherited the most specific level first
 */
export function completeMains(
  written: Written,
  inherited: readonly Written[],
  report: (finding: ConfigFinding) => void,
): readonly AnyOutlet[] | undefined {
  if (written === undefined) return undefined;
  const shared: readonly OutletEntry[] = inherited.flatMap((level) => level ?? []);
  const outlets = [written].flat().map((own: OutletEntry, index) => {
    let merged: OutletEntry = present(own);
    for (const other of shared) if (agree(merged, other)) merged = withInherited(merged, other);
    if (merged.kind !== undefined && "tlsPort" in outletDrivers[merged.kind]) {
      // A `tls` for all kinds is meant for those that need one. It must not turn on HTTPS for a plug.
      const named = shared.filter((other) => (other.kind ?? other.address) !== undefined && agree(merged, other));
      merged = { ...merged, tls: [own, ...named].find(({ tls }) => tls !== undefined)?.tls };
    }
    const at = Array.isArray(written) ? ["mains", index] : ["mains"];
    return complete(merged, own, ({ path, ...finding }) => report({ path: [...at, ...path], ...finding }));
  });
  return outlets.every((outlet) => outlet !== undefined) ? outlets : undefined;
}

/** `options` are inherited one by one. */
function withInherited(own: OutletEntry, other: OutletEntry): OutletEntry {
  const options = own.options && other.options ? { options: { ...other.options, ...own.options } } : {};
  return { ...present(other), ...own, ...options };
}

const agree = (one: OutletEntry, other: OutletEntry) =>
  ["kind", "address", "program"].every((key) => one[key] === undefined || other[key] === undefined || one[key] === other[key]);

function complete(merged: OutletEntry, own: OutletEntry, report: (finding: ConfigFinding) => void): AnyOutlet | undefined {
  const lacks = (key: string) => {
    report({ path: [], message: `The key ${key} is missing`, fix: `Set mains.${key} here, in the pool or in defaults` });
    return undefined;
  };
  if (merged.kind === undefined) return lacks("kind");
  const driver: OutletDriver = outletDrivers[merged.kind];
  for (const key of Object.keys(present(own)).filter((one) => one !== "kind" && !(one in driver.keys))) {
    const fix = `Remove it. Valid keys for this kind: ${Object.keys(driver.keys).join(", ")}`;
    report({ path: [key], on: "key", message: `${driver.name} has no ${key}`, fix });
  }
  const read = Object.entries(driver.keys).map(([key, reader]) => {
    const found = merged[key] === undefined ? reader.safeParse(undefined) : { success: true, data: merged[key] };
    if (!found.success) lacks(key);
    return { key, ...found };
  });
  if (read.some(({ success }) => !success)) return undefined;
  const outlet = present({ kind: merged.kind, ...Object.fromEntries(read.map(({ data, key }) => [key, data])) }) as AnyOutlet;
  for (const { key, ...misfit } of driver.misfits?.(outlet) ?? []) report({ path: key.split("."), ...misfit });
  return outlet;
}
