import { type Fields, link, text, texts } from "../fields.ts";
import type { BmcAbout } from "../port.ts";
import type { Client } from "./client.ts";
import type { Service } from "./discovery.ts";
import { type OptionalReads, optional } from "./optional.ts";
import { idOf } from "./paths.ts";

/** Most accounts to read: an iDRAC lists 17 slots. */
const maxAccounts = 32;
const maxCards = 64;

/**
 * Whether an interface is the USB link between the host and its BMC. Nothing boots from it, and on Supermicro's boards all have the same
 * MAC address.
 */
const leadsToBmc = (path: string, card: Fields, mac: string): boolean =>
  link(card, "Links", "HostInterface") !== undefined || /^(ToManager|.*usb\d*)$/i.test(idOf(path)) || mac === "be:3a:f2:b6:05:9f";

/** Reads the account of `user`, the BMC's clock and the machine's MAC addresses, as far as the account may read them. */
export async function readAbout(client: Client, service: Service, user: string, signal?: AbortSignal): Promise<BmcAbout> {
  const cards = optional(client, signal);
  const extras = optional(client, signal, { skipBusy: true });
  const account = await extras.attempt(readAccount(optional(client, signal), service, user));
  const clock = Date.parse(text(await extras.one(service.manager), "DateTime") ?? "");
  // Cards that are only busy fail the reading, because `init` would write the machine without them.
  const [macs, linkMacs] = [new Set<string>(), new Set<string>()];
  for (const path of (await cards.members(link(service.shape, "EthernetInterfaces"))).slice(0, maxCards)) {
    const card = await cards.one(path);
    const mac = macIn(card, "PermanentMACAddress") ?? macIn(card, "MACAddress");
    if (mac !== undefined) (leadsToBmc(path, card, mac) ? linkMacs : macs).add(mac);
  }
  return {
    ...(account && { account }),
    ...(Number.isFinite(clock) && { clock }),
    macs: [...macs],
    ...(linkMacs.size > 0 && { linkMacs: [...linkMacs] }),
  };
}

/** BMCs separate the digits with colons, hyphens, dots or nothing. An unused port has a placeholder. */
function macIn(card: Fields, property: string): string | undefined {
  const digits = (text(card, property) ?? "").toLowerCase().replace(/[ .:-]/g, "");
  return /^[0-9a-f]{12}$/.test(digits) && !/^(0+|f+)$/.test(digits) ? digits.replace(/(..)(?=.)/g, "$1:") : undefined;
}

async function readAccount(read: OptionalReads, service: Service, user: string): Promise<BmcAbout["account"]> {
  const accounts = await read.members(link(await read.one(service.accounts), "Accounts"));
  for (const path of accounts.slice(0, maxAccounts)) {
    const found = await read.one(path);
    if (text(found, "UserName") !== user) continue;
    const role = text(found, "RoleId");
    const may = judge(role, texts(await read.one(link(found, "Links", "Role")), "AssignedPrivileges"));
    return { role: role ?? "a custom role", needs: "the role Operator", ...(may && { may }) };
  }
  return undefined;
}

/** DSP0266 13.4: an Operator has Login, ConfigureComponents and ConfigureSelf. Power control needs the first two. */
function judge(role: string | undefined, privileges: readonly string[]): NonNullable<BmcAbout["account"]>["may"] {
  if (privileges.length > 0) {
    if (!privileges.includes("ConfigureComponents")) return "too-little";
    return privileges.some((one) => one === "ConfigureUsers" || one === "ConfigureManager") ? "too-much" : "enough";
  }
  if (role === "Administrator") return "too-much";
  if (role === "Operator") return "enough";
  return role === "ReadOnly" || role === "None" || role === "NoAccess" ? "too-little" : undefined;
}
