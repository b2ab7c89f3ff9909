// A VM stops or is halted while its host keeps running.
import { expect, test } from "vitest";
import { withHosts } from "#test/ordinary/hosts.ts";
import { minutes, type OrdinaryRig, withRig } from "#test/ordinary/rig.ts";
import { allServe, loneHost, phoneTexts, watchPower } from "./site.ts";

const startsUnasked = { foundOff: "power-on" };

test.for<[string, string[], object, ((rig: OrdinaryRig) => unknown)?]>([
  ["with foundOff: power-on", ["power-on"], startsUnasked],
  ["without that key", [], {}],
  ["that is held", [], startsUnasked, (rig) => rig.type("lightsout hold w-01 --reason resize")],
  ["that is cordoned", [], startsUnasked, (rig) => Object.assign(rig.box.node, { unschedulable: true })],
])("a stopped VM %s gets %j", ([, expected, targetKeys, prepare]) =>
  withRig({ ...loneHost(), targetKeys }, async (rig) => {
    const sent = watchPower(rig);
    await prepare?.(rig);
    rig.box.press("off");
    await rig.clock.sleep(5 * minutes);
    expect([sent("w-01"), rig.box.isReady()]).toEqual([expected, expected.length > 0]);
  }),
);

test("a stopped VM frees its pods while Proxmox has no quorum, and starts when the quorum is back", () =>
  withHosts({ layout: { hosts: { pve1: ["cp-01", "w-01", "w-02"], pve2: [] } }, targetKeys: startsUnasked }, async (rig) => {
    rig.hypervisors.host("pve2").press("off");
    await rig.pass(2 * minutes);
    rig.box.press("off");
    await rig.pass(7 * minutes);
    expect(rig.movedAt["db-0"]).toBeLessThan(3.5 * minutes);
    expect(phoneTexts(rig).join()).toMatch(/w-01.*quorum/s);
    rig.hypervisors.host("pve2").press("on");
    await allServe(rig);
  }));

test.for([
  [{ halted: "io-error" }, "Proxmox has halted it (io-error)"],
  [{ lock: "backup" }, "Proxmox has locked it (backup)"],
] as const)("a silent VM with %j is reported with its cause in three minutes, and is recovered when the cause ends", ([state, cause]) =>
  withRig(loneHost(), async (rig) => {
    const sent = watchPower(rig);
    const vm = Object.assign(rig.hypervisors.vm("w-01"), state);
    rig.box.hang();
    await rig.clock.sleep(3 * minutes);
    expect(phoneTexts(rig).join()).toContain(cause);
    expect(phoneTexts(rig).join()).toContain("Check w-01 in Proxmox");
    await rig.clock.sleep(12 * minutes);
    expect([sent("w-01"), rig.phones.all.filter(({ message }) => !message.over && message.severity !== "news").length]).toEqual([[], 1]);
    Object.assign(vm, { halted: undefined, lock: undefined });
    await allServe(rig);
    expect(sent("w-01")).toEqual(["force-off", "power-on"]);
  }),
);
