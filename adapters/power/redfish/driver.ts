import { milliseconds } from "#events";
import { hostInUrl } from "../../url-host.ts";
import { choice, text } from "../../values.ts";
import { login, network, powerDriver } from "../driver.ts";
import { ipmi } from "../ipmi/driver.ts";
import { lifeOf } from "../life.ts";
import { fetchBmcCertificate, tls, tlsCheck } from "../tls.ts";
import { createRedfishPower, redfishCan } from "./power.ts";
import { probeRedfish } from "./root.ts";

/** Host and port, as in a URL. */
const authority = (host: string, port: number) => `${hostInUrl(host)}:${port}`;

export const redfish = powerDriver({
  name: "Redfish",
  products: ["idrac", "ilo", "pikvm"],
  port: 443,
  plainPort: 80,
  keys: {
    ...network,
    ...login,
    auth: choice(["auto", "session", "basic"]).default("auto").describe("How to log in to Redfish; default auto."),
    system: text("the Id of a Redfish system, such as SwitchPort0")
      .optional()
      .describe("Id of the machine's Redfish system, if there are several without a uuid: 0 or SwitchPort0 of a PiKVM."),
    tls,
  },
  unit: ({ system }) => system,
  can: redfishCan,
  async probe({ host, legacy, port, signal }) {
    const certificate = await fetchBmcCertificate({ target: host, host, port, legacy, signal });
    const check = { pin: certificate.fingerprint, legacy };
    const root = await probeRedfish({ target: host, address: authority(host, port), tls: check, signal });
    if (!root) return undefined;
    const { maker, version } = root;
    const usualLogin = { user: "admin", variable: "PIKVM_PASSWORD" };
    return { version, certificate, ...(maker !== "" && { maker }), ...(maker === "PiKVM" && { usualLogin }) };
  },
  open(options) {
    const { clock, os, pins } = options;
    const consoles = ipmi.open(options);
    return {
      create: (machine, { address, auth, password, port, spacing, system, tls, user }) =>
        createRedfishPower({
          ...{ machine: machine.name, address: authority(address, port), user, password: password.reveal(), auth, clock },
          expect: { uuid: machine.uuid, serial: machine.serial, system },
          life: lifeOf(machine, os),
          tls: tlsCheck(tls, pins),
          overIpmi: (port) => consoles.create(machine, { address, port, user, password }),
          ...(spacing !== undefined && { spacingMs: milliseconds(spacing) }),
        }),
      close: async () => consoles.close?.(),
    };
  },
});
