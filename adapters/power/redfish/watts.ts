import { type Clock, hourMs, isPossibleDraw, UnsupportedError } from "#events";
import { at, type Fields, link, list, numeric, pathOf, text } from "../fields.ts";
import { type Chassis, chassisOf } from "./chassis.ts";
import type { Client } from "./client.ts";
import type { Service } from "./discovery.ts";
import { optional } from "./optional.ts";
import { idOf } from "./paths.ts";

/** Reads the watts from one place; `undefined` if that has no value. */
type Source = (signal?: AbortSignal) => Promise<number | undefined>;

/** How soon a BMC is searched again if nothing on it had a reading. A search can take fifty requests. */
const searchAgainMs = hourMs;
const maxSupplies = 16;
/** Most sensors of a chassis to read for their names. */
const maxSensors = 32;

/** Ids of sensors for the whole machine, without separators: PWR_SYSTEM (DGX), SystemBoardPwrConsumption (iDRAC), total_power (OpenBMC). */
const wholeMachine =
  /^(power)?((pwr|power)(sys|system|total)|(sys|system|total|platform|chassis|node)(input|total|system)?(pwr|power)|(systemboard)?(pwr|power)consumption)\d*$/i;
/** The values of PhysicalContext of a power control that measures only a part. */
const partContext = /CPU|GPU|Memory|Accelerator|Fan|Storage|Regulator/i;
/** What a power control measures. The first is the machine's unless its context says otherwise; a later one may say so only in its name. */
const contextOf = (control: unknown, index: number): string =>
  text(control, "PhysicalContext") ?? (index > 0 ? text(control, "Name") : "") ?? "";

/** Whether a chassis links to anything that may hold a power meter. */
export const mayHaveMeter = (chassis: Fields): boolean =>
  ["EnvironmentMetrics", "Power", "PowerSubsystem"].some((name) => link(chassis, name) !== undefined);

const sum = (values: readonly (number | undefined)[]): number | undefined =>
  values.reduce((total, value) => (value === undefined ? total : (total ?? 0) + value), undefined);

/** The power controls of a Power resource that measure the whole machine. */
const controlsIn = (power: Fields): readonly unknown[] =>
  list(power, "PowerControl").filter((control, index) => !partContext.test(contextOf(control, index)));

const suppliedBy = (power: Fields, property: string): number | undefined =>
  sum(list(power, "PowerSupplies").map((supply) => numeric(supply, property)));

/**
 * A node of a Supermicro Twin reports the sum of the supplies that it shares, and only its statistics are its own. So a reading that is this
 * sum, and far above the node's maximum, is replaced by the node's average.
 */
function ownDraw(watts: number | undefined, power: Fields): number | undefined {
  const statistics = at(controlsIn(power)[0], "PowerMetrics");
  const maximum = numeric(statistics, "MaxConsumedWatts");
  if (watts === undefined || !maximum || watts <= 1.5 * maximum) return watts;
  const totals = ["LastPowerOutputWatts", "PowerOutputWatts", "PowerInputWatts"].flatMap((property) => suppliedBy(power, property) ?? []);
  // The supplies are not all sampled at the same moment.
  const isShared = totals.some((total) => Math.abs(total - watts) <= 0.05 * watts);
  return isShared ? numeric(statistics, "AverageConsumedWatts") : watts;
}

const withoutSeparators = (name: string): string => name.replace(/%20|[\W_]/g, "");

/** Whether a sensor with this id is worth a request for its name. */
const mayMeasureMachine = (id: string): boolean =>
  /power|pwr|watt|^(sensor)?\d+$/i.test(id) && !/CPU|GPU|Memory|DIMM|Accelerator|Fan|PSU/i.test(id);

/** A Cray EX has the name Node for its sensor ChassisVoltageRegulator0InputPower. */
function isNamedForMachine(sensor: Fields): boolean {
  const name = withoutSeparators(text(sensor, "Name") ?? "");
  const isPower = text(sensor, "ReadingType") === "Power" || text(sensor, "ReadingUnits") === "W";
  return isPower && (wholeMachine.test(name) || wholeMachine.test(`${name}Power`));
}

