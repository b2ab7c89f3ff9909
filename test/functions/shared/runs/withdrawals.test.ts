import { describe, expect, onTestFinished, test } from "vitest";
import { builtinFunctions as functions } from "#config/wire/functions.ts";
import { isDecidedByPerson } from "#events";
import { createFlashes } from "#functions/shared/records/firmware.ts";
import { assemble } from "../../assemble.ts";
import { breakSystem, controlPlanes } from "../../clusters.ts";
import { lastReplica } from "../../install/removal/site.ts";
import { questions } from "../../reload.ts";
import { lost, shows, startRig } from "../../rig.ts";
import { gpu, podsOf, shapeOf, sleeperOf } from "../../shapes.ts";

const machine = "gpu-02";
const minutes = 60_000;

async function start(facts = {}, options = {}) {
  const rig = await startRig({ machines: ["gpu-01", { name: machine, ...facts }, "gpu-03"], functions, ...options });
  await rig.clock.sleep(minutes);
  const box = rig.world.machine(machine);
  return { rig, box, say: (type, data = {}) => rig.say(type, { machine, ...data }) };
}

async function newestRun(rig, id) {
  const find = async () => (await rig.runsOf(machine)).findLast((run) => run.function === id)?.run;
  await rig.until(`${id} starts`, find);
  return await find();
}

async function findDrift(rig) {
  await rig.ended(await rig.say("drift-check-requested", {}));
  return await newestRun(rig, "drift-repair");
}

// Each scene starts a run that `asks`. `holds` sets whether the reason holds, and `acts` counts what the question is about. Once the
// reason has ended, the run `ends` so, and has acted if it `continues`.
const scenes = {
  async "room for pods"() {
    const { box, rig, say } = await start({ disposable: true });
    const { template } = sleeperOf(machine, { [gpu]: 8 });
    const holds = (isSo) => {
      const node = {
        template,
        free: template.room,
        pods: podsOf("train", Number(isSo), shapeOf({ [gpu]: 8 })),
        ready: true,
        cordoned: false,
      };
      rig.world.api.load = { pending: [], nodes: new Map([[machine, node]]) };
    };
    holds(true);
    return { rig, run: await say("rebuild-requested"), asks: "do not fit", holds, acts: () => box.did.drain, continues: true };
  },
  async "data in a removal"() {
    const { box, rig, say } = await start();
    const holds = (isSo) => Object.assign(rig.world.storage, { removalEffects: async () => (isSo ? [lastReplica] : []) });
    holds(true);
    await breakSystem(rig);
    const run = await say("removal-requested");
    return { rig, run, asks: "Give up the data", holds, acts: () => box.writes.length, ends: `Remove ${machine} from the cluster?` };
  },
  async "a change of the system"() {
    const { box, rig, say } = await start();
    const { running } = box.system;
    const byHand = { ...running, schematic: "b".repeat(64) };
    box.system.schematics.set(byHand.schematic, ["iscsi-tools"]);
    const runs = (slot) => Object.assign(box.system, { running: slot, slots: { a: slot, b: undefined } });
    const holds = (isSo) => runs(isSo ? byHand : running);
    holds(true);
    rig.world.configs.declare(machine, { extensions: [] });
    const run = await say("upgrade-requested", { version: "v1.13.10" });
    return { rig, run, asks: "loses the extension", holds, acts: () => box.did.upgrade, continues: true };
  },
  async "a taint that evicts pods"() {
    const { box, rig } = await start();
    rig.world.configs.declare(machine, { taints: { dedicated: "gpu:NoExecute" } });
    const holds = (isSo) => Object.assign(box.node, { taints: isSo ? {} : { dedicated: "gpu:NoExecute" } });
    return { rig, run: await findDrift(rig), asks: "This evicts every pod", holds, acts: () => box.did.settle };
  },
  async "drift that keeps returning"() {
    const { box, rig } = await start();
    rig.world.configs.declare(machine, { labels: { tier: "gold" } });
    const holds = (isSo) => Object.assign(box.node.labels, { tier: isSo ? "lead" : "gold" });
    for (let times = 0; times < 3; times += 1) {
      await rig.ended(await findDrift(rig));
      holds(true);
    }
    return { rig, run: await findDrift(rig), asks: "Correct them again?", holds, acts: () => box.did.settle - 3 };
  },
  async "the outlets of a GPU"() {
    const gpuFaults = { upTo: "mains", wait: "20m", soak: "2m", lemon: "3/30d" };
    const { box, rig } = await start({ gpus: 4, gpuFaults, outlets: 2 }, { watch: true });
    await rig.ports.gpus.inspect(machine);
    await rig.clock.sleep(minutes);
    box.gpus.fail({ curedBy: "mains" });
    await rig.ports.gpus.inspect(machine);
    const run = await newestRun(rig, "gpu-repair");
    await shows(rig, run, "Power-cycle its outlets?");
    await rig.stopControllers();
    const faulty = await rig.ports.gpus.of(machine);
    const holds = (isSo) => Object.assign(rig.ports.gpus, { of: async () => (isSo ? faulty : { ...faulty, boot: { id: "another" } }) });
    const acts = async () => (await rig.journal(run)).filter(({ verb }) => verb === "mains-off").length;
    return { rig, run, asks: "Power-cycle its outlets?", holds, acts, ends: "GPU pods are blocked until the next repair" };
  },
  async "a restore of etcd"() {
    const rig = await startRig({ machines: controlPlanes, functions });
    await rig.world.snapshots.store("test-old.db", ReadableStream.from([Buffer.from("etcd of revision 7\nwhole")]));
    rig.world.etcd.members = [];
    const holds = (isSo) => Object.assign(rig.world.api, { reachable: !isSo });
    holds(true);
    const run = await rig.say("etcd-restore-requested", { machine: "cp-01", snapshot: "test-old.db" });
    return {
      rig,
      run,
      asks: "test-old.db",
      holds,
      acts: async () => (await rig.runsOf("cp-01")).filter((one) => one.run !== run).length,
      ends: "refused",
    };
  },
  async "the guard trust"() {
    const { box, rig } = await start({ trust: "ask" });
    const holds = (isSo) => Object.assign(box.facts, { trust: isSo ? "ask" : "auto" });
    return { rig, run: await lost(rig), asks: "trust is ask", holds, acts: () => box.did.off, continues: true };
  },
  async "the guard storage"() {
    const { box, rig, say } = await start();
    const { cluster, storage } = rig.world.ports;
    let isDegraded = false;
    const holds = (isSo) => {
      isDegraded = isSo;
    };
    const { nodes } = cluster;
    const gone = () => ({ ready: "unknown", readySince: new Date(rig.clock.now()).toISOString() });
    cluster.nodes = async () => (await nodes()).map((node) => (isDegraded && node.name === "gpu-03" ? { ...node, ...gone() } : node));
    storage.health = async () => ({ healthy: !isDegraded, why: "Ceph" });
    rig.world.api.drainMs = 4000;
    const run = await say("power-cycle");
    await rig.until("it drains", () => box.did.drain === 1);
    holds(true);
    return { rig, run, asks: "gpu-03 went down", holds, acts: () => box.did.off, continues: true };
  },
  async "the guard mains"() {
    const { box, rig, say } = await start({ withoutBmc: true, outlets: 1 });
    const drill = await say("drill-requested", { forceOff: false });
    await rig.answer(drill, true);
    await rig.ended(drill);
    const { settings } = rig.runtime;
    const [passed, { off }] = [await settings.drill(machine), box.did];
    const holds = (isSo) => rig.ports.drills.pass(machine, isSo ? { ...passed, outlets: {} } : passed);
    await holds(true);
    const run = await say("power-cycle", { hard: true });
    return { rig, run, asks: `For ${machine}`, holds, acts: () => box.did.off - off, continues: true };
  },
  async "the guard identity"() {
    const { box, rig, say } = await start();
    const { systemUUID } = box.node;
    const holds = (isSo) => Object.assign(box.node, { systemUUID: isSo ? "00000000-0000-0000-0000-000000000000" : systemUUID });
    holds(true);
    const run = await say("power-off-requested", { hard: true });
    return { rig, run, asks: "cannot be matched", holds, acts: () => box.did.off, continues: true };
  },
  async "the guard firmware"() {
    const { box, rig } = await start();
    const flashes = createFlashes(rig.runtime.store, () => rig.clock.now());
    const abandoned = { name: "flash the BIOS", run: "earlier", since: rig.clock.now() };
    const holds = (isSo) => flashes.change(machine, () => ({ machine, ...(isSo && { abandoned }) }));
    await holds(true);
    return { rig, run: await lost(rig), asks: "stopped before it was applied", holds, acts: () => box.did.off, continues: true };
  },
};

