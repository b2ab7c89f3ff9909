import type { InitMachine } from "#adapters/cli/mod.ts";
import { isPlaceholderSerial, isPlaceholderUuid } from "#events";
import type { WrittenEntry } from "./file.ts";
import type { BmcReading, WrittenBmc } from "./read-bmc.ts";

/** A machine as it is written to the file, and as it is reported to the user. */
export interface Entered {
  readonly entry: WrittenEntry;
  readonly machine: InitMachine;
}

/** An entry for a machine whose BMC answers with a protocol that is not supported yet. */
export function unsupported(address: string, server: string, name: string): Entered {
  const note = `${server} is not supported yet: Lightsout watches, cordons and drains the machine, and asks a person to switch its power; add its uuid or serial by hand`;
  return {
    entry: {
      name,
      comment: `${server} at ${address}: not supported yet. Add the machine's uuid or serial`,
      keys: { bmc: { kind: "none" } },
    },
    machine: { name, kind: "none", address, macs: [], notes: [note] },
  };
}

/** An entry for a machine with the data from its BMC. A placeholder uuid or serial is left out. */
export function known(name: string, bmc: WrittenBmc, { about, identity, state }: BmcReading): Entered {
  const { firmware, manufacturer, model, serial: reported, uuids } = identity;
  const uuid = uuids.find((one) => !isPlaceholderUuid(one));
  const serial = reported !== undefined && !isPlaceholderSerial(reported) ? reported : undefined;
  const notes = [
    ...(uuid === undefined
      ? [
          `its uuid (${uuids[0] ?? "none"}) is a manufacturer's placeholder and does not identify it${serial === undefined ? "" : "; its serial does"}`,
        ]
      : []),
    ...(uuid === undefined && serial === undefined
      ? ["neither uuid nor serial identifies it: acts on it are refused until one is set at the BMC"]
      : []),
    ...(about.account?.may === "too-little" ? [`${bmc.user} is ${about.account.role}, which is not allowed to switch power`] : []),
  ];
  const { macs } = about;
  const box = [manufacturer, model].filter(Boolean).join(" ") || "A machine";
  const keys = { ...(uuid !== undefined && { uuid }), ...(serial !== undefined && { serial }), ...(macs.length > 0 && { macs }), bmc };
  return {
    entry: { name, comment: `${box}${firmware === undefined ? "" : `, BMC firmware ${firmware}`}`.replace(/\s+/g, " "), keys },
    machine: {
      name,
      kind: bmc.kind,
      address: bmc.address,
      ...(bmc.tls && { fingerprint: bmc.tls.pin }),
      ...(uuid !== undefined && { uuid }),
      ...(serial !== undefined && { serial }),
      ...(manufacturer !== undefined && { manufacturer }),
      ...(model !== undefined && { model }),
      power: state.raw,
      macs,
      notes,
    },
  };
}
