import { isIP } from "node:net";
import { DeviceError } from "#events";
import { at, fields, text } from "../fields.ts";
import type { TlsCheck } from "../tls.ts";
import { createHttp } from "./http.ts";
import { unnamedVendor } from "./vendors.ts";

/** What a Redfish service reports without a login. */
export interface RedfishRoot {
  readonly version: string;
  /** For example `Dell Integrated Dell Remote Access Controller`; empty if the service does not report it. */
  readonly maker: string;
}

/**
 * Reads the service root without a login. Returns `undefined` if the server is not a Redfish service. Rejects with a `DeviceError` if
 * nothing responds, and with `LO_BMC_REFUSED` if the server seems to refuse its host name.
 */
export async function probeRedfish(options: {
  target: string;
  /** Host name or address, with `:port` if it is not the protocol's default port. */
  address: string;
  tls: TlsCheck;
  signal: AbortSignal;
}): Promise<RedfishRoot | undefined> {
  const { address, signal, target, tls } = options;
  const http = createHttp({ machine: target, address, tls, secret: () => "" });
  try {
    const read = (path: string) => http.exchange({ method: "GET", path, signal });
    const first = await read("/redfish/v1/");
    // PiKVM redirects to the path without its last slash.
    const { body, status } = first.status === 308 ? await read("/redfish/v1") : first;
    // github.com/dell/iDRAC-Redfish-Scripting/issues/303
    if (status === 400 && isIP(target) === 0) {
      throw new DeviceError("LO_BMC_REFUSED", { target, operation: "GET /redfish/v1/", effect: "none" }, "the device answered 400", {
        hint: "Use the BMC's IP address. An iDRAC9 refuses a host name that is not set as its DNS name",
      });
    }
    if (status >= 300 || at(body, "Systems") === undefined) return undefined;
    const names = [text(body, "Vendor") ?? Object.keys(fields(body, "Oem"))[0] ?? unnamedVendor(fields(body)), text(body, "Product")];
    return { version: text(body, "RedfishVersion") ?? "of an unknown version", maker: names.filter(Boolean).join(" ") };
  } finally {
    await http.close();
  }
}
