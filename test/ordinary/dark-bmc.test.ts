import { expect, test } from "vitest";
import { startPods } from "./pods.ts";
import { minutes, type OrdinaryRig, onCall, serves, withRig } from "./rig.ts";

async function expectAllClear({ lightsout, world }: OrdinaryRig): Promise<void> {
  expect(world.machines().flatMap((machine) => (serves(machine) ? [] : machine.name))).toEqual([]);
  expect((await lightsout.status())?.problems.filter(({ severity }) => severity !== "news")).toEqual([]);
  expect(world.violations()).toEqual([]);
}

/** Returns a function that lists the requests which have reached the BMC since this call. */
function recordWrites({ box }: OrdinaryRig): () => string[] {
  const older = box.writes.length;
  return () => box.writes.slice(older).map(({ verb }) => verb);
}

test("a machine that boots when its power returns after 40 minutes is put back in service, and is sent nothing", () =>
  withRig({}, async (rig) => {
    const { box, clock } = rig;
    const writes = recordWrites(rig);
    box.feed(false);
    await clock.sleep(40 * minutes);
    box.feed(true);
    await clock.sleep(15 * minutes);
    expect(writes()).toEqual([]);
    await expectAllClear(rig);
  }));

test("a BMC that returns is not reported as silent while the recovery has yet to read it", async () => {
  const story: string[] = [];
  await withRig({ story: (line) => story.push(line) }, async ({ begin, box, clock }) => {
    box.feed(false);
    await clock.sleep(40 * minutes);
    begin();
    box.feed(true);
    await clock.sleep(5 * minutes);
  });
  const messages = story.filter((line) => line.includes("phone, ")).join("\n");
  expect(messages).toContain("w-01 is back in service");
  expect(messages).not.toContain("waiting for a BMC");
});

test("a hung machine is recovered when its BMC answers again after 25 minutes", () =>
  withRig({}, async (rig) => {
    const { box, clock } = rig;
    const writes = recordWrites(rig);
    box.bmc.silent = true;
    box.hang();
    await clock.sleep(25 * minutes);
    box.bmc.silent = false;
    await clock.sleep(15 * minutes);
    expect(writes().filter((verb) => verb !== "power-off")).toEqual(["force-off", "power-on"]);
    await expectAllClear(rig);
  }));

test.for([6, 45])("a confirmation after %i minutes frees the pods of an unplugged machine, although every call to it times out", (after) =>
  withRig({}, async (rig) => {
    const { box, clock, phones, type } = rig;
    const pods = startPods(rig);
    const shown = () =>
      phones
        .of(onCall)
        .flatMap(({ lines, over, text }) => (over ? [] : [text, ...lines]))
        .join("\n");
    await type(`lightsout trust ${box.name} ask`);
    box.feed(false);
    await clock.sleep(after * minutes);
    expect(shown()).toMatch(/default\/db-0.*unplug every power cord.*lightsout attest w-01 off/s);
    expect(await phones.write(onCall, "why w-01")).toContain('To confirm: lightsout attest w-01 off --reason "it is unplugged"');
    expect((await type(`lightsout approve ${box.name} --yes`))?.exit).toBeGreaterThan(0);
    await clock.sleep(minutes);
    expect(box.node.taintedAt).toBeUndefined();

    rig.begin();
    await type(`lightsout attest ${box.name} off --reason unplugged`);
    await clock.sleep(minutes - rig.elapsed());
    expect(box.node.taintedAt).toBeDefined();
    await clock.sleep(2 * minutes);
    pods.reconcile();
    expect([pods.bothRun(), shown()]).toEqual([true, expect.stringContaining("You may plug it in")]);

    box.feed(true);
    await clock.sleep(10 * minutes);
    await expectAllClear(rig);
  }),
);

test.for([
  ["power on w-01", "before"],
  ["power on w-01", "after"],
  ["power cycle w-01 --hard", "before"],
  ["power cycle w-01 --hard", "after"],
])("a futile %s %s the confirmation does not end the guidance", ([command, when]) =>
  withRig({}, async (rig) => {
    const { box, clock, phones, type } = rig;
    const tryCommand = () => type(`lightsout ${command}`).then(() => clock.sleep(25 * minutes));
    const steps = () => phones.of(onCall).flatMap(({ advice, over }) => (over ? [] : (advice?.[0]?.code ?? [])));
    startPods(rig);
    box.feed(false);
    await clock.sleep(6 * minutes);
    if (when === "before") await tryCommand();
    expect(steps()).toEqual(["unplug"]);
    await type("lightsout attest w-01 off --reason unplugged");
    await clock.sleep(3 * minutes);
    if (when === "after") await tryCommand();
    expect(steps()).toEqual(["plug-in"]);
    box.feed(true);
    await clock.sleep(10 * minutes);
    await expectAllClear(rig);
  }),
);

test("a fenced machine says why it is urgent again when its pods fail on another machine", () =>
  withRig({}, async (rig) => {
    const { box, clock, phones, type, world } = rig;
    const pods = startPods(rig);
    box.feed(false);
    await clock.sleep(5 * minutes);
    await type("lightsout attest w-01 off --reason unplugged");
    await clock.sleep(minutes);
    pods.reconcile();
    await clock.sleep(20 * minutes);
    const shown = () =>
      phones
        .of(onCall)
        .flatMap(({ lines, over }) => (over ? [] : lines))
        .join("\n");
    expect(shown()).toContain("No pod waits for it any more");
    world.machine("w-02").hang();
    await clock.sleep(3 * minutes);
    expect(shown()).toContain("not all of its workloads are known to run elsewhere");
  }));
