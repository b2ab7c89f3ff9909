import { expect, test } from "vitest";
import { createArms } from "#adapters/netboot/arms.ts";
import { planEvent } from "#events";
import { withImpliedPorts } from "#functions/deprecated.ts";
import {
  type Act,
  createMemoryStore,
  createWorker,
  defineEvent,
  defineFunction,
  fence,
  forceOff,
  powerOn,
  readJournal,
  takeOutOfService,
  z,
} from "#functions/mod.ts";
import { createFakeTime, createFakeWorld, testRun } from "#functions/testing/mod.ts";
import { startRig } from "./rig.ts";

const asked = defineEvent("asked", { origin: "external", schema: z.strictObject({ machine: z.string() }), key: (data) => data.machine });
const data = { machine: "a" };

function worldAndTime() {
  const time = createFakeTime();
  return { time, world: createFakeWorld(time.clock(), { machines: ["a", "b", "c"] }) };
}

test("the old names of ports and fakes answer", async () => {
  const { time, world } = worldAndTime();
  world.standing.said.set("a", "held by alice");
  const uses = ["errands", "standing", "cluster", "drills", "power"] as const;
  const spec = defineFunction({ id: "old", on: asked, uses, timeout: "1m" }, async ({ event, ports }) =>
    JSON.stringify([
      await ports.standing.against("a"),
      await ports.errands.agreed(event, { function: "old", asked: "x", emitted: "y" }),
      (await ports.cluster.room("a")).fits,
      ports.drills.now() > 0,
      ports.power.of("a").protocol,
    ]),
  );
  const run = () => testRun(spec, { data, ports: { ...world.ports }, time });
  expect((await run()).reason).toBe('["held by alice",null,true,true,"redfish"]');
  world.api.room = () => ({ fits: false, why: "full" });
  expect((await run()).reason).toContain("null,false");
});

test("a fake machine takes its configuration once, and not while none is served", async () => {
  const { netboot } = worldAndTime().world;
  await netboot.arms.arm("a", { run: "r", profile: await netboot.prepare("a", { wipe: false }), within: "1h" });
  netboot.servesConfigs = false;
  expect([netboot.take("a"), netboot.answersTalos]).toEqual([false, false]);
  netboot.servesConfigs = true;
  expect([netboot.take("a"), netboot.take("a"), (await netboot.arms.of("a"))?.state]).toEqual([true, false, "taken"]);
  expect(await netboot.arms.consume("a", "r", "it is up")).toBe(true);
});

test("a worker takes the old options, and a plan does the steps that say that they read", async () => {
  const clock = createFakeTime().clock();
  const done: string[] = [];
  const spec = defineFunction({ id: "old", on: asked, uses: [], timeout: "1m" }, async ({ step }) => {
    await step.run("write", () => done.push("write"));
    await step.run("look", () => done.push("look"), { reads: true });
  });
  const old = { guards: [], precedence: { old: ["other"] }, leases: { ttlMs: 9000, beatMs: 3000 }, keepFinishedMs: 1000 };
  const { office, runs } = createWorker({ site: "test", store: createMemoryStore({ clock }), clock, functions: [spec], ports: {}, ...old });
  const [plan] = await planEvent(office, { type: "asked", data, origin: "external", source: "test" });
  expect([done, plan?.steps.map(({ what }) => what)]).toEqual([["look"], ["would be done", "reads 1"]]);
  const run = (id: string) => ({ function: id }) as never;
  expect([office.precedence(run("old"), run("other")), office.precedence(run("other"), run("old"))]).toEqual([true, false]);
  expect(await runs.all()).toEqual([]);
});

test("a function that fences needs only the ports that it always needed, and gets those for outlets", async () => {
  const { time, world } = worldAndTime();
  const spec = defineFunction(
    {
      id: "old",
      on: asked,
      uses: ["inventory", "power", "cluster", "os"],
      acts: ["cordon", "force-off", "taint-out-of-service"],
      keeps: ["cordon", "out-of-service-taint"],
      timeout: "1h",
    },
    async ({ ports, step }) => void (await fence("a", step, ports, async () => undefined)),
  );
  const { lines, status } = await testRun(spec, { data, ports: { ...world.ports }, time });
  expect([status, world.machine("a").power()], lines.join("\n")).toEqual(["ok", "off"]);
  expect(withImpliedPorts(spec).uses).toEqual(expect.arrayContaining(["mains", "drills", "restrictions"]));
});

