import { expect, test } from "vitest";
import powerCycle from "#functions/power/power-cycle.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { lost, rack, seenToGo, startRig } from "../rig.ts";

const machine = "gpu-02";
const sent = ({ writes }: FakeMachine) => writes.map(({ verb }) => verb).filter((verb) => /^(power|force)-/.test(verb));

/** A machine without Talos whose kubelet has died. Its kernel refuses connections. */
async function withoutKubelet() {
  const rig = await startRig({ machines: rack, functions: [nodeLost, powerCycle] });
  const box = rig.world.machine(machine);
  Object.assign(rig.ports.talos, { absent: true });
  box.system.faults.silent = true;
  box.volumes = ["pvc-1"];
  box.sickness.begin("dead-kubelet");
  await rig.clock.sleep(60_000);
  await seenToGo(rig);
  return { rig, box, report: () => rig.say("node-lost", { machine }, { origin: "external" }) };
}

test("a lost machine that still answers is shut down by its button, and fenced without a cut or a question", async () => {
  const { rig, box, report } = await withoutKubelet();
  const run = await report();
  expect(await rig.ended(run)).toBe("ok");
  expect([sent(box), box.did.taint, rig.world.violations()]).toEqual([["power-off", "power-on"], 1, []]);
  expect((await rig.lines(run)).join("\n")).toContain("it refuses connections");
});

test("if the button does nothing, the power is cut after a minute", async () => {
  const { rig, box, report } = await withoutKubelet();
  box.host.shutdownMs = 86_400_000;
  expect(await rig.ended(await report())).toBe("ok");
  expect([sent(box), box.did.off]).toEqual([["power-off", "force-off", "power-on"], 1]);
  const [pressed, cut] = box.writes.filter(({ verb }) => verb.endsWith("-off"));
  expect((cut?.at ?? 0) - (pressed?.at ?? 0)).toBeLessThan(62_000);
});

test("a machine that went off by its button and did not come back is not cycled again for that loss", async () => {
  const { rig, box, report } = await withoutKubelet();
  box.host.neverBoots = true;
  expect(await rig.ended(await report())).toBe("failed");
  await rig.say("hold-released", { scope: "machine", name: machine });
  const again = await report();
  await rig.until("a question", async () => (await rig.summary(again))?.status === "asking");
  expect([box.did.off, (await rig.summary(again))?.reason]).toEqual([1, expect.stringContaining("already power-cycled")]);
});

test("the button is left alone on a silent machine, and for --hard", async () => {
  const { rig, box } = await withoutKubelet();
  expect(await rig.ended(await rig.say("power-cycle", { machine, hard: true }))).toBe("ok");
  expect(await rig.ended(await lost(rig, "gpu-05"))).toBe("ok");
  for (const one of [box, rig.world.machine("gpu-05")]) expect(sent(one)).toEqual(["force-off", "power-on"]);
});
