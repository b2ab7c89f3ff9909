import { describe, expect, test } from "vitest";
import { freezeGuard } from "#functions/guards/holds.ts";
import { lastOf, type Rig, rack, startRig, untouched } from "../rig.ts";

const cycle = (rig: Rig, machine = "gpu-02") => rig.say("power-cycle", { machine });
const minutes = 60_000;

describe("a hold by an annotation on the Node", () => {
  test("applies like any other hold, and is named in the refusal", async () => {
    const rig = await startRig({ machines: rack });
    const box = rig.world.machine("gpu-02");
    box.node.hold = { reason: "benchmark until Friday" };
    const run = await cycle(rig);
    expect(await rig.ended(run)).toBe("refused");
    expect(await lastOf(rig, run)).toContain("Node gpu-02 is annotated lightsout.dev/hold=benchmark until Friday");
    expect(box.did).toEqual(untouched);
  });

  test("ends at its time", async () => {
    const rig = await startRig({ machines: rack });
    const until = new Date(rig.clock.now() + 30 * minutes).toISOString();
    rig.world.machine("gpu-02").node.hold = { reason: "fans", until };
    const run = await cycle(rig);
    expect(await rig.ended(run)).toBe("refused");
    expect(await lastOf(rig, run)).toContain(`lightsout.dev/hold=fans until ${until}`);
    await rig.clock.sleep(31 * minutes);
    expect(await rig.ended(await cycle(rig))).toBe("ok");
  });

  // A text that `Date` would read as a time long ago must not end a hold.
  test.each(["tomorrow", "5", "2020-01-01", "2020-01-01T10:00", "2020-13-45T99:00:00Z", ""])(
    "applies without an end if the end is %j, and says so",
    async (until) => {
      const rig = await startRig({ machines: rack });
      rig.world.machine("gpu-02").node.hold = { reason: "fans", until };
      const run = await cycle(rig);
      expect(await rig.ended(run)).toBe("refused");
      expect(await lastOf(rig, run)).toContain(`with no expiry: lightsout.dev/hold-until=${until} is not a time`);
    },
  );

  test("applies as last seen while the cluster does not answer, until a person releases the machine", async () => {
    const rig = await startRig({ machines: rack, watch: true });
    const box = rig.world.machine("gpu-02");
    expect(await rig.ended(await rig.say("power-off-requested", { machine: "gpu-02", hard: true }))).toBe("ok");
    box.node.hold = { reason: "hands in it" };
    await rig.clock.sleep(5000);
    rig.world.api.reachable = false;
    const held = await rig.say("power-on-requested", { machine: "gpu-02" });
    expect(await rig.ended(held)).toBe("refused");
    expect(await lastOf(rig, held)).toContain(
      "the cluster does not answer, and its Node was last seen with the annotation lightsout.dev/hold=hands in it. If that no longer applies: lightsout release gpu-02",
    );
    expect(box.power()).toBe("off");

    await rig.say("hold-released", { scope: "machine", name: "gpu-02" });
    await rig.say("power-on-requested", { machine: "gpu-02" });
    await rig.until("it is on", () => box.power() === "on");
  });

  test("does not apply if it was removed before the cluster stopped answering, and still ends at its time while it does not answer", async () => {
    const rig = await startRig({
      machines: [...rack.slice(3), "gpu-01", ...["gpu-02", "gpu-03"].map((name) => ({ name, off: true }))],
      watch: true,
    });
    const on = (machine: string) => rig.say("power-on-requested", { machine });
    const isOn = (machine: string) => rig.until(`${machine} is on`, () => rig.world.machine(machine).power() === "on");
    rig.world.machine("gpu-02").node.hold = { reason: "hands in it" };
    rig.world.machine("gpu-03").node.hold = { reason: "fans", until: new Date(rig.clock.now() + 30 * minutes).toISOString() };
    await rig.clock.sleep(5000);
    rig.world.machine("gpu-02").node.hold = undefined;
    await rig.clock.sleep(5000);
    rig.world.api.reachable = false;
    await on("gpu-02");
    await isOn("gpu-02");
    expect(await rig.ended(await on("gpu-03"))).toBe("refused");
    await rig.clock.sleep(30 * minutes);
    await on("gpu-03");
    await isOn("gpu-03");
  });
});

