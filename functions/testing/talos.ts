import type { Talos, TalosDisk, TalosMember } from "#adapters/os/port.ts";
import { wrongDateText } from "#adapters/os/port.ts";
import { present, publicFactory } from "#events";
import { wipeSystem } from "./boot.ts";
import { lineOf } from "./configs.ts";
import type { FakeMachine } from "./machine.ts";
import { createFakeStaticPods } from "./static-pods.ts";
import { addressesOf, bootErrorsOf, missingGpusOf, servicesOf, statusOf } from "./symptoms.ts";
import { type FakeDisk, type FakeSystem, systemVolumesOf } from "./system.ts";
import { createFakeConfiguration } from "./talos-configuration.ts";
import type { TalosContext } from "./talos-context.ts";
import { createFakeTalosEtcd } from "./talos-etcd.ts";
import { createFakeUpgrades } from "./talos-upgrade.ts";

/** How long `follow` takes to report how a sequence ended. */
const followMs = 3000;

/** KubePrism stops using an API server after four failed checks, 20 s apart. */
const kubePrismLagMs = 80_000;

/** The services of Talos itself. Its API restarts none of them. */
const ownServices = ["apid", "auditd", "containerd", "cri", "dashboard", "etcd", "machined", "syslogd", "trustd", "udevd"];

/**
 * The Talos API of one fake machine. Like the real port, it requires a permit, checks the identity of the machine, and calls the permit's
 * `gate` last, just before the request.
 */
