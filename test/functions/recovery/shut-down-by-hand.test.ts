import { expect, test } from "vitest";
import { switchedOffBy } from "#events";
import { type Rig, rack, startRig } from "../rig.ts";

const machine = "gpu-02";

/** A site in which a run has just left the machine off, although it is meant to be on. */
async function afterOurCut() {
  const rig = await startRig({ machines: rack.map((name) => ({ name, patience: "30s" as const, offFor: "60s" as const })), watch: true });
  const box = rig.world.machine(machine);
  await rig.clock.sleep(60_000);
  const cycle = await rig.say("power-cycle", { machine, hard: true });
  await rig.until("it is off", async () => (await rig.lines(cycle)).some((line) => line.includes("let it be off")));
  await rig.say("run-cancel-requested", { run: cycle });
  expect([await rig.ended(cycle), box.power()]).toEqual(["cancelled", "off"]);
  return { rig, box };
}

/** The run that explains the machine's being off now. */
const explained = async ({ clock, runtime }: Rig) => switchedOffBy(await runtime.ledger.of(machine), clock.now())?.function;

test("a machine that has been off since our cut is brought back without a question", async () => {
  const { box, rig } = await afterOurCut();
  expect(await explained(rig)).toBe("power-cycle");
  await rig.until("it is Ready", box.isReady);
  const recovery = (await rig.runsOf(machine)).find((run) => run.function === "node-lost");
  expect(await rig.ended(recovery?.run ?? "")).toBe("ok");
});

test.each(["an order", "its button"])("a poweroff soon after a start by %s is asked about", async (start) => {
  const { box, rig } = await afterOurCut();
  if (start === "its button") box.press("on");
  else await rig.say("power-on-requested", { machine });
  await rig.until("it is Ready", box.isReady);
  await rig.clock.sleep(30_000);
  const writes = box.writes.length;
  box.shutDown();
  const asks = async () => (await rig.runsOf(machine)).find(({ status }) => status === "asking");
  await rig.until("a question", asks, 10 * 60_000);
  expect((await asks())?.reason).toContain("somebody may be working on it");
  expect(box.writes).toHaveLength(writes);
});

test("a start that never boots ends our cut too, as soon as the BMC shows it", async () => {
  const { box, rig } = await afterOurCut();
  await rig.ended(await rig.say("power-off-requested", { machine }));
  expect(await explained(rig)).toBe("power-cycle");
  box.host.neverBoots = true;
  box.press("on");
  await rig.clock.sleep(70_000);
  expect([await explained(rig), box.writes.length]).toEqual([undefined, 1]);
});

test("a start between two readings of the power ends our cut, if the Node shows it", async () => {
  const { box, rig } = await afterOurCut();
  box.bmc.silent = true;
  box.press("on");
  await rig.clock.sleep(60_000);
  expect(await explained(rig)).toBeUndefined();
});

test("a start by a run that fails ends our cut, although no watcher sees it", async () => {
  const rig = await startRig({ machines: rack });
  await rig.ended(await rig.say("power-off-requested", { machine }));
  expect(await explained(rig)).toBe("power-off");
  rig.world.machine(machine).host.neverBoots = true;
  expect(await rig.ended(await rig.say("power-on-requested", { machine }))).toBe("failed");
  expect((await rig.runtime.ledger.of(machine)).cut).toMatchObject({ function: "power-off", over: true });
});

test.each([
  [4, "sleep"],
  [5, "sleep"],
  [6, undefined],
])("in a ledger of an earlier release, a cut at position 5 and a start at %i give %s", (position, by) => {
  const cut = { run: "a", function: "sleep", position: 5, at: new Date(0).toISOString(), ended: "ok" as const };
  expect(switchedOffBy({ machine, cut, anew: { run: "b", function: "wake", position } }, 60_000)?.function).toBe(by);
});
