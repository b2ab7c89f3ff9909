import { admit, type Clock, DeviceError, milliseconds, type Permit } from "#events";
import { raceAbort } from "../../race-abort.ts";
import { Secret } from "../../values.ts";
import { createGovernor, type Governor } from "../governor.ts";
import type { Receipt } from "../port.ts";
import { type OutletDriver, wrongLogin } from "./driver.ts";
import { type AnyOutlet, deviceOf, outletDrivers, outletName } from "./drivers.ts";
import type { Outlet, OutletAbout } from "./port.ts";

export interface OpenOutlet extends Outlet {
  /** Sends several requests, all of them reads. */
  about(signal?: AbortSignal): Promise<OutletAbout>;
}

/** What the outlets of one plug, PDU or Home Assistant share. */
interface Device {
  readonly governor: Governor;
  /** The secrets that it has rejected. They are not sent again, because devices block whoever keeps trying. */
  readonly rejected: Set<string>;
  /** The error of the last reading that got no answer. */
  silence?: DeviceError;
}

/**
 * Returns a function that opens one outlet of a machine. A device does one reading or act at a time, however many machines it feeds. When
 * it leaves a reading unanswered, the readings that wait behind it fail at once.
 */
export function createOutlets(options: {
  clock: Clock;
  timeoutMs?: number | undefined;
}): (machine: string, settings: AnyOutlet) => OpenOutlet {
  const { clock, timeoutMs } = options;
  const devices = new Map<string, Device>();
  return (machine, settings) => {
    const where = deviceOf(settings);
    const key = `${settings.address} ${settings.port ?? outletDrivers[settings.kind].port}`;
    const spacingMs = settings.spacing === undefined ? 0 : milliseconds(settings.spacing);
    const device = devices.get(key) ?? { governor: createGovernor({ machine: where, clock, spacingMs }), rejected: new Set() };
    devices.set(key, device);
    return openOutlet(machine, settings, device, timeoutMs);
  };
}

function openOutlet(machine: string, settings: AnyOutlet, device: Device, timeoutMs: number | undefined): OpenOutlet {
  const target = outletName(settings);
  const driver: OutletDriver = outletDrivers[settings.kind];
  const relay = driver.open({ ...settings, port: settings.port ?? driver.port }, { target, timeoutMs });
  const login = Object.values(settings)
    .flatMap((value) => (value instanceof Secret ? value.reveal() : []))
    .join("\n");

  const turn = <Result>(operation: string, work: () => Promise<Result>) =>
    device.governor.turn(operation, async () => {
      if (device.rejected.has(login)) throw wrongLogin(target, operation, "the device has rejected this login before");
      try {
        return await work();
      } catch (error) {
        if (error instanceof DeviceError && error.code === "LO_BMC_AUTH") device.rejected.add(login);
        throw error;
      }
    });

  const read =
    <Result>(operation: string, work: (signal?: AbortSignal) => Promise<Result>) =>
    async (signal?: AbortSignal): Promise<Result> => {
      const about = { target, operation, effect: "none" } as const;
      const before = device.silence;
      const reading = turn(operation, async () => {
        signal?.throwIfAborted();
        const { silence } = device;
        if (silence && silence !== before)
          throw new DeviceError("LO_BMC_TIMEOUT", about, "the device does not answer", {
            hint: "Check its address, its power and the network",
          });
        try {
          return await work(signal);
        } catch (error) {
          if (!signal?.aborted && isSilence(error)) device.silence = error;
          throw error;
        }
      });
      reading.catch(() => undefined);
      return (signal ? raceAbort(reading, signal) : reading).catch((error: unknown) => {
        throw signal?.aborted && !(error instanceof DeviceError) ? new DeviceError("LO_BMC_TIMEOUT", about, "no answer in time") : error;
      });
    };

  const checkDevice = async (operation: string, signal: AbortSignal | undefined) => {
    const expected = "id" in settings ? settings.id : undefined;
    if (expected === undefined) return;
    const seen = await relay.deviceId(signal);
    if (seen !== undefined && isSameId(seen, expected)) return;
    const message = `the device at this address is ${seen ?? "without an id"}, not ${expected}`;
    const hint = "Give the device a fixed address; if it was replaced, correct mains.id";
    throw new DeviceError("LO_BMC_IDENTITY", { target, operation, effect: "none" }, message, { hint });
  };

  const act = async (wanted: "on" | "off", permit: Permit): Promise<Receipt> => {
    admit(permit, machine, `mains-${wanted}`);
    const operation = `switch ${wanted}`;
    return turn(operation, async () => {
      await checkDevice(operation, permit.signal);
      const { raw, state } = await relay.state(permit.signal);
      return state === wanted ? { did: "already", answer: raw } : { did: "sent", answer: await relay.set(wanted === "on", permit) };
    });
  };

  return {
    name: target,
    // The state of another device must not count as proof.
    state: read("read state", async (signal) => {
      await checkDevice("read state", signal);
      return relay.state(signal);
    }),
    watts: read("read power draw", relay.watts),
    deviceId: read("read id", relay.deviceId),
    about: read("read settings", relay.about),
    on: (permit) => act("on", permit),
    off: (permit) => act("off", permit),
  };
}

const isSilence = (error: unknown): error is DeviceError =>
  error instanceof DeviceError && (error.code === "LO_BMC_TIMEOUT" || error.code === "LO_BMC_UNREACHABLE");

/** Compares two MAC addresses or serial numbers, however they are spelled. */
function isSameId(one: string, other: string): boolean {
  const plain = (id: string) => id.replace(/[\s:.-]/g, "").toLowerCase();
  return plain(one) === plain(other);
}
