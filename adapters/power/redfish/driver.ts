import { milliseconds } from "#events";
import { hostInUrl } from "../../url-host.ts";
import { choice, text } from "../../values.ts";
import { lifeOf, login, network, powerDriver } from "../driver.ts";
import { httpDeviceOf } from "../http.ts";
import { ipmi } from "../ipmi/driver.ts";
import { fetchBmcCertificate, tls } from "../tls.ts";
import { createRedfishPower, redfishCan } from "./power.ts";
import { probeRedfish } from "./root.ts";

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
    const root = await probeRedfish({ target: host, address: `${hostInUrl(host)}:${port}`, tls: check, signal });
    if (!root) return undefined;
    const { maker, version } = root;
    const usualLogin = { user: "admin", variable: "PIKVM_PASSWORD" };
    return { version, certificate, ...(maker !== "" && { maker }), ...(maker === "PiKVM" && { usualLogin }) };
  },
  open(options) {
    const consoles = ipmi.open(options);
    return {
      create(machine, bmc) {
        const { address, auth, password, system, user } = bmc;
        return createRedfishPower({
          ...httpDeviceOf(machine.name, bmc, options),
          auth,
          expect: { uuid: machine.uuid, serial: machine.serial, system },
          downloads: options.downloads,
          life: lifeOf(machine, options.os),
          ...(machine.bootTime && { bootMs: milliseconds(machine.bootTime) }),
          overIpmi: (port) => consoles.create(machine, { address, port, user, password }),
        });
      },
      close: async () => consoles.close?.(),
    };
  },
});
