import type { HardwareRow } from "../../../operator/port.ts";
import { age, joined } from "../words.ts";
import { tree } from "./fields.ts";
import { type Line, lines } from "./lines.ts";
import { section, type View } from "./marks.ts";

/** The parts that need a person's hands. */
export function faultyParts({ faults }: HardwareRow): View {
  const all = faults.map(
    ({ health, kind, name, raw, serial }, index): Line => ({
      key: String(index),
      is: health === "failed" ? "fault" : "look",
      subject: name,
      what: `${health} ${kind}`,
      below: joined([raw, serial && `serial ${serial}`]),
    }),
  );
  return lines("Faulty hardware", all);
}

/** The health of each kind of part, and the versions of the firmware. */
export function hardware({ firmware, parts, readAt, stale, system }: HardwareRow): View {
  const told = {
    powerSupplies: parts.supply,
    fans: parts.fan,
    memory: parts.memory,
    drives: parts.drive,
    overall: system,
    BIOS: firmware.bios ?? "unknown",
    "BMC firmware": firmware.bmc ?? "unknown",
  };
  return section("Hardware", tree(told), joined([`read ${age(Date.parse(readAt))} ago`, stale && "out of date"]));
}
