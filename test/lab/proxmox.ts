import { generateKeyPairSync } from "node:crypto";
import { commonName, keyPem, makeCertificate, organization } from "./certificate.ts";
import type { Host } from "./host.ts";
import { type DeviceAnswer, type DeviceRequest, type HttpsDevice, type Listening, startHttpsDevice } from "./https-device.ts";
import type { LabCertificate } from "./kube-cert.ts";
import { type ApiOptions, createProxmoxApi, refuse, targetOf } from "./proxmox-api.ts";
import { createCluster, type ProxmoxCluster } from "./proxmox-cluster.ts";
import { createVm, start } from "./proxmox-vm.ts";

/** A simulated cluster of Proxmox VE with the nodes `pve0` to `pve2`. It is reached through `pve0`, and all VMs begin on `pve1`. */
export interface Proxmox extends HttpsDevice, ProxmoxCluster<Host> {
  /** The content of /etc/pve/pve-root-ca.pem. */
  readonly ca: string;
  /** Replaces the node's certificate, as its daily job does before that expires. */
  renew(): void;
  /** Opens the API of another node on a free port. It is silent while that node is down. */
  listenOn(node: string, where?: Listening): Promise<HttpsDevice>;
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

/** Starts the API. Requests about a VM get no answer while its machine has the fault `bmcDead` or no mains. */
export async function createProxmox(options: Listening & ApiOptions & { hosts: readonly Host[] }): Promise<Proxmox> {
  const vms = options.hosts.map((host, index) => createVm(100 + index, host, "pve1"));
  const cluster = createCluster(["pve0", "pve1", "pve2"], vms);
  const { down, others } = cluster;
  others.push(
    { type: "qemu", vmid: 9000, node: "pve1", name: "template", status: "stopped", template: 1 },
    { type: "lxc", vmid: 9001, node: "pve1", name: "container", status: "running" },
  );
  const stops = vms.map((vm) =>
    vm.host.onChange(() => {
      if (vm.ha === "started" && vm.host.power() === "off" && !vm.host.faults.noMains) start(vm, "ha");
    }),
  );

  const api = createProxmoxApi(cluster, options);
  const issue = createAuthority();
  const shows = issue();
  const listeners: HttpsDevice[] = [];
  const listenOn = async (node: string, where: Listening = {}): Promise<HttpsDevice> => {
    const isDead = ({ url }: DeviceRequest): boolean => {
      const faults = vms[targetOf(url).vmid - 100]?.host.faults;
      return down.has(node) || Boolean(faults?.bmcDead || faults?.noMains);
    };
    const answer = (request: DeviceRequest): DeviceAnswer =>
      down.has(targetOf(request.url).node ?? node) ? refuse(595, "No route to host") : api(request, node);
    const listener = await startHttpsDevice({ ...where, shows }, isDead, answer);
    listeners.push(listener);
    return listener;
  };
  const device = await listenOn("pve0", options);
  return {
    ...device,
    ...cluster,
    listenOn,
    ca: shows.ca,
    renew: () => device.show(issue()),
    async close() {
      for (const stop of stops) stop();
      await Promise.all(listeners.map((listener) => listener.close()));
    },
  };
}
