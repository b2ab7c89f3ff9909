import { isDeepStrictEqual } from "node:util";
import { stringify } from "yaml";
import { documentsOf, tree } from "./talos-config.ts";

// The lab checks the first two levels of v1alpha1 and some of Talos's rules. It shares no code with `lightsout config check`.

const words = (text: string) => text.split(/\s+/);

/** The keys of each section, by the type of their values. */
const sections = {
  machine: {
    str: words("type token"),
    seq: words("acceptedCAs certSANs pods disks files seccompProfiles"),
    map: words(`ca controlPlane kubelet network install env time sysctls sysfs registries systemDiskEncryption features udev logging kernel
      baseRuntimeSpecOverrides nodeLabels nodeAnnotations nodeTaints`),
  },
  cluster: {
    str: words(`id secret clusterName token aescbcEncryptionSecret secretboxEncryptionSecret allowSchedulingOnMasters
      allowSchedulingOnControlPlanes`),
    seq: words("acceptedCAs extraManifests inlineManifests"),
    map: words(`controlPlane network ca aggregatorCA serviceAccount apiServer controllerManager proxy scheduler discovery etcd coreDNS
      externalCloudProvider extraManifestHeaders adminKubeconfig`),
  },
};

const decoding = "error decoding document /v1alpha1/ (line 1)";
const unknown = (part: object) => `${decoding}: unknown keys found during decoding:\n${stringify(part, { indent: 4 })}`;

/** Why Talos cannot read a configuration. Like Talos, this quotes what it does not know. */
export function unreadable(text: string): string | undefined {
  const { documents, main = {} } = documentsOf(text) ?? {};
  if (!documents) return "decode error: yaml: the text cannot be parsed";
  if (documents.length === 0) return "config not found";
  const stray = Object.keys(main).find((key) => !words("version debug persist machine cluster").includes(key));
  if (stray !== undefined) return unknown({ [stray]: main[stray] });
  for (const [section, types] of Object.entries(sections)) {
    for (const [key, value] of Object.entries(tree(main[section]))) {
      const [wanted] = Object.entries(types).find(([, keys]) => keys.includes(key)) ?? [];
      if (wanted === undefined) return unknown({ [section]: { [key]: value } });
      const found = Array.isArray(value) ? "seq" : typeof value === "object" ? "map" : "str";
      if (value !== null && found !== wanted) return `${decoding}: yaml: construct errors:\n  cannot construct !!${found} into ${wanted}`;
    }
  }
  return undefined;
}

const listed = (errors: readonly string[]) =>
  `${errors.length} error${errors.length > 1 ? "s" : ""} occurred:\n${errors.map((error) => `\t* ${error}\n`).join("")}\n`;

/** Why this version of Talos refuses a configuration that it can read. */
export function invalid(text: string, talos: string): string | undefined {
  const { documents = [], main } = documentsOf(text) ?? {};
  if (!main) return undefined;
  const [machine, cluster] = [tree(main.machine), tree(main.cluster)];
  const controls = machine.type === "controlplane" || machine.type === "init";
  const parts = {
    "kube-apiserver": cluster.apiServer,
    "kube-controller-manager": cluster.controllerManager,
    "kube-scheduler": cluster.scheduler,
  };
  const errors = [
    !controls && !!cluster.etcd && "etcd config is only allowed on control plane machines",
    !controls && !!tree(cluster.ca).key && "cluster CA key is not allowed on non-controlplane nodes (.cluster.ca)",
    !controls && !["worker", "join"].includes(String(machine.type ?? "worker")) && `unknown machine type "${machine.type}"`,
    controls && !!machine.ca && !tree(machine.ca).key && "issuing CA key is required for controlplane nodes (.machine.ca.key)",
    ...Object.entries({ kubelet: machine.kubelet, ...(controls && parts) }).map(([name, part]) =>
      wrongImage(name, tree(part).image, talos),
    ),
  ].filter((error) => typeof error === "string");
  if (errors.length > 0) return listed([`v1alpha1.Config: ${listed(errors)}`]);
  const isNamedTwice = tree(machine.network).hostname && documents.some(({ kind }) => kind === "HostnameConfig");
  return isNamedTwice ? listed(["static hostname is already set in v1alpha1 config"]) : undefined;
}

/** Talos 1.13 runs Kubernetes 1.31 to 1.36, and each release moves both ends by one. */
function wrongImage(name: string, image: unknown, talos: string): string | undefined {
  if (!image) return undefined;
  const wrong = `${name} image is not valid`;
  const [, version, minor] = /:v(1\.(\d+)\.\d+)/.exec(String(image)) ?? [];
  if (!version) return `${wrong}: failed to parse Kubernetes version from image reference "${image}": invalid image reference: "${image}"`;
  const ahead = Number(minor) - Number(talos.split(".")[1]);
  if (ahead >= 18 && ahead <= 23) return undefined;
  return `${wrong}: version of Kubernetes ${version} is too ${ahead < 18 ? "old" : "new"} to be used with Talos ${talos.slice(1)}`;
}

/** Whether Talos before 1.14 must reboot for this change. */
export function needsReboot(before: string, after: string): boolean {
  const [old, young] = [before, after].map((text) => tree(documentsOf(text)?.main?.machine));
  const keys = words("disks files env systemDiskEncryption udev baseRuntimeSpecOverrides");
  return keys.some((key) => !isDeepStrictEqual(old?.[key], young?.[key]));
}
