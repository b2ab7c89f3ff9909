import { expect, test } from "vitest";
import type { Fact } from "#events";
import { minutes, onCall, withRig } from "#test/ordinary/rig.ts";
import { allServe, requestFor, threeHosts, until, watchPower } from "./site.ts";

const precedesPowerOff = (fact: Fact): boolean => fact.is === "done" && fact.step.endsWith("note which other nodes serve");

test("if Proxmox goes silent during a fence, the phone offers attest, and the VM is power-cycled once when Proxmox is back", () => {
  let proxmox: { silent: boolean };
  let rounds = 0;
  // Proxmox answers for the VM while the loss is judged, and is silent during the fence.
  const onFact = (fact: Fact): void => {
    if (proxmox && precedesPowerOff(fact)) {
      rounds += 1;
      proxmox.silent = true;
    }
  };
  return withRig({ ...threeHosts(), onFact }, async (rig) => {
    const { box, clock, phones, world } = rig;
    const sent = watchPower(rig);
    proxmox = box.bmc;
    box.pods.push({ name: "db-0", owner: "StatefulSet/db", hasClaims: true });
    box.hang();
    await until(rig, "the fence", () => rounds === 1);
    await clock.sleep(10 * minutes);
    expect([rounds, sent("w-01"), box.node.taintedAt]).toEqual([1, [], undefined]);
    const open = phones.of(onCall).filter(({ over }) => !over);
    expect(open).toMatchObject([{ severity: "urgent", machines: expect.arrayContaining(["w-01"]) }]);
    expect(open[0].lines.join()).toContain("lightsout attest w-01 off");

    proxmox.silent = false;
    await allServe(rig);
    await until(rig, "all messages are closed", () => phones.of(onCall).every(({ over }) => over));
    expect([rounds, sent("w-01"), world.violations()]).toEqual([1, ["force-off", "power-on"], []]);
  });
});

test("an Off that lapses because the host is powered on uses only one round", () => {
  let onRound = (): void => undefined;
  return withRig({ ...threeHosts(), onFact: (fact) => precedesPowerOff(fact) && onRound() }, async (rig) => {
    const pve1 = rig.hypervisors.host("pve1");
    let rounds = 0;
    onRound = () => {
      rounds += 1;
      pve1.press("on");
    };
    pve1.hang();
    pve1.host.bootMs = 5 * minutes;
    await requestFor(rig);
    pve1.press("off");
    await rig.clock.sleep(3 * minutes);
    expect(rounds).toBe(1);
  });
});
