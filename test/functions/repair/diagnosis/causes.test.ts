import { expect, test, vi } from "vitest";
import { LightsoutError } from "#events";
import { startSite } from "./site.ts";

const machines = [{ name: "w", gpus: 2, address: "10.0.20.31" }, "other"];
const repair = { command: "lightsout repair w" };
const byHand = (words: string) => ({ hands: expect.stringContaining(words) });

test.for([
  ["hung-runtime", "runtime-down", { level: "reboot" }, false, repair, "NotReady: container runtime is down"],
  ["dead-kubelet", "kubelet-down", { level: "restart", service: "kubelet" }, false, repair, "service kubelet is Failed"],
  ["dead-disk", "drive-failed", { level: "hands" }, false, byHand("Replace its drive Disk0"), "Fault detected on drive 0"],
  ["full-disk", "disk-pressure", { level: "hands" }, true, byHand("Free space"), "DiskPressure"],
  ["missing-gpus", "gpus-missing", { level: "reboot" }, true, repair, "0 of 2 GPUs"],
  ["failed-extension", "service-failed", { level: "restart", service: "ext-nvidia-persistenced" }, true, repair, "0 of 2 GPUs"],
  ["startup-taint", "startup-taint", { level: "reboot" }, true, repair, "takes no pods"],
  ["waits-for-time", "talos-waits", { level: "hands" }, false, byHand("time servers"), "time is not synced"],
  ["new-address", "address-changed", { level: "hands" }, true, byHand("address: 10.0.20.77"), "not found at 10.0.20.31"],
])("%s is listed as %s, and only while it lasts", async ([kind, code, remedy, podsCanEnd, next, seen]) => {
  const site = await startSite({ machines });
  site.box("w").sickness.begin(kind);
  await site.pass(4);
  expect(await site.entries()).toEqual([]);
  await site.pass(7);
  expect(await site.diagnosis("w")).toMatchObject({ code, remedy, podsCanEnd, next, lasting: true });
  expect(await site.entries()).toMatchObject([{ machines: ["w"], why: expect.stringContaining(seen) }]);
  site.box("w").sickness.mend();
  await site.pass(5);
  expect([await site.diagnosis("w"), await site.entries()]).toEqual([undefined, []]);
});

test.for([
  ["PLEG is not healthy: pleg was last seen active 3m4s ago", "runtime-down"],
  ["container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady", "network-not-ready"],
  ["node is shutting down", "shutdown-stuck"],
  ["write /var/lib/kubelet/x: no space left on device", "disk-pressure"],
  ["failed to initialize CSINode", "not-ready"],
])("a kubelet that says %s has the diagnosis %s", async ([message, code]) => {
  const site = await startSite({ machines });
  site.box("w").host.sick = message;
  await site.pass(2);
  expect(await site.diagnosis("w")).toMatchObject({ code, lasting: false, evidence: [{ source: "node", text: `NotReady: ${message}` }] });
});

test.for([
  ["KernelDeadlock", { code: "node-problem", remedy: { level: "reboot" }, podsCanEnd: false }],
  ["ReadonlyFilesystem", { code: "node-problem", remedy: { level: "hands" } }],
  ["NTPProblem", { code: "node-problem", subject: "NTPProblem" }],
  ["MemoryPressure", { code: "memory-pressure" }],
  ["NetworkUnavailable", { code: "network-not-ready" }],
  ["EtcdIsVoter", undefined],
])("a Ready Node with the condition %s", async ([type, expected]) => {
  const site = await startSite({ machines: ["w"] });
  site.showNodes((nodes) => nodes.map((node) => ({ ...node, conditions: [{ type }] })));
  await site.pass(3);
  expect(await site.diagnosis("w")).toEqual(expected && expect.objectContaining(expected));
});

test("a failed supply is only evidence while the machine runs", async () => {
  const site = await startSite({ machines });
  site.box("w").sickness.begin("failed-part");
  site.box("w").sickness.begin("hung-runtime");
  await site.pass(6);
  const { code, evidence } = await site.diagnosis("w");
  expect([code, evidence.filter(({ source }) => source === "bmc").length]).toEqual(["runtime-down", 2]);
  site.box("w").hang();
  await site.pass(3);
  expect(await site.diagnosis("w")).toMatchObject({ code: "part-failed", subject: "supply" });
});

test("a machine that has joined under another name is found by its uuid", async () => {
  const site = await startSite({ machines: ["w"] });
  site.showNodes(([{ machine, ...node }]) => [
    { ...node, machine, ready: "unknown" },
    { ...node, name: "talos-x7k" },
  ]);
  await site.pass(3);
  expect(await site.diagnosis("w")).toMatchObject({ code: "node-renamed", next: byHand("node: talos-x7k") });
});

