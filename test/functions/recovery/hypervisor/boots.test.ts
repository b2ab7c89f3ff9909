// A host that boots or flashes looks dead. Neither Lightsout nor its advice may cut it.
import { expect, test } from "vitest";
import { whyHostIsBusy } from "#events";
import { wireUp } from "#test/ordinary/hardware.ts";
import { minutes, type OrdinaryRig, runToEnd, type Setup, withRig } from "#test/ordinary/rig.ts";
import {
  allServe,
  approve,
  endOfRecovery,
  loneHost,
  phoneTexts,
  plug,
  recoveriesOf,
  requestFor,
  threeHosts,
  until,
  watchPower,
} from "./site.ts";

const post = { firmwareUpdate: false, booting: true, raw: "MemoryInitializationStarted" };
const flash = { firmwareUpdate: true, raw: "BIOS update" };
const idle = { firmwareUpdate: false, raw: "idle" };
const cycle = ["force-off", "power-on"];

function extend(rig: OrdinaryRig) {
  const sentTo = watchPower(rig);
  rig.box.pods.push({ name: "db-0", owner: "StatefulSet/db", hasClaims: true });
  const phone = (): string => phoneTexts(rig).join();
  /** Checks the phone throughout, because its messages are edited. */
  const expectNoAdviceToCut = (ms: number) => {
    const end = rig.clock.mono() + ms;
    return until(rig, "time passes", () => {
      expect(phone()).not.toMatch(/unplug|dead or hung|lightsout (attest|approve|power cycle pve1)/);
      return rig.clock.mono() >= end;
    });
  };
  return { ...rig, host: rig.hypervisors.host("pve1"), sent: () => sentTo("pve1"), phone, expectNoAdviceToCut };
}

const withHost = (setup: Setup, play: (rig: ReturnType<typeof extend>) => Promise<void>) => withRig(setup, (rig) => play(extend(rig)));

test.for([
  ["in a cluster", threeHosts({}, true)],
  ["alone", loneHost({}, true)],
] as const)("a host is left alone during a long POST, and while its system boots after it (%s)", ([, setup]) =>
  withHost(setup, async (rig) => {
    rig.host.host.bootMs = 8 * minutes;
    rig.host.panic(0);
    rig.host.bmc.activity = post;
    await rig.expectNoAdviceToCut(7 * minutes);
    expect(rig.phone()).toContain("leave its power on: it is booting: MemoryInitializationStarted");
    rig.host.bmc.activity = idle;
    await rig.expectNoAdviceToCut(2 * minutes);
    await allServe(rig);
    expect([await recoveriesOf(rig), rig.sent()]).toEqual([[], []]);
  }),
);

test("nobody is asked to unplug a host that is on during its grace period", () =>
  withHost({ ...threeHosts({}, true), hasResetTime: false, bootMs: 4 * minutes }, async (rig) => {
    rig.host.panic(0);
    await rig.clock.sleep(3.5 * minutes);
    expect((await rig.type("lightsout attention")).out).toMatch(/grace\s+period/);
    expect(rig.phone()).not.toContain("unplug");
  }));

test("the date of a reset shows a boot that began before the first reading", () => {
  const life = { mark: { power: "on", lastReset: "2026-01-01T00:00:00Z" }, starts: 0, graceMs: 5 * minutes } as const;
  const after = (ms: number) => whyHostIsBusy(life, { at: Date.parse(life.mark.lastReset) + ms });
  expect([after(4 * minutes), after(5 * minutes)]).toEqual(["it has started (its BMC reports a new reset)", undefined]);
});

test("for a host that stays in POST, the phone offers a power cycle, which works", () =>
  withHost(threeHosts(), async (rig) => {
    rig.host.bmc.activity = post;
    rig.host.hang();
    await rig.expectNoAdviceToCut(14 * minutes);
    await until(rig, "the offer", () => rig.phone().includes("lightsout power cycle pve1 --hard"));
    expect(await runToEnd(rig, "power-cycle", "power cycle pve1 --hard")).toBe("ok");
    await allServe(rig);
  }));

test("a flash protects the host even while its BMC is silent, and the request follows its end", () =>
  withHost(threeHosts(), async (rig) => {
    rig.host.bmc.activity = flash;
    rig.host.hang();
    await rig.expectNoAdviceToCut(17 * minutes);
    expect((await rig.type("lightsout attention")).out).toContain("Check the progress of the update");
    rig.host.bmc.silent = true;
    await rig.expectNoAdviceToCut(6 * minutes);
    expect(rig.phone()).toMatch(/db-0.*No pod can be freed now: the host pve1 must keep its power/s);
    Object.assign(rig.host.bmc, { silent: false, activity: idle });
    await requestFor(rig);
  }));

