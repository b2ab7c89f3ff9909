import { Code, ConnectError } from "@connectrpc/connect";
import { raceAbort } from "#events";

/** Ends a call with this status. */
export function refuse(code: Code, message: string): never {
  throw new ConnectError(message, code);
}

/** Gives no answer for as long as the caller waits. */
export const hang = (signal: AbortSignal): Promise<never> => raceAbort(new Promise<never>(() => undefined), signal);

/** The name of a value of an enum. */
export const nameOf = (names: Readonly<Record<string, number>>, value: number) =>
  Object.keys(names).find((name) => names[name] === value) ?? value;

/** Who may call what, and which version has it. */
interface Rule {
  /** Roles besides os:admin. */
  readonly roles?: readonly string[];
  /** Minor versions of Talos 1 that have it. */
  readonly from?: number;
  /** Up to 1.12, anybody may call this in maintenance mode. From 1.13 that holds for every call that a reader may make. */
  readonly maintenance?: boolean;
  /** Only control planes have it. Other machines refuse it under this name. */
  readonly controlPlane?: string;
}

const readers = ["os:operator", "os:reader"];
const etcdReaders = [...readers, "os:etcd:backup"];

/** As in Talos 1.9.6 to 1.14: internal/app/machined/pkg/system/services/machined.go. */
const rules: Readonly<Record<string, Rule>> = {
  "machine.MachineService/Version": { roles: readers },
  "machine.MachineService/ApplyConfiguration": { maintenance: true },
  "machine.MachineService/Reboot": { roles: ["os:operator"] },
  "machine.MachineService/Shutdown": { roles: ["os:operator"] },
  "machine.MachineService/Bootstrap": { controlPlane: "bootstrap" },
  "machine.MachineService/Kubeconfig": { controlPlane: "kubeconfig" },
  "machine.MachineService/EtcdMemberList": { roles: etcdReaders, controlPlane: "member list" },
  "machine.MachineService/EtcdStatus": { roles: etcdReaders, controlPlane: "etcd status" },
  "machine.MachineService/EtcdAlarmList": { roles: etcdReaders, controlPlane: "etcd alarm list" },
  "machine.MachineService/EtcdSnapshot": { roles: ["os:operator", "os:etcd:backup"], controlPlane: "etcd snapshot" },
  "machine.MachineService/EtcdRecover": { controlPlane: "etcd recover" },
  "machine.MachineService/EtcdForfeitLeadership": { controlPlane: "etcd forfeit leadership" },
  "machine.MachineService/EtcdLeaveCluster": { controlPlane: "etcd leave" },
  "machine.MachineService/EtcdRemoveMemberByID": { controlPlane: "etcd remove member" },
  "machine.MachineService/ServiceList": { roles: readers },
  "machine.MachineService/ServiceRestart": { roles: ["os:operator"] },
  "machine.MachineService/ServiceStart": { roles: ["os:operator"] },
  "machine.MachineService/ServiceStop": { roles: ["os:operator"] },
  "machine.MachineService/Logs": { roles: readers },
  "machine.MachineService/Events": { roles: readers },
  "machine.MachineService/List": { roles: readers },
  "machine.MachineService/Dmesg": { roles: readers },
  "machine.MachineService/ImagePull": { roles: ["os:operator"] },
  "machine.ImageService/Pull": { roles: ["os:operator"], from: 13 },
  "machine.LifecycleService/Upgrade": { from: 13 },
  "cosi.resource.State/Get": { roles: readers, maintenance: true },
  "cosi.resource.State/List": { roles: readers, maintenance: true },
};

const hasEarlyRules = /^v1\.(9\.[0-5]|10\.0)$/;
const earlyRules: Readonly<Record<string, Rule>> = {
  EtcdMemberList: { roles: readers },
  EtcdStatus: { roles: ["os:operator"] },
  EtcdAlarmList: { roles: ["os:operator"] },
};

/** Checks a call as this version of Talos does before it executes it. */
export function demandAllowed(call: {
  service: string;
  method: string;
  minor: number;
  version: string;
  /** `undefined`: the machine is in maintenance and nobody is authenticated. */
  roles: readonly string[] | undefined;
  controlPlane: boolean;
}): void {
  const { method, minor, roles, service } = call;
  const found = { ...rules[`${service}/${method}`], ...(hasEarlyRules.test(call.version) && earlyRules[method]) };
  if (minor < (found.from ?? 0)) refuse(Code.Unimplemented, `unknown service ${service}`);
  if (!roles && found.maintenance) return;
  if (!roles && minor < 13) {
    const needsSideroLink = ["Version", "Reset", "Upgrade"].includes(method);
    refuse(Code.Unimplemented, needsSideroLink ? "API is not implemented in maintenance mode" : `method ${method} not implemented`);
  }
  if (!(roles ?? ["os:reader"]).some((role) => role === "os:admin" || found.roles?.includes(role)))
    refuse(Code.PermissionDenied, "not authorized");
  if (found.controlPlane && !(roles && call.controlPlane))
    refuse(Code.Unimplemented, `${found.controlPlane} is only available on control plane nodes`);
}
