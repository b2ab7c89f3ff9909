import { describe, expect, test, vi } from "vitest";
import { displacedRecord } from "#events";
import { deviceError, startSite } from "../operator/readiness/site.ts";

const database = { name: "db-0", owner: "StatefulSet/db", hasClaims: true, volumes: ["pvc-1"] };
const asking = { ofSite: { trust: "ask" }, notifies: ["kim"] };

async function start(options = {}) {
  const site = await startSite(options);
  Object.assign(site.box, { pods: [database], volumes: ["pvc-1"] });
  const until = async (isMet: () => unknown) => {
    for (let seconds = 0; !isMet(); seconds += 2) {
      if (seconds > 1800) throw new Error(`timed out: ${isMet}`);
      await site.pass(1 / 30);
    }
  };
  const problems = async () => (await site.status()).problems.filter(({ severity }) => severity !== "news");
  const moveDatabase = () => Object.assign(site.world.machine("w-2"), { pods: [database], volumes: ["pvc-1"] });
  const messages = () => JSON.stringify(site.phones.of("kim"));
  return { ...site, until, problems, moveDatabase, messages };
}

describe("following", () => {
  test("the final message, why and report say how long a workload was down, and where it runs", async () => {
    const site = await start(asking);
    site.world.machine("w-2").pods = [{ name: "db-1", owner: "StatefulSet/db", since: "2000-01-01T00:00:00Z" }];
    site.box.hang();
    await site.pass(8);
    const [request] = await site.problems();
    expect(request).toMatchObject({ severity: "normal", why: expect.stringContaining("Do not force-delete its pods") });
    await site.cli(`approve ${request.run}`);
    await site.until(() => site.box.volumes.length === 0);
    site.moveDatabase();
    await site.pass(10);
    const said = /default\/StatefulSet\/db was down for [89]m.*, and became Ready on w-2/;
    expect(site.messages()).toMatch(said);
    expect((await site.cli("why w-1")).out).toMatch(said);
    expect((await site.cli("report")).out).toMatch(said);
    expect(await site.problems()).toEqual([]);
  });

  test("a pod that fits nowhere is urgent although its machine serves, can be accepted, and ends by itself", async () => {
    const site = await start();
    site.box.node.labels.disk = "fast";
    site.world.workloads.set("model", { replicas: 1, nodeSelector: { disk: "fast" } });
    await site.until(() => site.world.workloads.running("model").length > 0);
    delete site.box.node.labels.disk;
    site.box.hang();
    await site.until(() => site.box.did.uncordon);
    await site.pass(2);
    expect(await site.problems()).toEqual([]);
    expect((await site.json("why w-1")).answer).toContain("default/Deployment/model has been down");
    await site.pass(11);
    expect(await site.problems()).toMatchObject([
      { id: "workload-stuck/default", severity: "urgent", why: expect.stringContaining("no Node fits") },
    ]);
    await site.cli("accept workload-stuck/default");
    await site.pass(2);
    expect(await site.problems()).toEqual([]);
    site.box.node.labels.disk = "fast";
    await site.until(() => site.world.workloads.running("model").length > 0);
    await site.pass(3);
    expect(JSON.stringify((await site.status()).problems)).not.toContain("workload-stuck");
  });

  test.each(["a recovery", "a requested fence", "a manual fence"])("a volume that stays attached after %s is reported", async (fence) => {
    const site = await start({ notifies: ["kim"] });
    const { box } = site;
    box.host.volumesStuck = true;
    if (fence === "a requested fence") await site.cli("power off w-1 --fence --reason test");
    else box.hang();
    if (fence === "a manual fence") {
      box.bmc.silent = true;
      await site.pass(15);
      box.press("off");
      await site.cli("attest w-1 off --reason unplugged");
    }
    await site.until(() => box.did.taint);
    await site.pass(14);
    const stuck = async () => (await site.problems()).filter(({ id }) => id === "workload-stuck/default");
    expect(await stuck()).toMatchObject([{ why: "volume pvc-1 is still attached to w-1" }]);
    if (fence === "a recovery") expect(site.messages()).toContain("default/StatefulSet/db has not recovered");
    box.volumes = [];
    site.moveDatabase();
    await site.pass(3);
    expect(await stuck()).toEqual([]);
  });

  test("replacements that crash, come late or never come are reported, but a scale to zero is not", async () => {
    const site = await start();
    const owners = { crashes: "StatefulSet", late: "Cluster", never: "StatefulSet", unknown: "Cluster", zero: "StatefulSet" };
    const pods = Object.entries(owners).map(([namespace, kind]) => ({ namespace, name: "db-0", owner: `${kind}/db` }));
    const [crashes, late] = pods;
    const other = site.world.machine("w-2");
    site.world.api.desiredReplicas = { "never/StatefulSet/db": 1, "zero/StatefulSet/db": 0 };
    Object.assign(site.box, { pods, volumes: [] });
    site.box.hang();
    await site.until(() => site.box.pods.length === 0);
    other.pods = [crashes];
    await site.pass(0.5);
    other.pods = [{ ...crashes, notReady: true }];
    await site.pass(3);
    other.pods.push({ ...late, notReady: true });
    await site.pass(62);
    expect((await site.problems()).map(({ id, severity }) => `${id} ${severity}`).sort()).toEqual([
      "workload-stuck/crashes urgent",
      "workload-stuck/late urgent",
      "workload-stuck/never urgent",
      "workload-stuck/unknown normal",
    ]);
    other.pods = [crashes, late, pods[3]];
    site.world.api.desiredReplicas = { "never/StatefulSet/db": 0 };
    await site.pass(8);
    expect(await site.problems()).toEqual([]);
  });

  test("an early eviction is followed", async () => {
    const site = await start({ worker: { evictAfter: "30s" } });
    site.box.pods = [{ name: "web-a", owner: "Deployment/web" }];
    site.box.hang();
    await site.until(() => site.box.pods[0]?.evicted);
    site.world.machine("w-2").pods = [{ name: "web-b", owner: "Deployment/web" }];
    await site.pass(12);
    const [{ downtimes }] = (await site.json("report")).outages;
    expect(downtimes).toMatchObject([{ workload: "default/Deployment/web", nodes: ["w-2"] }]);
    expect(downtimes[0].downMs).toBeLessThan(90_000);
  });

  test("a healthy fleet costs no request, and a workload that was broken before is not followed", async () => {
    const site = await start({ before: (world) => vi.spyOn(world.ports.cluster, "replicaStates") });
    await site.pass(10);
    expect(site.world.ports.cluster.replicaStates).not.toHaveBeenCalled();
    site.box.pods = [{ ...database, notReady: true }];
    site.box.hang();
    await site.until(() => site.box.did.uncordon);
    expect(await displacedRecord.list(site.running.worker.runtime.store)).toEqual([]);
  });

  test("if the workloads cannot be read, the machine is recovered and operators are notified", async () => {
    const before = (world) =>
      vi.spyOn(world.ports.cluster, "claimedVolumes").mockRejectedValue(deviceError("LO_CLUSTER_REFUSED", "forbidden"));
    const site = await start({ before, notifies: ["kim"] });
    site.box.hang();
    await site.until(() => site.box.did.uncordon);
    await site.pass(12);
    expect(site.messages()).toContain("Lightsout cannot check whether the workloads of failed machines run again");
  });

  test.each(["before the watch shows it", "as NotReady", "and fails again"])(
    "a volume that moves because its unfenced machine returns %s raises no alarm",
    async (how) => {
      const site = await start(asking);
      const { box, world } = site;
      box.isolate();
      await site.pass(7);
      if (how === "before the watch shows it") {
        world.api.watchMs = 90_000;
        await site.pass(0.3);
      }
      if (how === "as NotReady") box.host.sick = "container runtime network not ready: NetworkReady=false";
      box.isolate(false);
      await site.until(box.reports);
      Object.assign(box, { pods: [], volumes: [] });
      site.moveDatabase().pods = [{ ...database, notReady: true }];
      for (let seconds = 0; seconds < 300; seconds += 5) {
        if (how === "and fails again" && seconds === 90) box.isolate();
        await site.pass(5 / 60);
        const { workloads } = await displacedRecord.get(site.running.worker.runtime.store, "w-1");
        expect(workloads.map(({ problem }) => problem)).toEqual([undefined]);
      }
    },
  );

  test("a second user of an unfenced machine's volume is reported, and keeps the approval request urgent", async () => {
    const site = await start(asking);
    site.box.isolate();
    await site.pass(8);
    site.box.pods = [];
    await site.pass(6);
    site.box.volumes = [];
    site.moveDatabase();
    await site.pass(4);
    const problems = await site.problems();
    expect(problems.map(({ id, severity }) => `${id.split("/")[0]} ${severity}`).sort()).toEqual([
      "question urgent",
      "second-writer urgent",
    ]);
    await site.cli(problems.find(({ id }) => id === "second-writer/w-1").commands[0].replace("lightsout ", ""));
    await site.until(() => site.box.did.taint);
    await site.pass(3);
    expect(JSON.stringify(await site.problems())).not.toContain("second-writer");
  });
});

