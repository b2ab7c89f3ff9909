import { isIPv4, isIPv6 } from "node:net";

/** Removes what is private from texts. The same name or address always gets the same stand-in, so that links still lead somewhere. */
export interface TextScrubber {
  /** Removes only the secrets, from a text that must otherwise stay as it is. */
  exact(text: string): string;
  path(path: string): string;
  words(text: string): string;
  /** Like `words`, for a log's message, which may name people whom the BMC no longer knows. */
  message(text: string): string;
}

/** URLs, and shares of SMB and NFS. */
const url = /(?<![a-z])[a-z]{2,10}:\/\/[^\s"'<>]+|\\\\[^\s"'<>]+|(?<![\w.-])[\w.-]{2,255}:\/(?!redfish)\w[^\s"'<>]*/gi;
const mail = /(?<![\w.+-])[\w.+-]+@[\w-]+(\.[\w-]+)*/g;
const ipv4 = /(?<![\d.])\d{1,3}(\.\d{1,3}){3}(?!\.?\d)/g;
const colons = /(?<![\w.])[0-9a-f:.]{3,60}(?!\w)/gi;
/** Ids such as `DIMM.Socket.A1` and `Node0.BIOS` are no host names, because they do not end like a domain. */
const dotted = /(?<![\w.-])[\w-]+(\.[\w-]+)*\.([a-z]{2,}|C(OM|om)|N(ET|et)|O(RG|rg)|EDU|GOV|LAN|LOCAL|CORP|INTERNAL)(?![\w-]|\.\w)/g;

/** What a message is about if it is left out as a whole. */
const privateTopic =
  /pass(word|wd|phrase)|secret|token|credential|communit|\bkeys?\b|certificate|licen[cs]e|log(ged|ging)?[ -]?(in|on|out|off)\b|session|authenticati|ho?st ?name|dhcp|server name|domain|\b(dns|ntp|snmp|smtp|ldap|ssh|e-?mail)|asset ?tag/i;
/** These are left out too, unless they tell of the machine being switched. */
const peopleOrSettings =
  /\b(user|account|role|privilege)|\b(property|attribute|setting)\b.{0,200}\b(changed|modified|set|assigned|updated)\b/i;
const switching = /power|reset|restart|reboot|shut ?down|turn(ed|ing)? o(n|ff)/i;
/** Who has done something, and from where: a word, and the capitalised words that follow it. */
const actor =
  /\b((?:[Bb]y|[Ff]rom|[Uu]ser(?: ?[Nn]ame)?|[Aa]ccount)(?:[:=] ?| )(?:[Uu]ser:? |[Hh]ost )?)(?!\/redfish|(?:the|an?|[Pp]ower|[Bb]utton|[Ww]atchdog|BMC|iLO|AC|On|Off)\b)\S*[^\s.,;](?: [A-Z][a-z]+)*/g;
const quoted = /(?<!\w)(['"])[^'"]{1,200}\1/g;

/** Names that BMCs have from the factory, and that are ids in their paths too. */
export const generic = /^(\d{1,3}|bmc|ilo|idrac|xcc|self|system|chassis|host|server|localhost|none|null|unknown|n\/a|power|on|off)$/i;

const escaped = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");

/** A pattern that finds any of these texts, the longest first. */
export const anyOf = (texts: readonly string[]): string =>
  texts
    .toSorted((a, b) => b.length - a.length)
    .map(escaped)
    .join("|") || "(?!)";

/** @param names of hosts and people. They are found as whole words, in any case. */
export function createTextScrubber({ secrets, names }: Readonly<Record<"secrets" | "names", readonly string[]>>): TextScrubber {
  const own = names.filter((name) => name.length > 1 && !generic.test(name));
  const named = new RegExp(`(?<![a-z0-9])(${anyOf(own)})(?![a-z0-9])`, "gi");
  // A shorter secret would be found in many words.
  const secret = new RegExp(anyOf(secrets.filter((one) => one.length > 3)), "g");
  const numbers = new Map<string, number>();
  const numberOf = (found: string): number => {
    const key = found.toLowerCase();
    if (!numbers.has(key)) numbers.set(key, numbers.size + 1);
    return numbers.get(key) ?? 0;
  };
  const alias = (found: string) => `name-${numberOf(found)}`;
  const addresses = (text: string) =>
    text
      .replace(colons, (found) => (isV6(found) ? `2001:db8::${numberOf(found).toString(16)}` : found))
      .replace(ipv4, (found) => (isIPv4(found.replace(/\b0+\B/g, "")) ? `192.0.2.${1 + (numberOf(found) % 254)}` : found));

  const exact = (text: string) => text.replace(secret, "removed");
  const words = (text: string) =>
    addresses(exact(text).replace(url, "https://removed/").replace(mail, "someone").replace(dotted, alias)).replace(named, alias);
  return {
    exact,
    words,
    path(path) {
      // Dell puts versions into the ids of firmware, and they look like addresses.
      const bare = path.includes("/FirmwareInventory/") ? exact(path) : addresses(exact(path));
      // Only a whole id is replaced, because an account may have the name of any word in a path.
      return bare.replace(/[^/?#]+/g, (id) => (own.includes(id) ? alias(id) : id));
    },
    message(text) {
      if (privateTopic.test(text) || (peopleOrSettings.test(text) && !switching.test(text)))
        return "An entry about accounts or settings was removed.";
      return words(text.replace(quoted, "$1removed$1").replace(actor, "$1someone"));
    },
  };
}

/** Eight pairs of digits are a WWN or an InfiniBand GUID, which stay like a MAC. */
function isV6(found: string): boolean {
  const bare = found.replace(/^:(?!:)|(?<!:):$|\.+$/g, "");
  return /\d|^\w{4}:\w{4}:/.test(bare) && isIPv6(bare) && !/^(\w\w:){7}\w\w$/.test(bare);
}