test("a boot that does not end is named with what Talos waits for", async () => {
  const site = await startSite({ machines });
  const status = { stage: "booting", ready: false, unmet: [{ name: "services", reason: "udevd not healthy" }] };
  Object.assign(site.ports.talos.of("w"), { status: async () => status, services: async () => [] });
  site.box("w").sickness.begin("dead-kubelet");
  await site.pass(9);
  expect(await site.entries()).toMatchObject([{ what: "w is unhealthy: Talos is still booting", why: expect.stringContaining("udevd") }]);
});

test("the last conditions of a machine that has gone silent ask for no repair", async () => {
  const site = await startSite({ machines: ["w"] });
  site.showNodes((nodes) => nodes.map((node) => ({ ...node, conditions: [{ type: "KernelDeadlock" }] })));
  site.box("w").hang();
  await site.pass(3);
  const { code, evidence, remedy } = await site.diagnosis("w");
  expect([code, remedy, evidence.map(({ text }) => text)]).toEqual(["silent", undefined, expect.arrayContaining(["KernelDeadlock: True"])]);
});

test("maintenance mode is never answered with a wipe", async () => {
  const site = await startSite({ machines });
  site.box("w").hang();
  site.box("w").answers = () => "maintenance";
  await site.pass(9);
  const commands = ["lightsout why w", "lightsout power off w --fence"];
  expect(await site.entries()).toMatchObject([{ id: "sick/maintenance-mode", ...byHand("system disk"), commands }]);
});

test("an expired talosconfig is named where it hides the cause", async () => {
  const site = await startSite({ machines });
  const { talos } = site.ports;
  const refuse = () => Promise.reject(new LightsoutError("LO_CONFIG", "the certificate in the talosconfig expired"));
  Object.assign(talos.of("w"), { system: refuse, status: refuse });
  talos.credential = () => ({ expiresAt: 0, roles: [] });
  site.box("w").sickness.begin("dead-kubelet");
  await site.pass(3);
  expect(await site.diagnosis("w")).toMatchObject({ code: "talosconfig-expired", next: byHand("--with-secrets") });
});

test("a certificate of our CA with a wrong date is a clock problem, and the machine is not cut", async () => {
  const site = await startSite({ machines, recovers: true });
  site.box("w").sickness.begin("waits-for-time");
  site.box("w").system.faults.wrongDate = { is: "expired", from: "1970-01-01T00:00:00.000Z", until: "1971-01-01T00:00:00.000Z" };
  await site.pass(20);
  const { code, evidence, next } = await site.diagnosis("w");
  expect({ code, next }).toEqual({ code: "clock-wrong", next: byHand("NTP") });
  expect(JSON.stringify(evidence)).not.toContain("different cluster");
  expect(await site.entries()).toMatchObject([{ what: expect.stringContaining("clock"), why: expect.stringContaining("1970-01-01") }]);
  expect(site.box("w").power()).toBe("on");
});

test("without Talos, a dead kubelet is told from a silent machine", async () => {
  const site = await startSite({ machines });
  Object.assign(site.ports.talos, { absent: true });
  site.box("w").sickness.begin("dead-kubelet");
  site.box("w").system.faults.silent = true;
  site.box("other").hang();
  await site.pass(3);
  expect([...(await site.ports.diagnoses.all())].map(([name, { code }]) => `${name} ${code}`).toSorted()).toEqual([
    "other silent",
    "w kubelet-down",
  ]);
});

test("GPUs that the DRA driver offers are not missing", async () => {
  const site = await startSite({ machines });
  site.box("w").host.hasDra = true;
  await site.pass(15);
  expect(await site.entries()).toEqual([]);
});

test("a Node at a second address is no trouble while its Talos answers at the first", async () => {
  const site = await startSite({ machines });
  site.showNodes((nodes) => nodes.map((node) => ({ ...node, addresses: ["192.168.7.2"] })));
  await site.pass(15);
  expect(await site.diagnosis("w")).toBeUndefined();
});

test("a Node that flaps stays on the list during its outages, also with a failed drive", async () => {
  const site = await startSite({ machines });
  site.box("w").sickness.begin("failed-part", { part: "drive" });
  site.box("w").sickness.begin("flapping");
  await site.pass(45);
  for (let minute = 0; minute < 20; minute++) {
    await site.pass(1);
    expect(await site.entries()).toMatchObject([{ id: "sick/flapping", why: expect.stringContaining("Disk0") }]);
  }
});

test("a changed address is found although the API refuses to read the Node at that moment", async () => {
  const site = await startSite({ machines });
  const read = vi.spyOn(site.ports.cluster, "node").mockRejectedValue(new Error("HTTP 429"));
  site.box("w").sickness.begin("new-address");
  await site.pass(3);
  read.mockRestore();
  await site.pass(8);
  expect(await site.diagnosis("w")).toMatchObject({ code: "address-changed" });
});

test("a failed drive does not hide that its machine is silent", async () => {
  const site = await startSite({ machines });
  site.box("w").sickness.begin("failed-part", { part: "drive" });
  site.box("w").hang();
  await site.pass(10);
  expect(await site.diagnosis("w")).toMatchObject({ summary: "the machine is not responding, and the BMC reports a failed drive" });
});
