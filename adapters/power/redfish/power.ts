import { at, type Fields, fields, text } from "../fields.ts";
import type { Capability, Power, SelfDescribing } from "../port.ts";
import { limitReads } from "../reads.ts";
import { readAbout } from "./about.ts";
import { controllerTypes, createActs, offered } from "./acts.ts";
import { offersHttp } from "./boot.ts";
import { readBootSignals } from "./boot-signals.ts";
import { createConsole } from "./console.ts";
import type { Service } from "./discovery.ts";
import { readDrives } from "./drives.ts";
import { createEvents } from "./events.ts";
import { createFirmware } from "./firmware/firmware.ts";
import { createHealth } from "./health.ts";
import { hasIdentity, identityOf } from "./identity.ts";
import { createLight, hasLight } from "./light.ts";
import { readLog } from "./log.ts";
import { optional } from "./optional.ts";
import { checkOverride, readOverride } from "./override.ts";
import { idOf } from "./paths.ts";
import { createProgress } from "./progress.ts";
import { readActivity, readGpus } from "./readings.ts";
import { recordService } from "./record.ts";
import { requireProperty } from "./reply.ts";
import { createRestart } from "./restart.ts";
import { createSession, type RedfishOptions } from "./session.ts";
import { createMeter, mayHaveMeter } from "./watts.ts";

/** Out-of-band power of one machine over Redfish (DSP0266). Sends nothing before its first call. */
export function createRedfishPower(options: RedfishOptions): Power & SelfDescribing {
  const { machine, clock, expect, life } = options;
  const progress = createProgress({ clock, life, bootMs: options.bootMs });
  const session = createSession(options, (system, { quirks }) => progress.saw(system, quirks));
  const { extras, reads } = session;
  const meter = createMeter(extras, clock);
  const acts = createActs({ machine, session, clock, expect });
  const serial = createConsole(options, session);
  const restart = createRestart(options, session, (client, reading, signal) => readActivity(client, reading, progress, signal));
  const light = createLight({ machine, client: reads, clock });

  const systemWith = async (property: string, signal?: AbortSignal): Promise<Fields> => {
    const { reply, system } = await session.system(reads, signal);
    requireProperty(reply, property, machine);
    return system;
  };

  const power: Power & SelfDescribing = {
    machine,
    capabilities: async (signal) => {
      const service = await session.service(reads, signal);
      const can = new Set(redfishCan.filter((one) => offers[one](service) && !service.quirks.lacks?.includes(one)));
      // The meter may be in a chassis that the system does not link to.
      const { attempt } = optional(extras, signal, { skipBusy: true });
      if (!can.has("power-reading") && (await attempt(meter.isThere(service, signal)))) can.add("power-reading");
      return can;
    },
    async state(signal) {
      const { service, system } = await session.system(reads, signal);
      return session.power({ client: reads, service, system }, signal);
    },
    // PushPowerButton is never used to power on, because it toggles the power.
    on: (permit) => acts.press(permit, "power-on", () => ["On", "ForceOn"], "on"),
    off: (permit, how) =>
      how === "hard"
        ? acts.press(permit, "force-off", () => ["ForceOff"], "off")
        : acts.press(permit, "power-off", () => ["GracefulShutdown"], "off"),
    reset: (permit) => acts.press(permit, "reset", (service) => service.quirks.reset),
    bootOnce: (permit, target, uri) => acts.bootOnce(permit, target, uri),
    async checkBoot(target, uri, signal) {
      const { service, system } = await session.system(reads, signal);
      return checkOverride({ machine, client: reads, service, system }, target, uri, signal);
    },
    async bootOverride(signal) {
      const system = await systemWith("Boot", signal);
      return (await readOverride(reads, system, signal)).override;
    },
    async identity(signal) {
      const { service, system } = await session.system(reads, signal);
      const { frontPanel, vendor } = service.quirks;
      if (frontPanel) return { uuids: [], model: vendor, configured: `system ${idOf(service.system)}` };
      const manager = await optional(extras, signal, { skipBusy: true }).one(service.manager);
      return identityOf(system, manager, service.neighbours);
    },
    async lastReset(signal) {
      return text(await systemWith("LastResetTime", signal), "LastResetTime");
    },
    bootSignals: async ({ withLog }, signal) =>
      readBootSignals(extras, { ...(await session.system(reads, signal)), machine, withLog }, signal),
    eventLog: async ({ limit = 32 } = {}, signal) => readLog(machine, extras, await session.service(reads, signal), limit, signal),
    powerReading: async (signal) => meter.read(await session.service(reads, signal), signal),
    identify: async (seconds, signal) => light.blink(await session.service(reads, signal), seconds, signal),
    resetController: restart.resetController,
    restartRoute: restart.restartRoute,
    activity: async (signal) => readActivity(extras, await session.system(reads, signal), progress, signal),
    openConsole: serial.openConsole,
    gpus: async (signal) => readGpus(extras, (await session.system(reads, signal)).system, signal),
    drives: (signal) => readDrives(session, signal),
    hardware: createHealth(session),
    firmware: createFirmware(options, session),
    events: createEvents(machine, session, expect),
    about: async (signal) => readAbout(extras, await session.service(reads, signal), options.user, signal),
    repeatOff: (permit) => acts.press(permit, "force-off", () => ["ForceOff"]),
    record: (how) => recordService(reads, how),
    async close() {
      light.close();
      progress.close();
      await Promise.all([session.close(), serial.close(), restart.close()]);
    },
  };
  return limitReads(power, options.readMs);
}

/** How discovery shows what a machine can do. */
const offers = {
  on: ({ reset }) => offered(reset, ["On", "ForceOn"]) !== undefined,
  off: ({ reset }) => offered(reset, ["ForceOff"]) !== undefined,
  "graceful-off": ({ reset }) => offered(reset, ["GracefulShutdown"]) !== undefined,
  "prove-off": ({ shape }) => Object.hasOwn(shape, "PowerState"),
  reset: ({ quirks, reset }) => offered(reset, quirks.reset) !== undefined,
  "boot-once": ({ shape }) => Object.hasOwn(fields(shape, "Boot"), "BootSourceOverrideTarget"),
  "boot-http": ({ shape }) => offersHttp(fields(shape, "Boot")),
  "virtual-media": ({ media }) => media.length > 0,
  identity: ({ shape }) => hasIdentity(shape),
  "last-reset": ({ shape }) => Object.hasOwn(shape, "LastResetTime"),
  "event-log": ({ logs }) => logs.length > 0,
  "power-reading": ({ enclosure }) => mayHaveMeter(enclosure),
  identify: ({ shape }) => hasLight(shape),
  "reset-controller": ({ managerReset }) => offered(managerReset, controllerTypes) !== undefined,
  "boot-progress": ({ quirks: { post }, shape }) =>
    at(shape, "BootProgress") !== undefined || (post !== undefined && at(shape, ...post.path) !== undefined),
} satisfies Partial<Record<Capability, (service: Service) => boolean>>;

/** The capabilities that Redfish supports. */
export const redfishCan = Object.keys(offers) as readonly (keyof typeof offers)[];