export function createFakeTalos(context: TalosContext): Talos {
  const { machine, around, read, act, begin, fail, who } = context;
  const { name, facts, system, did } = machine;
  const { faults } = system;
  const etcd = createFakeTalosEtcd(context);

  const status = () => statusOf(machine);
  const gpus = () => Math.max(0, machine.gpus.onBus().length - missingGpusOf(machine));
  const pciDevices = () =>
    Array.from({ length: gpus() }, (_, index) => ({
      ...{
        address: machine.gpus.onBus()[index]?.address ?? `0000:${(16 + index).toString(16)}:00.0`,
        vendorId: "0x10de",
        classId: "0x03",
        vendor: "NVIDIA Corporation",
      },
    }));
  const { diff, take, ...configuration } = createFakeConfiguration(context);

  return {
    machine: name,
    async presence() {
      const answers = faults.silent ? undefined : context.answers();
      if (answers === undefined) return { is: "silent", seen: "no answer in 5s" };
      if (faults.wrongDate) return { is: "foreign", seen: wrongDateText(faults.wrongDate), wrongDate: faults.wrongDate };
      if (faults.foreign) return { is: "foreign", seen: "TLS, issued by another cluster" };
      return answers === "running"
        ? { is: "ours", seen: `TLS, CN=${name}` }
        : { is: "maintenance", seen: "TLS, CN=maintenance-service.talos.dev" };
    },
    version: () => read("version", () => ({ tag: system.running?.version ?? "", arch: "amd64", mode: "metal" })),
    bootId: () => read("boot id", () => machine.kernel()),
    bootMarker: () => read("status", () => `marker of ${machine.kernel()}`),
    uptimeMs: () => read("uptime", () => machine.uptimeMs()),
    schematic: () => read("schematic", () => system.running?.schematic),
    extensions: () =>
      read("extensions", () => [
        ...system.extensions,
        ...(system.schematics.get(system.running?.schematic ?? "") ?? []).map((name) => ({ name, version: "v1" })),
      ]),
    origin: () =>
      read("platform", () => {
        const { factory = publicFactory, platform = "metal", schematic, secureBoot = false } = system.running ?? {};
        return present({ platform, secureBoot, factory: schematic && factory, installer: lineOf(system.configuration, "installer") });
      }),
    status: () => read("status", status),
    unfinishedInstall: async () => undefined,
    macs: async () => [],
    services: () => read("services", () => servicesOf(machine)),
    reachesApi: () =>
      read("KubePrism status", () => {
        // KubePrism's check only opens a connection, so an API server without etcd counts too.
        const listens = (one: FakeMachine) => one.facts.role === "control-plane" && around.timeline.now() - one.lastUp() < kubePrismLagMs;
        return system.faults.lacksKubePrism ? undefined : faults.loadBalancer !== undefined || context.machines().some(listens);
      }),
    clusterEndpoint: () =>
      read("KubePrism endpoints", () => {
        if (faults.loadBalancer !== undefined) return [faults.loadBalancer];
        return context.machines().flatMap(({ facts: { address, role } }) => (role === "control-plane" && address) || []);
      }),
    bootErrors: () => read("boot errors", () => bootErrorsOf(machine)),
    system: () => read("system information", who),
    disks: () => read("disks", () => system.disks.map(shown)),
    pciDevices: () => read("PCI devices", pciDevices),
    localDisks: () =>
      read("disks", () => system.disks.map(({ device, serial = device, size }) => ({ id: serial, name: serial, amount: size }))),
    links: () => read("links", () => machine.host.links ?? []),
    rdmaPorts: () => read("RDMA ports", () => machine.host.rdmaPorts ?? []),
    nvidiaGpus: () => read("PCI devices", gpus),
    gpus: () =>
      read("PCI devices", () => ({
        gpus: machine.gpus
          .onBus()
          .slice(0, gpus())
          .map(({ serial: _, ...gpu }) => gpu),
        driver: machine.gpus.driver,
      })),
    node: () => read("node", () => nodeOf(machine)),
    members: () =>
      read("members", () =>
        context
          .machines()
          .filter((one) => one.up())
          .map(memberOf),
      ),
    async *events() {
      yield { id: "", fact: { kind: "other", type: "" } };
    },
    async follow(actor, signal) {
      await context.sleep(followMs, signal);
      return context.endOf(actor) ?? { end: "lost", seen: "its sequence reported nothing" };
    },
    async *dmesg({ follow = false, tail = false } = {}, signal) {
      const [kernel, known] = await read("dmesg", () => [machine.kernel(), system.dmesg.length] as const);
      for (let next = tail ? known : 0; machine.kernel() === kernel; await nextLine(system, signal)) {
        for (; next < (await read("dmesg", () => system.dmesg.length)); next += 1) yield system.dmesg[next] ?? "";
        if (!follow) return;
      }
    },
    previousKernelLog: () => read("read /var/log/kernel.log", () => system.previousDmesg ?? []),
    restartService: (permit, id) =>
      act(permit, "service-restart", () => {
        const extensions = [machine.sickness.of("failed-extension")?.service, ...system.extensions.map((one) => `ext-${one.name}`)];
        if (id !== "kubelet" && !extensions.includes(id)) {
          const why = ownServices.includes(id) ? "doesn't support restart operation via API" : "not defined";
          // Talos answers both errors with the gRPC status Unknown, from which a client cannot tell that nothing was done.
          throw fail(`service ${id} restart`, "LO_TALOS_REFUSED", "unknown", `service "${id}" ${why}`);
        }
        system.restarted.push(id);
        machine.sickness.restarted(id);
        return { did: "sent", answer: `Service "${id}" restarted` };
      }),
    reboot: (permit, mode) =>
      act(permit, "os-reboot", () => {
        did.reboot += 1;
        return begin("rebooting", mode === "default" ? "kexec" : "firmware");
      }),
    shutdown: (permit) =>
      act(permit, "os-shutdown", () => {
        did.shutdown += 1;
        return begin("shutting-down", "off");
      }),
    reset: (permit, { graceful, reboot, wipe }) =>
      act(permit, "os-reset", () => {
        const partitions = wipe.what === "partitions";
        const known = [...systemVolumesOf(system), ...system.disks.flatMap(({ volumes = [] }) => volumes), "META", "EFI", "BOOT", "BIOS"];
        const unknown = partitions ? wipe.labels.find((label) => !known.includes(label)) : undefined;
        if (unknown) throw fail("reset", "LO_TALOS_REFUSED", "unknown", `failed to reset: volume "${unknown}" is not located`);
        did.reset += 1;
        const ending = reboot ? (partitions ? "kexec" : "firmware") : "off";
        return begin("resetting", ending, () => {
          const member = around.etcd.of(name);
          if (graceful && member && around.etcd.quorate()) around.etcd.remove(member, "leave");
          if ("devices" in wipe) machine.violations.push(`${name}: ${wipe.devices.join(", ")} was wiped, which only its owner may do`);
          if (partitions) forget(wipe.labels.filter((label) => label !== faults.unwipeable));
          else if (wipe.what !== "user-disks") wipeSystem(machine, around);
        });
      }),
    ...configuration,
    ...etcd,
    ...createFakeStaticPods(context),
    async kubeconfig() {
      return await read("kubeconfig", () => {
        if (facts.role !== "control-plane") throw fail("kubeconfig", "LO_TALOS_REFUSED", "none", "it is not a control plane");
        return "apiVersion: v1\nkind: Config\n";
      });
    },
    ...createFakeUpgrades(context),
    maintenance: {
      version: () => read("version", () => system.running && { tag: system.running.version }, "maintenance"),
      system: () => read("system information", who, "maintenance"),
      disks: () => read("disks", () => system.disks.map(shown), "maintenance"),
      pciDevices: () => read("PCI devices", pciDevices, "maintenance"),
      status: () => read("status", status, "maintenance"),
      diffConfiguration: (config) => read("apply-config --dry-run", () => diff(config), "maintenance"),
      applyConfiguration: (permit, config) =>
        act(
          permit,
          "configure",
          () => {
            take(config);
            did.apply += 1;
            if (around.netboot.isArmed(name))
              machine.violations.push(`${name} was given its configuration while it was armed: it could be installed twice`);
            machine.install(config);
            return { mode: "no-reboot", details: "Applied configuration", warnings: [] };
          },
          { from: "maintenance" },
        ),
    },
  };

  function forget(labels: readonly string[]): void {
    const hasOwn = system.disks.some(({ volumes }) => volumes?.includes("ETCD"));
    if (labels.includes(hasOwn ? "ETCD" : "EPHEMERAL")) around.etcd.wiped(name);
    // Talos drops a partition that it has wiped; before 1.12 it leaves it empty (internal/pkg/partition/wipe.go).
    for (const disk of system.disks) if (disk.volumes) disk.volumes = disk.volumes.filter((label) => !labels.includes(label));
    if (!labels.includes("STATE")) return;
    const serial = system.disks.find((disk) => disk.system)?.serial;
    if (serial !== undefined) around.written({ machine: name, serial, what: "wiped" });
    did.wipe += 1;
    system.configuration = undefined;
    system.staged = undefined;
  }
}

