import { type ActVerb, admit, compareIdentity, DeviceError, type Identity, type Permit } from "#events";
import { hostOf } from "../../url-host.ts";
import { firmwareOf, unknownHardware } from "../hardware.ts";
import type { HttpDevice } from "../http.ts";
import type { Capability, Power, Receipt, SelfDescribing } from "../port.ts";
import { basicPower } from "../unsupported.ts";
import { readAbout } from "./about.ts";
import { repeatOff, requests, reset, switchOff, switchOn } from "./acts.ts";
import { readOverride, setOverride, whyNoOverride } from "./boot.ts";
import { get, optional } from "./classes.ts";
import { type AmtConsole, openConsole, requireConsole } from "./console.ts";
import { createLink, type Reader, type Writer } from "./link.ts";
import { readLog } from "./log.ts";
import { readBootReason, readIdentity, readPower, readPowerAndStandby, versionIn } from "./readings.ts";
import { text } from "./xml.ts";

const always: readonly Capability[] = ["on", "off", "prove-off", "reset", "identity", "event-log", "needs-agent", "resume"];

/** The capabilities that AMT supports. A graceful off needs Intel's agent in the operating system, a boot override Admin Control Mode. */
export const amtCan: readonly Capability[] = [...always, "graceful-off", "boot-once"];

/** Out-of-band power of one machine over Intel AMT (WS-Management). Sends nothing before its first call. */
export function createAmtPower(options: HttpDevice & { readonly expect: Identity }): Power & SelfDescribing {
  const { address, expect, machine } = options;
  const link = createLink(options);

  let serial: AmtConsole | undefined;

  const checkIdentity = async (reader: Reader, operation: string) => {
    const reported = await readIdentity(reader);
    const { differs } = compareIdentity(expect, { uuid: reported.uuids[0], serial: reported.serial });
    if (differs === undefined) return;
    const about = { target: machine, operation, effect: "none" } as const;
    throw new DeviceError("LO_BMC_IDENTITY", about, `this AMT belongs to another machine: it reports ${differs}`, {
      hint: "Check the address, uuid and serial of this machine in lightsout.yaml, and the DHCP leases",
    });
  };

  const act = async (permit: Permit, verb: ActVerb, work: (writer: Writer) => Promise<Receipt>): Promise<Receipt> => {
    admit(permit, machine, verb);
    // Otherwise a console that somebody has left open would keep a lost machine from being fenced.
    if (verb === "force-off") await serial?.end("Lightsout is forcing the machine off, which AMT refuses while a console is open");
    return await link.act(permit, async (writer) => {
      await checkIdentity(writer, verb);
      return await work(writer);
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
    state: async (signal) => (await readPowerAndStandby(await link.reader(signal))).status,
    on: (permit) => act(permit, "power-on", switchOn),
    off: (permit, how) => act(permit, how === "hard" ? "force-off" : "power-off", (writer) => switchOff(writer, how)),
    repeatOff: (permit) => act(permit, "force-off", repeatOff),
    reset: (permit) => act(permit, "reset", reset),
    bootOnce: (permit, target, uri) => act(permit, "boot-once", (writer) => setOverride(writer, target, uri)),
    bootOverride: async (signal) => await readOverride(await link.reader(signal)),
    async identity(signal) {
      const identity = await readIdentity(await link.reader(signal));
      const firmware = versionIn(link.server());
      return { ...identity, ...(firmware && { firmware }) };
    },
    async hardware(_last, signal) {
      const bios = await optional(get(await link.reader(signal), "CIM_BIOSElement"));
      return { ...unknownHardware, firmware: firmwareOf(text(bios, "Version"), versionIn(link.server())) };
    },
    eventLog: async ({ limit = 32 } = {}, signal) => await readLog(await link.reader(signal), limit),
    // AMT reports neither a firmware update nor the end of a boot.
    activity: async (signal) => ({ firmwareUpdate: false, raw: (await readBootReason(await link.reader(signal))) ?? "no boot reason" }),
    about: async (signal) => await readAbout(await link.reader(signal), hostOf(new URL(`http://${address}`))),
    async openConsole(listener, { signal, takeOver }) {
      const reader = await link.reader(signal);
      await checkIdentity(reader, "open the console");
      await requireConsole(reader);
      if (takeOver) await serial?.end("another user took it over");
      serial = await openConsole({ ...options, password: link.password() }, listener, signal);
      return serial;
    },
    async close() {
      link.close();
      await serial?.end("the connection to AMT was closed");
    },
  });
}
