import type { BmcAbout, BmcCheck } from "../port.ts";
import { getUserAccess, getUserName } from "./commands/app.ts";
import type { Conversation } from "./conversation.ts";

/** Most users to read: BMCs have 10 to 16. */
const maxUsers = 16;
const roles: Readonly<Record<number, string>> = { 1: "callback", 2: "user", 3: "operator", 4: "administrator", 5: "OEM" };

const checkSuite = (suite: number): BmcCheck =>
  suite === 3
    ? { name: "cipher suite", result: "warning", seen: "3 (SHA-1)", todo: "Turn on cipher suite 17 (SHA-256) on the BMC, or use Redfish" }
    : { name: "cipher suite", result: "ok", seen: "17 (SHA-256)" };

/** Judges the session's cipher suite and, if the account may read it, reads the privilege of `user` on the session's channel. */
export async function readAbout(bmc: Conversation, user: string): Promise<BmcAbout> {
  const account = await readAccount(bmc, user);
  return { macs: [], checks: [checkSuite(bmc.session.suite.id)], ...(account && { account }) };
}

async function readAccount(bmc: Conversation, user: string): Promise<BmcAbout["account"]> {
  const first = await bmc.ask(getUserAccess(1));
  if (!first.ok) return undefined;
  for (let id = 1; id <= Math.min(first.value.users, maxUsers); id += 1) {
    const name = await bmc.ask(getUserName(id));
    if (!name.ok || name.value !== user) continue;
    const access = await bmc.ask(getUserAccess(id));
    if (!access.ok) return undefined;
    const { privilege } = access.value;
    const may = privilege === 3 ? "enough" : privilege === 4 ? "too-much" : privilege < 3 ? "too-little" : undefined;
    return { role: roles[privilege] ?? `privilege ${privilege}`, needs: "operator privilege", ...(may && { may }) };
  }
  return undefined;
}
