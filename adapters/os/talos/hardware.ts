import { present } from "#events";
import type { DiskSignature, PciDevice, TalosDisk, TalosGpus, TalosVolume } from "../port.ts";
import type { Ask } from "./client.ts";
import { readExtensions, readFileStart } from "./facts.ts";
import { talosError } from "./failures.ts";
import { getResource, listResources } from "./resources.ts";
import { amount, flag, type Spec, text } from "./spec.ts";

/** Labels of the partitions that Talos itself creates, and of the volumes that a configuration requests from Talos (`u-`, `r-`, `s-`). */
const ownLabels = /^(EFI|BIOS|BOOT|META|STATE|EPHEMERAL|IMAGECACHE|ETCD|CRI|KUBELET|LOG|[urs]-.+)$/;

/** A partition table alone holds no data. Everything else that Talos recognizes does. */
const tables = ["gpt", "mbr", "dos"];

/** Reads the physical disks: no loop devices, device mapper, RAM disks or optical drives. */
export async function readDisks(ask: Ask, signal: AbortSignal | undefined): Promise<readonly TalosDisk[]> {
  const call = { operation: "disks", signal };
  const block = (type: string) => ({ namespace: "runtime", type: `${type}.block.talos.dev` });
  const [disks, volumes, system] = [
    await listResources(ask, block("Disks"), call),
    await listResources(ask, block("DiscoveredVolumes"), call),
    await getResource(ask, { ...block("SystemDisks"), id: "system-disk" }, call),
  ];
  const signatures = volumes.map(({ id, spec }) => ({ disk: text(spec.parent) ?? id, signature: signatureOf(id, spec) }));
  return disks
    .filter(({ id, spec }) => !/^(loop|dm-|sr|zram|ram)\d/.test(id) && !flag(spec.cdrom))
    .map(({ id, spec }) => ({
      device: text(spec.dev_path) ?? `/dev/${id}`,
      size: amount(spec.size),
      readonly: flag(spec.readonly),
      system: text(system?.diskID) === id,
      signatures: signatures.flatMap(({ disk, signature }) => (disk === id && signature ? [signature] : [])),
      ...present({ model: text(spec.model), serial: text(spec.serial), wwid: text(spec.wwid), transport: text(spec.transport) }),
    }));
}

/** Older releases write the keys in camel case, newer ones with underscores. */
function signatureOf(volume: string, spec: Spec): DiskSignature | undefined {
  const found = text(spec.name) ?? "";
  const partition = text(spec.partition_label) ?? text(spec.partitionLabel);
  if (found === "" && partition === undefined) return undefined;
  const own = partition !== undefined && ownLabels.test(partition);
  const foreign = !own && !tables.includes(found);
  return { volume, found, foreign, ...present({ label: partition ?? text(spec.label) }) };
}

/** The resources with the state of each volume. */
export const volumeStatuses = { namespace: "runtime", type: "VolumeStatuses.block.talos.dev" };

/** Reads the volumes that Talos manages. */
export async function readVolumes(ask: Ask, signal: AbortSignal | undefined): Promise<readonly TalosVolume[]> {
  return (await listResources(ask, volumeStatuses, { operation: "volumes", signal })).map(({ id, spec }) => ({
    name: id,
    isReady: text(spec.phase) === "ready",
    isEncrypted: (text(spec.encryptionProvider) ?? "none") !== "none",
  }));
}

export async function readPciDevices(ask: Ask, signal: AbortSignal | undefined): Promise<readonly PciDevice[]> {
  const kind = { namespace: "hardware", type: "PCIDevices.hardware.talos.dev" };
  return (await listResources(ask, kind, { operation: "PCI devices", signal })).map(({ id, spec }) => ({
    address: id,
    vendorId: (text(spec.vendor_id) ?? "").toLowerCase(),
    classId: (text(spec.class_id) ?? "").toLowerCase(),
    ...present({ vendor: text(spec.vendor), product: text(spec.product), driver: text(spec.driver) }),
  }));
}

export const linkStatuses = { namespace: "network", type: "LinkStatuses.net.talos.dev" };

/** The network card through which a BMC talks to its own host, and the virtual functions of SR-IOV, whose addresses change. */
export const notOfTheMachine = /^(cdc_ether|cdc_eem|cdc_subset|rndis_host|iavf|igbvf|ixgbevf|i40evf)$/;

/** The MAC addresses of the physical network cards, those with a link first. A bond gives its cards one address, but not their permanent one. */
export async function readMacs(ask: Ask, signal: AbortSignal | undefined): Promise<readonly string[]> {
  const links = await listResources(ask, linkStatuses, { operation: "links", signal });
  const macs = links
    .map(({ spec }) => spec)
    .filter((spec) => text(spec.type) === "ether" && !text(spec.kind) && !notOfTheMachine.test(text(spec.driver) ?? ""))
    .toSorted((one, other) => Number(flag(other.linkState)) - Number(flag(one.linkState)))
    .flatMap((spec) => [text(spec.permanentAddr), text(spec.hardwareAddr)].find((mac) => /[1-9a-f]/.test(mac ?? "")) ?? []);
  return [...new Set(macs)];
}

/** Checks NVIDIA's vendor id and the class of display controllers. The audio, USB and bridge functions of the same cards do not match. */
export const isNvidiaGpu = (device: PciDevice): boolean => device.vendorId === "0x10de" && device.classId === "0x03";

/** The extensions that hold NVIDIA's kernel modules. Their versions look like `580.95.05-v1.13.9`. */
const driverExtension = /^(nvidia-open-gpu-kernel-modules|nonfree-kmod-nvidia)/;

/** Reads the GPUs on the bus, and asks the driver for the uuid and model of each. */
export async function readGpus(ask: Ask, machine: string, signal: AbortSignal | undefined): Promise<TalosGpus> {
  const [devices, extensions] = await Promise.all([readPciDevices(ask, signal), readExtensions(ask, signal)]);
  // An empty list must not look like GPUs that are missing.
  if (devices.length === 0)
    throw talosError({ machine, operation: "GPUs", sent: false }, "LO_TALOS_PROTOCOL", "it lists no PCI device yet");
  const identify = async ({ address, product }: PciDevice) => {
    // The file is missing without a driver, readable only by os:admin, and may hang when the GPU has failed.
    const path = `/proc/driver/nvidia/gpus/${address}/information`;
    const file = await readFileStart(ask, path, { operation: "GPU information", signal }).catch(() => "");
    const [uuid, model] = [/^GPU UUID:\s{1,20}(GPU-[0-9a-f-]{36})$/m, /^Model:\s{1,20}(?!Unknown)(\w[ -~]{0,60})$/m].map(
      (field) => field.exec(file)?.[1],
    );
    return { address, ...present({ uuid, model: model ?? product }) };
  };
  const gpus = await Promise.all(devices.filter(isNvidiaGpu).slice(0, 64).map(identify));
  const version = extensions.find(({ name }) => driverExtension.test(name))?.version;
  return { gpus, ...present({ driver: /^\d[\d.]{2,20}/.exec(version ?? "")?.[0] }) };
}
