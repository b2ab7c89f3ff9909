import { at, fields } from "../fields.ts";
import type { Capability, Power, SelfDescribing } from "../port.ts";
import { limitReads } from "../reads.ts";
import { readAbout } from "./about.ts";
import { controllerTypes, createActs, offered } from "./acts.ts";
import { offersHttp } from "./boot.ts";
import { createConsole } from "./console.ts";
import { idOf, type Service } from "./discovery.ts";
import { createEvents } from "./events.ts";
import { readPower } from "./front-panel.ts";
import { identityOf } from "./identity.ts";
import { createLight, hasLight } from "./light.ts";
import { readLog } from "./log.ts";
import { readOverride } from "./override.ts";
import { readActivity, readGpus, readWatts, resetProof } from "./readings.ts";
import { createSession, type RedfishOptions } from "./session.ts";

/** Out-of-band power of one machine over Redfish (DSP0266). Sends nothing before its first call. */
export function createRedfishPower(options: RedfishOptions): Power & SelfDescribing {
  const { machine, clock, expect, life } = options;
  const session = createSession(options);
  const { reads } = session;
  const acts = createActs({ machine, session, clock, expect, life });
  const serial = createConsole(options, session);
  const light = createLight({ machine, client: reads, clock });

  const power: Power & SelfDescribing = {
    machine,
    capabilities: async (signal) => {
      const service = await session.service(reads, signal);
      return new Set(redfishCan.filter((one) => offers[one](service) && !service.quirks.lacks?.includes(one)));
    },
    async state(signal) {
      const { service, system } = await session.system(reads, signal);
      return readPower({ client: reads, service, system }, life, signal);
    },
    // PushPowerButton is never used to power on, because it toggles the power.
    on: (permit) => acts.press(permit, "power-on", () => ["On", "ForceOn"], "on"),
    off: (permit, how) =>
      how === "hard"
        ? acts.press(permit, "force-off", () => ["ForceOff"], "off")
        : acts.press(permit, "power-off", () => ["GracefulShutdown"], "off"),
    reset: (permit) => acts.press(permit, "reset", (service) => service.quirks.reset),
    bootOnce: (permit, target, uri) => acts.bootOnce(permit, target, uri),
    async bootOverride(signal) {
      const { system } = await session.system(reads, signal);
      return (await readOverride(reads, system, signal)).override;
    },
    async identity(signal) {
      const { service, system } = await session.system(reads, signal);
      const { frontPanel, vendor } = service.quirks;
      if (frontPanel) return { uuids: [], model: vendor, configured: `system ${idOf(service.system)}` };
      const manager = service.manager === undefined ? {} : (await reads.get(service.manager, signal)).body;
      return identityOf(system, manager);
    },
    async lastReset(signal) {
      const { service, system } = await session.system(reads, signal);
      return resetProof(service, system);
    },
    eventLog: async ({ limit = 32 } = {}, signal) => readLog(machine, reads, await session.service(reads, signal), limit, signal),
    powerReading: async (signal) => readWatts(machine, reads, await session.service(reads, signal), signal),
    identify: async (seconds, signal) => light.blink(await session.service(reads, signal), seconds, signal),
    resetController: (permit) => acts.resetController(permit),
    async activity(signal) {
      const { service, system } = await session.system(reads, signal);
      return readActivity(reads, service, system, signal);
    },
    openConsole: serial.openConsole,
    gpus: async (signal) => readGpus(reads, (await session.system(reads, signal)).system, signal),
    events: createEvents(machine, session, expect),
    about: async (signal) => readAbout(reads, await session.service(reads, signal), options.user, signal),
    async close() {
      light.close();
      await Promise.all([session.close(), serial.close()]);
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
  identity: ({ shape }) => Object.hasOwn(shape, "UUID") || Object.hasOwn(shape, "SerialNumber"),
  "last-reset": ({ proof }) => proof !== undefined,
  "event-log": ({ logs }) => logs.length > 0,
  "power-reading": ({ metered }) => metered,
  identify: ({ shape }) => hasLight(shape),
  "reset-controller": ({ managerReset }) => offered(managerReset, controllerTypes) !== undefined,
  "boot-progress": ({ quirks: { post }, shape }) =>
    at(shape, "BootProgress") !== undefined || (post !== undefined && at(shape, ...post.path) !== undefined),
} satisfies Partial<Record<Capability, (service: Service) => boolean>>;

/** The capabilities that Redfish supports. */
export const redfishCan = Object.keys(offers) as readonly (keyof typeof offers)[];
