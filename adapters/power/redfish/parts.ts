import { type PartHealth, type PartKind, worstHealth } from "#events";
import { at, type Fields, list, numeric, text } from "../fields.ts";
import { isFaulty, label } from "../hardware.ts";

/** A supply, fan, memory module or drive, or a slot for one. */
export interface Part {
  readonly health: PartHealth | "absent";
  readonly name?: string | undefined;
  readonly serial?: string | undefined;
  readonly raw: string;
}

const healths: ReadonlyMap<string | undefined, PartHealth> = new Map([
  ["ok", "ok"],
  ["warning", "degraded"],
  ["critical", "failed"],
]);

const healthAt = (owner: unknown, name: string): PartHealth => healths.get(text(owner, "Status", name)?.toLowerCase()) ?? "unknown";

/** The health of a resource with all that is below it. Many BMCs set only one of the two values. */
export function rollUpOf(owner: unknown): PartHealth {
  return worstHealth([healthAt(owner, "Health"), healthAt(owner, "HealthRollup")].filter((health) => health !== "unknown"));
}

/** Whether a resource says that all below it is healthy. Its `Health` alone is only about itself. */
export const vouches = (owner: unknown): boolean => healthAt(owner, "HealthRollup") === "ok" && rollUpOf(owner) === "ok";

/** A supply whose cord is pulled may call itself healthy. */
const lostInputOf = (part: unknown): string | undefined =>
  ["LossOfInput", "OutOfRange"].find((one) => one === text(part, "LineInputStatus"));

function rawOf(owner: unknown): string {
  const told = ["State", "Health", "HealthRollup"].map((name) => text(owner, "Status", name));
  const predicted = at(owner, "FailurePredicted") === true ? "failure predicted" : undefined;
  return [...new Set([...told, predicted, lostInputOf(owner)])]
    .filter((word) => word !== undefined && word !== "Enabled" && word !== "OK")
    .join(", ");
}

function healthOf(part: unknown): Part["health"] {
  const [state, told] = [text(part, "Status", "State"), rollUpOf(part)];
  // An iLO gives an empty bay the health Warning.
  if (state === "Absent") return "absent";
  if (isFaulty(told)) return told;
  // A GB300 predicts the failure of an empty slot, which has no health, model or serial.
  const isFitted = told !== "unknown" || Boolean(text(part, "Model") || text(part, "SerialNumber"));
  if (state === "Degraded" || lostInputOf(part) !== undefined || (isFitted && at(part, "FailurePredicted") === true)) return "degraded";
  if (numeric(part, "CapacityMiB") === 0) return "absent";
  // The health of a part that is out of use may be its last one, or a default.
  return state === "UnavailableOffline" || state === "Disabled" ? "unknown" : told;
}

/** What is printed on the machine, as far as the BMC knows it. */
function nameOf(part: unknown): string | undefined {
  const bay = numeric(part, "Oem", "Hpe", "BayNumber");
  return (
    text(part, "DeviceLocator") ??
    text(part, "PhysicalLocation", "PartLocation", "ServiceLabel") ??
    text(part, "Location", "PartLocation", "ServiceLabel") ??
    text(part, "Location") ??
    (bay === undefined ? undefined : `Bay ${bay}`) ??
    text(part, "Name") ??
    text(part, "FanName") ??
    text(part, "Id")
  );
}

/** Judges the parts of one list. Those that share a name are told apart by their id or their position. */
export function partsOf(all: readonly unknown[]): Part[] {
  const alike = Map.groupBy(all, nameOf);
  return all.map((part, index) => {
    const name = nameOf(part);
    const isShared = name !== undefined && alike.get(name)?.length !== 1;
    return {
      health: healthOf(part),
      name: isShared ? `${label(name)} ${text(part, "Id") ?? text(part, "MemberId") ?? index}` : name,
      serial: text(part, "SerialNumber"),
      raw: rawOf(part),
    };
  });
}

/** The parts, and a fault that their owner reports although none of them shows it: a failed controller, or a part that is gone. */
export function withRollUp(parts: readonly Part[], owner: unknown, name?: string): readonly Part[] {
  const health = rollUpOf(owner);
  return !isFaulty(health) || parts.some(isAtFault) ? parts : [...parts, { health, name, raw: rawOf(owner) }];
}

/** The parts, and a redundancy that is lost although none of them has failed: a supply that was pulled out. */
export function withRedundancy(parts: readonly Part[], owner: Fields, key: string): readonly Part[] {
  const lost = list(owner, key).find((group) => text(group, "Status", "State") === "Enabled" && isFaulty(rollUpOf(group)));
  return !lost || parts.some(isAtFault) ? parts : [...parts, { health: "degraded", raw: `redundancy ${rawOf(lost)}` }];
}

export const isAtFault = (part: Part): part is Part & { readonly health: "degraded" | "failed" } =>
  part.health !== "absent" && isFaulty(part.health);

/** Reads all parts of a kind from one of the places where a BMC may list them. */
export type Listing = () => Promise<readonly Part[]>;

/** The listings of each kind, the best first. */
export type Listings = Readonly<Record<PartKind, readonly Listing[]>>;
