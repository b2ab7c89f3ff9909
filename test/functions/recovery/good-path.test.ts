import { expect, test } from "vitest";
import { seenToGo, startRig, untouched } from "../rig.ts";

const rack = ["gpu-01", "gpu-02", "gpu-03"];

test("node-lost: the machine is fenced, switched on and proven to be back", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, gpus: 2 })) });
  const box = rig.world.machine("gpu-02");
  box.pods = [
    { name: "train-0", owner: "StatefulSet/train" },
    { name: "cilium-x", daemonSet: true },
  ];
  box.volumes = ["pvc-1"];
  box.hang();
  await rig.clock.sleep(60_000);
  await seenToGo(rig);
  const run = await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });
  expect(await rig.ended(run)).toBe("ok");
  expect((await rig.lines(run)).map((line) => line.replace(/"boot":"\w+",/, ""))).toMatchInlineSnapshot(`
    [
      "started node-lost for gpu-02",
      "waiting "its Node stops reporting"",
      "done "its Node stops reporting" true",
      "done "how long it may take to return" {"from":{"at":1767225660000,"uptime":{"ms":60000}},"leftMs":30000}",
      "waiting "give it a chance to return"",
      "done "give it a chance to return"",
      "waiting "nothing on it answers"",
      "done "nothing on it answers" {"is":"lost","why":"Node Unknown; kubelet and Talos not responding, no firmware activity (idle)"}",
      "done "collect evidence" {"state":"On","firmware":"idle","watts":180,"log":[],"pods":["default/train-0"],"bootID":"gpu-02-boot-1"}",
      "done "note its boot id" "gpu-02-boot-1"",
      "done "note what it runs" "Talos (v1.13.9)"",
      "done "note its DaemonSets" {"default/cilium-x":null}",
      "obliged cordon",
      "intent "cordon" cordon #1",
      "outcome "cordon" done: unschedulable",
      "done "note which other nodes serve" ["gpu-01","gpu-03"]",
      "intent "power off" force-off #1",
      "outcome "power off" done: power Off",
      "waiting "note their leases"",
      "done "note their leases" {"gpu-01":"renewal 9","gpu-03":"renewal 9"}",
      "waiting "let it be off for a moment"",
      "done "let it be off for a moment"",
      "done "read Off a second time"",
      "waiting "every other node still renews its lease"",
      "done "every other node still renews its lease" true",
      "done "check for Ceph fencing" false",
      "obliged out-of-service-taint",
      "intent "taint it out of service" taint-out-of-service #1",
      "outcome "taint it out of service" done: tainted",
      "waiting "its pods are terminating"",
      "done "its pods are terminating" "terminating"",
      "done "remove its terminating pods" {"removed":["default/train-0"],"left":[]}",
      "waiting "its pods and volumes are gone"",
      "done "its pods and volumes are gone" "gone"",
      "waiting "let it be off long enough"",
      "done "let it be off long enough"",
      "intent "power on" power-on #1",
      "outcome "power on" done: power On",
      "waiting "a new boot id"",
      "done "a new boot id" {"bootID":"gpu-02-boot-2"}",
      "cleared out-of-service-taint",
      "done "untaint"",
      "waiting "Node Ready and GPUs allocatable"",
      "done "Node Ready and GPUs allocatable" {"ready":true,"gpus":2,"checksTalos":true}",
      "waiting "Talos is running"",
      "done "Talos is running" "running"",
      "done "what it runs now" "Talos (v1.13.9)"",
      "done "see whether it is the only Node for pods" false",
      "waiting "it takes pods"",
      "done "it takes pods" true",
      "cleared cordon",
      "done "uncordon" "ours"",
      "done "report"",
      "waiting "after the uncordon: it takes pods"",
      "done "after the uncordon: it takes pods" true",
      "finished ok",
    ]
  `);
  expect(box.writes.map((write) => write.verb)).toEqual(["force-off", "power-on"]);
  expect(box.did).toEqual({ ...untouched, on: 1, off: 1, cordon: 1, uncordon: 1, taint: 1, untaint: 1 });
  expect(await rig.runtime.ledger.of("gpu-02")).toEqual({
    switched: { to: "on", at: expect.any(String), function: "node-lost" },
    life: expect.objectContaining({ starts: 0 }),
    machine: "gpu-02",
    turn: run,
    anew: { run, function: "node-lost", position: expect.any(Number), ended: expect.any(Number) },
  });
  expect(rig.world.violations()).toEqual([]);
});

