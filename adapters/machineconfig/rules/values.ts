import { createRequire } from "node:module";
import { at, type Document, isMap } from "../documents.ts";
import { bytesOf, forms, isAddress, isPrefix, secondsOf } from "../forms.ts";
import { type Constraint, is, needs, notBoth, oneOf, refuses, ruleOf, unique, when } from "./constraints.ts";
import { error, isSet, type Rule } from "./rule.ts";

const address = is(...forms.Addr);
const subnet = is("an address or a network such as 10.0.0.0/24", (text) => isAddress(text) || isPrefix(text));
const filter = is("a network such as 10.0.0.0/24, or ! and a network", (text) =>
  [isAddress, isPrefix].some((fits) => fits(text.replace(/^!/, ""))),
);
const pem = is("a PEM block, as text and not as base64", (text) => text.includes("-----BEGIN "));
const key32 = is("32 bytes in base64", (text) => /^[A-Za-z\d+/]{43}=$/.test(text.trim()));
const inEach = (kinds: readonly string[], keys: string) => kinds.map((kind) => `${kind}Config.${keys}`).join(" ");

const card = "machine.network.interfaces.*";
const links = ["Link", "Bond", "Bridge", "VLAN", "DummyLink", "Wireguard"];

function portsOverlap({ ports }: Document): boolean {
  const ranges = (Array.isArray(ports) ? ports : []).map((one) => String(one).split("-").map(Number));
  return ranges
    .toSorted(([a = 0], [b = 0]) => a - b)
    .some(([low = 0, high = low], index, all) => low > high || low <= (all[index - 1]?.at(-1) ?? -1));
}

