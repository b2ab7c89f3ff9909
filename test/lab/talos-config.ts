import { parseAllDocuments } from "yaml";

/** The parts of a machine configuration that the lab reads. */
export interface LabConfig {
  /** It has the v1alpha1 document. */
  readonly complete: boolean;
  readonly role: "control-plane" | "worker" | undefined;
  readonly hostname: string | undefined;
  /** Where to, and what from. `match` is an expression of UnattendedInstallConfig. */
  readonly install:
    | {
        readonly disk?: string | undefined;
        readonly selector?: Readonly<Record<string, unknown>> | undefined;
        readonly match?: string | undefined;
        readonly image?: string | undefined;
      }
    | undefined;
  readonly kubelet: {
    /** With `v`. */
    readonly version: string | undefined;
    /** It asks the cluster for its serving certificate. */
    readonly asksForCertificate: boolean;
  };
  readonly labels: Readonly<Record<string, string>>;
  readonly taints: readonly { readonly key: string; readonly value: string; readonly effect: string }[];
  /** Pods may run on a control plane. */
  readonly schedulable: boolean;
  /** Whether Talos installs Flannel. Real Talos does so by default, the lab only if the configuration names it. */
  readonly flannel: boolean;
  /** The names of the extra arguments. */
  readonly flags: Readonly<Record<"kubelet" | "etcd", readonly string[]>>;
  /** Sysctls and sysfs keys, by the ids of their resources. */
  readonly parameters: Readonly<Record<string, string>>;
  readonly modules: readonly string[];
  /** The paths of `machine.files` with `op: create`. */
  readonly createdFiles: readonly string[];
  readonly ephemeral: "xfs" | "luks";
  /** The extensions that have an ExtensionServiceConfig. */
  readonly configuredExtensions: readonly string[];
}

type Tree = Readonly<Record<string, unknown>>;
const isTree = (value: unknown): value is Tree => typeof value === "object" && value !== null && !Array.isArray(value);
/** The value if it is a map, otherwise an empty one. */
export const tree = (value: unknown): Tree => (isTree(value) ? value : {});
const word = (value: unknown) => (typeof value === "string" && value !== "" ? value : undefined);

/** The documents of a configuration, and the v1alpha1 document among them; `undefined` for what is no YAML. */
export function documentsOf(text: string): { documents: Tree[]; main: Tree | undefined } | undefined {
  const parsed = parseAllDocuments(text);
  if (parsed.some(({ errors }) => errors.length > 0)) return undefined;
  const documents = parsed.map((document) => tree(document.toJS())).filter((document) => Object.keys(document).length > 0);
  return { documents, main: documents.find((document) => document.kind === undefined && "machine" in document) };
}

/** `undefined` for what is no YAML of documents. */
export function readLabConfig(text: string): LabConfig | undefined {
  const { documents = [], main } = documentsOf(text) ?? {};
  if (documents.length === 0) return undefined;
  const all = (name: string) => documents.filter((document) => document.kind === name);
  const kind = (name: string) => all(name)[0];
  const volume = all("VolumeConfig").find(({ name }) => name === "EPHEMERAL");
  const machine = tree(main?.machine);
  const cluster = tree(main?.cluster);
  const kubelet = tree(machine.kubelet);
  const node = kind("KubeNodeConfig");
  const type = word(machine.type);
  const cni = tree(tree(cluster.network).cni);
  return {
    complete: main !== undefined,
    role: type === "worker" ? "worker" : type === "controlplane" || type === "init" ? "control-plane" : undefined,
    hostname: word(kind("HostnameConfig")?.hostname) ?? word(tree(machine.network).hostname),
    install: installOf(machine, kind("UnattendedInstallConfig")),
    kubelet: {
      version: /:(v[^@:]+)/.exec(word(kind("KubeletConfig")?.image) ?? word(kubelet.image) ?? "")?.[1]?.replace(/-(fat|slim)$/, ""),
      asksForCertificate:
        String(tree(kubelet.extraArgs)["rotate-server-certificates"]) === "true" ||
        tree(kubelet.extraConfig).serverTLSBootstrap === true ||
        String(tree(kind("KubeletConfig")?.extraArgs)["rotate-server-certificates"]) === "true",
    },
    labels: texts(node ? node.labels : machine.nodeLabels),
    taints: Object.entries(texts(node ? node.taints : machine.nodeTaints)).map(([key, written]) => {
      const at = written.lastIndexOf(":");
      return { key, value: written.slice(0, Math.max(0, at)), effect: written.slice(at + 1) };
    }),
    schedulable: cluster.allowSchedulingOnControlPlanes === true,
    flannel: cni.name === "flannel" || kind("KubeFlannelCNIConfig") !== undefined,
    flags: {
      kubelet: Object.keys(tree(kind("KubeletConfig")?.extraArgs ?? kubelet.extraArgs)),
      etcd: Object.keys(tree(tree(cluster.etcd).extraArgs)),
    },
    parameters: {
      ...prefixed("proc.sys.", machine.sysctls),
      ...prefixed("proc.sys.", kind("SysctlConfig")?.params),
      ...prefixed("sys.", machine.sysfs),
      ...prefixed("sys.", kind("SysfsConfig")?.params),
    },
    modules: namesOf([...trees(tree(machine.kernel).modules), ...all("KernelModuleConfig")]),
    createdFiles: trees(machine.files).flatMap(({ op, path }) => (op === "create" ? String(path) : [])),
    ephemeral: volume?.encryption || tree(machine.systemDiskEncryption).ephemeral ? "luks" : "xfs",
    configuredExtensions: namesOf(all("ExtensionServiceConfig")),
  };
}

const trees = (value: unknown): Tree[] => (Array.isArray(value) ? value.map(tree) : []);
const namesOf = (items: readonly Tree[]): string[] => items.map(({ name }) => String(name));
const prefixed = (prefix: string, map: unknown): Record<string, string> =>
  Object.fromEntries(Object.entries(texts(map)).map(([key, value]) => [prefix + key, value]));

function installOf(machine: Tree, unattended: Tree | undefined): LabConfig["install"] {
  if (unattended) {
    const match = word(tree(tree(unattended.provisioning).diskSelector).match);
    return { match, image: word(tree(unattended.installer).image) };
  }
  if (!isTree(machine.install)) return undefined;
  const { disk, diskSelector, image } = machine.install;
  return { disk: word(disk), selector: isTree(diskSelector) ? diskSelector : undefined, image: word(image) };
}

const texts = (value: unknown): Record<string, string> =>
  Object.fromEntries(Object.entries(tree(value)).map(([key, one]) => [key, String(one ?? "")]));
