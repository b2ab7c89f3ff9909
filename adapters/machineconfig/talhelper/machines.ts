import { LightsoutError, present } from "#events";
import { at, isMap, maps } from "../documents.ts";
import { fromCluster } from "../foreign.ts";
import { flagOf, readScalar, textOf } from "../scalars.ts";
import { type ImportedInstaller, installerOf } from "./installer.ts";
import type { Keys } from "./keys.ts";
import { lastSet, type Settings } from "./patches.ts";
import { runTemplate, withoutTemplates } from "./template.ts";
import { isKnown, shown, unknown } from "./variables.ts";

/** What is not known is absent. */
export interface ImportedMachine extends ImportedInstaller {
  readonly name: string;
  /** The name of its Node, if that differs. */
  readonly node?: string;
  readonly role: "worker" | "control-plane";
  readonly address?: string;
  /** MAC addresses from device selectors; talhelper has no others. */
  readonly macs: readonly string[];
  readonly disk?: { readonly serial: string } | { readonly wwid: string };
  readonly arch?: "arm64";
  readonly labels: Readonly<Record<string, string>>;
  readonly taints: Readonly<Record<string, string>>;
  /** Where `talhelper genconfig` writes this machine's configuration. */
  readonly file?: string;
}

/** What the nodes of a file share. */
export interface Shared {
  readonly config: Keys;
  readonly version: string | undefined;
  readonly readPatches: (patches: unknown, where: string) => Settings;
  readonly notes: Set<string>;
}

export const notTalconfig = (what: string): LightsoutError =>
  new LightsoutError("LO_TALHELPER", `This is not a talconfig.yaml: ${what}`, {
    hint: `Specify the file that \`talhelper genconfig\` reads, or ${fromCluster}`,
  });

/** The machines of one of `nodes`. There are several if it has `ignoreHostname` and several addresses. */
export function machinesOf(node: Keys, index: number, { config, notes, readPatches, version }: Shared): ImportedMachine[] {
  const [hostname, ipAddress] = [node.in("hostname").written, node.in("ipAddress").written];
  if (hostname === undefined || ipAddress === undefined) throw notTalconfig(`nodes[${index}] has no hostname or no ipAddress`);
  node.in("hostname").take();
  node.in("ipAddress").takeText();
  const name = isKnown(hostname) ? hostname.toLowerCase() : shown(hostname);
  const note = (text: string) => void notes.add(`${name}: ${text}`);
  const controls = isControlPlane(node.in("controlPlane"), name);
  const groupName = controls ? "controlPlane" : "worker";
  const group = config.in(groupName);
  const of = (key: string): Keys => (isZero(node.in(key).value) ? group : node).in(key);
  const patches = [
    ...(node.in("overridePatches").takeFlag() ? [] : readPatches(group.in("patches").value, `${groupName}.patches`)),
    ...readPatches(node.in("patches").value, `the patches of ${name}`),
    ...readPatches(config.in("patches").value, "patches"),
  ];
  const template = of("filenameTmpl").takeText() ?? of("filenameTmpl").written ?? "{{.ClusterName}}-{{.Hostname}}.yaml";
  const file = runTemplate(template, {
    ClusterName: config.in("clusterName").written ?? unknown,
    Hostname: hostname,
    IPAddress: ipAddress,
    Role: controls ? "controlplane" : "worker",
  });
  if (!isKnown(file)) note(`set talos.config: its file name, ${shown(file)}, cannot be derived from filenameTmpl and the variables`);
  const arch = of("machineSpec").in("arch");
  if (arch.written === "arm64" || arch.written === "amd64") arch.take();
  const alike = {
    role: controls ? ("control-plane" as const) : ("worker" as const),
    ...installerOf({ of, factory: config.in("imageFactory"), patches, version, note }),
    ...(arch.written === "arm64" && { arch: "arm64" as const }),
    labels: textsOf(of("nodeLabels"), (key) => lastSet(patches, ["machine", "nodeLabels", key], ["KubeNodeConfig", "labels", key])),
    taints: textsOf(of("nodeTaints"), (key) => lastSet(patches, ["machine", "nodeTaints", key], ["KubeNodeConfig", "taints", key])),
    ...(isKnown(file) && { file: `clusterconfig/${file}` }),
  };

  const isUnnamed = node.in("ignoreHostname").takeFlag() === true;
  const { further, own } = addressesOf(ipAddress, isUnnamed);
  if (further.length > 0) note(`a machine has one address, so these are not carried over: ${shown(further.join(", "))}`);
  const patchedName = lastSet(patches, ["machine", "network", "hostname"], ["HostnameConfig", "hostname"]) || undefined;
  if (patchedName === undefined ? isUnnamed : !isKnown(patchedName))
    note(
      "hostname is not the Node's name (ignoreHostname, or a patch). Set node: to the name in kubectl get nodes, or the Node will be renamed",
    );
  const addressOf = (address = unknown) => (isKnown(address) ? { address: address.replace(/\/\d+$/, "") } : {});
  // What several machines share identifies none of them.
  if (own.length > 1) return own.map((address, place) => ({ ...alike, ...addressOf(address), name: `${name}-${place + 1}`, macs: [] }));
  const nodeName = nodeNameOf(patchedName ?? hostname, patches);
  const identity = present({ node: nodeName === name ? undefined : nodeName, disk: diskOf(node.in("installDiskSelector"), patches) });
  return [{ ...alike, ...addressOf(own[0]), ...identity, name, macs: macsOf(of("networkInterfaces").value) }];
}

