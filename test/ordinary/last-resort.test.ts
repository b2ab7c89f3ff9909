// The manual fence outside the recovery's own wait. The workers' table has the plain cases.
import { expect, test } from "vitest";
import { methods } from "./failures.ts";
import { wireUp } from "./hardware.ts";
import { startPods } from "./pods.ts";
import { minutes, type OrdinaryRig, onCall, type Setup, serves, tickMs, withRig } from "./rig.ts";

const attest = 'lightsout attest w-01 off --reason "it is unplugged"';

function extend(rig: OrdinaryRig) {
  const { box, clock, lightsout, phones, type } = rig;
  const pods = startPods(rig);
  const hardware = wireUp(box);
  const olderWrites = box.writes.length;
  const pass = async (length: number) => {
    for (let ms = 0; ms < length * minutes; ms += tickMs) await clock.sleep(tickMs).then(pods.reconcile);
  };
  const shown = () =>
    phones
      .of(onCall)
      .flatMap(({ lines, over, text }) => (over ? [] : [text, ...lines]))
      .join("\n");
  const problems = async () => (await lightsout.status()).problems.filter(({ severity }) => severity !== "news");
  const expectFence = async () => {
    expect(shown()).toMatch(/default\/db-0.*lightsout attest w-01 off/s);
    expect(box.node.taintedAt).toBeUndefined();
    hardware.setCord(false);
    expect((await type(attest)).exit).toBe(0);
    await pass(2);
    expect([pods.bothRun(), shown()]).toEqual([true, expect.stringContaining("You may plug it in")]);
  };
  const expectReturn = async () => {
    hardware.setSupply(true);
    hardware.setCord(true);
    await pass(5);
    expect([serves(box), await problems()]).toEqual([true, []]);
  };
  const sent = () => box.writes.slice(olderWrites).map(({ verb }) => verb);
  return { ...rig, ...hardware, pods, pass, shown, problems, sent, expectFence, expectReturn };
}

const play = (setup: Setup, scenario: (rig: ReturnType<typeof extend>) => Promise<void>) =>
  withRig({ machines: ["cp-01", "w-01", "w-02", "w-03"], ...setup }, async (rig) => {
    await scenario(extend(rig));
    expect(rig.world.violations()).toEqual([]);
  });

test.for(["asks", "is stalled"])("a machine that is unplugged after the verdict is fenced while its recovery %s", (state) =>
  play({}, async ({ box, expectFence, expectReturn, pass, sent, setCord, shown, type }) => {
    await type("lightsout trust w-01 ask");
    box.hang();
    await pass(5);
    expect(shown()).not.toContain("attest");
    setCord(false);
    if (state === "is stalled") await type("lightsout approve w-01 --yes");
    await pass(5);
    await expectFence();
    await expectReturn();
    expect(sent()).toEqual([]);
  }),
);

test("a BMC that ignores the power-off leads to the manual fence", () =>
  play({}, async ({ box, expectFence, expectReturn, pass }) => {
    box.bmc.ignores = 100;
    box.hang();
    await pass(15);
    await expectFence();
    await expectReturn();
  }));

test("a confirmation before the request counts, but only after the grace period", () =>
  play({}, async ({ box, pass, pods, setCord, type }) => {
    setCord(false);
    await pass(1.5);
    await type(attest);
    await pass(1);
    expect(box.node.taintedAt).toBeUndefined();
    await pass(3);
    expect(pods.bothRun()).toBe(true);
  }));

test.for([8, 20])("a dead supply on a plug is fenced after %i minutes, and gets no second power cycle", (after) =>
  play(methods.plug, async ({ expectFence, expectReturn, pass, sent, setSupply, shown }) => {
    setSupply(false);
    await pass(5);
    expect(shown(), "it may still be booting").not.toContain("attest");
    await pass(after - 5);
    expect(shown().includes("quarantined")).toBe(after === 20);
    await expectFence();
    await expectReturn();
    expect(sent()).toEqual(["mains-off", "mains-on"]);
  }),
);

test.for([
  ["hold w-01", "release w-01"],
  ["freeze", "unfreeze"],
])("%s blocks the offer and the fence of a quarantined machine", ([block, unblock]) =>
  play(methods.plug, async ({ box, expectFence, pass, setSupply, shown, type }) => {
    setSupply(false);
    await pass(14);
    await type(`lightsout ${block} --reason repairs`);
    await pass(1);
    expect(shown()).not.toContain("attest");
    await type(attest);
    await pass(11);
    await type(`lightsout ${unblock}`);
    await pass(5);
    expect(box.node.taintedAt).toBeUndefined();
    await expectFence();
  }),
);

test.for(["plug", "WoL"])("a cordoned machine that is switched off is fenced, and is sent nothing (%s)", (method) =>
  play(methods[method], async ({ box, expectFence, pass, sent }) => {
    box.node.unschedulable = true;
    box.press("off");
    await pass(17);
    await expectFence();
    expect(sent()).toEqual([]);
  }),
);

