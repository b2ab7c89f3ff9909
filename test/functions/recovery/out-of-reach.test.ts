import { expect, test } from "vitest";
import { reachRecord } from "#functions/shared/records/reach.ts";
import { paces } from "#test/simulate/process.ts";
import { type Site, startSite } from "../operator/readiness/site.ts";

const pace = { ...paces.leases, lookMs: { ...paces.leases.lookMs, power: 60_000, talos: 30_000 } };
const ofSite = { people: { kim: { role: "operator" } } };
const start = (options = {}) => startSite({ names: ["w-1", "w-2", "w-3"], pace, ofSite, notifies: ["kim"], ...options });

/** After its drill, a firewall begins to drop Lightsout's packets to w-1. The cluster and the BMC still reach it. */
async function behindFirewall(options = {}) {
  const site = await start(options);
  site.box.host.isUnrouted = true;
  await site.pass(8);
  return site;
}

const sent = ({ box }: Site) => box.writes.map(({ verb }) => verb);
const recordOf = ({ running }: Site) => reachRecord.entry(running.worker.runtime.store, "w-1");
const runOf = async ({ running }: Site, name: string) =>
  (await Array.fromAsync(running.worker.runs.newest())).find((run) => run.function === name);
const serves = ({ box }: Site) => box.isReady() && !box.node.unschedulable;

test("a Ready machine that Lightsout cannot reach is unprotected, in one problem and one write, until Talos answers", async () => {
  const site = await behindFirewall();
  const written = await recordOf(site);
  await site.reload();
  await site.pass(45);
  expect(await site.status()).toMatchObject({
    ok: false,
    readiness: { recover: 2, ask: 1 },
    problems: [{ id: "unprotected/out-of-reach", machines: ["w-1"], why: expect.stringMatching(/192\.0\.2\.10 .*50000.*10250/) }],
  });
  expect(JSON.stringify(site.phones.all)).toContain("w-1 cannot be reached");
  expect(await recordOf(site)).toEqual(written);
  site.box.host.isUnrouted = false;
  await site.pass(3);
  expect(await site.status()).toMatchObject({ ok: true, readiness: { recover: 3 }, problems: [] });
});

test("machines that were never reachable share one problem, also at trust observe", async () => {
  const before = (world) => {
    for (const name of ["w-1", "w-2"]) world.machine(name).host.isUnrouted = true;
  };
  const site = await start({ before, ofSite: { ...ofSite, trust: "observe" } });
  await site.pass(6);
  expect((await site.status()).problems).toMatchObject([{ id: "unprotected/out-of-reach", machines: ["w-1", "w-2"] }]);
});

test("when its kubelet stops, it is forced off only after an approval, and is verified without Talos", async () => {
  const site = await behindFirewall();
  site.box.sickness.begin("dead-kubelet");
  await site.pass(20);
  expect(sent(site)).toEqual([]);
  expect(JSON.stringify(site.phones.all)).toContain("may still be running its pods");
  await site.cli(`approve ${(await runOf(site, "node-lost")).run} --yes`);
  await site.pass(5);
  expect([site.box.did.off, serves(site)]).toEqual([1, true]);
  expect(await runOf(site, "node-lost")).toMatchObject({
    outcome: { status: "ok", result: expect.stringContaining("Talos was not checked") },
  });
});

test("the request is withdrawn when the route returns and shows a running Talos", async () => {
  const site = await behindFirewall();
  site.box.sickness.begin("dead-kubelet");
  await site.pass(8);
  expect((await runOf(site, "node-lost")).status).toBe("asking");
  site.box.host.isUnrouted = false;
  await site.pass(5);
  expect((await runOf(site, "node-lost")).status).not.toBe("asking");
  expect(sent(site)).toEqual([]);
});

test("it is fenced without approval if its BMC reads Off", async () => {
  const site = await behindFirewall();
  site.box.press("off");
  await site.pass(5);
  expect(site.box.node.taintedAt).toBeDefined();
});

test("its stateless pods are still evicted early", async () => {
  const site = await behindFirewall({ worker: { evictAfter: "30s" } });
  site.box.hang();
  await site.pass(3);
  expect([(await runOf(site, "evict-early"))?.outcome?.status, sent(site)]).toEqual(["ok", []]);
});

test("a drill is refused before the drain", async () => {
  const site = await behindFirewall();
  await site.cli("drill w-1");
  await site.pass(1);
  await site.cli(`approve ${(await runOf(site, "drill")).run} --yes`);
  await site.pass(1);
  expect(await runOf(site, "drill")).toMatchObject({ outcome: { status: "refused" }, reason: expect.stringMatching(/50000.*firewall/) });
  expect([sent(site), serves(site)]).toEqual([[], true]);
});

