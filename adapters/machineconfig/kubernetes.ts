import { at, type Document, isMap, kindOf, mainOf, parseDocuments, printDocuments } from "./documents.ts";
import { patchDocuments } from "./merge.ts";
import type { KubernetesComponent } from "./port.ts";

interface Place {
  /** Keys of the component in the v1alpha1 document. */
  readonly path: readonly [string, string];
  /** The document that replaces these keys from 1.14 on. */
  readonly kind: string;
  /** Repository of the image, unless the configuration names another one. */
  readonly repository: string;
}

/** Talos: pkg/cluster/kubernetes and pkg/machinery/constants. */
const places: Readonly<Record<KubernetesComponent, Place>> = {
  "kube-apiserver": { path: ["cluster", "apiServer"], kind: "KubeAPIServerConfig", repository: "registry.k8s.io/kube-apiserver" },
  "kube-controller-manager": {
    path: ["cluster", "controllerManager"],
    kind: "KubeControllerManagerConfig",
    repository: "registry.k8s.io/kube-controller-manager",
  },
  "kube-scheduler": { path: ["cluster", "scheduler"], kind: "KubeSchedulerConfig", repository: "registry.k8s.io/kube-scheduler" },
  "kube-proxy": { path: ["cluster", "proxy"], kind: "KubeProxyConfig", repository: "registry.k8s.io/kube-proxy" },
  kubelet: { path: ["machine", "kubelet"], kind: "KubeletConfig", repository: "ghcr.io/siderolabs/kubelet" },
};

/** The components in the order in which an upgrade goes through them. */
export const kubernetesComponents = Object.keys(places) as readonly KubernetesComponent[];

/**
 * Sets the version (with `v`) of one component's image and changes nothing else: the image keeps its registry, and a kubelet image keeps
 * its `-fat` or `-slim`. Returns the same documents if there is nothing to change: the image already has this version, the machine does not
 * run the component, or kube-proxy is turned off.
 */
export function withImage(documents: readonly Document[], component: KubernetesComponent, version: string): readonly Document[] {
  const patch = imagePatch(documents, component, version);
  return patch ? patchDocuments(documents, [patch]) : documents;
}

/** The change of `withKubernetes` as a patch for talosctl, in one line. */
export function kubernetesPatch(running: string, component: KubernetesComponent, version: string): string | undefined {
  const patch = imagePatch(parseDocuments(running, "the running configuration"), component, version);
  return patch && JSON.stringify(patch);
}

function imagePatch(documents: readonly Document[], component: KubernetesComponent, version: string): Document | undefined {
  const images = imagesIn(documents, component, version);
  if (!images || images.after === images.before) return undefined;
  const { after: image, own } = images;
  const { kind, path } = places[component];
  const [first, second] = path;
  return own ? { apiVersion: "v1alpha1", kind, image } : { [first]: { [second]: { image } } };
}

interface Images {
  readonly before: string;
  readonly after: string;
  /** The component has a document of its own. */
  readonly own: boolean;
}

function imagesIn(documents: readonly Document[], component: KubernetesComponent, version: string): Images | undefined {
  const main = mainOf(documents);
  const { kind, path, repository } = places[component];
  if (component !== "kubelet" && at(main, "machine", "type") === "worker") return undefined;
  const own = kindOf(documents, kind);
  const old = at(main, ...path);
  const running = own ?? old;
  if (component === "kube-proxy" && (at(old, "disabled") === true || at(own, "enabled") === false)) return undefined;
  const before = isMap(running) && typeof running.image === "string" ? running.image : "";
  return { before, after: imageOf(before, repository, version, component === "kubelet"), own: own !== undefined };
}

export const namesImage = (documents: readonly Document[], component: KubernetesComponent): boolean =>
  Boolean(imagesIn(documents, component, "")?.before);

/** The images whose version a machine checks, with their places. It does not check that of kube-proxy in the v1alpha1 document. */
export const imagesOf = (documents: readonly Document[]): { image: string; path: string }[] =>
  kubernetesComponents.flatMap((component) => {
    const { before: image, own } = imagesIn(documents, component, "") ?? {};
    const { kind, path } = places[component];
    return image && (own || component !== "kube-proxy") ? [{ image, path: `${own ? kind : path.join(".")}.image` }] : [];
  });

/** The image that a configuration would name for a component in this version; `undefined` if the machine does not run the component. */
export function kubernetesImage(running: string, component: KubernetesComponent, version: string): string | undefined {
  return imagesIn(parseDocuments(running, "the running configuration"), component, version)?.after;
}

/** The version of a component that a running configuration names; `undefined` if it names none. */
export const kubernetesVersion = (running: string, component: KubernetesComponent): string | undefined =>
  versionIn(parseDocuments(running, "the running configuration"), component);

export function versionIn(documents: readonly Document[], component: KubernetesComponent): string | undefined {
  const image = imagesIn(documents, component, "")?.before ?? "";
  return /:(v[^/:@]+?)(?:-fat|-slim)?(?:@|$)/.exec(image)?.[1];
}

/** `withImage` for a configuration as text; `undefined` if there is nothing to change. Throws `LO_MACHINE_CONFIG` for unreadable text. */
export function withKubernetes(running: string, component: KubernetesComponent, version: string): string | undefined {
  const documents = parseDocuments(running, "the running configuration");
  const changed = withImage(documents, component, version);
  return changed === documents ? undefined : printDocuments(changed);
}

/** A digest would pin the old version, so it is removed with that. */
function imageOf(before: string, repository: string, version: string, kubelet: boolean): string {
  const [, from = repository, tag = ""] = /^(.+?)(?::([^/:@]+))?(?:@sha256:[0-9a-f]+)?$/.exec(before) ?? [];
  const variant = kubelet ? (/-(fat|slim)$/.exec(tag)?.[0] ?? "") : "";
  return tag === `${version}${variant}` ? before : `${from}:${version}${variant}`;
}

/** Whether the kubelet of a host with this name registers as `node`. It leaves out the domain, unless it is told not to. */
export function givesNodeName(documents: readonly Document[], hostname: unknown, node: string): boolean {
  const isWhole = at(kindOf(documents, "KubeNodeConfig") ?? at(mainOf(documents), "machine", "kubelet"), "registerWithFQDN") === true;
  const name = typeof hostname === "string" ? hostname.toLowerCase() : "";
  return name === node || (!isWhole && name.split(".")[0] === node);
}

/** Whether the NodeRestriction admission plugin refuses this label from a kubelet. It allows only a few labels under `kubernetes.io`. */
export function isProtectedLabel(key: string): boolean {
  const [prefix = ""] = key.includes("/") ? key.split("/") : [""];
  const within = (domain: string) => prefix === domain || prefix.endsWith(`.${domain}`);
  if (within("node-restriction.kubernetes.io")) return true;
  if (!within("kubernetes.io") && !within("k8s.io")) return false;
  return !(within("kubelet.kubernetes.io") || within("node.kubernetes.io") || allowed.has(key));
}

/** Kubernetes: pkg/kubelet/apis/well_known_labels.go. */
const allowed: ReadonlySet<string> = new Set([
  "kubernetes.io/hostname",
  "kubernetes.io/os",
  "kubernetes.io/arch",
  "topology.kubernetes.io/zone",
  "topology.kubernetes.io/region",
  "failure-domain.beta.kubernetes.io/zone",
  "failure-domain.beta.kubernetes.io/region",
  "beta.kubernetes.io/os",
  "beta.kubernetes.io/arch",
  "beta.kubernetes.io/instance-type",
]);