/** Yields the places in which a chassis may report the machine's draw, the best first. */
async function* sourcesIn(client: Client, { body, isPart }: Chassis, searching?: AbortSignal): AsyncGenerator<Source> {
  const read = (path: string | undefined, signal?: AbortSignal): Promise<Fields> => optional(client, signal).one(path);
  /** A sensor's excerpt may have only the link to the sensor. */
  const excerpt = async (value: unknown, signal?: AbortSignal): Promise<number | undefined> =>
    numeric(value, "Reading") ?? numeric(await read(pathOf(at(value, "DataSourceUri")), signal), "Reading");
  const [metrics, power, subsystem] = ["EnvironmentMetrics", "Power", "PowerSubsystem"].map((name) => link(body, name));

  // The metrics of a part are those of the part alone.
  if (metrics && !isPart) yield async (signal) => excerpt(at(await read(metrics, signal), "PowerWatts"), signal);
  if (power) {
    yield async (signal) => {
      const found = await read(power, signal);
      const [watts] = controlsIn(found).flatMap((control) => numeric(control, "PowerConsumedWatts") ?? []);
      return ownDraw(watts, found);
    };
  }
  if (isPart) return;
  const sensors = await optional(client, searching).members(link(body, "Sensors"));
  const sensorAt =
    (path: string): Source =>
    async (signal) =>
      numeric(await read(path, signal), "Reading");
  yield* sensors.filter((path) => wholeMachine.test(withoutSeparators(idOf(path)))).map(sensorAt);
  if (subsystem) {
    yield async (signal) => {
      const supplies = await optional(client, signal).members(link(await read(subsystem, signal), "PowerSupplies"));
      const inputs: (number | undefined)[] = [];
      for (const supply of supplies.slice(0, maxSupplies)) {
        const body = await read(supply, signal);
        const watts = await excerpt(at(await read(link(body, "Metrics"), signal), "InputPowerWatts"), signal);
        // Without a supply that works, the sum would be only a part of the draw.
        if (watts === undefined && text(body, "Status", "State") === "Enabled" && text(body, "Status", "Health") === "OK") return undefined;
        inputs.push(watts);
      }
      return sum(inputs);
    };
  }
  if (power) {
    yield async (signal) => {
      const found = await read(power, signal);
      return ownDraw(suppliedBy(found, "PowerInputWatts"), found);
    };
  }
  for (const path of sensors.filter((one) => mayMeasureMachine(idOf(one))).slice(0, maxSensors)) {
    if (isNamedForMachine(await read(path, searching))) yield sensorAt(path);
  }
}

/** Yields the places that may report the draw of this machine and of no other: those of its box, then those of its boards. */
async function* sourcesOf(client: Client, service: Service, signal?: AbortSignal): AsyncGenerator<Source> {
  const parts: Chassis[] = [];
  let hasBox = false;
  for await (const chassis of chassisOf(client, service, signal)) {
    if (chassis.isShared) continue;
    hasBox ||= !chassis.isPart && Object.keys(chassis.body).length > 0;
    if (chassis.isPart) parts.push(chassis);
    else yield* sourcesIn(client, chassis, signal);
  }
  // Without a box, a machine's only part is the machine.
  for (const part of parts) yield* sourcesIn(client, { ...part, isPart: hasBox || parts.length > 1 }, signal);
}

/** The power meter of one machine. */
export interface Meter {
  /** Throws `LO_UNSUPPORTED` if nothing reports a draw. BMCs without a meter report 0 W. */
  read(service: Service, signal?: AbortSignal): Promise<number>;
  /** Whether anything reports a draw. */
  isThere(service: Service, signal?: AbortSignal): Promise<boolean>;
}

/** Finds where the BMC reports the machine's draw, and then asks only there. */
export function createMeter(client: Client, clock: Clock): Meter {
  /** The places that had a number in the last search: those with a 0, and the one that ended it. */
  let known: { readonly sources: readonly Source[]; readonly at: number } | undefined;

  const find = async (service: Service, signal?: AbortSignal): Promise<number | undefined> => {
    let isGone = false;
    for (const source of known?.sources ?? []) {
      const watts = await source(signal);
      if (isPossibleDraw(watts)) return watts;
      isGone ||= watts === undefined;
    }
    // A meter that has failed once stays known, so that the next reading finds it again.
    if (known && clock.mono() - known.at < (isGone ? searchAgainMs / 6 : searchAgainMs)) return undefined;
    const sources: Source[] = [];
    let watts: number | undefined;
    for await (const source of sourcesOf(client, service, signal)) {
      watts = await source(signal);
      if (watts !== undefined) sources.push(source);
      if (isPossibleDraw(watts)) break;
    }
    known = { sources, at: clock.mono() };
    return isPossibleDraw(watts) ? watts : undefined;
  };

  return {
    async read(service, signal) {
      const watts = await find(service, signal);
      if (watts !== undefined) return watts;
      const why = known?.sources.length ? "the BMC's power meter has no reading" : "the BMC reports no power meter";
      throw new UnsupportedError(client.machine, "power-reading", why);
    },
    isThere: async (service, signal) => (await find(service, signal)) !== undefined,
  };
}