test.each([0, 8])("a power cycle ends in service if the firewall closes %i minutes before the end of its drain", async (minutes) => {
  const site = await start();
  site.box.pods = [{ name: "web", owner: "Deployment/web" }];
  site.world.api.drainMs = minutes * 60_000 + 30_000;
  await site.cli("power cycle w-1");
  site.box.host.isUnrouted = true;
  await site.pass(minutes + 6);
  expect([(await runOf(site, "power-cycle")).outcome?.status, sent(site), serves(site)]).toEqual(["ok", ["power-off", "power-on"], true]);
});

test("an automatic repair that may power-cycle does so although the Talos API has hung", async () => {
  const site = await start({ worker: { repair: "power-cycle" } });
  site.box.system.faults.silent = true;
  await site.pass(8);
  site.box.sickness.begin("startup-taint");
  await site.pass(50);
  expect([site.box.did.on, serves(site)], (await runOf(site, "repair")).reason).toEqual([1, true]);
});

test.each([
  [["power cycle w-1 --hard"], true],
  [["power off w-1", "power on w-1"], true],
  [["power cycle w-1"], true],
  [["power cycle w-1"], false],
])("%j returns it to service (still unreachable: %s)", async (commands, isUnrouted) => {
  const site = await behindFirewall();
  const bootId = site.box.bootID();
  site.box.host.isUnrouted = isUnrouted;
  for (const command of commands) {
    await site.cli(command);
    await site.pass(5);
  }
  expect(serves(site)).toBe(true);
  expect(site.box.bootID()).not.toBe(bootId);
});

test("a route that is lost during a restart fails the verification", async () => {
  const site = await start({ worker: { bootTime: "8m" } });
  await site.cli("power cycle w-1 --hard");
  site.box.host.isUnrouted = true;
  await site.pass(25);
  expect(await recordOf(site)).toBeDefined();
  expect(await runOf(site, "power-cycle")).toMatchObject({
    outcome: { status: "failed" },
    reason: expect.stringContaining("Talos cannot be read"),
  });
});

test.each([0, 4.5])("a machine that hangs %d minutes after its ports fell silent is recovered without approval", async (minutes) => {
  const site = await start();
  site.box.host.isUnrouted = true;
  await site.pass(minutes);
  site.box.hang();
  site.box.host.isUnrouted = false;
  await site.pass(1.5);
  expect(await recordOf(site)).toBeUndefined();
  await site.pass(8);
  expect([site.box.did.off, serves(site)]).toEqual([1, true]);
});

test("if only Talos is out of reach, the kubelet's port is the witness of a hang", async () => {
  const site = await start();
  site.box.system.faults.silent = true;
  await site.pass(8);
  expect((await site.status()).problems).toMatchObject([{ why: expect.stringContaining("port 50000 (Talos) even") }]);
  site.box.hang();
  await site.pass(10);
  expect([site.box.did.off, serves(site)]).toEqual([1, true]);
});

test("nothing is recorded while Lightsout cannot reach the Kubernetes API either", async () => {
  const site = await start();
  site.box.host.isUnrouted = true;
  site.world.api.reachable = false;
  await site.pass(10);
  expect(await recordOf(site)).toBeUndefined();
});

test("a Node with another operating system is not expected to answer as Talos", async () => {
  const onDebian = (nodes) => nodes.map((node) => ({ ...node, osImage: "Debian GNU/Linux 12" }));
  const before = ({ ports: { cluster } }) => {
    const { watch } = cluster;
    cluster.watch = (onChange, ...rest) =>
      watch((seen) => onChange({ ...seen, nodes: onDebian(seen.nodes), changed: onDebian(seen.changed) }), ...rest);
  };
  const site = await start({ before });
  site.box.system.faults.silent = true;
  await site.pass(10);
  expect(await recordOf(site)).toBeUndefined();
});

test("a record has no effect on a site without a talosconfig", async () => {
  const site = await behindFirewall({ before: (world) => Object.assign(world.ports.talos, { absent: true }) });
  await reachRecord.change(site.running.worker.runtime.store, "w-1", () => ({ since: 0, isKubeletSilent: true }));
  expect((await site.status()).readiness).toMatchObject({ recover: 3 });
  site.box.hang();
  await site.pass(10);
  expect([site.box.did.off, serves(site)]).toEqual([1, true]);
});

test("an automatic reboot waits without a cordon, and follows when the route returns", async () => {
  const site = await behindFirewall({ worker: { repair: "reboot" } });
  site.box.sickness.begin("startup-taint");
  await site.pass(30);
  expect(await runOf(site, "repair")).toMatchObject({ status: "waiting", guard: "out-of-reach" });
  expect([sent(site), serves(site)]).toEqual([[], true]);
  site.box.host.isUnrouted = false;
  await site.pass(10);
  expect([site.box.did.reboot, serves(site)]).toEqual([1, true]);
});
