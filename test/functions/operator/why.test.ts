import { expect, test } from "vitest";
import { powerKey } from "#events";
import { heldByStore } from "#functions/operator/machine-state.ts";
import { explainMachine } from "#functions/operator/why.ts";
import type { Ports } from "#functions/shared/define/define.ts";
import { lost, rack, startRig } from "#test/functions/rig.ts";

async function site() {
  const rig = await startRig({ machines: rack });
  const { runtime, runs } = rig.worker;
  const why = (ports: Ports = rig.world.ports) =>
    explainMachine("gpu-02", {
      runtime,
      runs,
      ports,
      guardsOver: () => [],
      drills: false,
      arms: undefined,
      frozen: () => runtime.settings.freeze(),
    });
  return { ...rig, why };
}

const never = () => new Promise<never>(() => undefined);

test("why names the run that asks a person, not the newest run", async () => {
  const rig = await site();
  await rig.say("trust-changed", { scope: "machine", name: "gpu-02", trust: "ask" });
  const asking = await lost(rig);
  await rig.until("it asks", async () => (await rig.summary(asking))?.status === "asking");
  const newer = await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });
  await rig.until("it waits", async () => (await rig.summary(newer))?.status === "waiting");
  const { answer, runs } = await rig.why();
  expect(runs.map(({ summary }) => summary.run)).toEqual([asking, newer]);
  expect(answer).toMatch(/^node-lost needs approval: /);
  expect(answer).toContain(`lightsout approve ${asking}`);
});

test("why begins with what needs a person about this machine, and omits other machines", async () => {
  const rig = await site();
  const about = { severity: "urgent", commands: ["lightsout why gpu-02", "lightsout power on gpu-02"] } as const;
  await rig.runtime.attention.raise({ ...about, id: "off/a", what: "gpu-02 is off", machines: ["gpu-02"] });
  await rig.runtime.attention.raise({ ...about, id: "off/b", what: "gpu-03 is off", machines: ["gpu-03"] });
  expect(await rig.why()).toMatchObject({ attention: [{ id: "off/a" }], answer: "gpu-02 is off. Next: lightsout power on gpu-02" });
});

test("the name of a step is shown as the current step, not as something that was found", async () => {
  const rig = await site();
  const run = await lost(rig);
  await rig.until("it is at a step", async () => (await rig.summary(run))?.step === "a new boot id");
  expect((await rig.why()).answer).toBe('node-lost is running, at the step "Wait for the machine to boot"');
});

test("a cordon that a Lightsout run left is shown with the command that removes it, and a person's cordon is not", async () => {
  const rig = await site();
  const { node } = rig.world.machine("gpu-02");
  Object.assign(node, { unschedulable: true });
  expect((await rig.why()).left).toEqual([]);
  Object.assign(node, { cordonedBy: "test/a-run" });
  expect((await rig.why()).left).toEqual([expect.stringMatching(/^cordon of run a-run: kubectl uncordon /)]);
});

test("anything that does not answer within some seconds is shown as silent", async () => {
  const rig = await site();
  const { ports } = rig.world;
  const seen = { machine: "gpu-02", state: "on", raw: "On", silent: { since: "2026-01-01T00:00:00Z", why: "no answer in 3 s" } };
  await rig.runtime.store.kv.put("seen", powerKey("gpu-02"), seen, 0);
  const silent = { ...ports, cluster: { ...ports.cluster, nodes: never } };
  expect((await rig.why(silent)).silent).toEqual(["the cluster's API", "its BMC"]);
});

test("what holds a machine is read from the store alone: what a release removes, and what stays", async () => {
  const rig = await site();
  const { clock, runtime, world } = rig;
  const since = new Date(clock.now()).toISOString();
  await runtime.ledger.change("gpu-02", (now) => ({ ...now, quarantine: { reason: "doubt", run: "r", since } }));
  await rig.say("hold-requested", { scope: "machine", name: "gpu-02", reason: "fans" });
  await rig.say("hold-requested", { scope: "all", name: "all", reason: "a move" });
  await runtime.settings.keepNodeHolds(new Map([["gpu-02", { reason: "disks" }]]));
  expect(await heldByStore(world.ports.inventory.machine("gpu-02"), runtime)).toEqual({
    own: ["quarantine: doubt", "hold: fans (alice)"],
    others: ["held by alice (all all): a move", "its Node was last seen with the annotation lightsout.dev/hold=disks"],
  });
  await runtime.incidents.open("gpu-03", "gone", clock.now());
  await runtime.incidents.end("gpu-03", "cancelled: by alice", { at: clock.now(), position: 1_000_000 });
  expect((await heldByStore(world.ports.inventory.machine("gpu-03"), runtime)).own).toEqual([
    "its recovery was stopped (cancelled: by alice) and now restarts",
  ]);
});
