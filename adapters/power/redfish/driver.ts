import { milliseconds } from "#events";
import { hostInUrl } from "../../url-host.ts";
import { choice } from "../../values.ts";
import { login, network, powerDriver } from "../driver.ts";
import { fetchBmcCertificate, tls, tlsCheck } from "../tls.ts";
import { createRedfishPower, redfishCan } from "./power.ts";
import { probeRedfish } from "./root.ts";

/** Host and port, as in a URL. */
const authority = (host: string, port: number) => `${hostInUrl(host)}:${port}`;

export const redfish = powerDriver({
  name: "Redfish",
  products: ["idrac", "ilo"],
  port: 443,
  plainPort: 80,
  keys: {
    ...network,
    ...login,
    auth: choice(["auto", "session", "basic"]).default("auto").describe("How to log in to Redfish; default auto."),
    tls,
  },
  can: redfishCan,
  async probe({ host, legacy, port, signal }) {
    const certificate = await fetchBmcCertificate({ target: host, host, port, legacy, signal });
    const check = { pin: certificate.fingerprint, legacy };
    const root = await probeRedfish({ target: host, address: authority(host, port), tls: check, signal });
    return root && { version: root.version, certificate, ...(root.maker !== "" && { maker: root.maker }) };
  },
  open: ({ clock, pins }) => ({
    create: (machine, { address, auth, password, port, spacing, tls, user }) =>
      createRedfishPower({
        ...{ machine: machine.name, expect: machine, address: authority(address, port), user, password: password.reveal(), auth, clock },
        tls: tlsCheck(tls, pins),
        ...(spacing !== undefined && { spacingMs: milliseconds(spacing) }),
      }),
  }),
});
