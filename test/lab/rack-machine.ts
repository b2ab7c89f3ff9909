import { nvidiaModules, schematicId } from "#adapters/machineconfig/mod.ts";
import { createFirmware } from "./firmware.ts";
import { createHost, type Faults, type Host } from "./host.ts";
import { createKubelet } from "./kubelet.ts";
import type { Parts } from "./parts.ts";
import { type RackPower, startRackPower, type Ways, type WaysAround } from "./rack-power.ts";
import { createTalosApi, plainSchematic, type TalosApi } from "./talos-api.ts";
import { kubeletRuns } from "./talos-boot.ts";
import type { TalosAuthority } from "./talos-cert.ts";
import type { LabEtcd } from "./talos-etcd.ts";
import type { DiscoveredMember, LabExtension } from "./talos-resources.ts";
import { createTalosStorage, type LabDisk, systemDisk } from "./talos-storage.ts";

/** One machine of the rack. */
export interface RackMachine extends Ways {
  readonly name: string;
  readonly model: string;
  /** @default a random uuid, and a serial made from its name */
  readonly identity?: { readonly uuid?: string; readonly serial?: string };
  readonly gpus?: number;
  readonly role?: "worker" | "control-plane";
  readonly bootMs?: number;
  /** What a small box draws while it is idle. @default that of a server */
  readonly watts?: number;
  readonly faults?: Partial<Faults>;
  /** `off`: installed, and off at the start. `blank`: off, and nothing on its disks. @default "installed", which runs */
  readonly state?: "installed" | "off" | "blank";
  /** The Talos it is installed with. @default "v1.13.9" */
  readonly version?: string;
  /** Of what it is installed with. @default one with NVIDIA's drivers where it has GPUs, otherwise the plain one */
  readonly schematic?: string;
  /** Schematics that have NVIDIA's drivers in them: without one of these running its GPUs are not allocatable. @default its own */
  readonly nvidia?: readonly string[];
  /** Further extensions of its image, such as `nut-client`. */
  readonly extensions?: readonly string[];
  /** The first is for the system. @default one of half a terabyte */
  readonly disks?: readonly LabDisk[];
}

/** NVIDIA's drivers and their toolkit. */
const nvidiaExtensions = ["siderolabs/nvidia-container-toolkit-lts", "siderolabs/nvidia-open-gpu-kernel-modules-lts"];
const nvidiaSchematic = schematicId({ customization: { systemExtensions: { officialExtensions: nvidiaExtensions } } });

const nvidiaOf = (talos: string): LabExtension[] => [
  { name: "nvidia-container-toolkit-lts", version: "580.178.04-v1.19.1" },
  { name: "nvidia-open-gpu-kernel-modules-lts", version: `580.178.04-${talos}` },
];

export const schematicOf = ({ gpus = 0, schematic }: RackMachine): string => schematic ?? (gpus > 0 ? nvidiaSchematic : plainSchematic);

/** The disk that its Talos is for, and others that it may have. */
export const disksOf = ({ disks, name }: RackMachine): LabDisk[] => [
  ...(disks ?? [systemDisk({ serial: `DISK-${name.toUpperCase()}`, wwid: `eui.0025385${Buffer.from(name).toString("hex").slice(-12)}` })]),
];

/** What `lightsout.yaml` says under `talos` of such a machine. */
export const declaredOf = (machine: RackMachine): Readonly<Record<string, unknown>> => ({
  ...(schematicOf(machine) === nvidiaSchematic
    ? { extensions: nvidiaExtensions, modules: [...nvidiaModules] }
    : { schematic: schematicOf(machine) }),
  disk: { serial: disksOf(machine)[0]?.serial ?? "" },
});

/** What all machines of a rack share. */
export interface RackAround extends WaysAround {
  readonly authority: TalosAuthority;
  readonly etcd: LabEtcd;
  /** The configuration of a machine that is installed from the start. */
  readonly configOf: (machine: RackMachine) => string;
  readonly bootUrl: () => string | undefined;
  readonly kubeconfig: () => string;
  readonly nodeReady: (node: string) => boolean;
  readonly findsControlPlane: () => boolean;
  /** Schematics with NVIDIA's drivers in them. */
  readonly drivers: ReadonlySet<string>;
  readonly discovered: () => readonly DiscoveredMember[];
}

export interface RackBox {
  readonly machine: RackMachine;
  readonly host: Host;
  readonly talos: TalosApi;
  readonly power: RackPower;
  readonly kubeletPort: number;
  /** Of its network card. */
  readonly address: string;
}

const makers: Partial<Record<Ways["bmc"], string>> = {
  dell: "Dell Inc.",
  hpe: "HPE",
  supermicro: "Supermicro",
  ipmi: "Supermicro",
  amt: "HP",
  proxmox: "QEMU",
};

/** Puts one machine into the rack: its box, its BMC and outlets, its kubelet's port and its Talos API. */
export async function createRackBox(machine: RackMachine, address: string, around: RackAround, parts: Parts): Promise<RackBox> {
  const { name, model, gpus = 0, bootMs = 90_000, faults = {}, role = "worker", state = "installed" } = machine;
  const { clock } = around;
  const manufacturer = makers[machine.bmc] ?? "ACME";
  const identity = { serial: `SN-${name.toUpperCase()}`, manufacturer, model, ...machine.identity };
  const host = createHost({ name, clock, gpus, bootMs, faults, identity, power: state === "installed" ? "on" : "off" });
  // A Talos that boots would wait for its Node for ever, and keep the process alive.
  parts.onClose(() => host.mains(false));
  if (machine.watts) Object.assign(host.draw, { standby: 1, booting: machine.watts, idle: machine.watts, busy: 2 * machine.watts });
  host.drives = disksOf(machine);
  const slot = { version: machine.version ?? "v1.13.9", schematic: schematicOf(machine) };
  const blank = state === "blank";
  const storage = createTalosStorage({
    disks: disksOf(machine),
    slot: blank ? undefined : slot,
    config: blank ? undefined : around.configOf(machine),
  });
  const talos: TalosApi = await createTalosApi({
    host,
    clock,
    authority: around.authority,
    storage,
    slot,
    role,
    etcd: around.etcd,
    firmware: createFirmware({ host, storage, bootUrl: around.bootUrl, say: (line) => talos.os.say(line) }),
    nodeReady: around.nodeReady,
    findsControlPlane: around.findsControlPlane,
    kubeconfig: around.kubeconfig,
    address,
    discovered: around.discovered,
    extensionsOf: (schematic) => [
      ...(schematic !== undefined && around.drivers.has(schematic) ? nvidiaOf(talos.os.running().version) : []),
      ...(machine.extensions ?? []).map((extension) => ({ name: extension, version: "v1.0.0" })),
    ],
  });
  parts.add(talos);
  const kubelet = parts.add(await createKubelet(host, () => kubeletRuns(talos.os)));
  const power = await startRackPower(machine, host, around, parts);
  return { machine, host, talos, power, kubeletPort: kubelet.port, address };
}