test("power-off: the machine is taken out of service, drained and shut down", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.pods = [{ name: "web-0", owner: "ReplicaSet/web" }];
  const run = await rig.say("power-off-requested", { machine: "gpu-02", reason: "new fans" });
  expect(await rig.ended(run)).toBe("ok");
  expect(await rig.lines(run)).toMatchInlineSnapshot(`
    [
      "started power-off for gpu-02",
      "done "see that its BMC answers" "on"",
      "done "find its Node" "gpu-02"",
      "obliged cordon",
      "intent "cordon" cordon #1",
      "outcome "cordon" done: unschedulable",
      "done "drain" {"left":[],"irreplaceable":[],"evicted":1}",
      "done "who can ask it to shut down" "Talos"",
      "intent "power off" os-shutdown #1",
      "outcome "power off" done: power Off",
      "finished ok",
    ]
  `);
  expect(box.power()).toBe("off");
  expect(box.node.unschedulable).toBe(true);
  const ledger = await rig.runtime.ledger.of("gpu-02");
  expect(ledger).toMatchObject({ want: "off", why: "new fans", by: "alice", left: { run, obligations: [{ kind: "cordon" }] } });
  expect(ledger.quarantine).toBeUndefined();
});

test("power-on: the machine is on and proven to be back, and the cordon of the power-off is removed", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  await rig.ended(await rig.say("power-off-requested", { machine: "gpu-02" }));
  const run = await rig.say("power-on-requested", { machine: "gpu-02" });
  expect(await rig.ended(run)).toBe("ok");
  expect(await rig.lines(run)).toMatchInlineSnapshot(`
    [
      "started power-on for gpu-02",
      "inherited cordon",
      "done "note its boot id" "gpu-02-boot-1"",
      "done "note what it runs" "Talos (v1.13.9)"",
      "done "how long it must stay off" 10000",
      "waiting "let it be off long enough"",
      "done "let it be off long enough"",
      "intent "power on" power-on #1",
      "outcome "power on" done: power On",
      "waiting "the cluster's API answers"",
      "done "the cluster's API answers" true",
      "waiting "a new boot id"",
      "done "a new boot id" {"bootID":"gpu-02-boot-2"}",
      "done "untaint"",
      "waiting "Node Ready and GPUs allocatable"",
      "done "Node Ready and GPUs allocatable" {"ready":true,"gpus":0,"checksTalos":true}",
      "waiting "Talos is running"",
      "done "Talos is running" "running"",
      "done "what it runs now" "Talos (v1.13.9)"",
      "done "look for an unverified change" null",
      "cleared cordon",
      "done "uncordon" "ours"",
      "finished ok",
    ]
  `);
  expect(box.up() && box.isReady() && !box.node.unschedulable).toBe(true);
  const ledger = await rig.runtime.ledger.of("gpu-02");
  expect(ledger).toMatchObject({ want: "on" });
  expect(ledger.left).toBeUndefined();
});

test("power-cycle: off is confirmed before the machine is switched on, and on is confirmed too", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.pods = [{ name: "web-0", owner: "ReplicaSet/web" }];
  const run = await rig.say("power-cycle", { machine: "gpu-02" });
  expect(await rig.ended(run)).toBe("ok");
  expect(await rig.lines(run)).toMatchInlineSnapshot(`
    [
      "started power-cycle for gpu-02",
      "done "note its boot id" {"bootId":"gpu-02-boot-1","power":{"state":"on","lastReset":"0"}}",
      "done "note what it runs" "Talos (v1.13.9)"",
      "done "note its DaemonSets" {}",
      "done "see whether it was started anew since"",
      "done "see that its BMC answers" "on"",
      "done "find its Node" "gpu-02"",
      "obliged cordon",
      "intent "cordon" cordon #1",
      "outcome "cordon" done: unschedulable",
      "done "drain" {"left":[],"irreplaceable":[],"evicted":1}",
      "done "who can ask it to shut down" "Talos"",
      "intent "power off" os-shutdown #1",
      "outcome "power off" done: power Off",
      "waiting "let it be off long enough"",
      "done "let it be off long enough"",
      "intent "power on" power-on #1",
      "outcome "power on" done: power On",
      "waiting "a new boot id"",
      "done "a new boot id" {"bootID":"gpu-02-boot-2"}",
      "done "untaint"",
      "waiting "Node Ready and GPUs allocatable"",
      "done "Node Ready and GPUs allocatable" {"ready":true,"gpus":0,"checksTalos":true}",
      "waiting "Talos is running"",
      "done "Talos is running" "running"",
      "done "what it runs now" "Talos (v1.13.9)"",
      "cleared cordon",
      "done "uncordon" "ours"",
      "finished ok",
    ]
  `);
  expect(box.writes.map((write) => write.verb)).toEqual(["power-on"]);
  expect(box.did).toMatchObject({ shutdown: 1, on: 1, off: 1, cordon: 1, uncordon: 1, drain: 1 });
});
