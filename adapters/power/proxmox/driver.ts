import { memoize } from "#events";
import { whole } from "../../quantities.ts";
import { hostInUrl } from "../../url-host.ts";
import { login, type Misfit, network, powerDriver } from "../driver.ts";
import { createConnection, httpDeviceOf } from "../http.ts";
import { fetchBmcCertificate, tls } from "../tls.ts";
import { createAddresses, type DeclaredVms } from "./addresses.ts";
import { createApi } from "./api.ts";
import { createNodes, type Nodes } from "./nodes.ts";
import { createProxmoxPower, proxmoxCan } from "./power.ts";
import { listResources, readMembership } from "./resources.ts";

export const proxmox = powerDriver({
  name: "Proxmox VE",
  products: ["pve"],
  port: 8006,
  keys: { ...network, ...login, tls, vmid: whole(100, 999_999_999).describe("The VM's id in Proxmox.") },
  usualLogin: { user: "lightsout@pve!power", variable: "PROXMOX_TOKEN" },
  misfits({ user }): Misfit[] {
    if (/^[^\s!=]+@[^\s!=]+![\w.-]+$/.test(user)) return [];
    const fix = "Write it like lightsout@pve!power, and refer to the token's secret in password";
    return [{ key: "user", message: "This is not the id of an API token", fix }];
  },
  unit: ({ vmid }) => `VM ${vmid}`,
  can: proxmoxCan,
  // Its daily job renews those of the cluster's own authority and of ACME (pve-manager, bin/pveupdate).
  insteadOfPin({ issuer }) {
    if (issuer === undefined) return undefined;
    return issuer.includes("PVE Cluster Manager CA")
      ? "Copy /etc/pve/pve-root-ca.pem from a node, and set bmc.tls: { ca: pve-root-ca.pem }"
      : "Set bmc.address to the certificate's host name, and bmc.tls: { trustOnFirstUse: false }; for a private CA, set bmc.tls: { ca: <file> }";
  },
  async probe({ host, port, signal }) {
    const certificate = await fetchBmcCertificate({ target: host, host, port, signal });
    const http = createConnection({ machine: host, address: `${hostInUrl(host)}:${port}`, tls: { pin: certificate.fingerprint } });
    try {
      // The login page reads the list of realms, so it needs no login. Any other path would be logged as a failed one.
      const reply = await http.exchange({ method: "GET", path: "/api2/json/access/domains", signal });
      return reply.header("server")?.startsWith("pve-api-daemon") ? { version: "API", certificate } : undefined;
    } finally {
      await http.close();
    }
  },
  async list(bmc, { signal, ...options }) {
    const api = createApi(httpDeviceOf(bmc.address, bmc, options));
    try {
      const { guests } = await listResources(api, signal);
      const { others } = (await readMembership(api, signal)) ?? {};
      const vms = [...guests.values()].filter(({ isVm }) => isVm);
      return vms.map(({ name, node, state, vmid }) => ({ keys: { vmid: String(vmid) }, name, state, hostAddress: others?.get(node) }));
    } finally {
      await api.close();
    }
  },
  open(options) {
    const declaredWith = memoize((_token: string): DeclaredVms => ({ machines: new Map(), devices: new Map() }));
    const nodesAt = memoize((_login: string): Nodes => createNodes(options.clock));
    return {
      create(machine, bmc) {
        const device = httpDeviceOf(machine.name, bmc, options);
        const { address, clock, password, user } = device;
        const { vmid } = bmc;
        const token = `${user}=${password}`;
        const declared = declaredWith(token);
        declared.isAmbiguous ||= declared.machines.has(vmid);
        declared.machines.set(vmid, machine.name);
        if (!declared.devices.has(address)) declared.devices.set(address, device);
        const addresses = createAddresses(device, bmc.address, declared);
        return createProxmoxPower({
          machine: machine.name,
          vmid,
          addresses,
          clock,
          expect: machine,
          nodes: nodesAt(`${token} ${address}`),
        });
      },
    };
  },
});
