import { isIPv4 } from "node:net";
import type { BmcAbout, BmcCheck } from "../port.ts";
import { get, list, optional } from "./classes.ts";
import type { Reader } from "./link.ts";
import { readControlMode } from "./readings.ts";
import { type Element, reference, text, texts } from "./xml.ts";

/** In LinkPolicy: the link stays up while the machine is off and has mains. */
const linkWhileOff = "14";
/** Intel's guide, "Change Idle Timeout": with fewer minutes, AMT may sleep again before a client has found it. */
const leastIdleMinutes = 3;
const wakePolicy = 'In MEBx, under Power Control, choose "ON in S0, ME Wake in S3, S4-5"';

/**
 * Reads what decides whether AMT answers while its machine is off, and whether it obeys a boot override.
 *
 * @param host the address at which it was reached
 */
export async function readAbout(reader: Reader, host: string): Promise<BmcAbout> {
  const ports = await optional(list(reader, "AMT_EthernetPortSettings"));
  const wired = ports?.find((port) => text(port, "InstanceID")?.endsWith(" 0"));
  const mac = text(wired, "MACAddress")?.toLowerCase().replaceAll("-", ":") ?? "";
  const general = await optional(get(reader, "AMT_GeneralSettings"));
  const checks = [
    ...checkPort(wired, host, mac),
    checkPowerPolicy(await readPowerPolicy(reader), Number(text(general, "IdleWakeTimeout"))),
    checkControlMode(await readControlMode(reader)),
    ...checkConsent(text(await optional(get(reader, "IPS_OptInService")), "OptInRequired")),
  ];
  const time = await optional(reader.read("read the clock", reader.messages.amt.TimeSynchronizationService.GetLowAccuracyTimeSynch()));
  const seconds = Number(text(time, "Ta0"));
  return {
    macs: /^(?!(00:){5}00)([0-9a-f]{2}:){5}[0-9a-f]{2}$/.test(mac) ? [mac] : [],
    checks,
    ...(seconds > 0 && seconds < 2 ** 32 && { clock: seconds * 1000 }),
  };
}

function checkPort(wired: Element | undefined, host: string, mac: string): BmcCheck[] {
  const name = "link while off";
  if (!wired) return [{ name, result: "warning", seen: "AMT shows no wired port", todo: "Connect a cable, and log in as AMT's admin" }];
  if (text(wired, "LinkIsUp") === "false")
    return [
      { name, result: "failure", seen: "the wired port has no link", todo: "Connect a cable: AMT's Wi-Fi depends on the operating system" },
    ];
  const policy = texts(wired, "LinkPolicy");
  const link: BmcCheck = policy.includes(linkWhileOff)
    ? { name, result: "ok", seen: "its link policy keeps the link up" }
    : {
        name,
        result: "failure",
        seen: `its link policy (${policy.join(", ") || "none"}) lacks ${linkWhileOff}, so the machine cannot be powered on`,
        todo: wakePolicy,
      };
  return [link, checkAddress(wired, host, mac)];
}

function checkAddress(wired: Element, host: string, mac: string): BmcCheck {
  const name = "address while off";
  const own = text(wired, "IPAddress");
  if (own !== undefined && isIPv4(host) && own !== host) {
    const todo = `Unless a router forwards ${host} to AMT, give AMT that address, or set bmc.address: ${own}`;
    return { name, result: "warning", seen: `AMT says that its address is ${own}, not ${host}`, todo };
  }
  return text(wired, "DHCPEnabled") === "true"
    ? { name, result: "ok", seen: `by DHCP: the server must always give ${mac} this address` }
    : { name, result: "ok", seen: "static" };
}

/** The description of the power package that is in force. */
async function readPowerPolicy(reader: Reader): Promise<string | undefined> {
  const schemes = await optional(list(reader, "AMT_SystemPowerScheme"));
  const current = ((schemes && (await optional(list(reader, "CIM_ElementSettingData")))) ?? [])
    .filter((one) => text(one, "IsCurrent") === "1")
    .map((one) => reference(one, "SettingData"))
    .find(({ className }) => className === "AMT_SystemPowerScheme");
  return text(
    schemes?.find((scheme) => current?.keys.includes(text(scheme, "InstanceID") ?? "")),
    "Description",
  );
}

function checkPowerPolicy(policy: string | undefined, idleMinutes: number): BmcCheck {
  const name = "power policy";
  if (policy === undefined) return { name, result: "warning", seen: "AMT does not show it", todo: wakePolicy };
  if (!/S4-5|S5/.test(policy)) return { name, result: "failure", seen: `"${policy}": AMT powers off with the machine`, todo: wakePolicy };
  if (/Wake/i.test(policy) && idleMinutes < leastIdleMinutes) {
    const seen = `"${policy}", but AMT sleeps after ${idleMinutes} min and then misses the first requests`;
    return { name, result: "warning", seen, todo: "In MEBx, under Power Control, set Idle Timeout to 65535" };
  }
  return { name, result: "ok", seen: policy };
}

function checkControlMode(mode: Awaited<ReturnType<typeof readControlMode>>): BmcCheck {
  const name = "control mode";
  if (mode === "admin") return { name, result: "ok", seen: "Admin Control Mode" };
  const seen = `${mode === "client" ? "Client Control Mode" : "not known"}: power works, but Lightsout cannot boot it from the network`;
  return { name, result: "warning", seen, todo: "Unprovision AMT and set it up again in MEBx, which gives Admin Control Mode" };
}

/** OptInRequired: 0 never, 1 only for KVM, otherwise also for boot overrides and the serial console. */
function checkConsent(required: string | undefined): BmcCheck[] {
  const name = "user consent";
  if (required === undefined) return [];
  if (required === "0" || required === "1") return [{ name, result: "ok", seen: required === "0" ? "not required" : "only for KVM" }];
  const seen = "every boot override needs consent at the machine's screen";
  return [{ name, result: "warning", seen, todo: "In MEBx, under User Consent, set User Opt-in to None or KVM" }];
}