test.each([false, true])(
  "an act whose helper calls the gate without awaiting it is recorded, and sent once (answer lost: %s)",
  async (isLost) => {
    let sent = 0;
    const send = (permit) => void permit.gate();
    const act: Act = {
      machine: "a",
      verb: "power-on",
      observe: async () => ({ is: sent > 0 ? "done" : "not-done", seen: `${sent}` }),
      async perform(permit) {
        send(permit);
        sent += 1;
        if (isLost) throw new Error("no answer");
        return "sent";
      },
      settle: "2m",
      undo: "nothing",
    };
    const spec = defineFunction(
      { id: "old", on: asked, uses: [], acts: ["power-on"], timeout: "1h" },
      async ({ step }) => void (await step.act("on", act)),
    );
    const { journal, status } = await testRun(spec, { data, ports: {} });
    expect([status, sent, journal.filter(({ is }) => is === "intent").length]).toEqual(["ok", 1, 1]);
  },
);

test("a mark that was passed on in the first store format is removed by the run that inherits it", async () => {
  const rig = await startRig({ machines: ["a", "b"] });
  Object.assign(rig.world.machine("a").node, { unschedulable: true, cordonedBy: "test/first" });
  const obligations = [{ kind: "cordon" as const, machine: "a", undo: "kubectl uncordon a" }];
  await rig.runtime.ledger.change("a", (now) => ({ ...now, left: { run: "second", obligations, before: ["first"] } }));
  const run = await rig.say("power-cycle", data);
  expect(await rig.ended(run)).toBe("ok");
  expect(rig.world.machine("a").node.unschedulable).toBe(false);
  expect((await readJournal(rig.runtime.store, `power-cycle.${run}`)).entries).toContainEqual(
    expect.objectContaining({ before: ["first"] }),
  );
});

test.each([
  ["the site's for a machine", { perMachine: ["9/1h"] }, { perMachine: ["1/24h"] }, "a"],
  ["its own for a machine", { perMachine: ["1/24h"] }, { perMachine: ["9/1h"] }, "a"],
  ["the site's for the fleet", { fleet: "9/1h" }, { perMachine: ["9/1h"], fleet: "1/24h" }, "b"],
  ["its own for the fleet", { fleet: "1/24h" }, { perMachine: ["9/1h"], fleet: "9/1h" }, "b"],
] as const)("a site's function keeps the stricter budget: %s", async (_, limit, budget, second) => {
  const spec = defineFunction(
    { id: "own", on: asked, uses: ["inventory", "power"], acts: ["force-off", "power-on"], timeout: "1h", limit },
    async ({ event: { data }, ports, step }) => {
      await step.act("off", forceOff(data.machine, ports));
      await step.act("on", powerOn(data.machine, ports));
    },
  );
  const rig = await startRig({ machines: ["a", "b"], functions: [spec], budget });
  expect(await rig.ended(await rig.say("asked", data, { origin: "external" }))).toBe("ok");
  const run = await rig.say("asked", { machine: second }, { origin: "external" });
  await rig.until("the budget holds it back", async () => (await rig.summary(run))?.reason.includes("is used up (1/24h"));
});

test("the result of takeOutOfService has its fields, and reads as the state of power", async () => {
  const { time, world } = worldAndTime();
  const spec = defineFunction(
    { id: "old", on: asked, uses: ["inventory", "power", "cluster"], acts: ["cordon"], keeps: ["cordon"], timeout: "1h" },
    async ({ ports, step }) => {
      const found = await takeOutOfService("a", step, ports, false);
      return `${found} ${JSON.stringify(found)}`;
    },
  );
  expect((await testRun(spec, { data, ports: { ...world.ports }, time })).reason).toBe('on {"power":"on","isCordoned":true}');
});

test("arming answers the same text each time, and that text opens nothing", async () => {
  const { time, world } = worldAndTime();
  const clock = time.clock();
  const real = createArms({ kv: createMemoryStore({ clock }).kv, clock });
  const request = { run: "r", profile: await world.netboot.prepare("a", { wipe: false }), within: "1h" } as const;
  for (const arms of [real, world.netboot.arms])
    expect([await arms.arm("a", request), await arms.arm("a", request)]).toEqual(["a.r", "a.r"]);
  await real.script("a", "192.0.2.1", async () => undefined);
  expect(await real.open("a.r")).toBeUndefined();
});

