import { DeviceError } from "#events";
import { choice, secret } from "../../values.ts";
import { text } from "../fields.ts";
import { countedFromOne, direct, outletDriver, statusOf } from "./driver.ts";
import type { OutletAbout } from "./port.ts";
import type { Agent } from "./snmp.ts";
import { isMadeBy } from "./snmp-maker.ts";

/** What one family of PDUs has in its MIB. `#` in an OID stands for the number of the outlet. */
interface Mib {
  readonly name: string;
  readonly command: { readonly oid: string; readonly on: number; readonly off: number };
  readonly state: { readonly oid: string; readonly on: number; readonly off: number };
  readonly serial: string;
  /** `decimals` says how many digits of the value follow the decimal point. */
  readonly watts?: { readonly oid: string; readonly decimals?: string };
  /** The seconds after which the outlet goes on when the PDU gets mains; -1 means never. */
  readonly onDelay?: string;
  /** What else to try if the PDU does not have these OIDs. */
  readonly otherwise?: string;
}

/** The factory setting of PDUs. */
const factoryCommunity = "private";

const keys = {
  ...direct,
  outlet: direct.outlet.unwrap().describe("Outlet number on the PDU."),
  community: secret.optional().describe("Reference to the SNMP v2c write community; default private."),
  privacy: secret.optional().describe("Reference to the SNMP v3 privacy password (AES-128); default: password."),
  auth: choice(["sha", "sha256", "md5"]).optional().describe("The authentication protocol of SNMP v3; default sha."),
};

const pduDriver = (mib: Mib) =>
  outletDriver({
    name: mib.name,
    port: 161,
    keys,
    misfits({ outlet, password, privacy, user }) {
      // RFC 3414, 11.2.
      const short = Object.entries({ password, privacy }).filter(([, given]) => user !== undefined && given && given.reveal().length < 8);
      return [
        ...countedFromOne(outlet),
        ...short.map(([key]) => ({ key, message: "SNMP v3 needs at least 8 characters", fix: "Set a longer one on the PDU" })),
        ...(user !== undefined && !password ? [{ key: "user", message: "SNMP v3 needs a password too", fix: "Set mains.password" }] : []),
      ];
    },
    which: ({ outlet }) => `outlet ${outlet}`,
    isUnmetered: () => mib.watts === undefined,
    // Every OID of a maker begins with 1.3.6.1.4.1 and its number.
    probe: async (at) => ((await isMadeBy(Number(mib.serial.split(".")[6]), at)) ? { version: "over SNMP", locked: true } : undefined),
    open({ address, auth = "sha", community, outlet, password, port, privacy, user }, options) {
      const login: Agent["login"] =
        user !== undefined && password
          ? { user, auth, password: password.reveal(), privacy: (privacy ?? password).reveal() }
          : { community: community?.reveal() ?? factoryCommunity };
      const agent = { address, port, login };
      const own = (oid: string) => oid.replace("#", String(outlet));
      const get = async (operation: string, oid: string | undefined, signal: AbortSignal | undefined) =>
        oid === undefined ? undefined : (await import("./snmp.ts")).get(agent, options, operation, own(oid), signal);

      return {
        async state(signal) {
          const value = await get("read state", mib.state.oid, signal);
          if (typeof value === "number") return statusOf(value, mib.state.on, mib.state.off, `state ${value}`);
          const about = { target: options.target, operation: "read state", effect: "none" } as const;
          const hint = `Check the number of the outlet and mains.kind${mib.otherwise ? `; ${mib.otherwise}` : ""}`;
          throw new DeviceError("LO_BMC_REFUSED", about, `the PDU has no ${own(mib.state.oid)}`, { hint });
        },
        async set(on, permit) {
          const change = { oid: own(mib.command.oid), value: on ? mib.command.on : mib.command.off };
          await (await import("./snmp.ts")).set(agent, options, `switch ${on ? "on" : "off"}`, change, permit);
          return `set ${change.oid} to ${change.value}`;
        },
        async watts(signal) {
          const value = await get("read power draw", mib.watts?.oid, signal);
          if (typeof value !== "number" || value < 0) return undefined;
          return value / 10 ** Number((await get("read power draw", mib.watts?.decimals, signal)) ?? 0);
        },
        deviceId: async (signal) => text(await get("read id", mib.serial, signal)),
        async about(signal): Promise<OutletAbout> {
          const delay = await get("read settings", mib.onDelay, signal);
          const isOpen = "community" in login && [factoryCommunity, "public"].includes(login.community);
          const does = delay === -1 ? "off" : "on";
          return {
            ...(isOpen && { unprotected: "it uses the factory default community" }),
            ...(delay !== undefined && { afterOutage: { does, setting: `power-on delay ${delay}`, todo: "Give it a power-on delay" } }),
            timers: [],
          };
        },
      };
    },
  });

const powerNet = "1.3.6.1.4.1.318.1.1";

/** PowerNet-MIB, rPDU2: AP8000 and later. The values 1 and 2 have opposite meanings in its state and its command. */
export const apc = pduDriver({
  name: "APC",
  command: { oid: `${powerNet}.26.9.2.4.1.5.#`, on: 1, off: 2 },
  state: { oid: `${powerNet}.26.9.2.3.1.5.#`, on: 2, off: 1 },
  serial: `${powerNet}.26.2.1.9.1`,
  watts: { oid: `${powerNet}.26.9.4.3.1.7.#` },
  onDelay: `${powerNet}.12.3.4.1.1.4.#`,
  otherwise: "an older APC needs kind: apc-rpdu",
});

/** PowerNet-MIB, rPDU: AP7000. */
export const apcRpdu = pduDriver({
  name: "APC (rPDU)",
  command: { oid: `${powerNet}.12.3.3.1.1.4.#`, on: 1, off: 2 },
  state: { oid: `${powerNet}.12.3.5.1.1.4.#`, on: 1, off: 2 },
  serial: `${powerNet}.12.1.6.0`,
  onDelay: `${powerNet}.12.3.4.1.1.4.#`,
});

const pdu2 = "1.3.6.1.4.1.13742.6";

/** PDU2-MIB: PX2 and later; the first PDU of a chain. */
export const raritan = pduDriver({
  name: "Raritan",
  command: { oid: `${pdu2}.4.1.2.1.2.1.#`, on: 1, off: 0 },
  state: { oid: `${pdu2}.4.1.2.1.3.1.#`, on: 7, off: 8 },
  serial: `${pdu2}.3.2.1.1.4.1`,
  watts: { oid: `${pdu2}.5.4.3.1.4.1.#.5`, decimals: `${pdu2}.3.5.4.1.7.1.#.5` },
});
