import { secret } from "../../values.ts";
import { lifeOf, type Misfit, network, powerDriver } from "../driver.ts";
import { createWolPower, limitedBroadcast, wolCan } from "./power.ts";

export const wol = powerDriver({
  name: "Wake-on-LAN",
  products: ["wake-on-lan", "wakeonlan"],
  port: 9,
  keys: {
    address: network.address.default(limitedBroadcast).describe(network.address.description ?? ""),
    port: network.port,
    secureOn: secret.optional().describe("Reference to the SecureOn password of Wake-on-LAN: 01:23:45:67:89:ab, or 1.2.3.4."),
  },
  misfits({ secureOn }, { macs }): Misfit[] {
    if (macs.length === 0)
      return [{ key: "kind", message: "Wake-on-LAN needs the MAC address of the machine", fix: "Set macs for this machine" }];
    if (!secureOn || secureOnBytes(secureOn.reveal())) return [];
    return [
      { key: "secureOn", message: "This is not a SecureOn password", fix: "Use six bytes like 01:23:45:67:89:ab, or four like 1.2.3.4" },
    ];
  },
  unit: (_, { macs }) => macs[0],
  can: wolCan,
  // Talos stops answering before the power is gone, and a card ignores packets until then.
  offFor: "1m",
  // A network card never answers a magic packet.
  probe: async () => undefined,
  open: ({ os }) => ({
    create: (machine, { address, port, secureOn }) =>
      createWolPower({
        ...{ machine: machine.name, macs: machine.macs, address, port },
        // A card rejects nothing, so each wake uses what the file has by then.
        get secureOn() {
          return secureOn && (secureOnBytes(secureOn.reread()?.value ?? "") ?? secureOnBytes(secureOn.reveal()));
        },
        life: lifeOf(machine, os),
      }),
  }),
});

/** Reads a password in the two forms that `ethtool` and `etherwake` take. */
function secureOnBytes(password: string): Uint8Array | undefined {
  const written = password.trim();
  if (/^([0-9a-f]{2}[:-]){3}(([0-9a-f]{2}[:-]){2})?[0-9a-f]{2}$/i.test(written)) return Buffer.from(written.replace(/[:-]/g, ""), "hex");
  const dotted = /^(\d{1,3}\.){3}\d{1,3}$/.test(written) ? written.split(".").map(Number) : undefined;
  return dotted?.every((byte) => byte < 256) ? Uint8Array.from(dotted) : undefined;
}
