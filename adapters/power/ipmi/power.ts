import { admit, type Clock, LightsoutError, UnsupportedError } from "#events";
import { createPassword, type PasswordSource } from "../password.ts";
import type { Capability, Power, SelfDescribing } from "../port.ts";
import { limitReads } from "../reads.ts";
import type { Tap } from "../transcript.ts";
import { readAbout } from "./about.ts";
import { bootNext, repeatOff, resetBmc, resetOnce, restoreBootFlags, switchPower } from "./acts.ts";
import { type CipherSuite, secretKey } from "./algorithms.ts";
import { createBootSignals } from "./boot-signals.ts";
import { getDeviceId } from "./commands/app.ts";
import { getBootFlags, inForce } from "./commands/boot.ts";
import { chassisIdentify, getChassisStatus, getPowerReading } from "./commands/chassis.ts";
import { lastPowerEvent } from "./commands/sel.ts";
import { completionText, firmwareUpdating, insufficientPrivilege, isUnavailable } from "./completion.ts";
import type { Conversation } from "./conversation.ts";
import { readEntries, readNewest } from "./eventlog.ts";
import { readHardware } from "./health.ts";
import { checkIdentity, type Expectation, fruOf, readUuids } from "./identity.ts";
import { createLink } from "./link.ts";
import { createSol } from "./sol.ts";
import { defaultTimeouts, type IpmiTimeouts } from "./timing.ts";
import type { IpmiTransport } from "./transport.ts";

/** One BMC and how to talk to it. */
export interface IpmiPowerOptions extends PasswordSource {
  readonly machine: string;
  readonly host: string;
  /** Default 623. */
  readonly port?: number;
  /** At most 16 bytes. */
  readonly user: string;
  /** At most 20 bytes. */
  readonly password: string;
  /** The BMC-wide second key, where one is set; at most 20 bytes. */
  readonly kg?: string | Uint8Array;
  /** The privilege that sessions request. A reset of the BMC always requests administrator. Default operator. */
  readonly privilege?: "user" | "operator" | "administrator";
  /** Default: the best suite that the BMC lists. If the BMC returns no list: 17, then 3. */
  readonly cipherSuite?: CipherSuite;
  readonly expect: Expectation;
  /** Another driver restarts its BMC through this one, and has admitted the permit already. */
  readonly isFallback?: boolean;
  /** The boot mode that boot overrides request. Default uefi. */
  readonly bootMode?: "uefi" | "legacy";
  readonly clock: Clock;
  /** Shared by all BMCs, so `close` leaves it open. */
  readonly transport: IpmiTransport;
  readonly timeouts?: Partial<IpmiTimeouts>;
  /** Minimum pause between two operations; default 0. */
  readonly spacingMs?: number;
  /** Timeout of one read with all its requests, in real milliseconds. Default 120 000. */
  readonly readMs?: number;
  readonly tap?: Tap | undefined;
}

const levels = { user: 2, operator: 3, administrator: 4 } as const;
// No `last-reset`: not every BMC writes resets into its log, so an unchanged fingerprint proves nothing.
const always = ["on", "off", "graceful-off", "prove-off", "reset", "boot-once", "identity", "identify", "reset-controller"] as const;

/** The capabilities that IPMI supports. */
export const ipmiCan: readonly Capability[] = [...always, "event-log", "power-reading"];

const powerEventDepth = 64;

