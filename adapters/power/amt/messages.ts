import type { AMT, CIM, IPS } from "@device-management-toolkit/wsman-messages";
import type { Base } from "@device-management-toolkit/wsman-messages/WSMan.js";
import { type Element, readEnvelope } from "./xml.ts";

/** A class of AMT's data model, such as `CIM_Chassis`. */
export type ClassName = `${"CIM" | "AMT" | "IPS"}_${string}`;

/** Writes requests with Intel's library, and reads responses. */
export interface Messages {
  readonly cim: CIM.Messages;
  readonly amt: AMT.Messages;
  readonly ips: IPS.Messages;
  /** Get, Enumerate and Pull for any class, also for those that the library does not list. */
  of(className: ClassName): Base;
  read(xml: string): Element | undefined;
}

let loaded: Promise<Messages> | undefined;

/** Loads the libraries at the first call, so that a site without AMT never loads them. */
export function loadMessages(): Promise<Messages> {
  loaded ??= load();
  return loaded;
}

async function load(): Promise<Messages> {
  const [{ AMT, CIM, IPS }, { Base }, { parseXml }] = await Promise.all([
    import("@device-management-toolkit/wsman-messages"),
    import("@device-management-toolkit/wsman-messages/WSMan.js"),
    import("@rgrove/parse-xml"),
  ]);
  const [cim, amt, ips] = [new CIM.Messages(), new AMT.Messages(), new IPS.Messages()];
  return {
    cim,
    amt,
    ips,
    of(className) {
      const { wsmanMessageCreator } = className.startsWith("CIM") ? cim : className.startsWith("AMT") ? amt : ips;
      return Object.assign(new Base(wsmanMessageCreator), { className });
    },
    read: (xml) => readEnvelope(xml, parseXml),
  };
}