/** Talos registers a Node in lower case, and without its domain unless it is told to keep that. */
function nodeNameOf(hostname: string, patches: Settings): string | undefined {
  const whole = lastSet(patches, ["machine", "kubelet", "registerWithFQDN"], ["KubeNodeConfig", "registerWithFQDN"]);
  const name = flagOf(readScalar(whole ?? "")) ? hostname : (hostname.split(".")[0] ?? "");
  return isKnown(name) ? name.toLowerCase() : undefined;
}

/** The role decides which group's settings apply, so it is not guessed. */
function isControlPlane(keys: Keys, name: string): boolean {
  const flag = keys.value === undefined ? false : keys.takeFlag();
  if (flag !== undefined) return flag;
  throw new LightsoutError("LO_TALHELPER", `controlPlane of ${name} is ${shown(keys.written ?? "no boolean")}`, {
    hint: keys.isUnknown ? "Give the variable a value, here or in talenv.yaml" : "Write true or false",
  });
}

/** A node gets its group's value for a key that Go takes for unset. */
const isZero = (value: unknown): boolean => value === undefined || value === "";

/** One host name is one machine. Without it, each address of the first one's family is a machine. */
function addressesOf(written: string, isUnnamed: boolean): { readonly own: string[]; readonly further: string[] } {
  const all = [...new Set(written.split(",").map((one) => one.trim()))].filter((one) => one !== "");
  const isOwn = (address: string, index: number) => index === 0 || (isUnnamed && address.includes(":") === all[0]?.includes(":"));
  return { own: all.filter(isOwn), further: all.filter((address, index) => !isOwn(address, index)) };
}

/** The entries of a map whose values are known, as the patches leave them. */
function textsOf(map: Keys, patched: (key: string) => string | undefined): Record<string, string> {
  const entries = Object.entries(isMap(map.value) ? map.value : {}).flatMap(([key, value]) => {
    const text = patched(key) ?? textOf(value ?? "");
    if (text === undefined || !isKnown(key + withoutTemplates(text))) return [];
    map.in(key).take();
    return [[key, text] as const];
  });
  return Object.fromEntries(entries);
}

/** Only an exact serial or WWID, because a pattern may match several disks. */
function diskOf(selector: Keys, patches: Settings): ImportedMachine["disk"] {
  const exact = (key: string): string | undefined => {
    const text = lastSet(patches, ["machine", "install", "diskSelector", key]) ?? selector.in(key).written;
    if (!text || !isKnown(text) || /[*?[\]]/.test(text)) return undefined;
    if (text === selector.in(key).written) selector.in(key).take();
    return text;
  };
  const serial = exact("serial");
  if (serial !== undefined) return { serial };
  const wwid = exact("wwid");
  return wwid === undefined ? undefined : { wwid };
}

/** MAC addresses that selectors contain in full, not as a pattern. */
function macsOf(interfaces: unknown): string[] {
  const selectors = maps(interfaces).flatMap((one) => [one.deviceSelector, ...maps(at(one, "bond", "deviceSelectors"))]);
  const macs = selectors.flatMap((one) => [textOf(at(one, "hardwareAddr")), textOf(at(one, "permanentAddr"))]);
  return [...new Set(macs.map((one = "") => one.trim().toLowerCase()))].filter((one) => /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/.test(one));
}