test.each([
  ["a list", (guard) => [guard], ["mine"]],
  ["a function", (guard) => () => [guard], [["mine: sure?", expect.any(Number)]]],
])("a guard that is given as %s finds the approval in the form of its release", async (_, given, expected) => {
  const { time, world } = worldAndTime();
  const clock = time.clock();
  let approved = [];
  const check = async (intent) => {
    if (intent.approved.has("mine")) approved = [...intent.approved];
    return intent.approved.has("mine") ? { says: "allow", reason: "agreed" } : { says: "ask", reason: "sure?" };
  };
  const spec = defineFunction(
    { id: "old", on: asked, uses: ["inventory", "power"], acts: ["force-off"], timeout: "1h" },
    async ({ ports, step }) => void (await step.act("off", forceOff("a", ports))),
  );
  const store = createMemoryStore({ clock });
  const options = { site: "test", store, clock, functions: [spec], ports: { ...world.ports }, guards: given({ name: "mine", check }) };
  const worker = createWorker(options);
  await worker.start();
  const [run] = (await worker.accept({ type: "asked", data, origin: "external", source: "test" })).runs;
  await clock.sleep(5000);
  const { digest, nonce, step } = (await readJournal(store, `old.${run}`)).entries.find(({ is }) => is === "asked");
  const answer = { run, step, nonce, digest, approve: true };
  await worker.accept({ type: "approval-decided", data: answer, origin: "operator", source: "test", actor: "alice" });
  await clock.sleep(60_000);
  await worker.stop();
  expect([world.machine("a").power(), approved]).toEqual(["off", expected]);
});

test("the office has its old members, also while guards are created", async () => {
  const spec = defineFunction({ id: "old", on: asked, uses: [], timeout: "1m" }, async () => undefined);
  const guard = { name: "mine", check: async () => ({ says: "allow", reason: "fine" }) };
  let office = {};
  const guards = (given) => {
    office = given;
    return [guard];
  };
  await testRun(spec, { data, ports: {}, guards, precedence: { old: ["other"], name: ["old"] } });
  expect([office.guards, { ...office.precedence }]).toEqual([[guard], { old: ["other"], name: ["old"] }]);
  expect([office.watch, office.telling]).toEqual([office.workTimer, office.indexTimer]);
  office.search.wanted();
  expect([office.search.starts(new Set()), office.search.starts(new Set())]).toEqual([true, false]);
});

test("a worker without a store says so", () => {
  expect(() => createWorker({ site: "test", functions: [], ports: {}, guards: [] })).toThrow("given no clock, store");
});

test.each([
  [
    "a variable",
    async ({ ports, step }) => {
      const found = await takeOutOfService("a", step, ports, false);
      return found === "on" ? "was on" : "was not";
    },
  ],
  ["the call", async ({ ports, step }) => ((await takeOutOfService("a", step, ports, false)) !== "on" ? "was not" : "was on")],
  [
    "in a switch",
    async ({ ports, step }) => {
      switch (await takeOutOfService("a", step, ports, false)) {
        case "on":
          return "was on";
        default:
          return "was not";
      }
    },
  ],
  [
    "its field",
    async ({ ports, step }) => {
      const found = await takeOutOfService("a", step, ports, false);
      return found.power === "on" ? "was on" : "was not";
    },
  ],
  [
    "the field of the call",
    async ({ ports, step }) => {
      const found = (await takeOutOfService("a", step, ports, false)).power;
      return found === "on" ? "was on" : "was not";
    },
  ],
  [
    "what it takes apart",
    async ({ ports, step }) => {
      const { power } = await takeOutOfService("a", step, ports, false);
      return power === "on" ? "was on" : "was not";
    },
  ],
])("a handler that uses takeOutOfService may compare %s", async (_, handler) => {
  const { time, world } = worldAndTime();
  const options = { id: "old", on: asked, uses: ["inventory", "power", "cluster"], acts: ["cordon"], keeps: ["cordon"], timeout: "1h" };
  expect((await testRun(defineFunction(options, handler), { data, ports: { ...world.ports }, time })).reason).toBe("was on");
});
