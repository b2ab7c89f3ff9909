import { admit, type Clock, DeviceError, isMissedReading, milliseconds, type Permit, raceAbort } from "#events";
import { Secret } from "../../values.ts";
import type { Misfit } from "../driver.ts";
import { createGovernor, type Governor } from "../governor.ts";
import { retryPauseAfter } from "../password.ts";
import type { Receipt } from "../port.ts";
import { type OutletDriver, type Shared, wrongLogin } from "./driver.ts";
import { type AnyOutlet, deviceOf, outletDrivers, outletName, outletPort } from "./drivers.ts";
import { createLoginPause, type LoginPause } from "./login-pause.ts";
import type { Outlet, OutletAbout } from "./port.ts";

export interface OpenOutlet extends Outlet {
  /** Sends several requests, all of them reads. */
  about(signal?: AbortSignal): Promise<OutletAbout>;
  /** Mistakes in its settings that loading the configuration cannot see. */
  mistakes(signal?: AbortSignal): Promise<readonly Misfit[]>;
}

/** One user and secret at one device. */
interface Login extends Shared {
  /** A `rejected` login is sent again only after a pause, because devices block whoever keeps trying. */
  is: "unproven" | "accepted" | "rejected";
  rejections: number;
  retryAt: number;
  /** Present if it has a secret, and its driver cannot recognize a rejection. */
  readonly pause: LoginPause | undefined;
}

/** What the outlets of one plug, PDU or Home Assistant share. */
interface Device {
  readonly governor: Governor;
  readonly logins: Map<string, Login>;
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
    const program = "program" in settings ? settings.program : "";
    const where = deviceOf(settings) || program;
    const key = `${settings.address ?? program} ${outletPort(settings)}`;
    const spacingMs = settings.spacing === undefined ? 0 : milliseconds(settings.spacing);
    const device = devices.get(key) ?? { governor: createGovernor({ machine: where, clock, spacingMs }), logins: new Map() };
    devices.set(key, device);
    return openOutlet(machine, settings, device, loginAt(device, settings, clock), clock, timeoutMs);
  };
}

function loginAt({ logins }: Device, settings: AnyOutlet, clock: Clock): Login {
  const driver: OutletDriver = outletDrivers[settings.kind];
  const all = Object.entries({ ...("options" in settings && settings.options), ...settings });
  const given = all.filter(([key, value]) => value instanceof Secret || key === "user" || key === "auth");
  const key = JSON.stringify(given.map(([key, value]) => [key, value instanceof Secret ? value.reveal() : value]));
  const pause = driver.hidesRejections && given.some(([, value]) => value instanceof Secret) ? createLoginPause(clock) : undefined;
  const login = logins.get(key) ?? { is: "unproven", rejections: 0, retryAt: 0, pause, forbidden: new Set(), meters: new Map() };
  logins.set(key, login);
  return login;
}

/** A device that restarts, a damaged datagram and a missing right look like a wrong secret. So one that has worked gets a second try at once. */
function noteRejection(login: Login, clock: Clock): void {
  login.rejections = login.is === "rejected" ? login.rejections + 1 : 1;
  login.retryAt = clock.mono() + retryPauseAfter(login.rejections);
  login.is = login.is === "accepted" ? "unproven" : "rejected";
}

function openOutlet(
  machine: string,
  settings: AnyOutlet,
  device: Device,
  login: Login,
  clock: Clock,
  timeoutMs: number | undefined,
): OpenOutlet {
  const target = outletName(settings);
  const driver: OutletDriver = outletDrivers[settings.kind];
  const relay = driver.open({ ...settings, port: outletPort(settings) }, { target, timeoutMs }, login);

  const turn = <Result>(operation: string, signal: AbortSignal | undefined, work: () => Promise<Result>) =>
    device.governor.turn(
      operation,
      async () => {
        if (login.is === "rejected" && clock.mono() < login.retryAt)
          throw wrongLogin(target, operation, "the device previously rejected this login");
        try {
          return await work();
        } catch (error) {
          if (error instanceof DeviceError && error.code === "LO_BMC_AUTH") noteRejection(login, clock);
          throw error;
        }
      },
      signal,
    );

  const read =
    <Result>(operation: string, work: (signal?: AbortSignal) => Promise<Result>) =>
    async (signal?: AbortSignal): Promise<Result> => {
      const about = { target, operation, effect: "none" } as const;
      const before = device.silence;
      const reading = turn(operation, signal, async () => {
        const { silence } = device;
        if (silence && silence !== before)
          throw new DeviceError("LO_BMC_TIMEOUT", about, "the device does not answer", {
            hint: "Check its address, its power and the network",
          });
        try {
          return await work(signal);
        } catch (error) {
          if (!signal?.aborted && isMissedReading(error)) device.silence = error;
          throw error;
        }
      });
      return (signal ? raceAbort(reading, signal) : reading).catch((error: unknown) => {
        throw signal?.aborted && !(error instanceof DeviceError) ? new DeviceError("LO_BMC_TIMEOUT", about, "no answer in time") : error;
      });
    };

  const readState = async (signal: AbortSignal | undefined) => {
    const status = await relay.state(signal).catch((error: unknown) => {
      if (error instanceof DeviceError && error.code === "LO_BMC_REFUSED") login.pause?.failed(target, error);
      throw error;
    });
    login.is = "accepted";
    login.pause?.worked(target);
    return status;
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

  const act = async (wanted: "on" | "off", permit: Permit, skipsReading = false): Promise<Receipt> => {
    admit(permit, machine, `mains-${wanted}`);
    const operation = `switch ${wanted}`;
    return turn(operation, permit.signal, async () => {
      await checkDevice(operation, permit.signal);
      const status = skipsReading ? undefined : await readState(permit.signal);
      if (status?.state === wanted) return { did: "already", answer: status.raw };
      return { did: "sent", answer: await relay.set(wanted === "on", permit) };
    });
  };

  return {
    name: target,
    // The state of another device must not count as proof.
    state: read("read state", async (signal) => {
      // Only readings pause. A switch is rare, and a machine may be waiting for its power.
      login.pause?.requireOver(target, "read state");
      await checkDevice("read state", signal);
      return readState(signal);
    }),
    watts: read("read power draw", relay.watts),
    deviceId: read("read id", relay.deviceId),
    about: read("read settings", relay.about),
    mistakes: async (signal) => (await relay.mistakes?.(signal)) ?? [],
    on: (permit, options) => act("on", permit, options?.skipsReading),
    off: (permit) => act("off", permit),
  };
}

/** Compares two MAC addresses or serial numbers, however they are spelled. */
function isSameId(one: string, other: string): boolean {
  const plain = (id: string) => id.replace(/[\s:.-]/g, "").toLowerCase();
  return plain(one) === plain(other);
}
