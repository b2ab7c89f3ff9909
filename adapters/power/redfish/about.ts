import { type Fields, link, text, texts } from "../fields.ts";
import type { BmcAbout } from "../port.ts";
import { type Client, doWithout, optional } from "./client.ts";
import { optionalMembers } from "./collection.ts";
import type { Service } from "./discovery.ts";
import { idOf } from "./systems.ts";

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
  const read = async (path: string | undefined): Promise<Fields> => (path === undefined ? {} : optional(client, path, signal));
  const account = await read(service.accounts)
    .then(async (accounts) => readAccount(read, await optionalMembers(client, link(accounts, "Accounts"), signal), user))
    .catch(doWithout);
  const clock = Date.parse(text(await read(service.manager).catch(doWithout), "DateTime") ?? "");
  // Cards that are only busy fail the reading, because `init` would write the machine without them.
  const [macs, linkMacs] = [new Set<string>(), new Set<string>()];
  for (const path of (await optionalMembers(client, link(service.shape, "EthernetInterfaces"), signal)).slice(0, maxCards)) {
    const card = await read(path);
    const mac = ["PermanentMACAddress", "MACAddress"]
      .map((name) => text(card, name)?.toLowerCase().replaceAll("-", ":") ?? "")
      .find((one) => /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/.test(one) && !/^(00:){5}00$|^(ff:){5}ff$/.test(one));
    if (mac !== undefined) (leadsToBmc(path, card, mac) ? linkMacs : macs).add(mac);
  }
  return {
    ...(account && { account }),
    ...(Number.isFinite(clock) && { clock }),
    macs: [...macs],
    ...(linkMacs.size > 0 && { linkMacs: [...linkMacs] }),
  };
}

async function readAccount(
  read: (path: string | undefined) => Promise<Fields>,
  accounts: readonly string[],
  user: string,
): Promise<BmcAbout["account"]> {
  for (const path of accounts.slice(0, maxAccounts)) {
    const found = await read(path);
    if (text(found, "UserName") !== user) continue;
    const role = text(found, "RoleId");
    const may = judge(role, texts(await read(link(found, "Links", "Role")), "AssignedPrivileges"));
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
