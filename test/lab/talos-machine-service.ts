import { create } from "@bufbuild/protobuf";
import { Code, type ServiceImpl } from "@connectrpc/connect";
import { DataSchema } from "#adapters/os/talos/gen/common_pb.ts";
import {
  type MachineService,
  RebootRequest_Mode,
  ResetRequest_WipeMode,
  UpgradeRequest_RebootMode,
} from "#adapters/os/talos/gen/machine_pb.ts";
import type { LabScene } from "./talos-api.ts";
import { applyConfiguration } from "./talos-apply.ts";
import { listSysfs } from "./talos-devices.ts";
import { loadedModules } from "./talos-kernel.ts";
import { packKubeconfig } from "./talos-kubeconfig.ts";
import { nameOf, refuse } from "./talos-rules.ts";
import { promotableVolumes } from "./talos-storage.ts";
import { pull, pullInto } from "./talos-upgrade.ts";

const partitions = ["EFI", "BIOS", "BOOT", "META", "STATE", "EPHEMERAL"];

/** Talos's machine service over one simulated machine, without the calls about etcd: what it answers, and what it then does. */
export function machineService(scene: LabScene): Partial<ServiceImpl<typeof MachineService>> {
  const { os, etcd, membership } = scene;
  const data = (text: string | Uint8Array) =>
    create(DataSchema, { bytes: typeof text === "string" ? new TextEncoder().encode(text) : text });

  return {
    version: () => ({
      messages: [
        {
          version: { tag: os.running().version, arch: "amd64" },
          platform: { name: os.running().platform ?? "metal", mode: "metal" },
          ...(os.config === undefined ? {} : { features: { rbac: true } }),
        },
      ],
    }),

    applyConfiguration: (request) => ({ messages: [applyConfiguration(scene, request)] }),

    reboot({ mode }) {
      scene.effects.push(`reboot ${nameOf(RebootRequest_Mode, mode)}`);
      return { messages: [{ actorId: os.begin("reboot", mode === RebootRequest_Mode.DEFAULT ? "kexec" : "firmware") }] };
    },
    shutdown({ force }) {
      scene.effects.push(`shutdown${force ? " force" : ""}`);
      return { messages: [{ actorId: os.begin("shutdown", "off", { takesOver: true }) }] };
    },
    reset({ graceful, reboot, systemPartitionsToWipe, userDisksToWipe, mode }) {
      const labels = systemPartitionsToWipe.filter(({ wipe }) => wipe).map(({ label }) => label);
      const device = userDisksToWipe.find((path) => !scene.disks.some(({ id }) => path === `/dev/${id}`));
      if (device) refuse(Code.Unknown, `reset user disk failed: device ${device} wasn't found`);
      const label = labels.find((one) => !partitions.includes(one) && !(scene.minor() >= 14 && promotableVolumes.includes(one)));
      const nested = labels.find((one) => promotableVolumes.includes(one) && !os.storage.hasPartition(one));
      if (label) {
        const why = `resource VolumeStatuses.block.talos.dev(runtime/${label}@undefined) doesn't exist`;
        refuse(Code.Unknown, `failed to get volume status with label "${label}": ${why}`);
      }
      // A directory is wiped only with the partition that holds it (1.14: Reset in v1alpha1_server.go).
      if (nested && !labels.includes("EPHEMERAL")) {
        const why = `resides on volume "EPHEMERAL", and therefore "${nested}" cannot be wiped without wiping "EPHEMERAL"`;
        refuse(Code.Unknown, `failed to reset: volume "${nested}" ${why}`);
      }
      scene.effects.push(`reset mode=${mode} ${labels.join("+") || "all"} ${userDisksToWipe.join("+")}`.trim());
      const work = () => {
        // Unlike a failed drain, this ends the sequence before the wipe (1.9.0 to 1.14: Reset in v1alpha1_sequencer.go).
        if (graceful && membership?.hasData() && !etcd?.quorate()) throw new Error("failed to leave cluster: etcdserver: no leader");
        if (graceful) membership?.leave();
        if (mode !== ResetRequest_WipeMode.USER_DISKS) os.storage.wipe(labels);
        os.storage.wipeUserDisks(userDisksToWipe);
      };
      return { messages: [{ actorId: os.begin("reset", reboot ? (labels.length > 0 ? "kexec" : "firmware") : "off", { work }) }] };
    },
    upgrade({ image, force, rebootMode }) {
      const slot = pull(scene, image);
      if (os.reading()?.role === "control-plane" && etcd && !force) {
        if (etcd.members.length === 2) refuse(Code.FailedPrecondition, "etcd member count of 2 is not supported for upgrade");
        if (!membership?.own() || !etcd.members.every(({ started }) => started) || !etcd.quorate())
          refuse(Code.FailedPrecondition, "etcd member is not healthy");
      }
      scene.effects.push(`upgrade ${image}`);
      const work = () => {
        os.install(slot);
        os.upgradePending = true;
        // This sequence reloads META just before it reboots (1.9.0 to 1.14: Upgrade in v1alpha1_sequencer.go).
        os.upgradeKeyLoaded = true;
      };
      const actorId = os.begin("upgrade", rebootMode === UpgradeRequest_RebootMode.POWERCYCLE ? "firmware" : "kexec", { work });
      return { messages: [{ ack: "Upgrade request received", actorId }] };
    },
    // It switches the default entry, whichever system runs, and names no actor (1.9.0 to 1.14: Rollback in v1alpha1_server.go).
    rollback() {
      const other = os.storage.next === "a" ? "b" : "a";
      if (!os.slots[other]) refuse(Code.Unknown, "previous UKI not found");
      scene.effects.push("rollback");
      const work = () => {
        os.storage.next = other;
      };
      os.begin("reboot", "kexec", { takesOver: true, work });
      return { messages: [{}] };
    },

    async *kubeconfig() {
      yield data(packKubeconfig(scene.kubeconfig()));
    },

    events: (request, context) => os.events.subscribe(request, context.signal),
    async *dmesg({ follow, tail }, context) {
      const lines = [
        "kern: notice: [2026-11-20T10:00:00.000000000Z]: Linux version 6.18.44-talos",
        "user: warning: [2026-11-20T10:00:01.1Z]: [talos] booting",
      ];
      for (const line of os.console) lines.push(`user: warning: [2026-11-20T10:00:01.2Z]: [talos] ${line}`);
      if (!tail) for (const line of lines) yield data(`${line}\n`);
      for await (const line of os.host.kernelLog.read({ follow, tail }, context.signal)) yield data(`${line}\n`);
    },
    async *list({ root }) {
      yield* listSysfs(os.devices, root);
    },
    async *read({ path }) {
      const file = os.devices.sysfs[path];
      const gpu = os.host.nvidia.onBus().find(({ address }) => path === `/proc/driver/nvidia/gpus/${address}/information`);
      const kernelLog = os.host.kernelLog.file(path);
      if (kernelLog !== undefined) yield data(kernelLog);
      else if (gpu) yield data(`Model: \t\t ${gpu.model}\nIRQ:   \t\t 151\nGPU UUID: \t ${gpu.uuid}\nBus Location: \t ${gpu.address}\n`);
      else if (path === "/proc/sys/kernel/random/boot_id") yield data(`${os.host.bootId()}\n`);
      else if (typeof file === "string") yield data(file);
      else if (path === "/proc/uptime") yield data(`${(os.host.uptimeMs() / 1000).toFixed(2)} 1207.53\n`);
      else if (loadedModules(os).some((name) => path === `/sys/module/${name}/initstate`)) yield data("live\n");
      else refuse(Code.NotFound, `stat ${path}: no such file or directory`);
    },
    async imagePull({ namespace, reference }, { signal }) {
      await Array.fromAsync(pullInto(scene, namespace, reference, signal));
      return { messages: [{}] };
    },
  };
}
