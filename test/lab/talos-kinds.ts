import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import type { LabResource } from "./talos-resources.ts";

interface LabKind {
  readonly namespace: string;
  readonly type: string;
  /** The minor version of Talos 1 that has added it. */
  readonly since?: number;
  /** Admins alone may read it. */
  readonly sensitive?: boolean;
}

const definitions = { namespace: "meta", type: "ResourceDefinitions.meta.cosi.dev" };
const kind = (namespace: string, type: string, more: Partial<LabKind> = {}) => ({ namespace, type: `${type}.talos.dev`, ...more });

const kinds: readonly LabKind[] = [
  definitions,
  kind("runtime", "MachineStatuses.runtime"),
  kind("runtime", "Versions.runtime", { since: 10 }),
  kind("runtime", "ExtensionStatuses.runtime"),
  kind("runtime", "ImageFactorySchematics.runtime", { since: 14 }),
  kind("runtime", "BootIDs.runtime", { since: 14 }),
  kind("runtime", "UnattendedInstallStatuses.runtime", { since: 14 }),
  kind("runtime", "SecurityStates"),
  kind("runtime", "MetaKeys.runtime"),
  kind("runtime", "KernelParamSpecs.runtime"),
  kind("runtime", "KernelParamStatuses.runtime"),
  kind("runtime", "KernelModuleSpecs.runtime"),
  kind("runtime", "LoadedKernelModules.runtime", { since: 11 }),
  kind("runtime", "KernelModuleStatuses.runtime", { since: 14 }),
  kind("runtime", "VolumeStatuses.block"),
  kind("runtime", "Disks.block"),
  kind("runtime", "DiscoveredVolumes.block"),
  kind("runtime", "SystemDisks.block"),
  kind("runtime", "Services.v1alpha1"),
  kind("hardware", "SystemInformations.hardware"),
  kind("hardware", "PCIDevices.hardware"),
  kind("cluster", "Members.cluster"),
  kind("network", "HostnameStatuses.net"),
  kind("network", "LinkStatuses.net"),
  kind("k8s", "Nodenames.kubernetes"),
  kind("k8s", "KubePrismEndpoints.kubernetes"),
  kind("k8s", "KubePrismStatuses.kubernetes"),
  kind("k8s", "NodeIPs.kubernetes"),
  kind("k8s", "StaticPodStatuses.kubernetes"),
  kind("config", "MachineConfigs.config", { sensitive: true }),
];

/** The kinds of resources that the lab has in this version. */
export const kindsOf = (minor: number): LabKind[] => kinds.filter(({ since = 0 }) => minor >= since);

/** The resource in which talosctl looks up a name such as `disks`. It reads the protobuf: COSI's ResourceDefinitionSpec. */
export function definitionOf({ namespace, type }: LabKind): LabResource {
  const [plural = ""] = type.split(".");
  const displayType = plural.replace(/(?<=Status)es$|s$/, "");
  const allAliases = [plural.toLowerCase(), displayType.toLowerCase()];
  const writer = new BinaryWriter();
  for (const [index, text] of [type, displayType, namespace].entries()) writer.tag(index + 1, WireType.LengthDelimited).string(text);
  for (const alias of allAliases) writer.tag(5, WireType.LengthDelimited).string(alias);
  return {
    ...definitions,
    id: type.toLowerCase(),
    spec: { type, displayType, defaultNamespace: namespace, allAliases },
    proto: writer.finish(),
  };
}
