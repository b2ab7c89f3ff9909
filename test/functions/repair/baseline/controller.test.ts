import { expect, test, vi } from "vitest";
import { healthRecord } from "#functions/shared/records/diagnosis.ts";
import { createRig as createCli } from "#test/adapters/cli/rig.ts";
import { rebuilt } from "../../clusters.ts";
import { inNoTime, operatorOf } from "../../scaling/operator.ts";
import { scaleOf } from "../../scaling/site.ts";
import { gibibyte, linkAt, loseRdma, losses, silent, startSite } from "./site.ts";

test.each(losses)("reports '%s', also after a restart, until it is accepted", async (why, lose) => {
  const site = await startSite();
  lose(site);
  await site.pass(12);
  expect(await site.entries()).toMatchObject([{ machines: ["a"], why }]);
  await site.restart();
  await site.pass(6);
  expect(await site.entries()).toMatchObject([{ why }]);
  expect(await site.order("baseline-accepted")).toEqual({ status: "ok", reason: `accepted: ${why}` });
  await site.pass(12);
  expect(await site.entries()).toEqual([]);
});

test("a recovered machine is compared at once, serves with its loss, and is listed until the fix", async () => {
  const site = await startSite(["a", "b", "c"]);
  site.box.hang();
  await site.until("it is cut", () => site.box.did.off > 0);
  linkAt(0)(site);
  await site.until("it is back", () => site.box.did.uncordon > 0);
  await site.pass(0.5);
  expect(JSON.stringify(await site.runtime.store.kv.get("seen", "baseline.a"))).toContain('"left":0');
  await site.pass(10);
  expect(await site.entries()).toMatchObject([{ id: "links-lost/a" }]);
  linkAt(25_000)(site);
  await site.pass(6);
  expect([await site.entries(), site.box.did.off]).toEqual([[], 1]);
});

test.for(["wake", "rebuild"])("a machine is compared at once after a %s, with its baseline from before", async (change) => {
  const site = await startSite(["a", "b", { name: "cp", role: "control-plane" }]);
  if (change === "wake") {
    Object.assign(site.world.policy, { scale: scaleOf() });
    await site.ports.scheduling.watch(() => undefined);
    expect(await site.order("sleep-requested")).toMatchObject({ status: "ok" });
    await site.pass(10);
    expect([site.box.node.exists, await site.entries()]).toEqual([false, []]);
  }
  const ended = change === "wake" ? site.order("wake-requested") : rebuilt(site, "a");
  await site.until("it boots", () => site.box.did.on > 0);
  linkAt(0)(site);
  expect(await ended).toMatchObject({ status: "ok" });
  await site.pass(0.5);
  expect(JSON.stringify(await site.runtime.store.kv.get("seen", "baseline.a"))).toContain('"left":0');
  await site.pass(10);
  expect(await site.entries()).toMatchObject([{ machines: ["a"], why: "link eno1 is down" }]);
  expect(site.box.node.unschedulable).toBe(false);
});

test("small variations, new names, replaced disks, short drops and cordoned storage stay quiet", async () => {
  const site = await startSite();
  const { host, node, system } = site.box;
  const put = vi.spyOn(site.runtime.store.kv, "put");
  host.memory -= 40 * 2 ** 20;
  host.links = [{ id: "1", name: "enp1s0" }];
  system.disks.push({ ...system.disks.pop(), serial: "NEW" });
  node.unschedulable = true;
  loseRdma(site);
  await site.pass(3);
  host.resources = { "rdma/hca": 1000 };
  await site.pass(15);
  expect(put.mock.calls.filter(([bucket]) => bucket === "attention")).toEqual([]);
});

test("a baseline grows, and does not follow a slow decline", async () => {
  const site = await startSite();
  for (const size of [256, 254, 252, 252]) {
    site.box.host.memory = size * gibibyte;
    await site.pass(6);
  }
  expect(await site.entries()).toMatchObject([{ why: "memory: 252 GiB instead of 256 GiB" }]);
});