const network = {
  [card]: [notBoth("bond", "bridge"), notBoth("cidr", "addresses")],
  [`${card}.deviceSelector`]: [refuses("an empty selector", "Set hardwareAddr", (map) => !isSet(map) && map.physical !== false)],
  [`${card}.cidr ${card}.addresses.* ${card}.vlans.*.cidr ${card}.vlans.*.addresses.*`]: [subnet],
  [`${card}.vip`]: [needs("ip")],
  [`${card}.vip.ip ${card}.routes.*.gateway ${card}.routes.*.source Layer2VIPConfig.name StaticHostConfig.name`]: [address],
  [`${card}.routes.*`]: [needs("network", "gateway")],
  [`${card}.routes.*.network ${card}.wireguard.peers.*.allowedIPs.*`]: [is(...forms.Prefix)],
  [`${card}.bond.mode`]: [oneOf("balance-rr", "active-backup", "balance-xor", "broadcast", "802.3ad", "balance-tlb", "balance-alb")],
  [`${card}.bond`]: [
    notBoth("interfaces", "deviceSelectors"),
    refuses("lacpRate in this mode", "Remove it, or set mode: 802.3ad", ({ lacpRate, mode }) => lacpRate && mode !== "802.3ad"),
    refuses("a delay that is not a multiple of miimon", "Correct updelay, downdelay or miimon", ({ downdelay, miimon, updelay }) =>
      [updelay, downdelay].some((delay) => delay && Number(delay) % Number(miimon) !== 0),
    ),
  ],
  [inEach(links, "addresses.*")]: [needs("address")],
  [inEach(links, "routes.*.destination")]: [is("no destination for a default route", (text) => !/^(0\.0\.0\.0|::)\//.test(text))],
  BondConfig: [needs("links"), needs("bondMode")],
  VLANConfig: [needs("vlanID"), needs("parent")],
  "VLANConfig.vlanID": [is("a number from 1 to 4094", (text) => Number(text) <= 4094)],
  Layer2VIPConfig: [needs("link")],
  WireguardConfig: [needs("privateKey")],
  "WireguardConfig.privateKey WireguardConfig.peers.*.publicKey": [key32],
  VethConfig: [needs("peer.name")],
  VRFConfig: [needs("table")],
  BGPInstanceConfig: [needs("localASN")],
  RoutingRuleConfig: [needs("table", "action")],
  "BlackholeRouteConfig.name": [is(...forms.Prefix)],
  "DHCPv4Config DHCPv6Config": [
    refuses("duidRaw for this identifier", "Set clientIdentifier: duid", (dhcp) => dhcp.duidRaw && dhcp.clientIdentifier !== "duid"),
  ],
  "KubeSpanConfig.mtu": [is("1280 or more", (text) => (Number(text) || 1280) >= 1280)],
  LinkAliasConfig: [needs("selector.match")],
  "HostnameConfig.auto": [is("stable or off", (text) => text !== "talos-addr")],
  NetworkRuleConfig: [needs("portSelector.ports")],
  "NetworkRuleConfig.portSelector": [
    refuses("ports that overlap or descend", "List each port once, and write ranges like 80-90", portsOverlap),
  ],
  "NetworkRuleConfig.ingress.*": [needs("subnet")],
};

/** Only the syntax is checked: the names in an expression differ by release. */
const expression = is("a CEL expression, such as disk.transport == 'nvme'", (text) => {
  const { parse } = createRequire(import.meta.url)("@marcbachmann/cel-js") as { parse(text: string): unknown };
  try {
    parse(text);
    return true;
  } catch {
    return false;
  }
});

const volumes = ["Volume", "UserVolume", "RawVolume", "SwapVolume"];
const systemVolumes = ["STATE", "EPHEMERAL", "IMAGECACHE"];
const typeOf = (volume: unknown) => at(volume, "volumeType") ?? "partition";

const storage = {
  "VolumeConfig.name": [
    when((_, { release }) => release.minor < 14, oneOf(...systemVolumes)),
    when((_, { release }) => release.minor >= 14, oneOf(...systemVolumes, "ETCD", "CRI", "KUBELET", "LOG")),
  ],
  ExistingVolumeConfig: [needs("discovery.volumeSelector.match")],
  "LVMVolumeGroupConfig RAIDArrayConfig": [needs("provisioning.volumeSelector.match")],
  VolumeConfig: [refuses("provisioning for STATE", "Remove it", ({ name, provisioning }) => name === "STATE" && isSet(provisioning))],
  [inEach(["UserVolume", "RawVolume", "SwapVolume"], "name")]: [
    is("up to 34 letters, digits and -", (text) => /^[a-z\d-]{1,34}$/i.test(text)),
  ],
  "UserVolumeConfig RawVolumeConfig SwapVolumeConfig": [
    when((volume) => typeOf(volume) !== "directory", needs("provisioning.diskSelector.match")),
    when((volume) => typeOf(volume) === "partition", needs("provisioning.minSize", "provisioning.maxSize")),
  ],
  [inEach(volumes, "provisioning")]: [
    refuses(
      "a minSize above maxSize",
      "Correct minSize or maxSize",
      ({ maxSize, minSize }) => Number(bytesOf(String(minSize))) > Number(bytesOf(String(maxSize))),
    ),
  ],
  [`${inEach([...volumes, "UnattendedInstall"], "provisioning.diskSelector.match")} LinkAliasConfig.selector.match`]: [expression],
  [`${inEach(volumes, "encryption.keys")} machine.systemDiskEncryption.state.keys machine.systemDiskEncryption.ephemeral.keys`]: [
    unique("slot"),
  ],
};

const isLabelValue = (text: string) => /^([a-z\d]([\w.-]{0,61}[a-z\d])?)?$/i.test(text);

function isLabelKey(key: string): boolean {
  const [name = "", domain = "a", ...more] = key.split("/").toReversed();
  const isDomain = domain.length <= 253 && domain.split(".").every((part) => /^[a-z\d]([a-z\d-]*[a-z\d])?$/.test(part));
  return more.length === 0 && isDomain && name !== "" && isLabelValue(name);
}

const eachEntry =
  (code: string, message: string, fix: string, fits: (key: string, value: string) => boolean): Constraint =>
  (map, path) =>
    Object.entries(isMap(map) ? map : {})
      .filter(([key, value]) => !fits(key, String(value)))
      .map(([key]) => error(code, `${path}.${key}`, message, fix));

const names = eachEntry("label-form", "Kubernetes refuses this name", "Write it like example.com/name, at most 63 after the /", isLabelKey);

const kubeletKeys = [
  ...["apiVersion", "authentication", "authorization", "cgroupRoot", "kind", "kubeletCgroups", "port", "protectKernelDefaults"],
  ...["resolvConf", "rotateCertificates", "systemCgroups", "staticPodPath"],
];
const roles = ["admin", "operator", "reader", "etcd:backup", "image:verifier", "meta:writer", "impersonator"].map((role) => `os:${role}`);
const apiAccess = ["machine", "features", "kubernetesTalosAPIAccess"];

const kubernetes = {
  "machine.nodeAnnotations KubeNodeConfig.annotations": [names],
  "machine.nodeLabels KubeNodeConfig.labels": [
    names,
    eachEntry("label-form", "Kubernetes refuses this value", "Write up to 63 letters, digits, -, _ and .", (_, text) => isLabelValue(text)),
  ],
  "machine.nodeTaints KubeNodeConfig.taints": [
    names,
    eachEntry("taint-form", "This is neither Effect nor value:Effect", "Write it like present:NoSchedule", (_, text) => {
      const match = /^(?:([^:]*):)?(?:NoSchedule|PreferNoSchedule|NoExecute)$/.exec(text);
      return match !== null && isLabelValue(match[1] ?? "");
    }),
  ],
  "machine.kubelet.extraConfig KubeletConfig.config": [
    eachEntry("value-wrong", "Talos sets this itself", "Remove it", (key) => !kubeletKeys.includes(key)),
  ],
  "machine.kubelet.nodeIP.validSubnets.* KubeNodeConfig.nodeIP.validSubnets.*": [filter],
  "cluster.etcd.advertisedSubnets.* cluster.etcd.listenSubnets.*": [filter],
  "cluster.etcd": [refuses("etcd on a worker", "Apply it to control planes only", (_, { worker }) => worker)],
  "cluster.inlineManifests": [unique("name")],
  "cluster.inlineManifests.*": [needs("name")],
  "cluster.network.cni.name": [when((_, { worker }) => !worker, oneOf("flannel", "custom", "none"))],
  "cluster.network.cni": [
    refuses(
      "urls for this CNI",
      "Remove them, or set name: custom",
      ({ name, urls }, { worker }) => !worker && name !== "custom" && isSet(urls),
    ),
  ],
  [apiAccess.join(".")]: [refuses("this on a worker", "Apply it to control planes only", ({ enabled }, { worker }) => enabled && worker)],
  [`${apiAccess.join(".")}.allowedRoles.*`]: [when((_, { main }) => at(main, ...apiAccess, "enabled"), oneOf(...roles))],
  "KubeTalosAPIAccessConfig.allowedRoles.*": [oneOf(...roles)],
  "KubeletConfig KubeAPIServerConfig ContainerConfig": [needs("image")],
  KubeClusterConfig: [needs("clusterName")],
  KubeNetworkConfig: [needs("podSubnets"), needs("serviceSubnets")],
  KubePrismConfig: [needs("port")],
  DiscoveryIdentityConfig: [needs("clusterID"), needs("clusterSecret")],
  "DiscoveryIdentityConfig.clusterSecret": [key32],
  "KubeAPIServerCAConfig.issuingCA.cert KubeAPIServerCAConfig.issuingCA.key KubeAPIServerCAConfig.acceptedCAs.*": [pem],
  "KubeAggregatorCAConfig.issuingCA.cert KubeAggregatorCAConfig.issuingCA.key KubeServiceAccountConfig.issuer.privateKey": [pem],
};

const system = {
  persist: [is("true", (text) => text === "true")],
  "machine.features.hostDNS": [
    refuses("forwardKubeDNSToHost without host DNS", "Turn both on or off", (dns) => dns.forwardKubeDNSToHost && !dns.enabled),
  ],
  "RegistryMirrorConfig.endpoints.*": [needs("url")],
  "RegistryMirrorConfig.endpoints.*.url": [is("a URL with http:// or https://", (text) => /^https?:/i.test(text))],
  ExtensionServiceConfig: [needs("configFiles", "environment")],
  "ExtensionServiceConfig.configFiles.*": [needs("content"), needs("mountPath")],
  RegistryAuthConfig: [notBoth("auth", "username"), notBoth("auth", "identityToken"), notBoth("username", "identityToken")],
  "RegistryTLSConfig.ca RegistryTLSConfig.clientIdentity.cert RegistryTLSConfig.clientIdentity.key": [pem],
  TimeSyncConfig: [notBoth("ntp", "ptp")],
  SideroLinkConfig: [needs("apiUrl")],
  "KmsgLogConfig HTTPProbeConfig KubeExternalManifestConfig": [needs("url")],
  "KmsgLogConfig.url": [is("it like tcp://10.0.0.1:4000, or with udp", (text) => /^(tcp|udp):\/\/[^/]*:\d+\/?(\?|$)/i.test(text))],
  "EventSinkConfig TCPProbeConfig": [needs("endpoint")],
  "EventSinkConfig.endpoint": [is("a host and a port", (text) => /^(\[.*\]|[^:]*):[^:]*$/.test(text))],
  WatchdogTimerConfig: [needs("device")],
  "WatchdogTimerConfig.timeout": [is("10s or more", (text) => (secondsOf(text) || 10) >= 10)],
};

/** Checks values beyond their types. Covers the common constraints of Talos's `Validate` methods, but not all. */
export const valueRule: Rule = ruleOf({ ...network, ...storage, ...kubernetes, ...system });