test("the fence of a VM is offered only when the hold on its host has ended", () =>
  withHost(threeHosts(), async (rig) => {
    await rig.type("lightsout hold pve1 --reason updates");
    wireUp(rig.host).setCord(false);
    await rig.expectNoAdviceToCut(6 * minutes);
    expect(rig.phone()).toContain("lightsout release pve1");
    await rig.type("lightsout release pve1");
    await until(rig, "the offer", () => rig.phone().includes("lightsout attest w-01 off"));
  }));

test("a host with a slow BMC is not cut if it was reset just before the approval", () =>
  withHost({ ...threeHosts(), bootMs: 5 * minutes }, async (rig) => {
    rig.devices.setBmc("pve1", { requestMs: 2500 });
    rig.host.hang();
    await requestFor(rig);
    rig.host.panic(0);
    await approve(rig);
    expect(await endOfRecovery(rig)).toMatch(/^ok.*responds/);
    expect(rig.sent()).toEqual([]);
  }));

test.for([true, false])("if a reset does not bring the host back, Lightsout waits and asks again (approved before: %s)", (isApproved) =>
  withHost(loneHost(), async (rig) => {
    rig.host.hang();
    await requestFor(rig);
    rig.host.press("off");
    rig.host.press("on");
    rig.host.hang();
    if (isApproved) await approve(rig);
    await rig.clock.sleep(1.5 * minutes);
    expect(await recoveriesOf(rig)).toMatchObject([{ status: "waiting", reason: expect.stringContaining("for it to boot") }]);
    expect([(await requestFor(rig)).reason, rig.sent()]).toEqual([expect.stringContaining("it was started"), []]);
    await approve(rig);
    await allServe(rig);
    expect(rig.sent()).toEqual(cycle);
  }),
);

test.for([1, 2, 3])("a BMC that misses one call in ten does not restart the grace period (seed %i)", (seed) =>
  withHost({ ...loneHost(), bootMs: 5 * minutes }, async (rig) => {
    rig.devices.setBmc("pve1", { misses: 0.1, seed });
    rig.host.hang();
    await requestFor(rig);
    expect(rig.devices.missedBy("pve1")).toBeGreaterThan(0);
    expect(rig.elapsed()).toBeLessThan(9 * minutes);
  }),
);

test.for([
  ["boots", undefined],
  ["stays off", /It is off/],
] as const)("an approval from before a repair does not switch a host that then %s", ([how, question]) =>
  withHost({ ...loneHost(), hasResetTime: false, bootMs: 4 * minutes }, async (rig) => {
    const { setCord } = wireUp(rig.host);
    if (how === "stays off") rig.host.press("off");
    else rig.host.hang();
    await requestFor(rig);
    setCord(false);
    await rig.clock.sleep(2 * minutes);
    await approve(rig);
    await rig.clock.sleep(40 * minutes);
    if (how === "stays off") rig.host.host.whenMainsReturn = "off";
    setCord(true);
    if (question) expect((await requestFor(rig)).reason).toMatch(question);
    else expect(await endOfRecovery(rig)).toMatch(/responds again/);
    expect(rig.sent()).toEqual([]);
  }),
);

test("a host that somebody power-cycles at its plug is not cut during that boot", () =>
  withHost({ ...loneHost(plug), bootMs: 3 * minutes }, async (rig) => {
    rig.host.hang();
    await requestFor(rig);
    rig.host.outlets[0].press("off");
    await rig.clock.sleep(30_000);
    rig.host.outlets[0].press("on");
    await approve(rig);
    expect([await endOfRecovery(rig), rig.sent()]).toEqual([expect.stringMatching(/Verified guests: cp-01, w-01$/), []]);
  }));

test("after a short repair, a host in its firmware setup is not cut on the earlier approval", () =>
  withHost(loneHost(), async (rig) => {
    const { setSupply } = wireUp(rig.host);
    rig.host.hang();
    await requestFor(rig);
    setSupply(false);
    await approve(rig);
    await rig.clock.sleep(12 * minutes);
    setSupply(true);
    rig.host.hang();
    expect([(await requestFor(rig)).reason, rig.sent()]).toEqual([expect.stringContaining("somebody may be working on it"), []]);
  }));
