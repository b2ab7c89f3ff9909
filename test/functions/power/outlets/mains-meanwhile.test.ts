import { describe, expect, test } from "vitest";
import type { Machine } from "#adapters/inventory/port.ts";
import { loadFunctions } from "#config/wire/functions.ts";
import { planEvent } from "#events";
import { createPreflight } from "#functions/operator/preflight.ts";
import { reload } from "../../reload.ts";
import { lost, rack, startRig } from "../../rig.ts";
import { minutes } from "../../scaling/site.ts";
import { type FedSite, machine, outletOf, outletsOf, pi, server, serves, startFed, startOnUps } from "./mains-site.ts";

const ok = expect.stringMatching(/^ok/);

describe("a reload that renames an outlet", () => {
  async function rename(site: FedSite): Promise<void> {
    const name = "apc pdu-a outlet 1";
    Object.assign(site.ports.mains.outlets(machine)[0] ?? {}, { name });
    Object.assign(site.box.facts, { mains: [{ kind: "apc", name }] satisfies Machine["mains"] });
    Object.assign(site.world.ports, { power: site.ports.power, capacity: site.ports.capacity });
    await reload(site, await loadFunctions(undefined));
  }

  test("does not cut a machine again that its run has restarted", async () => {
    const site = await startFed(pi, "drilled");
    const run = await site.lose();
    await site.until("its outlet is on again", async () => (await site.lines(run)).join().includes("its outlets are on"));
    await rename(site);
    expect([await site.result(run), site.sent().filter((verb) => verb === "mains-off").length, serves(site.box)]).toEqual([ok, 1, true]);
  });

  test("while it is off gives the machine its mains back, and proves nothing in a drill", async () => {
    const site = await startFed(pi);
    const run = await site.order("drill-requested");
    await site.answer(run, true);
    await site.until("it is checked", async () => (await site.lines(run)).join().includes("let it be without mains"));
    await rename(site);
    expect([await site.result(run), serves(site.box)]).toEqual([expect.stringContaining("have changed since the approval"), true]);
  });
});

describe("after a power failure", () => {
  test("a machine comes back whose plug needs ten minutes to find its network", async () => {
    const { box, clock, device } = await startOnUps(pi, "drilled");
    device.set("OB");
    await clock.sleep(6 * minutes);
    outletOf(box).silent = true;
    device.set("OL");
    await clock.sleep(15 * minutes);
    outletOf(box).silent = false;
    await clock.sleep(10 * minutes);
    expect(serves(box)).toBe(true);
  });

  test.each(["silent", "unsure"] as const)("a server is switched on whose outlets stayed off, and are %s at first", async (fault) => {
    const { box, clock, order, result } = await startFed(server, "drilled");
    expect(await result(await order("power-off-requested"))).toEqual(ok);
    for (const outlet of box.outlets) outlet.press("off");
    for (const outlet of box.outlets) outlet[fault] = true;
    const run = await order("power-on-requested");
    await clock.sleep(4 * minutes);
    for (const outlet of box.outlets) outlet.silent = false;
    expect([await result(run), serves(box)]).toEqual([ok, true]);
  });

  test("a sleeping server whose outlets stayed off is woken after a question", async () => {
    const { agreed, box, order, question, result } = await startFed({ ...server, pool: "workers" }, "drilled");
    expect(await result(await order("sleep-requested"))).toEqual(ok);
    for (const outlet of box.outlets) outlet.press("off");
    const run = await order("wake-requested");
    expect([await question(run), outletsOf(box)]).toEqual([expect.stringContaining("its outlets were switched off"), [false, false]]);
    expect([await agreed(run), serves(box)]).toEqual([ok, true]);
  });
});

test("a drill of a sleeper asks about a disturbance in the step that older journals have", async () => {
  const { answer, box, order, result, summary, until } = await startFed({ pool: "workers" });
  expect(await result(await order("sleep-requested"))).toEqual(ok);
  box.bmc.log.push({ message: "Chassis intrusion", opened: true } as (typeof box.bmc.log)[number]);
  const run = await order("drill-requested");
  await answer(run, true);
  await until("it asks again", async () => (await summary(run))?.reason?.includes("Wake it?"));
  expect((await summary(run))?.step).toBe("wake it all the same");
});

test.each([
  ["only a plug", pi, ["recovery", "off"]],
  ["Wake-on-LAN and a plug", { switchedBy: "wol", outlets: 1 } as const, ["recovery"]],
])("lists show that the cut of a machine with %s asks before its drill", async (_, options, against) => {
  const { runtime } = await startRig({ machines: [{ name: machine, ...options }] });
  const objections = await createPreflight(runtime.guards, await loadFunctions(undefined))(machine);
  expect(objections).toContainEqual(expect.objectContaining({ guard: "mains", says: "ask", against }));
});

test("a BMC that becomes very slow costs a recovery its evidence, and no more", async () => {
  const rig = await startRig({ machines: rack });
  const run = await lost(rig);
  const power = rig.world.ports.power.of("gpu-02");
  power.eventLog = (_, signal) => rig.clock.sleep(10 * minutes, signal).then(() => []);
  expect(await rig.ended(run)).toBe("ok");
});

test("the plan of a revival waits for the silent BMC once, so that the API answers in time", async () => {
  const { box, clock, runtime } = await startFed(server, "drilled");
  Object.assign(box.bmc, { silent: true, answerMs: 9000 });
  const begun = clock.mono();
  const [plan] = await planEvent(runtime, { type: "revive-requested", data: { machine }, origin: "operator", source: "test" });
  expect([plan?.steps.at(-1)?.step, clock.mono() - begun]).toEqual(["note that its BMC answers", 9000]);
  expect(plan?.stops ?? "").not.toContain("could not check");
});

test("a recovery that finds a machine back, with outlets that somebody has switched on, leaves no mark on it", async () => {
  const site = await startFed(pi, "drilled");
  const marks = async () => (await site.runtime.ledger.of(machine)).left?.obligations.map(({ kind }) => kind) ?? [];
  expect(await site.ended(await site.order("power-off-requested"))).toBe("ok");
  expect(await marks()).toContain("no-mains");
  outletOf(site.box).press("on");
  await site.clock.sleep(10 * minutes);
  expect(await site.ended(await site.order("recovery-requested"))).toBe("ok");
  expect([await marks(), serves(site.box)]).toEqual([[], true]);
});