/** Waits until the kernel logs a line or stops. */
const nextLine = ({ followers }: FakeSystem, signal: AbortSignal | undefined) =>
  new Promise<void>((resolve, reject) => {
    signal?.throwIfAborted();
    const wake = () => {
      followers.delete(wake);
      signal?.removeEventListener("abort", wake);
      if (signal?.aborted) reject(signal.reason);
      else resolve();
    };
    followers.add(wake);
    signal?.addEventListener("abort", wake);
  });

const shown = ({ device, serial, wwid, size, found, system, volumes = [] }: FakeDisk): TalosDisk => {
  const volume = device.replace("/dev/", "");
  return {
    device,
    size,
    serial,
    ...(wwid === undefined ? {} : { wwid }),
    readonly: false,
    system,
    signatures: [
      ...(system ? [{ volume, found: "gpt", foreign: false }] : []),
      ...volumes.map((label, index) => ({ volume: `${volume}${index + 1}`, found: "xfs", label, foreign: false })),
      ...found.map((one) => ({ volume, found: one, foreign: true })),
    ],
  };
};

const nodeOf = (machine: FakeMachine) => ({ name: machine.facts.node, addresses: addressesOf(machine) });

const memberOf = (machine: FakeMachine): TalosMember => ({
  name: machine.name,
  hostname: machine.facts.node,
  addresses: addressesOf(machine),
  role: machine.facts.role,
  os: `Talos (${machine.system.running?.version})`,
});
