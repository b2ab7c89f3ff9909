import type { MessageInitShape } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { Code, type ServiceImpl } from "@connectrpc/connect";
import type { MachineService, ServiceInfoSchema } from "#adapters/os/talos/gen/machine_pb.ts";
import type { LabScene } from "./talos-api.ts";
import { lacksConfig, runtimeCrash, unknownFlag } from "./talos-boot.ts";
import { moduleErrors } from "./talos-kernel.ts";
import { refuse } from "./talos-rules.ts";
import { containerLog } from "./talos-static-pods.ts";

// States and events are those of the recordings sick-1.13 and metal-1.13.

interface LabService {
  readonly id: string;
  readonly state: string;
  readonly events: readonly string[];
  /** When its events happened. @default at the boot */
  readonly at?: number;
  readonly healthy?: boolean;
  readonly log?: readonly string[];
}

const healthy = (id: string): LabService => ({ id, state: "Running", events: ["Health check successful"], healthy: true });
const started = (id: string): string => `Started task ${id} (PID 340) for container ${id}`;

/** From 1.12 on Talos quotes the program's last write (system/runner/containerd/containerd.go). */
function crash({ minor }: LabScene, id: string, exitCode: number, lastWrite: string): string {
  const quote = minor() >= 12 ? ` (last log ${JSON.stringify(lastWrite)})` : "";
  return `Error running Containerd(${id}), going to restart forever: task "${id}" failed: exit code ${exitCode}${quote}`;
}

function kubelet(scene: LabScene): LabService {
  const id = "kubelet";
  const flag = unknownFlag(scene.os, id);
  if (flag !== undefined) {
    const line = `E1229 05:32:42.907675    2123 run.go:72] "command failed" err="failed to parse kubelet flag: unknown flag: --${flag}"`;
    return { id, state: "Waiting", events: [started(id), crash(scene, id, 1, line)], log: [line] };
  }
  if (!scene.os.boot.kubeletHangs) return healthy(id);
  return { id, state: "Running", events: ['Health check failed: Get "http://127.0.0.1:10248/healthz": context deadline exceeded'] };
}

function etcd(scene: LabScene): LabService {
  const id = "etcd";
  const { etcdFailure, etcdFlag } = scene.os.boot;
  if (etcdFlag !== undefined) {
    const usage = "Usage:\n\n  etcd [flags]\n    Start an etcd server.";
    const log = [`flag provided but not defined: -${etcdFlag}`, usage];
    // Only a service in the state Running has a resource (1.9.0 to 1.14: controllers/v1alpha1/service.go).
    if (scene.os.boot.etcdAwaitsRestart) return { id, state: "Waiting", events: [crash(scene, id, 2, usage)], log };
    return { id, state: "Running", events: [crash(scene, id, 2, usage), started(id)], log };
  }
  if (scene.membership?.own()) return healthy(id);
  if (etcdFailure) return { id, state: "Failed", events: [etcdFailure.message], at: etcdFailure.at };
  return { id, state: "Preparing", events: ["Running pre state"] };
}

function extension({ os }: LabScene, name: string): LabService {
  const id = `ext-${name === "iscsi-tools" ? "iscsid" : name.startsWith("nvidia-container-toolkit") ? "nvidia-persistenced" : name}`;
  if (os.boot.stopped.has(id)) return { id, state: "Finished", events: ["Service finished successfully"] };
  if (!os.servicesRun()) return { id, state: "Waiting", events: ['Waiting for service "cri" to be registered'] };
  if (lacksConfig(os, name)) return { id, state: "Waiting", events: ["Waiting for extension service config"] };
  return { id, state: "Running", events: [started(id)] };
}

/** The services of a machine. Until the last phase of its boot, the kubelet, cri and etcd are not even listed. */
export function servicesOf(scene: LabScene): LabService[] {
  const { os } = scene;
  const event = runtimeCrash(os);
  const cri = event === undefined ? healthy("cri") : { id: "cri", state: "Waiting", events: [event] };
  const afterCri = (service: LabService): LabService =>
    event === undefined ? service : { id: service.id, state: "Waiting", events: ['Waiting for service "cri" to be "up"'] };
  const controlPlane = os.reading()?.role === "control-plane" ? [afterCri(etcd(scene)), healthy("trustd")] : [];
  const extensions = os.extensions().filter(({ name }) => !name.includes("kernel-modules"));
  return [
    ...(os.config !== undefined || scene.minor() >= 13 ? [healthy("apid")] : []),
    ...["containerd", "machined", "syslogd", "udevd"].map(healthy),
    ...(os.servicesRun() ? [cri, afterCri(kubelet(scene)), ...controlPlane] : []),
    ...extensions.map(({ name }) => extension(scene, name)),
  ].sort((one, other) => one.id.localeCompare(other.id));
}

/** The calls of Talos's machine service that list and control its services, and read their logs. */
export function serviceCalls(scene: LabScene): Partial<ServiceImpl<typeof MachineService>> {
  const { os } = scene;
  const find = (id: string): LabService | undefined => servicesOf(scene).find((service) => service.id === id);
  const onWire = ({ at = os.boot.startedAt, events, id, state, ...service }: LabService): MessageInitShape<typeof ServiceInfoSchema> => ({
    id,
    state,
    events: { events: events.map((msg) => ({ msg, ts: timestampFromMs(Math.round(at)) })) },
    health: { healthy: service.healthy ?? false },
  });
  /** Only extensions can be stopped. The kubelet has no APIStopAllowed (1.9.0 to 1.14: system/system.go, system/services/kubelet.go). */
  const control = (operation: "start" | "stop" | "restart", id: string): void => {
    if (!find(id)) refuse(Code.Unknown, `service "${id}" not defined`);
    if (operation === "start" && !os.boot.stopped.has(id)) return;
    const isAllowed = id.startsWith("ext-") || (id === "kubelet" && operation !== "stop");
    if (!isAllowed) refuse(Code.Unknown, `service "${id}" doesn't support ${operation} operation via API`);
    scene.effects.push(`${operation} ${id}`);
    if (operation === "stop") os.boot.stopped.add(id);
    else os.boot.stopped.delete(id);
    if (id === "kubelet") os.boot.kubeletHangs = false;
  };
  const logOf = (id: string): readonly string[] => {
    if (id === "machined") return os.boot.log;
    if (id === "controller-runtime") return moduleErrors(os);
    return (find(id) ?? refuse(Code.Unknown, `log "${id}" was not registered`)).log ?? [];
  };
  return {
    serviceList: () => ({ messages: [{ services: servicesOf(scene).map(onWire) }] }),
    serviceStart({ id }) {
      control("start", id);
      return { messages: [{ resp: `Service "${id}" started` }] };
    },
    serviceStop({ id }) {
      control("stop", id);
      return { messages: [{ resp: `Service "${id}" stopped` }] };
    },
    serviceRestart({ id }) {
      control("restart", id);
      return { messages: [{ resp: `Service "${id}" restarted` }] };
    },
    async *logs({ driver, id, namespace, tailLines }) {
      const log = namespace === "system" || id === "kubelet" ? logOf(id) : containerLog(os, driver, id);
      const lines = tailLines < 0 ? log : log.slice(Math.max(0, log.length - tailLines));
      const bytes = Buffer.from(lines.map((line) => `${line}\n`).join(""));
      // Chunks do not end with lines.
      for (let at = 0; at < bytes.length; at += 1024) yield { bytes: bytes.subarray(at, at + 1024) };
    },
  };
}