test("ports on one switch are one problem", async () => {
  const site = await startSite(["a", "b", "c"].map((name) => ({ name, domains: [name === "c" ? "switch:two" : "switch:one"] })));
  for (const box of site.world.machines()) linkAt(0)({ box });
  await site.pass(12);
  expect(await site.entries()).toMatchObject([{ id: "links-lost/switch:one", why: "a, b: link eno1 is down" }, { machines: ["c"] }]);
});

test("a failed reading reports no loss, ends none, is not accepted, and is listed when it lasts", async () => {
  const site = await startSite();
  site.storage.ceph = false;
  await site.pass(12);
  site.world.ports.storage.devices = silent;
  expect((await site.order("baseline-accepted")).reason).toContain("unchanged: ceph, longhorn");
  await site.pass(36);
  expect(await site.entries()).toMatchObject([{ why: "Ceph osd.3 is not ready" }, { id: "baseline-unread", machines: ["a"] }]);
});

test("the GPU count of an earlier release is kept until a change is accepted", async () => {
  const stored = { machine: "a", gpus: { had: 4, setup: "2,,," } };
  const site = await startSite([{ name: "a", gpus: 2 }], ({ runtime }) => runtime.store.kv.put("seen", healthRecord.key("a"), stored, 0));
  await site.pass(12);
  expect(await site.entries()).toMatchObject([{ id: "sick/gpus-missing", why: "its Node offers 2 of 4 GPUs" }]);
  await site.order("baseline-accepted");
  await site.pass(3);
  expect(await site.entries()).toEqual([]);
});

test.each([
  ["a MIG label", (box) => Object.assign(box.node.labels, { "nvidia.com/mig.config": "all-disabled" })],
  ["a move to DRA", (box) => Object.assign(box.host, { hasDra: true })],
])("%s resets the GPU count", async (_, change) => {
  const site = await startSite([{ name: "a", gpus: 2 }]);
  const kinds = async () => (await operatorOf(site).baseline("a")).items.map(({ kind }) => kind);
  expect(await inNoTime(site, kinds())).toContain("gpus");
  change(site.box);
  await site.pass(6);
  expect(await inNoTime(site, kinds())).not.toContain("gpus");
});

test("a pass over a steady fleet reads each machine once, lists each storage once, and writes nothing", async () => {
  const site = await startSite(["a", ...Array.from({ length: 210 }, (_, index) => `m${index}`)]);
  const links = site.world.machines().map(({ name }) => vi.spyOn(site.ports.talos.of(name), "links"));
  const lists = vi.spyOn(site.world.ports.storage, "devices");
  const put = vi.spyOn(site.runtime.store.kv, "put");
  await site.pass(6);
  expect(new Set(links.map(({ mock }) => mock.calls.length))).toEqual(new Set([1]));
  expect(lists).toHaveBeenCalledTimes(2);
  expect(put.mock.calls.filter(([, key]) => key.startsWith("baseline."))).toEqual([]);
});

test("the commands show a loss, ignore an item, and refuse a typo or a machine that is down", async () => {
  const site = await startSite();
  const { run } = await inNoTime(site, createCli({ real: operatorOf(site) }));
  const cli = async (line: string) => Object.values(await inNoTime(site, run(...line.split(" ")))).join("");
  loseRdma(site);
  expect(await cli("baseline a")).toMatch(/rdma\/hca +1000 +missing.*eno1 +25 Gbit\/s +ok/s);
  await cli("baseline accept a --ignore eno1,ceph");
  await site.pass(6);
  expect(await cli("baseline a")).toContain("Ignored: eno1, ceph");
  expect(await cli("baseline a")).not.toMatch(/25 Gbit|osd|missing/);
  await cli("baseline accept a --ignore none");
  await site.pass(1);
  expect(await cli("baseline a")).toContain("25 Gbit/s");
  expect((await site.order("baseline-accepted", { ignore: ["linx"] })).reason).toContain("no kind or item named linx");
  site.box.hang();
  await site.pass(1);
  expect(await site.order("baseline-accepted")).toMatchObject({ status: "refused" });
  expect(await cli("baseline a")).toMatch(/cores +64 +unknown +its Node is not Ready/);
});
