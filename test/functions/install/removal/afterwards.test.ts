import { expect, test } from "vitest";
import { servingRequested } from "#events";
import { controlPlanes } from "../../clusters.ts";
import { pi, startFed } from "../../power/outlets/mains-site.ts";
import { alike, minutes, type Site, startAsleep, startSite } from "../../scaling/site.ts";
import { approve, expectRemoved, outcome, question, request, sent } from "./site.ts";

const reminder = (machine: string) => `${machine} was removed from the cluster, and is still in the inventory`;

async function start(trust: "auto" | "ask" = "auto"): Promise<Site> {
  const machines = [...controlPlanes, { name: "gpu-01" }, { name: "gpu-02", trust }].map((one) => ({ ...one, pool: "fixed" }));
  const site = await startSite({ machines, etcd: true });
  await site.clock.sleep(2 * minutes);
  return site;
}

test.each(["gpu-02", "cp-02"])("%s is not recovered or reported after its removal, even when it is unplugged", async (machine) => {
  const site = await start();
  expect(await approve(site, await request(site, machine))).toBe("ok");
  site.world.machine(machine).bmc.silent = true;
  await site.clock.sleep(20 * minutes);
  expect(await site.attention()).toEqual([reminder(machine)]);
  await site.ended(await site.say("node-lost", { machine }, { origin: "external" }));
  expect(site.wakes()).toBe(0);
  await expectRemoved(site, machine);
});

test("a removed machine that somebody powers on is reported", async () => {
  const site = await start();
  await approve(site, await request(site));
  site.world.machine("gpu-02").press("on");
  await site.clock.sleep(10 * minutes);
  expect(await site.attention()).toEqual([expect.stringContaining("is on again")]);
});

test("a machine whose recovery has failed is removed, with its quarantine and its incident", async () => {
  const site = await start();
  const box = site.world.machine("gpu-02");
  box.system.unbootable = true;
  box.hang();
  await site.until("its quarantine", async () => (await site.runtime.ledger.of("gpu-02")).quarantine);
  expect(await approve(site, await request(site))).toBe("ok");
  await site.clock.sleep(10 * minutes);
  await expectRemoved(site);
  expect(await site.attention()).toEqual([reminder("gpu-02")]);
  expect((await site.runtime.incidents.of("gpu-02"))?.state).toBe("closed");
});

test("a removal takes over from a recovery, which resumes if the removal is declined", async () => {
  const site = await start("ask");
  site.world.machine("gpu-02").hang();
  const recovery = await site.running("node-lost", "gpu-02");
  await question(site, recovery);
  const run = await request(site);
  await site.answer(run, false);
  expect([await site.ended(recovery), await site.ended(run)]).toEqual(["superseded", "denied"]);
  expect(await site.running("node-lost", "gpu-02")).not.toBe(recovery);
});

test("a sleeper is removed without a wake, and nothing wakes it later", async () => {
  const site = await startAsleep({ machines: alike(2) });
  expect(await approve(site, await request(site, "gpu-1"))).toBe("ok");
  await site.say("scale-up-requested", { pool: "workers", to: 2 });
  await site.say("wake-requested", { machine: "gpu-1" });
  await site.clock.sleep(5 * minutes);
  expect(site.on()).toEqual(["gpu-2"]);
  await expectRemoved(site, "gpu-1");
});

test("a machine with only an outlet is shut down before the outlet is switched off", async () => {
  const site = await startFed(pi, "drilled");
  const run = await request(site, "box");
  expect(await approve(site, run)).toBe("ok");
  expect(await sent(site, run)).toEqual(["cordon", "os-shutdown", "mains-off", "delete-node"]);
  await expectRemoved(site, "box");
});

test("a dead machine that only seems off keeps its Node until an attestation, which no approval replaces", async () => {
  const site = await startFed(pi);
  site.box.hang();
  await site.clock.sleep(minutes);
  const run = await request(site, "box");
  for (let approvals = 0; approvals < 4; approvals += 1) await approve(site, run);
  expect(await question(site, run)).toContain("lightsout attest box off");
  expect(site.box.node.exists).toBe(true);
  await site.say("off-attested", { machine: "box", reason: "unplugged", until: new Date(site.clock.now() + 60 * minutes).toISOString() });
  await site.clock.sleep(minutes);
  expect(await outcome(site, run)).toBe("ok");
  await expectRemoved(site, "box");
});

test("a certificate request that a removed machine left behind does not fail a run", async () => {
  const site = await start();
  await approve(site, await request(site));
  const { name, uid } = site.world.askServing("gpu-02");
  await site.runtime.bus.publish(servingRequested, { machine: "gpu-02", request: name, uid }, { id: uid, source: "test" });
  await site.clock.sleep(minutes);
  const runs = (await site.runsOf("gpu-02")).filter((run) => run.function === "csr-approver");
  expect(runs.at(-1)).toMatchObject({ status: "finished", reason: "ok" });
  expect(site.world.api.approved).not.toContain(name);
});
