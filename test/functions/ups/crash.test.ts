import { expect, test } from "vitest";
import { createLedger, createRecords, type EventStore } from "#events";
import { createShed } from "#functions/shared/fleet/shed.ts";
import { upsKey } from "#functions/shared/fleet/supplies.ts";
import { nextSeen } from "#functions/shared/rules/ups/battery.ts";
import { crashEverywhere, createFakeUps, createFakeWorld, type FakeClock, type Scenario } from "#functions/testing/mod.ts";
import batteryBack from "#functions/ups/battery-back.ts";
import batteryOff from "#functions/ups/battery-off.ts";
import { guardsOf } from "../rig.ts";
import { policy } from "./closet.ts";

const order = { machine: "gpu", reason: "UPS eaton is on battery" };

/** @param stored the status in the store; with `OL` the machine is shed */
function scenario(stored: string, reported = stored) {
  const off = stored === "OL";
  const world = (clock: FakeClock, store: EventStore) => {
    const fake = createFakeWorld(clock, { machines: [{ name: "gpu", trust: "ask", off }] });
    const [device, shed] = [createFakeUps(), createShed(store, () => clock.now())];
    device.set(reported);
    Object.assign(fake.machine("gpu").host, { bootMs: 2000, readyMs: 0 });
    const time = { now: clock.now(), sameMs: 600_000, stepMs: 0 };
    const seen = nextSeen({ name: "eaton", on: "unknown" }, { status: [stored] }, policy, time);
    void createRecords(store.kv, "capacity").change(upsKey("eaton"), () => seen);
    if (off) void shed.begin(order);
    const supplies = [{ name: "eaton", device, feeds: new Set(["gpu"]), ...policy }];
    return { gpu: fake.machine("gpu"), ledger: createLedger(store), ports: { ...fake.ports, shed, supplies } };
  };
  const whole: Scenario<ReturnType<typeof world>> = {
    world,
    ports: ({ ports }) => ports,
    guards: guardsOf,
    data: off ? { machine: "gpu" } : order,
  };
  return whole;
}

test("wherever the worker dies, the machine is shut down once and recorded as shed", async () => {
  const histories = await crashEverywhere(batteryOff, scenario("FSD"), ({ status, world: { gpu } }) => {
    expect([status, gpu.power(), gpu.violations]).toEqual(["ok", "off", []]);
    expect(gpu.did.shutdown + gpu.writes.filter(({ verb }) => verb !== "os-shutdown").length).toBe(1);
  });
  for (const { world } of histories) expect(await world.ledger.of("gpu")).toMatchObject({ want: "off", shed: {} });
});

test("wherever the worker dies, the machine is switched on once and is no longer shed", async () => {
  const histories = await crashEverywhere(batteryBack, scenario("OL"), ({ status, world: { gpu } }) => {
    expect([status, gpu.power(), gpu.writes.length]).toEqual(["ok", "on", 1]);
  });
  for (const { world } of histories) expect(await world.ledger.of("gpu")).not.toHaveProperty("want");
});

test.each([
  ["FSD", "OL", batteryOff, "on"],
  ["OL", "OB", batteryBack, "off"],
])("nothing is switched if the store still says %s, but the UPS says %s", async (stored, reported, spec, power) => {
  const [history] = await crashEverywhere(spec, scenario(stored, reported), () => undefined, { at: () => false });
  expect([history?.status, history?.world.gpu.power()]).toEqual(["refused", power]);
});
