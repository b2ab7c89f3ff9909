import { describe, expect, test } from "vitest";
import { readBoots } from "#functions/shared/fleet/boots.ts";
import { shows } from "../rig.ts";
import { machine, minutes, startFirmwareSite } from "./site.ts";

const update = "BIOS update to 2.0.0";

/** A serving machine whose next boot flashes for 15 minutes. Its BMC shows neither POST nor that flash. */
async function startWithPending(how: "cancelled" | "listed" | "listed throughout") {
  const site = await startFirmwareSite({}, { names: [machine, "w-02", "w-03"], facts: { outlets: 1 }, watch: true });
  const { box, rig } = site;
  const idle = box.bmc.activity;
  box.firmware.staged.bios = () => {
    Object.assign(box.firmware, { staged: {}, writesUntil: rig.clock.mono() + 15 * minutes });
    if (how === "listed") box.bmc.activity = idle;
  };
  const abandoned = { name: update, bootId: box.bootID() };
  if (how === "cancelled") await rig.ports.restrictions.flashes.change(machine, () => ({ machine, abandoned }));
  else box.bmc.activity = { ...idle, stagedUpdate: update };
  await rig.ports.power.of(machine).activity();
  await rig.clock.sleep(minutes);
  const approveFor = async (count: number) => {
    for (let minute = 0; minute < count; minute += 1) {
      for (const { run, status } of await rig.runsOf(machine)) if (status === "asking") await rig.answer(run, true);
      await rig.clock.sleep(minutes);
    }
  };
  return { ...site, approveFor };
}

describe.each([
  ["cancelled", true],
  ["cancelled", false],
  ["listed", false],
  ["listed throughout", true],
] as const)("a watchdog's reset applies an update that is %s (the BMC reports the reset: %s)", (how, reportsResets) => {
  test.each([true, false])("no command and no approved recovery cuts it (the API responds: %s)", async (reachable) => {
    const { approveFor, box, end, rig, serves } = await startWithPending(how);
    box.bmc.reportsResets = reportsResets;
    rig.world.api.reachable = reachable;
    box.panic(10_000);
    await rig.clock.sleep(20_000);
    const cut = await end(await rig.say("power-cycle", { machine, hard: true }));
    expect(cut).toMatchObject({ status: "refused", reason: expect.stringContaining("--interrupt-flash") });
    await approveFor(12);
    rig.world.api.reachable = true;
    await approveFor(10);
    expect([box.did.off, serves(), rig.world.violations()]).toEqual([0, true, []]);
  });
});

test("a boot from the power button is protected", async () => {
  const { box, rig } = await startWithPending("cancelled");
  expect(await rig.ended(await rig.say("power-off-requested", { machine }))).toBe("ok");
  box.press("on");
  await rig.clock.sleep(minutes);
  expect(await rig.ended(await rig.say("power-off-requested", { machine, hard: true }))).toBe("refused");
});

test("a hang that looks like such a boot asks at once, and is cut when a flash would be over", async () => {
  const { approveFor, box, rig, serves } = await startWithPending("cancelled");
  box.hang();
  await rig.clock.sleep(8 * minutes);
  const { run, status } = (await rig.runsOf(machine)).find((one) => one.function === "node-lost");
  expect(status).toBe("asking");
  await approveFor(20);
  await shows(rig, run, `may be booting to apply "${update}"`);
  expect(box.did.off).toBe(0);
  await rig.clock.sleep(30 * minutes);
  expect([box.did.off, serves(), rig.world.violations()]).toEqual([1, true, []]);
});

test("such a hang blocks no longer if the BMC falls silent too", async () => {
  const { box, record, rig } = await startWithPending("cancelled");
  box.hang();
  await rig.until("a boot is presumed", async () => (await record()).boot);
  box.bmc.silent = true;
  await rig.clock.sleep(33 * minutes);
  expect(await record()).not.toHaveProperty("boot");
});

test("a hang is recovered at once while the BMC still lists the update", async () => {
  const { box, rig } = await startWithPending("listed");
  box.hang();
  await rig.clock.sleep(8 * minutes);
  expect(box.did.on).toBe(1);
});

test.each(["power-cycle", "drill-requested"])("a boot that flashes after %s is not learned as the boot time", async (type) => {
  const { approveFor, box, rig } = await startWithPending("listed");
  await rig.say(type, { machine });
  await approveFor(25);
  expect(await rig.ended(await rig.say("power-cycle", { machine }))).toBe("ok");
  await rig.clock.sleep(minutes);
  expect((await readBoots(rig.runtime.store, machine))[0].tookMs).toBeUndefined();
  const learnedMs = await rig.ports.history.coldBootMs(machine);
  expect(learnedMs).toBeGreaterThanOrEqual(box.host.bootMs);
  expect(learnedMs).toBeLessThan(3 * minutes);
});