describe("a detach that has begun", () => {
  test.each([false, true])("keeps a machine off and tainted only with Ceph fencing: %s", async (usesCeph) => {
    const site = await start({ before: (world) => vi.spyOn(world.ports.cluster, "isFencedByCeph").mockResolvedValue(usesCeph) });
    const { box } = site;
    box.host.volumesStuck = true;
    box.isolate();
    await site.until(() => box.did.taint);
    await site.pass(1);
    expect(box.did.on).toBe(usesCeph ? 0 : 1);
    await site.pass(40);
    box.isolate(false);
    await site.pass(10);
    expect([box.isReady(), box.node.taintedAt !== undefined]).toEqual([true, usesCeph]);
  });

  test.each([
    ["off", true],
    ["cycle", true],
    ["cycle", false],
  ])("delays power %s for at most a minute (it finishes: %s)", async (verb, finishes) => {
    const site = await start();
    const { box } = site;
    const stops = () => box.did.off + box.did.shutdown + box.did.reboot;
    box.host.volumesStuck = true;
    await site.cli(`power ${verb} w-1 --reason maintenance`);
    await site.until(() => box.pods.length === 0);
    await site.pass(0.25);
    expect(stops()).toBe(0);
    box.host.volumesStuck = !finishes;
    await site.pass(finishes ? 0.5 : 1.25);
    expect(stops()).toBeGreaterThan(0);
  });
});
