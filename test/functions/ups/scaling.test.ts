import { expect, test } from "vitest";
import { createFakeUps } from "#functions/testing/mod.ts";
import { shows } from "../rig.ts";
import { alike, minutes, startSite } from "../scaling/site.ts";
import { policy } from "./closet.ts";

/** Machines of 500 W on one UPS. `busy` of them run a pod, and the others sleep. */
async function start(count: number, busy: number, more: Parameters<typeof startSite>[0]["policy"] = {}) {
  const machines = alike(count).map((one) => ({ ...one, watts: 500 }));
  const [device, feeds] = [createFakeUps(), new Set(machines.map(({ name }) => name))];
  const site = await startSite({ machines, policy: more, supplies: [{ name: "eaton", device, feeds, ...policy }] });
  const want = (replicas: number) => site.world.workloads.set("train", { replicas, gpus: 1 });
  want(busy);
  await site.clock.sleep(13 * minutes);
  const report = (status: string, length: number) => {
    device.set(status);
    return site.clock.sleep(length * minutes);
  };
  return { site, want, report, feeds, first: site.world.machine("gpu-1") };
}

test.each([false, true])("a wake that the battery ends is repeated, and asks only if the case was opened: %s", async (opened) => {
  const { first, report, site, want } = await start(1, 0);
  first.host.readyMs = 3 * minutes;
  want(1);
  await report("OL", 1.5);
  first.bmc.log.push({ severity: "ok", message: "ACPI on", power: "turned-on" });
  if (opened) first.bmc.log.push({ severity: "warning", message: "Chassis intrusion", opened });
  await report("OB LB", 3);
  expect([site.wakes(), site.on()]).toEqual([1, []]);
  await report("OL", 8);
  expect(await site.attention()).toEqual(opened ? [expect.stringContaining("asleep: Chassis intrusion. Wake it?")] : []);
  expect(first.pods.length).toBe(opened ? 0 : 1);
});

test("a sleeper that somebody had switched on is still asked about after the battery has shut it down", async () => {
  const { first, report, site, want } = await start(1, 0);
  first.host.neverBoots = true;
  first.press("on");
  first.bmc.log.push({ severity: "ok", message: "Power button", power: "button" });
  await report("OB LB", 9);
  want(1);
  await report("OL", 4);
  expect([site.on(), await site.attention()]).toEqual([[], [expect.stringContaining("Power button")]]);
});

test("a wake whose turn comes during a short outage is repeated as soon as mains is back", async () => {
  const { report, site, want } = await start(2, 0, { coldStart: { pools: [], stagger: "30s" } });
  want(2);
  await report("OL", 0.25);
  await report("OB", 0.5);
  expect(site.on()).toHaveLength(1);
  await report("OL", 2);
  expect(site.on()).toHaveLength(2);
});

test.each(["before", "after"])("a machine serves again if the battery takes it from a sleep %s the shutdown", async (when) => {
  const { first, report, site, want } = await start(1, 1);
  first.host.shutdownMs = minutes;
  if (when === "before") first.volumes = ["data"];
  want(0);
  await site.running("sleep", "gpu-1");
  await report("OB LB", 4);
  expect(site.on()).toEqual([]);
  want(1);
  await report("OL", 6);
  expect([first.pods.length, site.wakes(), await site.attention()]).toEqual([1, 1, []]);
});

test("a machine that is on after a failed wake keeps its watts, is shut down for the battery, and stays off", async () => {
  const { first, report, site, want } = await start(2, 0, { watts: { limit: 500 } });
  first.host.gpusMissing = 1;
  want(1);
  await site.until("it is quarantined", async () => (await site.runtime.ledger.of("gpu-1")).quarantine);
  await report("OL", 2);
  expect(site.on()).toEqual(["gpu-1"]);
  await report("OB LB", 2);
  expect(site.on()).toEqual([]);
  await report("OL", 5);
  expect(site.on()).toEqual(["gpu-2"]);
});

test("no sleeper wakes for pods that fit on a machine that comes back", async () => {
  const { report, site, want } = await start(3, 2);
  const before = site.on();
  await report("OB LB", 2);
  want(0);
  want(2);
  await report("OL", 6);
  expect(site.on()).toEqual(before);
});

test.each(["its BMC is dead", "no UPS feeds it any more"])("pods do not wait for the return of a machine if %s", async (why) => {
  const { feeds, first, report, site, want } = await start(2, 1);
  await report("OB LB", 2);
  if (why === "its BMC is dead") first.bmc.silent = true;
  else feeds.delete("gpu-1");
  want(0);
  want(1);
  await report("OL", 20);
  expect(site.on()).toEqual(["gpu-2"]);
});

test("a sleeper that starts with mains sleeps again, and the return waits for its watts", async () => {
  const { report, site } = await start(2, 1, { watts: { limit: 500 } });
  site.world.workloads.set("train", { replicas: 0 });
  await report("OB LB", 2);
  site.world.machine("gpu-2").press("on", 10_000);
  await report("OL", 5);
  expect(site.on()).toEqual(["gpu-2"]);
  expect(await site.attention()).toContain("Utility power is back, but these machines are still down: gpu-1");
  await site.until("it is back", () => site.on().includes("gpu-1"));
  expect(site.on()).toEqual(["gpu-1"]);
});

test("a short outage does not end an upgrade that waits for the morning", async () => {
  const end = Date.parse("2026-01-01T00:20Z");
  const { report, site } = await start(1, 1, { hasQuiet: true, quietUntil: (now) => (now < end ? end : undefined) });
  const run = await site.say("upgrade-requested", { machine: "gpu-1", version: "v1.14.0" });
  await shows(site, run, "after the quiet hours");
  await report("OB", 1);
  await report("OL", 1);
  expect(await site.ended(run)).toBe("ok");
});