const isWithdrawal = (entry) => entry.is === "decided" && !isDecidedByPerson(entry);

/** Ends the reason, and brings it back when the withdrawal is stored. The worker dies before its next entry, and another takes over. */
async function crashAfterWithdrawal({ holds, rig }) {
  const { store } = rig.runtime;
  const { append } = store.log;
  let isDead = false;
  store.log.append = async (...given) => {
    if (isDead && given[0] === "journal") throw new Error("the worker is dead");
    const answer = await append(...given);
    if (isWithdrawal(given[2])) {
      await holds(true);
      isDead = true;
    }
    return answer;
  };
  await holds(false);
  await rig.until("the withdrawal", () => isDead);
  await rig.worker.stop();
  store.log.append = append;
  const { worker } = assemble({ store, clock: rig.clock, world: rig.world, functions });
  onTestFinished(() => worker.stop());
  await worker.start();
}

describe.for(Object.entries(scenes))("the question about %s", ([, begin]) => {
  async function asking() {
    const scene = await begin();
    await shows(scene.rig, scene.run, scene.asks);
    await scene.rig.clock.sleep(minutes);
    expect([(await scene.rig.summary(scene.run)).status, await scene.acts()]).toEqual(["asking", 0]);
    return scene;
  }

  test("is withdrawn when its reason ends", async () => {
    const { acts, continues = false, ends = "ok", holds, rig, run } = await asking();
    await holds(false);
    await rig.until("the withdrawal", async () => (await rig.journal(run)).some(isWithdrawal));
    await rig.clock.sleep(5000);
    await rig.until("it ends or asks", async () => ["asking", "finished"].includes((await rig.summary(run)).status));
    expect([(await rig.summary(run)).reason, (await acts()) > 0]).toEqual([expect.stringContaining(ends), continues]);
  });

  test("is asked again if its reason returns while the worker that withdrew it is dead", async () => {
    const scene = await asking();
    const { acts, asks, rig, run } = scene;
    await crashAfterWithdrawal(scene);
    await rig.clock.sleep(5 * minutes);
    const asked = (await questions(rig, run)).filter((ask) => ask.includes(asks));
    expect([(await rig.summary(run)).status, asked.length, await acts()]).toEqual(["asking", 2, 0]);
  });
});
