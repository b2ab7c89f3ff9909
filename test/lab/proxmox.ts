import { generateKeyPairSync } from "node:crypto";
import { commonName, keyPem, makeCertificate, organization } from "./certificate.ts";
import type { Host } from "./host.ts";
import { type DeviceAnswer, type DeviceRequest, type HttpsDevice, type Listening, startHttpsDevice } from "./https-device.ts";
import type { LabCertificate } from "./kube-cert.ts";
import { configOf, createVm, type LabVm, runTask, start, statusOf } from "./proxmox-vm.ts";

/** A simulated cluster of Proxmox VE, reached through a node that has no VMs of its own. */
export interface Proxmox extends HttpsDevice {
  /** In the order of the hosts. Their numbers begin at 100, and all begin on the node `pve1`. */
  readonly vms: readonly LabVm[];
  /** The nodes that do not answer. Their VMs run on. */
  readonly down: Set<string>;
  /** The token's rights on every VM. */
  readonly rights: Set<string>;
  /** The content of /etc/pve/pve-root-ca.pem. */
  readonly ca: string;
  /** Replaces the node's certificate, as its daily job does before that expires. */
  renew(): void;
  /** While its cluster file system is down, it cannot read its tokens, and rejects all. */
  readonly faults: { noTokens: boolean };
}

/** Returns a function that issues a node's certificate by one authority (pve-cluster, PVE/Cluster/Setup.pm). */
function createAuthority(): () => LabCertificate {
  const newKeys = () => generateKeyPairSync("ec", { namedCurve: "P-256" });
  const authority = newKeys();
  const issuer = [commonName("Proxmox Virtual Environment"), organization("PVE Cluster Manager CA")];
  const issued = { issuer, issuerKey: authority.privateKey, days: [-1, 730] } as const;
  const ca = makeCertificate({ ...issued, subject: issuer, subjectKey: authority.publicKey });
  return () => {
    const { privateKey, publicKey } = newKeys();
    const subject = [organization("Proxmox Virtual Environment"), commonName("pve0.lab")];
    return { ca, key: keyPem(privateKey), cert: makeCertificate({ ...issued, subject, subjectKey: publicKey, usage: "server" }) };
  };
}

const headers = { server: "pve-api-daemon/3.0" };
const ok = (data: unknown): DeviceAnswer => ({ status: 200, headers, body: { data } });
/** Proxmox gives its reason in the status line. */
const refuse = (status: number, reason: string): DeviceAnswer => ({ status, reason, headers, body: { data: null } });

/**
 * Starts the API (pve.proxmox.com/pve-docs/api-viewer; qemu-server, PVE/API2/Qemu.pm). Requests about a VM get no answer while its host has
 * the fault `bmcDead` or no mains.
 *
 * @param user the token's id, such as `lightsout@pve!power`
 */
export async function createProxmox(
  options: Listening & { hosts: readonly Host[]; user: string; password: string; version?: string },
): Promise<Proxmox> {
  const { hosts, user, version = "8.4.1" } = options;
  const vms = hosts.map((host, index) => createVm(100 + index, host, "pve1"));
  const down = new Set<string>();
  const rights = new Set(["VM.Audit", "VM.PowerMgmt", "VM.Config.Disk", "VM.Config.Options"]);
  const faults = { noTokens: false };
  const tasks = new Map<string, string>();
  const stops = vms.map((vm) =>
    vm.host.onChange(() => {
      if (vm.ha === "started" && vm.host.power() === "off" && !vm.host.faults.noMains) start(vm, "ha");
    }),
  );

  const denied = (vm: LabVm, ...needed: string[]) => {
    const missing = needed.find((right) => !rights.has(right));
    return missing === undefined ? undefined : refuse(403, `Permission check failed (/vms/${vm.vmid}, ${missing})`);
  };

  const command = (vm: LabVm, name: string, given: Record<string, unknown>): DeviceAnswer => {
    if ("overrule-shutdown" in given && (Number.parseFloat(version) < 8.2 || vm.ha)) return refuse(400, "Parameter verification failed.");
    if (name === "shutdown" && vm.halted === "paused") return refuse(500, "VM is paused - cannot shutdown");
    const id = (tasks.size + 1).toString(16).toUpperCase().padStart(8, "0");
    const task = `UPID:${vm.node}:${id}:0A1B2C3D:676C4F00:${vm.ha && name !== "reset" ? "ha" : "qm"}${name}:${vm.vmid}:${user}:`;
    tasks.set(task, runTask(vm, name));
    return ok(task);
  };

  const configure = (vm: LabVm, { delete: gone = "", digest, ...values }: Record<string, string>): DeviceAnswer => {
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

  const listed = (vm: LabVm) => {
    const status = down.has(vm.node) ? "unknown" : statusOf(vm).status;
    return { id: `qemu/${vm.vmid}`, type: "qemu", vmid: vm.vmid, node: vm.node, name: vm.config.name, status, template: 0 };
  };
  const others = [
    { id: "qemu/9000", type: "qemu", vmid: 9000, node: "pve1", name: "template", status: "stopped", template: 1 },
    { id: "lxc/9001", type: "lxc", vmid: 9001, node: "pve1", name: "container", status: "running", template: 0 },
  ];

  const answer = ({ body, headers: { authorization }, method, url }: DeviceRequest): DeviceAnswer => {
    const path = decodeURIComponent(url.pathname).replace(/^\/api2\/json/, "");
    if (path === "/access/domains") return ok([{ realm: "pam", type: "pam" }]);
    if (faults.noTokens || authorization !== `PVEAPIToken=${user}=${options.password}`) return refuse(401, "authentication failure");
    if (path === "/version") return ok({ version });
    if (path === "/cluster/resources") return ok(rights.has("VM.Audit") ? [...vms.map(listed), ...others] : []);
    if (path === "/access/permissions")
      return ok({ [url.searchParams.get("path") ?? ""]: Object.fromEntries([...rights].map((right) => [right, 1])) });
    const [, node = "", kind, id = "", rest] = /^\/nodes\/([^/]+)\/(qemu|tasks)\/([^/]+)\/(.+)$/.exec(path) ?? [];
    if (down.has(node)) return refuse(595, "No route to host");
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

  const isDead = ({ url }: DeviceRequest) => {
    const faults = vms[Number(/\/qemu\/(\d+)/.exec(url.pathname)?.[1]) - 100]?.host.faults;
    return faults !== undefined && (faults.bmcDead || faults.noMains);
  };
  const issue = createAuthority();
  const shows = issue();
  const device = await startHttpsDevice({ ...options, shows }, isDead, answer);
  return {
    ...{ ...device, vms, down, rights, faults },
    ca: shows.ca,
    renew: () => device.show(issue()),
    async close() {
      for (const stop of stops) stop();
      await device.close();
    },
  };
}