describe("a hold covers what it names and nothing else", () => {
  const machines = [
    { name: "gpu-01", rack: "a", pool: "gpu" },
    { name: "gpu-02", rack: "b", pool: "gpu" },
    { name: "db-01", rack: "a", pool: "db" },
  ];
  test.each([
    ["machine", "gpu-01", ["gpu-01"]],
    ["pool", "gpu", ["gpu-01", "gpu-02"]],
    ["rack", "a", ["gpu-01", "db-01"]],
    ["all", "all", ["gpu-01", "gpu-02", "db-01"]],
  ] as const)("%s %s, until it is released", async (scope, name, covered) => {
    const rig = await startRig({ machines });
    await rig.say("hold-requested", { scope, name, reason: "cables" }, { actor: "bob" });
    for (const machine of machines) {
      const run = await cycle(rig, machine.name);
      const held = (covered as readonly string[]).includes(machine.name);
      expect(await rig.ended(run), machine.name).toBe(held ? "refused" : "ok");
      if (held) expect(await lastOf(rig, run)).toContain(`held by bob (${scope} ${name}): cables`);
    }
    await rig.say("hold-released", { scope, name });
    for (const machine of covered) expect(await rig.ended(await cycle(rig, machine)), machine).toBe("ok");
  });

  test("a hold with an end shows it, and ends by itself", async () => {
    const rig = await startRig({ machines });
    const until = new Date(rig.clock.now() + 2 * 60 * minutes).toISOString();
    await rig.say("hold-requested", { scope: "rack", name: "a", reason: "cables", until }, { actor: "bob" });
    const run = await cycle(rig, "db-01");
    expect(await rig.ended(run)).toBe("refused");
    expect(await lastOf(rig, run)).toContain(`held by bob (rack a, until ${until}): cables`);
    await rig.clock.sleep(2 * 60 * minutes);
    expect(await rig.ended(await cycle(rig, "db-01"))).toBe("ok");
  });
});

test("the STOP file works while the store is down, and without it no act is allowed while the store does not answer", async () => {
  const down = async (): Promise<never> => {
    throw new Error("the store is down");
  };
  let file: string | undefined = "/run/STOP";
  const guard = freezeGuard({ stopFile: () => file, settings: { freeze: down } });
  const intent = undefined as never;
  expect(await guard.check(intent)).toEqual({ says: "wait", reason: "the STOP file /run/STOP exists" });
  file = undefined;
  await expect(guard.check(intent)).rejects.toThrow("the store is down");
});

const lateObjections: readonly (readonly [string, (rig: Rig) => unknown])[] = [
  ["a freeze", (rig) => rig.say("freeze-requested", { reason: "hands in the rack" })],
  ["a STOP file", (rig) => Object.assign(rig, { stopFile: "/run/STOP" })],
  ["a hold", (rig) => rig.say("hold-requested", { scope: "machine", name: "gpu-02", reason: "hands in it" })],
  ["an annotation", (rig) => rig.runtime.settings.keepNodeHolds(new Map([["gpu-02", { reason: "hands in it" }]]))],
  ["off on purpose", (rig) => rig.runtime.ledger.change("gpu-02", (entry) => ({ ...entry, want: "off" }))],
];
for (const [name, object] of lateObjections) {
  test(`promise 10: a freeze, a hold or another desired power that comes while the BMC gets ready stops the request (${name})`, async () => {
    const rig = await startRig({ machines: rack });
    const box = rig.world.machine("gpu-02");
    box.press("off");
    await rig.clock.sleep(10_000);
    const power = rig.world.ports.power.of("gpu-02");
    const { on } = power;
    let asked = false;
    power.on = async (permit) => {
      asked = true;
      await object(rig);
      return on(permit);
    };
    await rig.say("power-on-requested", { machine: "gpu-02" });
    await rig.clock.sleep(minutes);
    expect([asked, box.writes]).toEqual([true, []]);
  });
}
