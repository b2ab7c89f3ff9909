import { BlockList, isIPv4 } from "node:net";
import { parseBase } from "./base.ts";
import { blank, blanksIn } from "./blanks.ts";
import { type Document, printDocuments } from "./documents.ts";
import { parseUsersYaml } from "./foreign.ts";
import { addressPath, canonicalAddress, hostnamePath, mapScalars, ownValuesOf, type StaticAddress } from "./own-values.ts";

export interface SourceFile {
  readonly file: string;
  readonly text: string;
  readonly isBase: boolean;
}

/** Where a machine refers to itself. Elsewhere its address names a server that others use too, such as the cluster's endpoint. */
const selfPaths = [
  addressPath,
  /\.(certSANs|certExtraSANs|validSubnets|advertisedSubnets|listenSubnets|routerID|routeSource|routes\.source)$/,
  /\.(nodeLabels|nodeAnnotations|labels|annotations|extraTags)\./,
  /\.(extraArgs|extraConfig)\..*(node-|address|listen|advertise|name|provider)/i,
  /\.(extraKernelArgs|environment)$/,
];
const macPath = /^machine\.network\.interfaces\.|^LinkAliasConfig\b|\.hardwareAddr$/;
const mac = /\b[0-9a-f]{2}(:[0-9a-f]{2}){5}\b/gi;
/** The system disk is left as it is, because `talos.disk` replaces it. */
const dataDiskPath = /^machine\.disks\.|^\w*VolumeConfig\b/;
const diskId = /(?<=disk\.(?:serial|wwid|uuid) *== *["'])[^"']+|(?<=\/dev\/disk\/by-(?:id|uuid)\/)[^\s"']+/g;

/**
 * Copies a machine's files for another machine. The copy has its own host name, and blanks in place of addresses, MAC addresses, data disks
 * and WireGuard keys. The result is `undefined` for a file that has none of these.
 */
export function copyFor(
  node: string,
  source: { readonly node: string; readonly address?: string | undefined },
  files: readonly SourceFile[],
): (string | undefined)[] {
  const parsed = files.map(({ file, isBase, text }) => (isBase ? parseBase(text, file) : parseUsersYaml(text, file)));
  const addresses = addressBlanks(ownValuesOf(parsed.flat()).addresses, canonicalAddress(source.address));
  const blankFor = createNumbering();
  const withoutAddress = (word: string): string => addresses.get(canonicalAddress(word) ?? "") ?? word;
  const replace = (text: string, path: string): string => {
    if (hostnamePath.test(path)) return node.includes(".") ? node : text.replace(/^[^.]*/, node);
    if (/wireguard.*\.privateKey$/i.test(path)) return blankFor("WireGuard key", text);
    if (/\.(duidv6|duidRaw)$/.test(path)) return blankFor("DHCP DUID", text);
    if (dataDiskPath.test(path)) return text.replace(diskId, (id) => blankFor("data disk", id));
    if (selfPaths.some((one) => one.test(path)))
      return renamed(text, source.node, node).replace(/\d+(\.\d+){3}|[0-9a-f]*(:[0-9a-f]*){2,7}(?![.\d])/gi, withoutAddress);
    return macPath.test(path) ? text.replace(mac, (one) => blankFor("MAC address", one.toLowerCase())) : text;
  };
  return parsed.map((documents) => {
    const copy = printDocuments(mapScalars(documents, replace) as Document[]);
    return copy === printDocuments(documents as Document[]) ? undefined : copy;
  });
}

/** Replaces a host name where it is a whole word. */
export const renamed = (text: string, from: string, to: string): string =>
  text.replace(new RegExp(`(?<![\\w.-])${from.replaceAll(".", "\\.")}(?![\\w-])`, "gi"), to);

/** Equal values get the same blank. */
function createNumbering(): (what: string, value: string) => string {
  const known = new Map<string, string[]>();
  return (what, value) => {
    const values = known.get(what) ?? [];
    if (!values.includes(value)) values.push(value);
    known.set(what, values);
    return blank(`${what} ${values.indexOf(value) + 1}`);
  };
}

/** The address at which the source is reached gets the number 1, even if it comes from DHCP. */
function addressBlanks(statics: readonly StaticAddress[], main: string | undefined): ReadonlyMap<string, string> {
  const prefixes = new Map<string, number | undefined>(main === undefined ? [] : [[main, undefined]]);
  for (const { address, prefix } of statics) prefixes.set(address, prefix);
  return new Map(
    Array.from(prefixes, ([address, prefix = 0], index) => [address, blank(`address ${index + 1} in ${subnetOf(address, prefix)}`)]),
  );
}

function subnetOf(address: string, prefix: number): string {
  const masked = (parts: readonly number[], bits: number): number[] =>
    parts.map((part, index) => part - (part % 2 ** Math.min(bits, Math.max(0, (index + 1) * bits - prefix))));
  if (isIPv4(address)) return `${masked(address.split(".").map(Number), 8).join(".")}/${prefix}`;
  const [head = [], tail = []] = address.split("::").map((half) => (half.match(/\w+/g) ?? []).map((part) => Number.parseInt(part, 16)));
  const groups = masked([...head, ...Array<number>(8 - head.length - tail.length).fill(0), ...tail], 16);
  return `${canonicalAddress(groups.map((group) => group.toString(16)).join(":"))}/${prefix}`;
}

/** The blank of a text that this address can fill: the one with the smallest subnet, and then with the lowest number. */
export function blankForAddress(text: string, address: string, { isMain = false } = {}): string | undefined {
  const family = isIPv4(address) ? "ipv4" : "ipv6";
  const fitting = blanksIn(text).flatMap((one) => {
    const [, number, network = "", length] = /\(address (\d+) in (.+)\/(\d+)\)/.exec(one) ?? [];
    if (canonicalAddress(network) === undefined || isIPv4(network) !== isIPv4(address)) return [];
    // A further /32, such as a router id, fits every address.
    if (isMain && length === "0" && number !== "1") return [];
    const subnet = new BlockList();
    subnet.addSubnet(network, Number(length), family);
    return subnet.check(address, family) ? { one, number: Number(number), prefix: Number(length) } : [];
  });
  return fitting.toSorted((a, b) => b.prefix - a.prefix || a.number - b.number)[0]?.one;
}
