import { type ActVerb, admit, compareIdentity, DeviceError, type Identity, type Permit } from "#events";
import { hostOf } from "../../url-host.ts";
import type { Capability, Power, Receipt, SelfDescribing } from "../port.ts";
import { basicPower } from "../unsupported.ts";
import { readAbout } from "./about.ts";
import { requests, reset, switchOff, switchOn } from "./acts.ts";
import { readOverride, setOverride, whyNoOverride } from "./boot.ts";
import { createLink, type LinkOptions, type Writer } from "./link.ts";
import { readLog } from "./log.ts";
import { readBootReason, readIdentity, readPower, versionIn } from "./readings.ts";

const always: readonly Capability[] = ["on", "off", "prove-off", "reset", "identity", "event-log"];

/** The capabilities that AMT supports. A graceful off needs Intel's agent in the operating system, a boot override Admin Control Mode. */
export const amtCan: readonly Capability[] = [...always, "graceful-off", "boot-once"];

/** Out-of-band power of one machine over Intel AMT (WS-Management). Sends nothing before its first call. */
export function createAmtPower(options: LinkOptions & { readonly expect: Identity }): Power & SelfDescribing {
  const { address, expect, machine } = options;
  const link = createLink(options);

  const act = async (permit: Permit, verb: ActVerb, work: (writer: Writer) => Promise<Receipt>): Promise<Receipt> => {
    admit(permit, machine, verb);
    return await link.act(permit, async (writer) => {
      const { serial, uuids } = await readIdentity(writer);
      const { differs } = compareIdentity(expect, { uuid: uuids[0], serial });
      if (differs === undefined) return await work(writer);
      const about = { target: machine, operation: verb, effect: "none" } as const;
      throw new DeviceError("LO_BMC_IDENTITY", about, `this AMT belongs to another machine: it reports ${differs}`, {
        hint: "Check the address, uuid and serial of this machine in lightsout.yaml, and what DHCP has given out",
      });
    });
  };

  return basicPower({
    machine,
    async capabilities(signal) {
      const reader = await link.reader(signal);
      const can = new Set(always);
      if ((await readPower(reader)).offered.includes(requests.shutDown)) can.add("graceful-off");
      if (!(await whyNoOverride(reader))) can.add("boot-once");
      return can;
    },
    state: async (signal) => (await readPower(await link.reader(signal))).status,
    on: (permit) => act(permit, "power-on", switchOn),
    off: (permit, how) => act(permit, how === "hard" ? "force-off" : "power-off", (writer) => switchOff(writer, how)),
    reset: (permit) => act(permit, "reset", reset),
    bootOnce: (permit, target, uri) => act(permit, "boot-once", (writer) => setOverride(writer, target, uri)),
    bootOverride: async (signal) => await readOverride(await link.reader(signal)),
    async identity(signal) {
      const identity = await readIdentity(await link.reader(signal));
      const firmware = versionIn(link.server());
      return { ...identity, ...(firmware && { firmware }) };
    },
    eventLog: async ({ limit = 32 } = {}, signal) => await readLog(await link.reader(signal), limit),
    // AMT reports neither a firmware update nor the end of a boot.
    activity: async (signal) => ({ firmwareUpdate: false, raw: (await readBootReason(await link.reader(signal))) ?? "no boot reason" }),
    about: async (signal) => await readAbout(await link.reader(signal), hostOf(new URL(`http://${address}`))),
    close: async () => link.close(),
  });
}
