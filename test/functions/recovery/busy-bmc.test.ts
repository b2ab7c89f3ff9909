import { expect, test } from "vitest";
import { DeviceError, kindOfEntry, RefusedError } from "#events";
import { serves } from "../power/outlets/mains-site.ts";
import { rack, startRig } from "../rig.ts";

const machine = "gpu-02";
const minutes = 60_000;

/** The other machines have room for its pods, so its outage alone is not urgent. */
async function start() {
  const rig = await startRig({ machines: rack.slice(0, 6), watch: ["recovery", "power", "proofs", "attention"] });
  const box = rig.world.machine(machine);
  await rig.clock.sleep(2 * minutes);
  const urgent = async () => (await rig.runtime.attention.all()).filter(({ severity }) => severity === "urgent");
  const refuseOn = (error: Error): void => {
    box.bmc.refuses = (verb) => (verb === "power-on" ? error : undefined);
  };
  return { rig, box, urgent, refuseOn };
}

const busy = new DeviceError("LO_BMC_BUSY", { target: machine, operation: "power-on", effect: "none" }, "409");

test("a BMC that is busy for a minute after each request gets its machine back, with one cut and no alarm", async () => {
  const { box, rig, urgent } = await start();
  box.bmc.busyAfterMs = minutes;
  box.hang();
  await rig.until("it is back", () => box.did.on > 0 && serves(box));
  expect([box.did.off, box.did.on, await urgent()]).toEqual([1, 1, []]);
});

test("a machine that returns while its BMC refuses the cut is not cut", async () => {
  const { box, rig } = await start();
  box.bmc.busyUntil = Number.POSITIVE_INFINITY;
  box.isolate();
  await rig.until("a refusal", async () => (await rig.runsOf(machine)).some(({ reason }) => reason.includes("busy")));
  box.isolate(false);
  box.bmc.busyUntil = undefined;
  await rig.clock.sleep(5 * minutes);
  expect([box.did.off, serves(box)]).toEqual([0, true]);
});

test("a stalled run that has left its machine off is urgent, and continues when the BMC accepts its request", async () => {
  const { box, refuseOn, rig, urgent } = await start();
  refuseOn(busy);
  box.hang();
  await rig.clock.sleep(10 * minutes);
  const [entry] = await urgent();
  expect(entry?.what).toContain(`${machine} is off`);
  box.bmc.refuses = () => undefined;
  await rig.until("it is back", () => serves(box));
});

test.each([
  ["is refused", new RefusedError("no")],
  ["is cancelled", busy],
])("a run that %s after its power-off is urgent, and offers power on", async (_, error) => {
  const { box, refuseOn, rig, urgent } = await start();
  refuseOn(error);
  box.hang();
  await rig.until("it is off", () => box.did.off > 0);
  await rig.clock.sleep(minutes);
  if (error === busy) await rig.say("run-cancel-requested", { run: (await rig.runsOf(machine))[0]?.run }, { actor: "bob" });
  await rig.clock.sleep(3 * minutes);
  const entries = await urgent();
  expect(entries.map(kindOfEntry)).toEqual([expect.stringMatching(/cut|quarantine/)]);
  expect(JSON.stringify(entries)).toContain(`power on ${machine}`);
});
