import { milliseconds, systemClock } from "#events";
import { choice, Refused, type Secret, secret, value } from "../../values.ts";
import { admin, login, type Misfit, network, powerDriver } from "../driver.ts";
import { loginOf } from "../password.ts";
import { createIpmiPower, ipmiCan } from "./power.ts";
import { probeIpmi } from "./probe.ts";
import { createIpmiTransport } from "./transport.ts";

const cipherSuite = value(
  "17 or 3",
  (given): 3 | 17 | Refused =>
    given === "3" ? 3 : given === "17" ? 17 : new Refused("is not a secure cipher suite", "Write 17 (SHA-256) or 3 (SHA-1)"),
  { enum: [17, 3, "17", "3"] },
);

export const ipmi = powerDriver({
  name: "IPMI",
  service: "IPMI over LAN",
  port: 623,
  keys: {
    ...network,
    ...login,
    admin,
    kg: secret.optional().describe("Reference to the BMC-wide second key of IPMI (K_g), as text or as 0x followed by hexadecimal digits."),
    cipherSuite: cipherSuite.optional().describe("IPMI cipher suite; defaults to the strongest that the BMC supports."),
    bootMode: choice(["uefi", "legacy"], { efi: "Use uefi", bios: "Use legacy" })
      .optional()
      .describe("Firmware boot mode, which IPMI sends with every boot override; default uefi."),
  },
  misfits({ admin, kg, password, user }): Misfit[] {
    // IPMI 2.0, 22.28 to 22.30: user names have 16 bytes; passwords and keys 20.
    const lengths = {
      user: [Buffer.byteLength(user), 16],
      password: [Buffer.byteLength(password.reveal()), 20],
      "admin.user": [Buffer.byteLength(admin?.user ?? ""), 16],
      "admin.password": [Buffer.byteLength(admin?.password.reveal() ?? ""), 20],
      kg: [kg ? kgBytes(kg).length : 0, 20],
    } as const;
    return Object.entries(lengths)
      .filter(([, [length, most]]) => length > most)
      .map(([key, [, most]]) => ({
        key,
        message: `This is longer than the ${most} bytes that IPMI allows`,
        fix: "Set a shorter one on the BMC, or use redfish",
      }));
  },
  can: ipmiCan,
  async probe({ host, port, signal }) {
    const transport = createIpmiTransport({ clock: systemClock });
    try {
      const offer = await probeIpmi({ host, port, transport, signal });
      const suites = offer?.suites === undefined ? "" : `, cipher suites ${offer.suites.join(", ")}`;
      return offer && { version: `${offer.rmcpPlus ? "2.0" : "1.5 only"}${suites}` };
    } finally {
      await transport.close();
    }
  },
  open({ clock, tap }) {
    const transport = createIpmiTransport({ clock });
    return {
      create(machine, bmc) {
        const { address, admin, bootMode, cipherSuite, kg, port, spacing } = bmc;
        const settings = {
          machine: machine.name,
          expect: machine,
          host: address,
          port,
          clock,
          transport,
          tap,
          ...(spacing !== undefined && { spacingMs: milliseconds(spacing) }),
          ...(kg !== undefined && { kg: kgBytes(kg) }),
          ...(cipherSuite !== undefined && { cipherSuite }),
          ...(bootMode !== undefined && { bootMode }),
        };
        const power = createIpmiPower({ ...settings, ...loginOf(bmc) });
        if (!admin) return power;
        const { close, resetController, restartRoute } = createIpmiPower({ ...settings, ...loginOf(admin) });
        return {
          ...power,
          resetController,
          ...(restartRoute && { restartRoute }),
          close: async () => void (await Promise.all([power.close(), close()])),
        };
      },
      close: () => transport.close(),
    };
  },
});

/** Converts a K_g to bytes. It is either `0x` and an even number of hexadecimal digits, as most BMCs show it, or a text. */
export function kgBytes(kg: Secret): Uint8Array {
  const written = kg.reveal();
  return /^0x([0-9a-f]{2})+$/i.test(written) ? Buffer.from(written.slice(2), "hex") : Buffer.from(written);
}
