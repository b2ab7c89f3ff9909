import { milliseconds } from "#events";
import { whole } from "../../quantities.ts";
import { hostInUrl } from "../../url-host.ts";
import { choice, text } from "../../values.ts";
import { admin, lifeOf, login, network, powerDriver } from "../driver.ts";
import { httpDeviceOf } from "../http.ts";
import { ipmi } from "../ipmi/driver.ts";
import { createIpmiPower } from "../ipmi/power.ts";
import { createIpmiTransport } from "../ipmi/transport.ts";
import { loginOf } from "../password.ts";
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
    admin,
    ipmiPort: whole(1, 65_535)
      .optional()
      .describe("Port of IPMI over LAN, usually 623, to restart a BMC whose Redfish hangs; default none."),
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
    const transport = createIpmiTransport(options);
    return {
      create(machine, bmc) {
        const { address, admin, auth, ipmiPort, password, system, user } = bmc;
        return createRedfishPower({
          ...httpDeviceOf(machine.name, bmc, options),
          auth,
          expect: { uuid: machine.uuid, serial: machine.serial, system },
          machineClock: options.machineClock,
          downloads: options.downloads,
          life: lifeOf(machine, options.os),
          ...(machine.bootTime && { bootMs: milliseconds(machine.bootTime) }),
          ...(admin && { admin: loginOf(admin) }),
          ...(ipmiPort && {
            restartOverIpmi: () =>
              createIpmiPower({
                ...loginOf(admin ?? bmc),
                machine: machine.name,
                expect: machine,
                host: address,
                port: ipmiPort,
                clock: options.clock,
                transport,
                isFallback: true,
              }),
          }),
          overIpmi: (port) => consoles.create(machine, { address, port, user, password }),
        });
      },
      close: async () => void (await Promise.all([consoles.close?.(), transport.close()])),
    };
  },
});
