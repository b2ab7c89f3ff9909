import { expect, test } from "vitest";
import { nextRounds, nodeReady } from "#events";
import { scorecard } from "#functions/operator/shadow.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { type Rig, rack, startRig } from "#test/functions/rig.ts";

/** Far enough apart that two losses are not a storm. */
const apart = 25 * 60_000;

/** The machine is lost, and its run only observes. */
async function goes(rig: Rig, machine: string, how: "isolate" | "hang" = "isolate"): Promise<void> {
  rig.world.machine(machine)[how]();
  await rig.until(`${machine} was decided on`, async () =>
    (await rig.runsOf(machine)).some(({ function: name, status }) => name === "node-lost" && status === "finished"),
  );
  await rig.clock.sleep(apart);
}

test("shadow lists what would have been done, with the verdict of every guard, and what happened then", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, trust: "observe" as const, pet: name === "gpu-05" })), watch: true });
  await rig.clock.sleep(120_000);
  expect(await scorecard(rig.worker, 14)).toMatchObject({ totals: { decided: 0 }, rows: [] });

  await goes(rig, "gpu-02");
  rig.world.machine("gpu-02").isolate(false);
  await goes(rig, "gpu-03", "hang");
  await rig.say("trust-changed", { scope: "machine", name: "gpu-03", trust: "ask" });
  expect(await rig.ended(await rig.say("power-cycle", { machine: "gpu-03", hard: true }))).toBe("ok");
  await goes(rig, "gpu-04");
  await goes(rig, "gpu-05");

  const { rows, totals } = await scorecard(rig.worker, 14);
  expect(totals).toEqual({ decided: 4, cameBackAlone: 1, switchedLater: 1, open: 2, heldBack: 1 });
  expect(rows.map((row) => [row.machine, row.then, row.heldBackBy])).toEqual([
    ["gpu-02", "came-back-alone", []],
    ["gpu-03", "switched-later", []],
    ["gpu-04", "open", []],
    ["gpu-05", "open", ["pet"]],
  ]);
  expect(rows[0]?.verdicts.map(({ guard }) => guard)).toEqual(rig.runtime.guards.map(({ name }) => name));
  expect(rows[0]).toMatchObject({ function: "node-lost", would: expect.stringContaining("power-cycle it"), afterMs: expect.any(Number) });
  for (const { machine } of rows) if (machine !== "gpu-03") expect(rig.world.machine(machine).writes, machine).toEqual([]);

  await rig.clock.sleep(apart);
  expect(await scorecard(rig.worker, apart / 86_400_000)).toMatchObject({ totals: { decided: 0 } });
});

test("with trust observe a loss is listed at once, shows the machine's own plan, and counts once", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, trust: "observe" as const })), watch: true });
  await rig.clock.sleep(120_000);
  rig.world.machine("gpu-02").isolate();
  await rig.until("it is lost", async () => (await rig.runtime.incidents.of("gpu-02"))?.state === "open");
  await rig.clock.sleep(10_000);
  expect(await rig.runtime.attention.all()).toMatchObject([{ kind: "lost", hands: expect.stringContaining("observe mode") }]);

  await rig.clock.sleep(apart);
  // Every reload does this.
  await nextRounds(rig.runtime, rig.worker.runs);
  await rig.clock.sleep(apart);
  await rig.ended(await rig.say("node-lost", { machine: "gpu-02" }));
  expect((await rig.runsOf("gpu-02")).filter(({ outcome }) => outcome?.status === "observed")).toHaveLength(3);
  const plan = "would cordon gpu-02, power-cycle it over Redfish and release its pods and volumes;";
  expect((await scorecard(rig.worker, 14)).rows).toMatchObject([{ would: expect.stringContaining(plan) }]);

  rig.world.machine("gpu-02").isolate(false);
  await rig.clock.sleep(apart);
  expect(await rig.runtime.attention.all()).toEqual([]);
  await goes(rig, "gpu-02");
  expect((await scorecard(rig.worker, 14)).totals).toMatchObject({ decided: 2, cameBackAlone: 1, open: 1 });
});

test("a healthy machine whose restart was only observed has not come back", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, trust: "observe" as const })), watch: true });
  await rig.clock.sleep(120_000);
  await rig.ended(await rig.say("power-cycle", { machine: "gpu-02" }));
  await rig.runtime.bus.publish(nodeReady, { machine: "gpu-02", bootID: "the-same" }, { id: "again", source: "test" });
  const card = await scorecard(rig.worker, 14);
  expect(card).toMatchObject({ totals: { decided: 1, cameBackAlone: 0 }, rows: [{ notRecovery: true }] });
  const { operator, run } = await createRig();
  operator.shadow = async () => card;
  const { out } = await run("shadow");
  expect(out).toContain("0 came back without help, 0 had a power action later, 1 not about an unresponsive machine");
  expect(out).not.toMatch(/after 0ms|still open|no change since/);
});
