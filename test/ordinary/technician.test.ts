// Lightsout neither cuts nor starts a machine on which somebody may be working.
import { describe, expect, test } from "vitest";
import { methods } from "./failures.ts";
import { wireUp } from "./hardware.ts";
import { startPods } from "./pods.ts";
import { minutes, type OrdinaryRig, onCall, type Setup, serves, withRig } from "./rig.ts";

function withTools(rig: OrdinaryRig, name: string) {
  const { clock, hypervisors, lightsout, phones } = rig;
  const box = name === "pve1" ? hypervisors.host(name) : rig.world.machine(name);
  startPods(rig);
  const older = box.writes.length;
  const asking = async () =>
    (await Array.fromAsync(lightsout.worker.runs.newest())).find(
      ({ key, status }) => [name, "cluster"].includes(key) && status === "asking",
    );
  return {
    ...rig,
    ...wireUp(box),
    asking,
    pass: (length: number) => clock.sleep(length * minutes),
    sent: () => box.writes.slice(older).map(({ verb }) => verb),
    approve: async () => rig.type(`lightsout approve ${(await asking())?.run} --yes${name !== "pve1" ? "" : ` --confirm ${name}`}`),
    questions: () =>
      JSON.stringify(phones.of(onCall).filter(({ buttons, over }) => !over && buttons.some(({ does }) => does === "approve"))),
    async until(isMet: () => unknown) {
      for (let seconds = 0; !(await isMet()); seconds += 1) {
        expect(seconds, String(isMet)).toBeLessThan(1200);
        await clock.sleep(1000);
      }
    },
  };
}

const play = (setup: Setup, scenario: (tools: ReturnType<typeof withTools>) => Promise<void>, name = "w-01") =>
  withRig({ machines: ["cp-01", "w-01", "w-02"], ...setup }, (rig) => scenario(withTools(rig, name)));

const host: Setup = {
  proxmox: { hosts: { pve1: ["w-01"], pve2: ["cp-01"], pve3: ["w-02"] }, onboot: true },
  declaredHosts: { pve1: {} },
};
const withoutQuorum: Setup = { siteKeys: { guards: { quorumLoss: "power-cycle" } } };
const warning = "somebody may be working on";

describe("if the supply fails after the recovery's power-off", () => {
  test.for([
    ["a worker, before its fence", {}, "w-01", false],
    ["a worker, after its fence", {}, "w-01", true],
    ["the only control plane", withoutQuorum, "cp-01", false],
    ["a hypervisor", host, "pve1", false],
  ] as const)("connecting the cord starts nothing until one approval: %s", ([, setup, name, isFenced]) =>
    play(
      setup,
      async ({ approve, asking, box, clock, pass, questions, setCord, until, world }) => {
        box.hang();
        if (name === "pve1") await until(asking).then(() => void approve());
        await until(() => (isFenced ? box.node.taintedAt !== undefined : box.power() === "off"));
        if (!isFenced) await clock.sleep(3000);
        box.host.whenMainsReturn = "off";
        setCord(false);
        await pass(33);
        setCord(true);
        await pass(6);
        expect([box.power(), questions()]).toEqual(["off", expect.stringContaining(warning)]);
        await approve();
        await until(() => ["cp-01", "w-01"].every((node) => serves(world.machine(node))));
      },
      name,
    ),
  );

  test.for([
    ["its BMC is back after five minutes", 5, "off", ["force-off", "power-on"]],
    ["it boots when it is repaired", 35, "on", ["force-off"]],
  ] as const)("no operator is needed if %s", ([, length, whenMainsReturn, requests]) =>
    play({}, async ({ box, pass, sent, setCord, until }) => {
      box.hang();
      await until(() => box.node.taintedAt !== undefined);
      box.host.whenMainsReturn = whenMainsReturn;
      setCord(false);
      await pass(length);
      setCord(true);
      await until(() => serves(box));
      expect(sent()).toEqual(requests);
    }),
  );

  test.for(["open", "declined"])("the machine returns to service when the technician starts it, with the request %s", (request) =>
    play({}, async ({ asking, box, pass, questions, sent, setCord, type, until }) => {
      box.hang();
      await until(() => box.node.taintedAt !== undefined);
      box.host.whenMainsReturn = "off";
      setCord(false);
      await pass(35);
      setCord(true);
      await until(asking);
      if (request === "declined") expect(await type("lightsout approve w-01 --refuse")).toMatchObject({ exit: 0 });
      await pass(2);
      box.press("on");
      await until(() => serves(box));
      expect([sent(), questions()]).toEqual([["force-off"], "[]"]);
    }),
  );
});

