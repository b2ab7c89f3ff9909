// The API of Proxmox VE without a network (pve.proxmox.com/pve-docs/api-viewer; qemu-server, PVE/API2/Qemu.pm).
import type { DeviceAnswer, DeviceRequest } from "./https-device.ts";
import { hasQuorum, membersOf, type ProxmoxCluster, permissionsOn, resourcesOf } from "./proxmox-cluster.ts";
import { configOf, type Guest, type LabVm, runTask, statusOf } from "./proxmox-vm.ts";

type Vm = LabVm<Guest>;

export interface ApiOptions {
  /** The token's id, such as `lightsout@pve!power`. */
  readonly user: string;
  readonly password: string;
  readonly version?: string;
}

const headers = { server: "pve-api-daemon/3.0" };
const ok = (data: unknown): DeviceAnswer => ({ status: 200, headers, body: { data } });
/** Proxmox gives its reason in the status line. */
export const refuse = (status: number, reason: string): DeviceAnswer => ({ status, reason, headers, body: { data: null } });

const noQuorum = refuse(500, "cluster not ready - no quorum?");

/** The node to which a request is forwarded, and the VM that it concerns. */
export function targetOf({ pathname }: URL): { readonly node: string | undefined; readonly vmid: number } {
  const [, node, vmid] = /\/nodes\/([^/]+)(?:\/qemu\/(\d+))?/.exec(pathname) ?? [];
  return { node, vmid: Number(vmid) };
}

/** Returns a function that answers a request to the node `at`. The caller decides which nodes can be reached. */
export function createProxmoxApi(
  cluster: ProxmoxCluster<Guest>,
  options: ApiOptions,
): (request: DeviceRequest, at: string) => DeviceAnswer {
  const { faults, rights, vms } = cluster;
  const { user, version = "8.4.1" } = options;
  const tasks = new Map<string, string>();

  const denied = (vm: Vm, ...needed: string[]) => {
    const missing = needed.find((right) => !rights.has(right));
    return missing === undefined ? undefined : refuse(403, `Permission check failed (/vms/${vm.vmid}, ${missing})`);
  };

  const command = (vm: Vm, name: string, given: Record<string, unknown>): DeviceAnswer => {
    if ("overrule-shutdown" in given && (Number.parseFloat(version) < 8.2 || vm.ha)) return refuse(400, "Parameter verification failed.");
    if (name === "start" && !hasQuorum(cluster, vm.node)) return noQuorum;
    if (name === "shutdown" && vm.halted === "paused") return refuse(500, "VM is paused - cannot shutdown");
    const id = (tasks.size + 1).toString(16).toUpperCase().padStart(8, "0");
    const task = `UPID:${vm.node}:${id}:0A1B2C3D:676C4F00:${vm.ha && name !== "reset" ? "ha" : "qm"}${name}:${vm.vmid}:${user}:`;
    tasks.set(task, runTask(vm, name));
    return ok(task);
  };

  const configure = (vm: Vm, { delete: gone = "", digest, ...values }: Record<string, string>): DeviceAnswer => {
    if (!hasQuorum(cluster, vm.node)) return noQuorum;
    if (digest !== undefined && digest !== configOf(vm).digest) return refuse(500, "checksum mismatch (file change by other user?)");
    if (vm.lock !== undefined) return refuse(500, `VM is locked (${vm.lock})`);
    const unknown =
      values.boot?.startsWith("order=") &&
      values.boot
        .slice(6)
        .split(";")
        .find((device) => !(device in vm.config));
    if (unknown) return refuse(500, `invalid bootorder: device '${unknown}' does not exist`);
    Object.assign(vm.config, values);
    if (values.boot?.startsWith("order=")) delete vm.config.bootdisk;
    for (const key of gone.split(",")) delete vm.config[key];
    return ok(null);
  };

  return ({ body, headers: { authorization }, method, url }, at) => {
    const path = decodeURIComponent(url.pathname).replace(/^\/api2\/json/, "");
    if (path === "/access/domains") return ok([{ realm: "pam", type: "pam" }]);
    if (faults.noTokens || authorization !== `PVEAPIToken=${user}=${options.password}`) return refuse(401, "authentication failure");
    if (path === "/version") return ok({ version });
    if (path === "/cluster/resources") return ok(resourcesOf(cluster, at, url.searchParams.get("type")));
    if (path === "/cluster/status")
      return rights.has("Sys.Audit") ? ok(membersOf(cluster, at)) : refuse(403, "Permission check failed (/, Sys.Audit)");
    if (path === "/access/permissions") return ok(permissionsOn(cluster, url.searchParams.get("path") ?? "/"));
    const [, node = "", kind, id = "", rest] = /^\/nodes\/([^/]+)\/(qemu|tasks)\/([^/]+)\/(.+)$/.exec(path) ?? [];
    if (kind === "tasks")
      return tasks.has(id) ? ok({ upid: id, status: "stopped", exitstatus: tasks.get(id) }) : refuse(500, "no such task");
    const vm = vms[Number(id) - 100];
    if (kind && vm?.node !== node) return refuse(500, `Configuration file 'nodes/${node}/qemu-server/${id}.conf' does not exist`);
    const call = `${method} ${rest}`;
    const name = /^POST status\/(start|stop|shutdown|reset)$/.exec(call)?.[1];
    if (vm && call === "GET status/current") return denied(vm, "VM.Audit") ?? ok(statusOf(vm));
    if (vm && call === "GET config") return denied(vm, "VM.Audit") ?? ok(configOf(vm));
    if (vm && call === "PUT config") return denied(vm, "VM.Config.Disk", "VM.Config.Options") ?? configure(vm, JSON.parse(body));
    if (vm && name) return denied(vm, "VM.PowerMgmt") ?? command(vm, name, JSON.parse(body || "{}"));
    return refuse(501, `Method '${method} ${path}' not implemented`);
  };
}
