import { expect, test } from "vitest";
import { lost, rack, startRig } from "../../rig.ts";

test("an orphaned claim is freed, both of a finished run and of a run that never began", async () => {
  const rig = await startRig({ machines: rack });
  await rig.runtime.claims.take("gpu-02", { run: "never-began", function: "node-lost", subject: "node-lost.never-began" });
  const first = await rig.say("power-cycle", { machine: "gpu-02" });
  expect(await rig.ended(first)).toBe("ok");
  const { subject } = (await rig.summary(first)) ?? { subject: "" };
  await rig.runtime.claims.take("gpu-02", { run: first, function: "power-cycle", subject });
  expect(await rig.ended(await rig.say("power-cycle", { machine: "gpu-02" }))).toBe("ok");
  expect(await rig.runtime.claims.holder("gpu-02")).toBeUndefined();
});

test("a dead letter that is replayed after the quarantine was released starts a new run that names its cause", async () => {
  const rig = await startRig({ machines: rack });
  const { createDeadLetters } = await import("#functions/operator/dead-letters.ts");
  const letters = createDeadLetters(rig.runtime);
  const box = rig.world.machine("gpu-02");
  box.host.gpusMissing = 0;
  box.host.neverBoots = true;
  const failed = await lost(rig);
  expect(await rig.ended(failed)).toBe("failed");
  const [letter] = (await letters.dead({ limit: 1 })).dead;
  expect(letter).toMatchObject({ function: "node-lost", run: failed });
  expect(letter?.reason).toContain("not be power-cycled again");

  await rig.say("hold-released", { scope: "machine", name: "gpu-02" });
  box.host.neverBoots = false;
  const event = await letters.deadEvent(letter?.seq ?? 0);
  const { runs } = await rig.worker.accept({ ...event, origin: "operator", source: "lightsout/replay", actor: "alice" });
  const again = runs[0] ?? "";
  expect(again).not.toBe(failed);
  await rig.answer(again, true);
  expect(await rig.ended(again)).toBe("ok");
  const [started] = await rig.journal(again);
  const dead = letter?.event as { id: string };
  expect(started?.is === "started" && started.event.lscause).toBe(dead.id);
  expect(box.node).toMatchObject({ unschedulable: false, taintedAt: undefined });
});
