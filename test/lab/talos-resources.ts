import { stringify } from "yaml";
import { kernelResources } from "./talos-kernel.ts";
import type { TalosOs } from "./talos-os.ts";
import { kubePrismResources, staticPodResources } from "./talos-static-pods.ts";

export interface LabResource {
  readonly namespace: string;
  readonly type: string;
  readonly id: string;
  readonly spec: Readonly<Record<string, unknown>>;
  /** The spec, where it is not YAML of Talos's own but what it was given. */
  readonly text?: string;
  /** The spec as protobuf. The lab has it only where talosctl needs it. */
  readonly proto?: Uint8Array;
}

/** A system extension, by its name without the maker's. */
export interface LabExtension {
  readonly name: string;
  readonly version: string;
}

/** A machine of the cluster as others have discovered it. */
export interface DiscoveredMember {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly role: "control-plane" | "worker";
  readonly version: string;
}

/** Everything a Talos of this version shows to a reader. */
export function labResources(scene: {
  os: TalosOs;
  minor: number;
  role: "control-plane" | "worker";
  /** Those that run. */
  services: readonly { readonly id: string; readonly healthy?: boolean }[];
  address: string;
  discovered: readonly DiscoveredMember[] | undefined;
}): LabResource[] {
  const { os, minor, role, address } = scene;
  const { disks, system } = os.storage;
  const { factory = "factory.talos.dev", schematic, secureBoot = false, version } = os.running();
  const { identity, name, gpus } = os.host;
  const runtime = (type: string, id: string, spec: LabResource["spec"]) => ({ namespace: "runtime", type: `${type}.talos.dev`, id, spec });
  const hardware = (type: string, id: string, spec: LabResource["spec"]) => ({
    namespace: "hardware",
    type: `${type}.hardware.talos.dev`,
    id,
    spec,
  });
  const hostname = os.reading()?.hostname ?? name;
  const { discovered = [{ name: hostname, addresses: [address], role, version }] } = scene;
  const pci = (slot: number, spec: LabResource["spec"]) => hardware("PCIDevices", `0000:${slot.toString(16).padStart(2, "0")}:00.0`, spec);
  const link = (id: string, spec: LabResource["spec"]) => ({
    namespace: "network",
    type: "LinkStatuses.net.talos.dev",
    id,
    spec: { type: "ether", kind: "", permanentAddr: "", linkState: true, ...spec },
  });
  const extension = (id: string, named: string, tag: string) =>
    runtime("ExtensionStatuses.runtime", id, {
      image: id,
      metadata: { name: named, version: tag, author: `Image Factory (https://${factory})` },
    });
  const ephemeral = os.boot.volumeError
    ? { phase: "failed", errorMessage: os.boot.volumeError }
    : { phase: "ready", ...(os.storage.ephemeral === "luks" && { encryptionProvider: "luks2" }) };
  return [
    runtime("MachineStatuses.runtime", "machine", { stage: os.stage(), status: { ready: os.ready(), unmetConditions: os.unmet() } }),
    runtime("Versions.runtime", "version", { version, ...(minor >= 13 && { name: "Talos" }) }),
    ...os.extensions().map((one, index) => extension(String(index), one.name, one.version)),
    ...(schematic ? [extension(String(os.extensions().length), "schematic", schematic)] : []),
    ...(schematic && minor >= 14 ? [runtime("ImageFactorySchematics.runtime", "image-factory-schematic", { schematicId: schematic })] : []),
    runtime("SecurityStates", "securitystate", { secureBoot }),
    runtime("BootIDs.runtime", "boot-id", { bootID: os.host.bootId() }),
    { namespace: "network", type: "HostnameStatuses.net.talos.dev", id: "hostname", spec: { hostname, domainname: "" } },
    link("lo", { type: "loopback", hardwareAddr: "00:00:00:00:00:00" }),
    link("dummy0", { kind: "dummy", hardwareAddr: "56:00:00:00:00:01", linkState: false }),
    ...os.host.macs.map((mac, index) => link(`eno${index + 1}`, { hardwareAddr: mac, permanentAddr: mac, driver: "igb" })),
    ...scene.services.map(({ id, healthy = false }) => runtime("Services.v1alpha1", id, { running: true, healthy, unknown: false })),
    ...(os.boot.install ? [runtime("UnattendedInstallStatuses.runtime", "unattended-install", os.boot.install)] : []),
    ...kernelResources(os),
    ...kubePrismResources(os),
    ...Object.entries(os.devices.links).map(([id, spec]) => link(id, spec)),
    ...Object.entries(os.devices.disks).map(([id, spec]) => runtime("Disks.block", id, spec)),
    ...(role === "control-plane" && scene.services.some(({ id }) => id === "etcd") ? staticPodResources(os) : []),
    ...(os.config === undefined
      ? []
      : [runtime("VolumeStatuses.block", "EPHEMERAL", ephemeral), runtime("VolumeStatuses.block", "STATE", { phase: "ready" })]),
    ...(os.upgradeKeyLoaded ? [runtime("MetaKeys.runtime", "0x06", { value: "A" })] : []),
    hardware("SystemInformations", "systeminformation", {
      manufacturer: identity.manufacturer,
      productName: identity.model,
      serialnumber: os.faults.reports?.serial ?? identity.serial,
      uuid: os.faults.reports?.uuid ?? identity.uuid,
    }),
    pci(1, { class: "Network controller", class_id: "0x02", vendor: "Intel", vendor_id: "0x8086", product_id: "0x1533", driver: "igb" }),
    ...os.host.nvidia.onBus().map((card) =>
      hardware("PCIDevices", card.address, {
        class: "Display controller",
        class_id: "0x03",
        vendor: "NVIDIA Corporation",
        vendor_id: "0x10de",
      }),
    ),
    ...(gpus > 0
      ? [hardware("PCIDevices", "0000:10:00.1", { class: "Multimedia controller", class_id: "0x04", vendor_id: "0x10de" })]
      : []),
    ...disks.map(({ id, size, serial, wwid, model, transport }) =>
      runtime("Disks.block", id, {
        dev_path: `/dev/${id}`,
        size,
        serial,
        wwid,
        readonly: false,
        ...(model ? { model } : {}),
        ...(transport ? { transport } : {}),
      }),
    ),
    runtime("Disks.block", "loop0", { dev_path: "/dev/loop0", size: 75_000_000, readonly: true }),
    ...disks.flatMap(({ id: disk, signatures = [] }) =>
      signatures.map(({ id, name: found, partition }) =>
        runtime("DiscoveredVolumes.block", id, {
          name: found,
          ...(id === disk ? {} : { parent: disk }),
          // The keys changed their case on the way.
          ...(partition === undefined ? {} : minor >= 10 ? { partition_label: partition } : { partitionLabel: partition }),
        }),
      ),
    ),
    ...(system !== undefined ? [runtime("SystemDisks.block", "system-disk", { diskID: system, devPath: `/dev/${system}` })] : []),
    ...(os.config === undefined
      ? []
      : [
          {
            namespace: "k8s",
            type: "Nodenames.kubernetes.talos.dev",
            id: "nodename",
            spec: { nodename: hostname, skipNodeRegistration: false },
          },
          { namespace: "k8s", type: "NodeIPs.kubernetes.talos.dev", id: "kubelet", spec: { addresses: [address] } },
        ]),
    ...Object.entries({ v1alpha1: os.config, persistent: minor >= 10 ? os.stored : undefined }).flatMap(([id, text]) =>
      text === undefined
        ? []
        : { namespace: "config", type: "MachineConfigs.config.talos.dev", id, spec: {}, text: minor >= 12 ? asYamlText(text) : text },
    ),
    ...(os.config === undefined ? [] : discovered).map((member) => ({
      namespace: "cluster",
      type: "Members.cluster.talos.dev",
      id: member.name,
      spec: {
        addresses: member.addresses,
        hostname: member.name,
        machineType: member.role === "worker" ? "worker" : "controlplane",
        operatingSystem: `Talos (${member.version})`,
      },
    })),
  ];
}

/** As Talos writes a text of many lines (recorded from 1.12.11 and 1.13.9). */
const asYamlText = (text: string) => `|\n${text.replace(/^(?=.)/gm, "    ")}`;

export const specYaml = (resource: LabResource): string => resource.text ?? stringify(resource.spec);
