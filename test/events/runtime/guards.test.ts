import { expect, test } from "vitest";
import { type ActIntent, approvalDecided, type Guard } from "#events";
import { createRig, type Rig } from "./rig.ts";
import { cycle, pressed, says, toyFunction, turn } from "./toy.ts";

const allow = { says: "allow", reason: "" } as const;
const off = toyFunction(async ({ step, ports }) => void (await step.act("off", turn(ports.box, "off"))));

/** Decides the next question that a run asks. */
async function answer(rig: Rig, approve: boolean, skip = 0): Promise<string> {
  const record = await rig.until(async () => (await rig.store.log.read("events", "*.approval-requested.>"))[skip]);
  const asked = (record.data as { data: { run: string; step: string; nonce: string; digest: string; ask: string } }).data;
  const { run, step, nonce, digest, ask } = asked;
  await rig.send(approvalDecided, { run, step, nonce, digest, approve }, { actor: "ana" });
  return ask;
}

test("promise 14: guards are asked before every act, and again for every attempt", async () => {
  const rig = createRig({ faults: { ignores: 1 } });
  const asked: string[] = [];
  const counting = async (intent: ActIntent) => {
    asked.push(`${intent.verb} ${intent.first ? "first" : "later"} seen ${intent.observed.seen}`);
    return allow;
  };
  await rig.spawn({ functions: [cycle], guards: [{ name: "counting", check: counting }] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(cycle, id, "finished ok");
  expect(asked).toEqual(["force-off first seen on", "force-off later seen on", "power-on later seen off"]);
});

test("promise 14: the verdicts that allow an act are recorded in its intent", async () => {
  const rig = createRig();
  await rig.spawn({ functions: [off], guards: [says("calm", async () => ({ says: "allow", reason: "no storm" }))] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(off, id, "finished ok");
  const intent = (await rig.entries(off, id)).find((entry) => entry.is === "intent");
  expect(intent).toMatchObject({ before: "on", verdicts: [{ guard: "calm", says: "allow", reason: "no storm" }] });
});

test("promise 14: a guard that throws counts as wait", async () => {
  const rig = createRig();
  let broken = true;
  const shaky = says("shaky", async () => {
    if (broken) throw new Error("the store is away");
    return allow;
  });
  await rig.spawn({ functions: [off], guards: [shaky] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(off, id, "held");
  expect((await rig.lines(off, id)).at(-1)).toBe('held "off": shaky: could not check: the store is away');
  await rig.clock.sleep(3_600_000);
  expect(rig.box.writes).toEqual([]);
  broken = false;
  await rig.untilLine(off, id, "finished ok");
});

test("promise 14: after a long wait the machine is checked again, and earlier observations do not count", async () => {
  const rig = createRig();
  let open = false;
  const slow = says("slow", async () => (open ? allow : { says: "wait", reason: "storm" }));
  await rig.spawn({ functions: [off], guards: [slow] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(off, id, "held");
  rig.box.state = "off";
  await rig.clock.sleep(3_600_000);
  open = true;
  await rig.untilLine(off, id, "finished ok");
  expect(rig.box.writes).toEqual([]);
  expect((await rig.lines(off, id)).at(-2)).toBe('outcome "off" already: off');
});

test("promise 14: acts that are held back are checked again as soon as a freeze is released or a run ends", async () => {
  const rig = createRig();
  let open = false;
  const { worker } = await rig.spawn({
    functions: [off],
    guards: [says("frozen", async () => (open ? allow : { says: "wait", reason: "frozen" }))],
  });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(off, id, "held");
  await rig.clock.sleep(1000);
  open = true;
  const at = rig.clock.now();
  await worker.accept({ type: "freeze-released", data: {}, origin: "operator", source: "cli" });
  await rig.untilLine(off, id, "intent");
  expect((await rig.entries(off, id)).find((entry) => entry.is === "intent")?.at).toBe(at);
});

test("promise 14: a refusal ends the run before anything is sent, and quarantines the machine if the guard demands it", async () => {
  for (const quarantine of [false, true]) {
    const rig = createRig();
    const { worker } = await rig.spawn({
      functions: [off],
      guards: [says("budget", async () => ({ says: "refuse", reason: "used up", quarantine }))],
    });
    const id = await rig.send(pressed, { machine: "box" });
    await rig.untilLine(off, id, "finished refused: the request to force off box was refused by budget: used up");
    await worker.idle();
    expect(rig.box.writes).toEqual([]);
    const ledger = await worker.runtime.ledger.of("box");
    expect(ledger.quarantine?.reason).toBe(
      quarantine ? "toy ended with status refused: the request to force off box was refused by budget: used up" : undefined,
    );
    expect(await rig.store.log.subjects("events", "*.machine-quarantined.>")).toHaveLength(quarantine ? 1 : 0);
  }
});

test("promise 14: a refusal has priority over every other verdict, and observe over wait and ask", async () => {
  const rig = createRig();
  const guards = (["allow", "ask", "wait", "observe", "refuse"] as const).map((verdict) =>
    says(verdict, async () => ({ says: verdict, reason: verdict })),
  );
  for (const [count, end] of [
    [5, "finished refused"],
    [4, "finished observed: would run power-on, force-off on box; observe"],
  ] as const) {
    const { worker } = await rig.spawn({ functions: [off], guards: guards.slice(0, count) });
    const id = await rig.send(pressed, { machine: "box" });
    await rig.untilLine(off, id, end);
    await worker.stop();
  }
  expect(rig.box.writes).toEqual([]);
});

test("promise 14: a person is asked only once per run by a guard that asks the same before every act", async () => {
  const rig = createRig();
  await rig.spawn({ functions: [cycle], guards: [says("trust", async () => ({ says: "ask", reason: "trust is ask" }))] });
  const id = await rig.send(pressed, { machine: "box" });
  expect(await answer(rig, true)).toBe("May Lightsout force off box as part of toy? trust is ask");
  await rig.untilLine(cycle, id, "finished ok");
  expect(await rig.store.log.read("events", "*.approval-requested.>")).toHaveLength(1);
  expect(await rig.lines(cycle, id)).toContain('decided "ask: trust" approved by ana');
});

test("promise 14: a person who refuses ends the run as denied", async () => {
  const rig = createRig();
  await rig.spawn({ functions: [off], guards: [says("trust", async () => ({ says: "ask", reason: "trust is ask" }))] });
  const id = await rig.send(pressed, { machine: "box" });
  await answer(rig, false);
  await rig.untilLine(off, id, "finished denied: the request to force off box: declined by ana");
  expect(rig.box.writes).toEqual([]);
});

test("an approval counts for what was asked: a question about less is not asked again, a question about anything else is", async () => {
  const rig = createRig();
  const pets = (...about: string[]) => ({ says: "ask", reason: `pets run on it: ${about.join(", ")}`, about }) as const;
  // Before the off, after the yes, before the on.
  const seen = [pets("cat", "dog"), pets("cat"), pets("cat", "parrot")];
  await rig.spawn({ functions: [cycle], guards: [says("pet", async () => seen.shift() ?? pets("parrot"))] });
  const id = await rig.send(pressed, { machine: "box" });
  expect(await answer(rig, true)).toContain("pets run on it: cat, dog");
  expect(await answer(rig, true, 1)).toContain("power on box as part of toy? pets run on it: cat, parrot");
  await rig.untilLine(cycle, id, "finished ok");
  expect(await rig.store.log.read("events", "*.approval-requested.>")).toHaveLength(2);
});

test("promise 14: a guard gives back what it has reserved if a later guard objects", async () => {
  const rig = createRig();
  let reserved = false;
  let open = false;
  const budget: Guard = {
    name: "budget",
    reserves: true,
    async check() {
      reserved = true;
      return allow;
    },
    async giveBack() {
      reserved = false;
    },
  };
  const quorum: Guard = { name: "quorum", reserves: true, check: async () => (open ? allow : { says: "wait", reason: "no majority" }) };
  await rig.spawn({ functions: [off], guards: [budget, quorum] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(off, id, "held");
  expect(reserved).toBe(false);
  open = true;
  await rig.untilLine(off, id, "finished ok");
  expect(reserved).toBe(true);
});

test("promise 14: reserving guards are asked last, and only if every other guard allows the act", async () => {
  const rig = createRig();
  const order: string[] = [];
  let open = false;
  const note = (name: string, more: Partial<Guard> = {}): Guard => ({
    name,
    check: async () => {
      order.push(name);
      return name !== "storm" || open ? allow : { says: "wait", reason: "storm" };
    },
    ...more,
  });
  await rig.spawn({ functions: [off], guards: [note("budget", { reserves: true }), note("storm"), note("quorum")] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(off, id, "held");
  await rig.clock.sleep(1000);
  expect([...new Set(order)]).toEqual(["storm", "quorum"]);
  order.length = 0;
  open = true;
  await rig.untilLine(off, id, "finished ok");
  expect(order).toEqual(["storm", "quorum", "budget"]);
});

test("promise 14: a worker that takes over a run asks the guards again and relies on no earlier verdict", async () => {
  const rig = createRig();
  const asked: string[] = [];
  const by = (name: string, says: "allow" | "wait"): Guard => ({
    name: "who",
    check: async ({ verb }) => {
      asked.push(`${name} ${verb}`);
      return { says, reason: name };
    },
  });
  const first = await rig.spawn({ functions: [off], guards: [by("first", "wait")] });
  const id = await rig.send(pressed, { machine: "box" });
  await rig.untilLine(off, id, "held");
  first.kill();
  await rig.spawn({ functions: [off], guards: [by("second", "allow")] });
  await rig.untilLine(off, id, "finished ok");
  expect(asked.at(-1)).toBe("second force-off");
});
