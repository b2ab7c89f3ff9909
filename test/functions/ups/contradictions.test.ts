import { expect, test } from "vitest";
import { startCloset } from "./closet.ts";

const all = "cp gpu web osd";

test("a charge that falls under OL DISCHRG is urgent until the discharge ends, also when the UPS falls silent", async () => {
  const { on, pass, report, ups, urgent } = await startCloset();
  await report("OL DISCHRG", 1, { charge: 99 });
  expect(await urgent()).toBe("");
  await report("OL DISCHRG", 0.2, { charge: 96 });
  expect(await urgent()).toMatch(/running down although it reports utility power.*96 %.*onlinedischarge_onbattery/);
  ups.silent = true;
  await pass(20);
  expect(await urgent()).toMatch(/running down.*DATA-STALE/);
  ups.silent = false;
  await report("OL CHRG", 0.2);
  expect([on(), await urgent()]).toEqual([all, ""]);
});

test("OL DISCHRG with a low battery stays urgent, although the charge does not move", async () => {
  const { report, urgent } = await startCloset();
  await report("OL", 1, { charge: 8 });
  await report("OL DISCHRG LB", 1);
  expect(await urgent()).toContain("running down");
  await report("OL DISCHRG LB", 20);
  expect(await urgent()).toContain("running down");
});

test("a model that always says OL DISCHRG, a short test and an announced one bother nobody", async () => {
  const { report, urgent } = await startCloset();
  for (const [status, minutes, charge] of [
    ["OL DISCHRG", 0.3, 90],
    ["OL CHRG", 2, 100],
    ["OL DISCHRG CAL", 3, 70],
    ["OL CHRG", 2, 100],
    ...[100, 99, 98, 97, 96].map((slowly) => ["OL DISCHRG", 16, slowly]),
  ]) {
    await report(status, minutes, { charge });
    expect(await urgent(), `${status} ${charge}`).toBe("");
  }
});

test("nothing comes back while the battery runs down under OL DISCHRG, and everything when the charge holds", async () => {
  const { on, report, urgent } = await startCloset();
  await report("OB LB", 2);
  await report("OL DISCHRG", 1, { charge: 90 });
  await report("OL DISCHRG", 10, { charge: 80 });
  expect(on()).toBe("");
  await report("OL DISCHRG", 12);
  expect([on(), await urgent()]).toEqual([all, ""]);
});

test.each([
  ["ALARM OL FSD", "normal", "ignoresab"],
  ["OL OB", "normal", "both utility power and battery power"],
  ["OL OB LB", "urgent", "both utility power and battery power"],
  ["OL OFF", "normal", "outlets are off"],
])("a UPS that has always said %s shuts nothing down, and a person is told", async (status, severity, why) => {
  const { acts, pass, runtime } = await startCloset({}, undefined, status);
  await pass(5);
  expect(acts()).toEqual([]);
  expect(await runtime.attention.all()).toMatchObject([{ id: "ups/eaton", severity, why: expect.stringContaining(why) }]);
});

test("a person is told why nothing comes back with a charge of 0", async () => {
  const { on, report, runtime } = await startCloset();
  await report("OB", 4, { charge: 0 });
  await report("OL", 5);
  expect(on()).toBe("cp");
  expect(await runtime.attention.all()).toMatchObject([{ why: expect.stringContaining("override.battery.charge") }]);
});

test.each(["OL OB", "nothing"])("a quarantined machine that stays off after an outage stays listed while the UPS says %s", async (says) => {
  const { on, pass, report, say, ups, urgent, world } = await startCloset();
  world.machine("gpu").host.neverBoots = true;
  await say("power-cycle", { machine: "gpu", hard: true });
  await pass(30);
  await report("OB", 10);
  const entry = "these machines are still down: gpu. gpu: it is quarantined";
  expect(await urgent()).not.toContain(entry);
  await report("OL", 15);
  expect([on(), await urgent()]).toEqual(["cp web osd", expect.stringContaining(entry)]);
  ups.silent = says === "nothing";
  await report("OL OB", 1);
  expect(await urgent()).toContain(entry);
  ups.silent = false;
  await report("OL", 1);
  expect(await urgent()).toContain(entry);
});