/** Power over IPMI 2.0 (RMCP+), cipher suites 17 and 3 only. Throws `LO_IPMI_OPTIONS` when a name or secret is too long. */
export function createIpmiPower(options: IpmiPowerOptions): Power & SelfDescribing {
  const { machine, host, port = 623, clock, transport, expect } = options;
  const level = levels[options.privilege ?? "operator"];
  const efi = options.bootMode !== "legacy";
  const user = bounded(machine, "the user name", options.user, 16);
  bounded(machine, "the password", options.password, 20);
  const kg = options.kg === undefined ? {} : { kg: secretKey(bounded(machine, "K_g", options.kg, 20)) };
  const timeouts = options.timeouts ? { ...defaultTimeouts, ...options.timeouts } : defaultTimeouts;
  const link = createLink({
    machine,
    host,
    port,
    login: { user, ...kg },
    password: createPassword(options, 20),
    role: level,
    cipherSuite: options.cipherSuite,
    timeouts,
    clock,
    transport,
    spacingMs: options.spacingMs ?? 0,
    tap: options.tap,
  });
  const check = (bmc: Conversation) => checkIdentity(bmc, expect);
  /** Created on first use, because most consoles are never opened. */
  let sol: ReturnType<typeof createSol> | undefined;
  const read = <T>(operation: string, signal: AbortSignal | undefined, work: (bmc: Conversation) => Promise<T>) =>
    link.use(operation, level, signal, work);
  /**
   * Reads the status at user level, which is enough (IPMI 2.0, table G-1). Sessions start at that level, so this saves a packet. Returns
   * `undefined` if the BMC requires a higher level.
   */
  const statusAsUser = (signal: AbortSignal | undefined) =>
    link.use("read power state", levels.user, signal, async (bmc) => {
      const reply = await bmc.ask(getChassisStatus);
      if (reply.ok) return reply.value;
      if (reply.completion === insufficientPrivilege) return undefined;
      throw bmc.fail("LO_BMC_REFUSED", "none", `${getChassisStatus.name}: ${completionText(reply.completion)}`);
    });
  const readBootSignals = createBootSignals();
  let found: ReadonlySet<Capability> | undefined;

  const power: Power & SelfDescribing = {
    machine,
    async capabilities(signal) {
      found ??= await read("capabilities", signal, async (bmc) => {
        const device = await bmc.need(getDeviceId);
        const dcmi = await bmc.ask(getPowerReading);
        return new Set<Capability>([
          ...always,
          ...(device.hasSel ? ["event-log" as const] : []),
          ...(dcmi.ok ? ["power-reading" as const] : []),
        ]);
      });
      return found;
    },
    async state(signal) {
      const status = (await statusAsUser(signal)) ?? (await read("read power state", signal, (bmc) => bmc.need(getChassisStatus)));
      return { state: status.on ? "on" : "off", raw: status.on ? "on" : "off" };
    },
    async on(permit) {
      admit(permit, machine, "power-on");
      return link.act("power on", level, permit.signal, (bmc) => switchPower(bmc, permit, "on", check));
    },
    async off(permit, how) {
      admit(permit, machine, how === "hard" ? "force-off" : "power-off");
      const what = how === "hard" ? "off" : "soft";
      return link.act(`${how} power off`, level, permit.signal, (bmc) => switchPower(bmc, permit, what, check));
    },
    async reset(permit) {
      admit(permit, machine, "reset");
      return link.act("reset", level, permit.signal, (bmc) => resetOnce(bmc, permit, check));
    },
    async bootOnce(permit, target, uri) {
      admit(permit, machine, "boot-once");
      if (target === "http" || uri !== undefined) {
        const capability = target === "http" ? "boot-http" : "virtual-media";
        throw new UnsupportedError(machine, capability, "IPMI cannot pass an address to boot from", { hint: "Use netboot: pxe" });
      }
      return link.act(`boot once from ${target}`, level, permit.signal, (bmc) => bootNext(bmc, permit, target, efi, check));
    },
    bootOverride: (signal) => read("read boot override", signal, async (bmc) => inForce(await bmc.need(getBootFlags))),
    identity: (signal) =>
      read("read identity", signal, async (bmc) => {
        const device = await bmc.need(getDeviceId);
        const uuids = await readUuids(bmc);
        const { manufacturer = `IANA enterprise ${device.manufacturer}`, product, serials } = await fruOf(bmc);
        const [serial, ...otherSerials] = serials;
        return {
          uuids,
          manufacturer,
          firmware: device.firmware,
          ...(serial && { serial }),
          ...(otherSerials.length > 0 && { otherSerials }),
          ...(product && { model: product }),
        };
      }),
    lastReset: (signal) =>
      read("read last reset", signal, async (bmc) =>
        (await bmc.need(getDeviceId)).hasSel ? lastPowerEvent(await readNewest(bmc, powerEventDepth)) : undefined,
      ),
    bootSignals: ({ withLog }, signal) => read("read boot signals", signal, (bmc) => readBootSignals(bmc, withLog)),
    eventLog: (asked, signal) =>
      read("read event log", signal, async (bmc) => {
        if (!(await bmc.need(getDeviceId)).hasSel) throw new UnsupportedError(machine, "event-log", "its BMC keeps no system event log");
        return await readEntries(bmc, asked?.limit ?? 32);
      }),
    powerReading: (signal) =>
      read("read power draw", signal, async (bmc) => {
        const reading = await bmc.ask(getPowerReading);
        if (!reading.ok && isUnavailable(reading.completion)) {
          throw new UnsupportedError(machine, "power-reading", `DCMI power reading: ${completionText(reading.completion)}`);
        }
        if (!reading.ok) throw bmc.fail("LO_BMC_REFUSED", "none", `DCMI power reading: ${completionText(reading.completion)}`);
        if (reading.value.watts === undefined) throw bmc.fail("LO_BMC_REFUSED", "none", "the BMC has no active power measurement");
        return reading.value.watts;
      }),
    identify: (seconds, signal) =>
      read("identify", signal, async (bmc) => {
        const asked = await bmc.ask(chassisIdentify(seconds));
        if (asked.ok) return;
        const refused = `Chassis Identify: ${completionText(asked.completion)}`;
        // The standard does not require a BMC to have a locator light (IPMI 2.0, table G-1).
        if (!isUnavailable(asked.completion)) throw bmc.fail("LO_BMC_REFUSED", "none", refused);
        throw new UnsupportedError(machine, "identify", refused, {
          hint: "Find the machine by its serial number, or by the MAC address on its label",
        });
      }),
    async restartRoute(signal) {
      await link.use("log in as an administrator (bmc.admin)", levels.administrator, signal, check);
      return { protocol: "IPMI" };
    },
    async resetController(permit) {
      if (!options.isFallback) admit(permit, machine, "reset-controller");
      return link.use("reset the BMC", levels.administrator, permit.signal, async (bmc) => {
        const receipt = await resetBmc(bmc, permit, check);
        link.forget();
        return receipt;
      });
    },
    activity: (signal) =>
      read("read activity", signal, async (bmc) => {
        const device = await bmc.ask(getDeviceId);
        if (device.ok)
          return {
            firmwareUpdate: device.value.updating,
            raw: `firmware ${device.value.firmware}${device.value.updating ? ", updating" : ""}`,
          };
        const raw = `Get Device ID: ${completionText(device.completion)}`;
        if (device.completion === firmwareUpdating) return { firmwareUpdate: true, raw };
        throw bmc.fail("LO_BMC_REFUSED", "none", raw);
      }),
    hardware: (_last, signal) => read("read hardware health", signal, readHardware),
    about: (signal) => read("read account", signal, (bmc) => readAbout(bmc, options.user)),
    async repeatOff(permit) {
      admit(permit, machine, "force-off");
      return link.act("hard power off", level, permit.signal, (bmc) => repeatOff(bmc, permit, check));
    },
    async restoreOverride(permit, { raw }) {
      admit(permit, machine, "boot-once");
      return link.act("restore boot override", level, permit.signal, (bmc) => restoreBootFlags(bmc, permit, raw, check));
    },
    openConsole(listener, how) {
      sol ??= createSol({ machine, port, link, level, timeouts, clock, checkIdentity: check });
      return sol.openConsole(listener, how);
    },
    close: async () => void (await Promise.all([link.close(), sol?.close()])),
  };
  return limitReads(power, options.readMs);
}

function bounded(machine: string, what: string, value: string | Uint8Array, most: number): Buffer {
  const bytes = Buffer.from(value);
  if (bytes.length <= most) return bytes;
  throw new LightsoutError("LO_IPMI_OPTIONS", `${machine}: ${what} has ${bytes.length} bytes, IPMI allows ${most}`, {
    hint: "Set a shorter one on the BMC and in lightsout.yaml",
  });
}