test("a load on the plug contradicts the confirmation", () =>
  play(methods.plug, async ({ box, pass, type }) => {
    box.node.unschedulable = true;
    box.isolate();
    await pass(6);
    await type(attest);
    await pass(3);
    expect(box.node.taintedAt).toBeUndefined();
  }));

test("a confirmation lapses when an outlet without a meter is turned on", () =>
  play(methods.plug, async ({ box, pass, shown, type }) => {
    const [outlet] = box.outlets;
    outlet.hasMeter = false;
    outlet.press("off");
    await pass(5);
    expect(shown()).toContain(attest);
    await type("lightsout freeze --reason repairs");
    await type(attest);
    await pass(1);
    outlet.press("on");
    box.isolate();
    await pass(1);
    await type("lightsout unfreeze");
    await pass(8);
    expect([box.power(), box.node.taintedAt]).toEqual(["on", undefined]);
  }));

test("in a mass failure, a confirmation frees nothing until the recovery is requested, even behind another machine", () =>
  play({}, async ({ box, expectFence, pass, setSupply, shown, type, world }) => {
    setSupply(false);
    world.machine("w-02").feed(false);
    await pass(6);
    expect(shown()).toContain("lightsout recover w-01");
    await type(attest);
    await pass(13);
    expect(box.node.taintedAt).toBeUndefined();
    expect(shown()).toMatch(/Recovery is paused.*lightsout recover/s);
    expect((await type("lightsout recover w-02 w-01")).exit).toBe(0);
    await pass(2);
    await expectFence();
  }));

test.for(["is terminating", "was deleted"])("the advice about a second writer works without a BMC, if the old pod %s", (state) =>
  play(methods.none, async ({ box, clock, problems, setSupply, type, world }) => {
    const pod = { name: "app-a", owner: "Deployment/app", hasClaims: true, volumes: ["share"] };
    Object.assign(box, { pods: [pod], volumes: ["share"] });
    setSupply(false);
    await clock.sleep(6 * minutes);
    world.machine("w-02").volumes = box.volumes.splice(0);
    box.pods = state === "was deleted" ? [] : [{ ...pod, evicted: true }];
    world.machine("w-02").pods.push({ ...pod, name: "app-b", since: new Date(clock.now()).toISOString() });
    await clock.sleep(4 * minutes);
    const findAlarm = async () => (await problems()).find(({ id }) => id.startsWith("second-writer"));
    expect((await findAlarm()).commands).toEqual(["lightsout why w-01", attest]);
    await type(attest);
    await clock.sleep(2 * minutes);
    expect([box.node.taintedAt, await findAlarm()]).toEqual([expect.any(Number), undefined]);
  }),
);

test("after a cancelled recovery, the phone says how to free the pods, before and after a confirmation", () =>
  play({}, async ({ pass, pods, setCord, shown, type }) => {
    setCord(false);
    await pass(4);
    await type("lightsout cancel w-01");
    await pass(3);
    expect(shown()).toContain("lightsout recover w-01");
    await type(attest);
    await pass(2);
    expect([pods.bothRun(), shown()]).toEqual([false, expect.stringContaining("lightsout recover w-01")]);
    await type("lightsout recover w-01");
    await pass(3);
    expect(pods.bothRun()).toBe(true);
  }));

test("a machine on a PiKVM that does not boot after its power cycle is fenced", () =>
  play({ targetCan: ["on", "off", "graceful-off", "reset"], hasResetTime: false }, async ({ box, expectFence, pass, sent }) => {
    box.host.neverBoots = true;
    box.hang();
    await pass(8);
    await expectFence();
    expect(sent()).toEqual(["force-off", "power-on"]);
  }));

test.for([
  ["asks", "started"],
  ["asks", "finished"],
  ["is stalled", "started"],
  ["is stalled", "finished"],
  ["is stalled", "intent"],
])("a confirmation while the recovery %s survives a crash at the next journal entry of the kind %s", ([state, kind]) => {
  let crash: (() => void) | undefined;
  return play(
    { onFact: ({ is }) => is === kind && crash?.() },
    async ({ box, lightsout, pass, pods, sent, setCord, startInstance, type }) => {
      await type("lightsout trust w-01 ask");
      box.hang();
      await pass(4);
      setCord(false);
      if (state === "is stalled") await type("lightsout approve w-01 --yes");
      await pass(4);
      const olderTaints = box.did.taint;
      crash = lightsout.kill;
      void type(attest);
      await pass(1);
      crash = undefined;
      expect([lightsout.state, box.node.taintedAt]).toEqual(["dead", undefined]);
      const next = await startInstance("next");
      await pass(6).finally(next.kill);
      expect([pods.bothRun(), box.did.taint - olderTaints, sent()]).toEqual([true, 1, []]);
    },
  );
});

test("operators are notified if the controller that offers the fence keeps failing", () => {
  const reconcile = () => Promise.reject(new Error("it is broken"));
  const controller = (one) => (one.name === "manual-fences" ? { ...one, reconcile } : one);
  return play({ sabotage: { controller } }, async ({ pass, shown }) => {
    await pass(10);
    expect(shown()).toMatch(/ask operators to unplug machines.*it is broken/s);
  });
});
