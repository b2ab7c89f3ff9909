import { expect, onTestFinished, test } from "vitest";
import { createProxmox } from "#test/lab/proxmox.ts";
import { examine, one } from "./examined.ts";

test("names the workloads that would stay down without a machine or a domain, and does not warn", async () => {
  const { ask, rack, write } = await examine(
    ["w1", "w2", "w3"].map((name) => ({ name, bmc: name === "w1" ? "dell" : "none", model: "Box" })),
  );
  const domains = { w1: ["pdu:a"], w2: ["pdu:a", "pdu:b"], w3: [] };
  write({ moreOf: ({ name }) => ({ domains: domains[name] }) });
  rack.kube.addPod({ name: "web", node: "w1" });
  rack.kube.addPod({ name: "db-0", node: "w1", owner: "StatefulSet" });
  rack.kube.addPod({ name: "radio", node: "w2", nodeSelector: { "kubernetes.io/hostname": "w2" } });
  const checks = await ask({ machines: ["w3"] });
  expect([one(checks, "cluster", "if a machine fails"), one(checks, "cluster", "if a domain fails")]).toMatchObject([
    { result: "ok", seen: expect.stringMatching(/^these workloads would stay down without w2: default\/\w+\/radio$/) },
    { result: "ok", seen: expect.stringMatching(/^these workloads would stay down without pdu:a: default\/StatefulSet\/db\S*$/) },
  ]);
});

test("warns of replicated storage that cannot be checked, unless the site has set storage", async () => {
  const { ask, rack, write } = await examine([{ name: "w1", bmc: "none", model: "Box" }]);
  const spec = { csi: { driver: "linstor.csi.linbit.com" } };
  rack.kube.put("persistentvolumes", { apiVersion: "v1", kind: "PersistentVolume", metadata: { name: "pv" }, spec });
  write({ more: { storage: "auto" } });
  expect(one(await ask(), "cluster", "storage")).toMatchObject({ result: "warning", seen: expect.stringContaining("replicas of Piraeus") });
  write({ more: { storage: "none" } });
  expect(JSON.stringify(await ask())).not.toContain("Piraeus");
});

test("covers the hosts of VMs, and names what their failure would need", async () => {
  const names = ["w1", "w2", "w3"];
  const { ask, rack, write } = await examine(names.map((name) => ({ name, bmc: "none", model: "VM" })));
  const user = "lightsout@pve!power";
  const proxmox = await createProxmox({ hosts: names.map(rack.host), user, password: rack.env.LAB_BMC_PASSWORD });
  onTestFinished(() => proxmox.close());
  proxmox.vms[2].node = "pve2";
  const bmc = { kind: "proxmox", address: "127.0.0.1", port: proxmox.port, user, password: `\${env:LAB_BMC_PASSWORD}` };
  write({ moreOf: ({ name }) => ({ bmc: { ...bmc, vmid: 100 + names.indexOf(name) } }) });
  rack.kube.addPod({ name: "web", node: "w1" });
  rack.kube.addPod({ name: "db-0", node: "w2", owner: "StatefulSet" });
  const checks = await ask();
  expect(one(checks, "cluster", "if a domain fails").seen).toMatch(/stay down without host:pve1: default\/StatefulSet\/db\S*$/);
  expect(one(checks, "w1", "onboot").todo).toContain("qm set 100 --onboot 1");
  expect(one(checks, "w1", "quorum").seen).toContain("Sys.Audit");
  expect(one(checks, "w1", "address").result).toBe("warning");
});

test("names a Proxmox host that lacks its role, or has the wrong name", async () => {
  const { ask, rack, write } = await examine(["vm", "pve1", "typo"].map((name) => ({ name, bmc: "ipmi", model: "Box" })));
  const user = "lightsout@pve!power";
  const proxmox = await createProxmox({ hosts: [rack.host("vm")], user, password: rack.env.LAB_BMC_PASSWORD });
  onTestFinished(() => proxmox.close());
  const bmc = { kind: "proxmox", address: "127.0.0.1", port: proxmox.port, vmid: 100, user, password: `\${env:LAB_BMC_PASSWORD}` };
  const typo = { role: "hypervisor", carriesLightsout: false, address: "127.0.0.1", alive: `tcp:${proxmox.port}` };
  write({ moreOf: ({ name }) => ({ vm: { bmc }, typo })[name] ?? {} });
  const checks = await ask();
  expect(one(checks, "pve1", "role")).toMatchObject({ result: "warning", todo: "Set role: hypervisor" });
  expect(one(checks, "typo", "guests").seen).toContain("there are VMs on pve1");
});