test("an approval to bring a machine back expires, even if it was given late in the silence", () =>
  play({}, async ({ approve, asking, box, pass, questions, sent, setCord, until }) => {
    box.press("off");
    await until(asking);
    box.host.whenMainsReturn = "off";
    setCord(false);
    await pass(25);
    await approve();
    await pass(10);
    setCord(true);
    await pass(5);
    expect([sent(), questions()]).toEqual([[], expect.stringContaining(warning)]);
  }));

test.for([false, true])("an old approval does not force off a repaired hypervisor (stays in its setup: %s)", (isInSetup) =>
  play(
    { ...host, hasResetTime: false, bootMs: 4 * minutes },
    async ({ approve, asking, box, pass, sent, setCord, until, world }) => {
      box.hang();
      await until(asking);
      setCord(false);
      await pass(2);
      await approve();
      await pass(35);
      box.host.neverBoots = isInSetup;
      setCord(true);
      await pass(12);
      expect([sent(), (await asking())?.step, serves(world.machine("w-01"))]).toEqual([
        [],
        isInSetup ? "ask: hypervisor" : undefined,
        !isInSetup,
      ]);
    },
    "pve1",
  ),
);

test.for([
  ["a worker without a reset time", 35, { ...methods.AMT, hasResetTime: false }, "w-01"],
  ["a worker", 8, {}, "w-01"],
  ["the only control plane", 12, withoutQuorum, "cp-01"],
] as const)("%s is not cut in its firmware setup after a repair of %i minutes, until one approval", ([, length, setup, name]) =>
  play(
    setup,
    async ({ approve, box, pass, questions, sent, setSupply, until, clock, world }) => {
      setSupply(false);
      await pass(length);
      // The control plane has no calibrated boot signal, so only the date of its reset shows the start.
      const resetAt = new Date(clock.now()).toISOString();
      if (name === "cp-01") world.ports.power.of(name).lastReset = async () => resetAt;
      box.host.neverBoots = true;
      setSupply(true);
      await pass(12);
      expect([sent(), questions()]).toEqual([[], expect.stringContaining(warning)]);
      box.host.neverBoots = false;
      await approve();
      await until(() => serves(box));
    },
    name,
  ),
);

test.for([{}, { hasResetTime: false }] as const)("a hang behind ten minutes of BMC silence needs no operator: %j", (setup) =>
  play(setup, async ({ box, pass, phones, sent, until }) => {
    box.bmc.silent = true;
    box.hang();
    await pass(10);
    expect(JSON.stringify(phones.of(onCall))).toContain("unplug");
    box.bmc.silent = false;
    await until(() => serves(box));
    expect(sent()).toEqual(["force-off", "power-on"]);
  }),
);

test("foundOff: power-on starts a machine after a long power failure, because nothing was decided before it", () =>
  play({ targetKeys: { foundOff: "power-on" } }, async ({ box, clock, pass, sent, setCord, until }) => {
    box.bmc.log = [{ at: new Date(clock.now()).toISOString(), severity: "critical", message: "AC lost", power: "ac-lost" }];
    box.host.whenMainsReturn = "off";
    setCord(false);
    await pass(35);
    setCord(true);
    await until(() => serves(box));
    expect(sent()).toEqual(["power-on"]);
  }));

test("a requested power cycle does not cut a boot that only a slow BMC shows", () =>
  play({}, async ({ box, devices, pass, sent, type }) => {
    devices.set({ requestMs: 2500 });
    box.hang();
    await type("lightsout power cycle w-01 --hard --yes");
    await pass(0.5);
    box.press("off");
    box.press("on");
    await pass(4);
    expect([sent(), serves(box)]).toEqual([[], true]);
  }));
