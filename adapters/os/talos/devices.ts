// The disks and ports that belong to a machine, without those that come and go with its pods.
import { posix } from "node:path";
import { Code, ConnectError } from "@connectrpc/connect";
import type { TalosDevice } from "../port.ts";
import { type Ask, type Call, checkedMessage } from "./client.ts";
import { readFileStart } from "./facts.ts";
import { answerOf } from "./failures.ts";
import { MachineService } from "./gen/machine_pb.ts";
import { linkStatuses, notOfTheMachine } from "./hardware.ts";
import { listResources } from "./resources.ts";
import { amount, flag, type Spec, text } from "./spec.ts";

interface DirectoryEntry {
  readonly name: string;
  /** The target of a symbolic link; otherwise empty. */
  readonly link: string;
}

const maxEntries = 4096;

/** Lists a directory, which every role may do. One that does not exist is empty. */
async function listDirectory(ask: Ask, root: string, call: Call): Promise<DirectoryEntry[]> {
  try {
    return await ask(MachineService, call, async (calls, options) => {
      const entries: DirectoryEntry[] = [];
      for await (const file of calls.list({ root }, options)) {
        const { error, link, relativeName: name } = checkedMessage(file);
        if (error !== "") throw new ConnectError(`cannot list ${root}: ${error}`, Code.Internal);
        if (entries.push({ name, link }) > maxEntries) throw new ConnectError(`${root} has over ${maxEntries} entries`, Code.Internal);
      }
      return entries.filter(({ name }) => name !== ".");
    });
  } catch (error) {
    // Talos passes the error of lstat on without a status code.
    if (answerOf(error)?.message.endsWith(`lstat ${root}: no such file or directory`)) return [];
    throw error;
  }
}

async function isLocalDisk(ask: Ask, id: string, spec: Spec, call: Call): Promise<boolean> {
  const transport = text(spec.transport) ?? "";
  const busPath = text(spec.bus_path) ?? "";
  if (!/^((sd|vd|xvd)[a-z]+|nvme\d+n\d+|mmcblk\d+|pmem\d+)$/.test(id) || ["iscsi", "fc", "usb"].includes(transport)) return false;
  // A hypervisor's CSI driver attaches volumes as virtual SCSI disks.
  if (transport === "virtio" && id.startsWith("sd")) return false;
  if (!busPath.startsWith("/virtual/nvme-subsystem")) return !/^\/virtual|\/(session|usb)\d/.test(busPath);
  // With multipath, only the controllers tell a local NVMe disk from a volume over the network.
  const entries = await listDirectory(ask, `/sys/block/${id}/device`, call);
  return entries.some(({ link, name }) => /^nvme\d+$/.test(name) && !link.includes("nvme-fabrics"));
}

/** Implements `Talos.localDisks`. */
export async function readLocalDisks(ask: Ask, signal: AbortSignal | undefined): Promise<TalosDevice[]> {
  const call = { operation: "disks", signal };
  const disks: TalosDevice[] = [];
  for (const { id, spec } of await listResources(ask, { namespace: "runtime", type: "Disks.block.talos.dev" }, call)) {
    if (!(await isLocalDisk(ask, id, spec, call))) continue;
    const serial = text(spec.serial) ?? text(spec.wwid);
    const size = amount(spec.size);
    // The namespaces of one NVMe disk share its serial.
    disks.push({ id: `${serial ?? ""} ${size}`, name: serial ?? id, amount: size });
  }
  return disks;
}

/** A Node has a virtual link for each pod. Parsing them would be most of the work. */
const isVirtualLink = (yaml: string): boolean => /^kind: \w/m.test(yaml);
/** How drivers report that they do not know the speed. */
const unknownSpeeds = [0, 0xffff, 0xffff_ffff];

function isPhysical(spec: Spec): boolean {
  const driver = text(spec.driver) ?? "";
  const isVirtualFunction = /virtual function/i.test(text(spec.product) ?? "") || /(_rep|\.sf)$/.test(driver);
  return text(spec.type) === "ether" && !text(spec.kind) && !notOfTheMachine.test(driver) && !isVirtualFunction;
}

/** Implements `Talos.links`. */
export async function readLinks(ask: Ask, signal: AbortSignal | undefined): Promise<TalosDevice[]> {
  const links = await listResources(ask, linkStatuses, { operation: "links", signal }, isVirtualLink);
  return links
    .filter(({ spec }) => isPhysical(spec))
    .map(({ id: name, spec }) => {
      const id = `${text(spec.busPath) ?? ""} ${text(spec.permanentAddr) ?? name}`;
      const speed = amount(spec.speedMbit);
      if (!flag(spec.linkState)) return { id, name, amount: 0 };
      return unknownSpeeds.includes(speed) ? { id, name } : { id, name, amount: speed };
    });
}

const rdmaClass = "/sys/class/infiniband";

/** Implements `Talos.rdmaPorts`. */
export async function readRdmaPorts(ask: Ask, signal: AbortSignal | undefined): Promise<TalosDevice[]> {
  const call = { operation: "RDMA ports", signal };
  const ports: TalosDevice[] = [];
  // A card names its virtual functions, which saves a request for each of them.
  const virtualFunctions = new Set<string>();
  for (const device of await listDirectory(ask, rdmaClass, call)) {
    const address = /\/([\da-f:]+\.\d)\/infiniband\/[^/]+$/.exec(device.link)?.[1];
    if (address === undefined || virtualFunctions.has(address)) continue;
    const path = `${rdmaClass}/${device.name}`;
    const ofCard = await listDirectory(ask, `${path}/device`, call);
    if (ofCard.some(({ name }) => name === "physfn")) continue;
    for (const { link, name } of ofCard) if (name.startsWith("virtfn")) virtualFunctions.add(posix.basename(link));
    for (const { name } of await listDirectory(ask, `${path}/ports`, call))
      ports.push({ id: `${address}/${name}`, name: `${device.name}/${name}`, ...(await readRate(ask, `${path}/ports/${name}`, call)) });
  }
  return ports;
}

/** The files hold texts such as `4: ACTIVE` and `200 Gb/sec (4X HDR)`. */
async function readRate(ask: Ask, port: string, call: Call): Promise<Pick<TalosDevice, "amount">> {
  if (!(await readFileStart(ask, `${port}/state`, call)).includes("ACTIVE")) return { amount: 0 };
  const gigabits = Number.parseFloat(await readFileStart(ask, `${port}/rate`, call));
  return gigabits > 0 ? { amount: gigabits * 1000 } : {};
}
