import { at, type Document, identityOf, kindOf, pathIn } from "../documents.ts";
import { imagesOf } from "../kubernetes.ts";
import { shapeOf, tables } from "../release.ts";
import { error, isSet, type Rule, warning } from "./rule.ts";

/** Checks that each document may be on this machine, and beside the others. */
export const documentRule: Rule = ({ documents, release, worker }) => {
  const ids = new Set(documents.map(identityOf));
  return documents.flatMap((document) => {
    const { controlPlanesOnly, excludes = [], keys } = shapeOf(document, release) ?? {};
    const path = identityOf(document);
    if (keys?.name && !document.name)
      return [error("value-missing", pathIn(document, "name"), "This is missing", "Set the document's name")];
    if (controlPlanesOnly && worker)
      return [error("document-foreign", path, "Talos refuses this on a worker", "Apply it to control planes only")];
    return excludes
      .filter((kind) => ids.has(identityOf({ kind, name: document.name })))
      .map((kind) => error("document-twice", path, `A ${kind} has the same name, and Talos does not allow both`, "Keep one"));
  });
};

/** Checks that the configuration has a valid address of the cluster. */
export const clusterRule: Rule = ({ documents, main }) => {
  const endpoint = at(kindOf(documents, "KubeClusterConfig"), "endpoint") ?? at(main, "cluster", "controlPlane", "endpoint");
  if (typeof endpoint === "string" && /^https:\/\/[^/\s:]/.test(endpoint) && URL.canParse(endpoint)) return [];
  const message = endpoint === undefined ? "The cluster's address is missing" : "This is not the address of a cluster";
  return [error("endpoint", "cluster.controlPlane.endpoint", message, "Write it like https://10.0.10.10:6443")];
};

/** Checks that the release runs this Kubernetes. A machine checks that too, but `talosctl validate` does not. */
export const versionRule: Rule = ({ documents, expected: { version }, release: { minor, newer } }) => {
  if (version === undefined) return [];
  if (newer) {
    const message = `Lightsout knows Talos up to 1.${tables.newest}, so it cannot check which keys and Kubernetes versions ${version} supports`;
    return [warning("talos-newer", "", message, "Update Lightsout, or check the configuration with talosctl validate of that version")];
  }
  // Every release from 1.6 to the newest table runs six minor versions. Talos: pkg/machinery/compatibility.
  const [oldest, newest] = [minor + 18, minor + 23];
  return imagesOf(documents).flatMap(({ image, path }) => {
    const given = /:v1\.(\d+)\.\d+[^:/@]*(@|$)/.exec(image)?.[1];
    if (Number(given) >= oldest && Number(given) <= newest) return [];
    const message = `Talos 1.${minor} runs Kubernetes 1.${oldest} to 1.${newest}, and this image has ${given ? `1.${given}` : "no version in its tag"}`;
    return [error("kubernetes-version", path, message, "Set talos.kubernetes to a supported version, or choose another Talos version")];
  });
};

/**
 * The keys of the v1alpha1 document that Talos refuses beside a document of each kind. Those with `?` may stay if they are empty or false.
 * Host name, install, labels and taints have their own rules. Talos: the `V1Alpha1ConflictValidate` methods.
 */
const replaced: ReadonlyMap<unknown, readonly string[]> = new Map(
  Object.entries({
    CRIBaseRuntimeSpecConfig: ["machine.baseRuntimeSpecOverrides?"],
    DiscoveryIdentityConfig: ["cluster.id?", "cluster.secret?"],
    DiscoveryServiceConfig: ["cluster.discovery"],
    HostnameConfig: ["machine.features.stableHostname?"],
    ImageCacheConfig: ["machine.features.imageCache?"],
    KubeAdmissionControlConfig: ["cluster.apiServer.admissionControl?"],
    KubeAggregatorCAConfig: ["cluster.aggregatorCA"],
    KubeAPIServerCAConfig: ["cluster.ca"],
    KubeAPIServerConfig: ["cluster.apiServer", "cluster.controlPlane.localAPIServerPort?"],
    KubeAuditPolicyConfig: ["cluster.apiServer.auditPolicy?"],
    KubeAuthorizerConfig: ["cluster.apiServer.admissionControl?"],
    KubeClusterConfig: ["cluster.clusterName?", "cluster.controlPlane.endpoint"],
    KubeControllerManagerConfig: ["cluster.controllerManager", "machine.controlPlane.controllerManager"],
    KubeCoreDNSConfig: ["cluster.coreDNS"],
    KubeCredentialProviderConfig: ["machine.kubelet"],
    KubeEtcdEncryptionConfig: ["cluster.secretboxEncryptionSecret?", "cluster.aescbcEncryptionSecret?"],
    KubeFlannelCNIConfig: ["cluster.network"],
    KubeletConfig: ["machine.kubelet"],
    KubeNetworkConfig: ["cluster.network"],
    KubeNodeConfig: [
      ...["cluster.allowSchedulingOnControlPlanes", "cluster.allowSchedulingOnMasters", "machine.nodeAnnotations"],
      ...["machine.kubelet.skipNodeRegistration", "machine.kubelet.registerWithFQDN", "machine.kubelet.nodeIP"],
    ],
    KubePrismConfig: ["machine.features.kubePrism"],
    KubeProxyConfig: ["cluster.proxy"],
    KubeSchedulerConfig: ["cluster.scheduler", "machine.controlPlane.scheduler"],
    KubeServiceAccountConfig: ["cluster.serviceAccount"],
    KubeSpanConfig: ["machine.network.kubespan"],
    KubeTalosAPIAccessConfig: ["machine.features.kubernetesTalosAPIAccess"],
    ResolverConfig: ["machine.network.nameservers?", "machine.network.searchDomains?", "machine.network.disableSearchDomain?"],
    TimeSyncConfig: ["machine.time.disabled?", "machine.time.servers?", "machine.time.bootTimeout?"],
  }),
);

const replacedBy = ({ encryption, hostDNS, kind, name }: Document): string[] => [
  ...(replaced.get(kind) ?? []),
  ...(kind === "ResolverConfig" && isSet(hostDNS) ? ["machine.features.hostDNS"] : []),
  ...(kind === "VolumeConfig" && isSet(encryption) ? [`machine.systemDiskEncryption.${String(name).toLowerCase()}`] : []),
];

/** Checks that nothing is set both in the v1alpha1 document and in the document that replaces those keys. */
export const conflictRule: Rule = ({ documents, main }) =>
  documents.flatMap((document) =>
    replacedBy(document).flatMap((key) => {
      const path = key.replace("?", "");
      const value = at(main, ...path.split(".")) ?? null;
      if (key === path ? value === null : !isSet(value)) return [];
      const id = identityOf(document);
      return [error("set-twice", path, `${id} replaces this, and Talos does not allow both`, `Move it into ${id}`)];
    }),
  );

/** Checks that KubeSpan can find its peers. */
export const kubeSpanRule: Rule = ({ documents, main, release }) => {
  if (at(main, "cluster", "discovery", "enabled") === true || kindOf(documents, "DiscoveryServiceConfig")) return [];
  const about = ["KubeSpan needs the cluster's discovery, which is off", "Turn discovery on, or KubeSpan off"] as const;
  if (at(main, "machine", "network", "kubespan", "enabled") === true)
    return [error("kubespan-discovery", "machine.network.kubespan", ...about)];
  const report = release.minor >= 14 ? error : warning;
  return kindOf(documents, "KubeSpanConfig")?.enabled === true ? [report("kubespan-discovery", "KubeSpanConfig", ...about)] : [];
};
