import { expect, test } from "vitest";
import {
  type ApprovalKind,
  type Approvals,
  approvalDecided,
  type EventDefinition,
  type Json,
  type RefusedError,
  unlistedName,
} from "#events";
import { createRig, type Rig } from "./rig.ts";
import { nudged, pressed, toyFunction } from "./toy.ts";

interface Question {
  readonly run: string;
  readonly step: string;
  readonly nonce: string;
  readonly digest: string;
  readonly ask: string;
  readonly plan: Json;
  readonly from: string;
}

const asking = (plan: () => Json = () => ({ wipe: "sda" }), more: { kinds?: ApprovalKind[]; needed?: boolean } = {}) =>
  toyFunction(
    async ({ step }) => {
      const { by } = await step.approve("wipe", { ask: "Wipe sda?", plan: plan(), within: "2h", ...more });
      await step.run("approved", () => by);
    },
    { acts: [] },
  );

async function asked(rig: Rig, skip = 0): Promise<Question> {
  const record = await rig.until(async () => (await rig.store.log.read("events", "*.approval-requested.>"))[skip]);
  return (record.data as { data: Json }).data as unknown as Question;
}

const decide = (rig: Rig, question: Question, change: Partial<Question> & { approve?: boolean; note?: string } = {}, actor = "ana") => {
  const { run, step, nonce, digest } = question;
  const { approve = true, ...rest } = change;
  return rig.send(approvalDecided, { run, step, nonce, digest, approve, ...rest }, { actor });
};

test("step.approve: a person decides on exactly what was shown, and the run learns who decided", async () => {
  const rig = createRig();
  const spec = asking();
  await rig.spawn({ functions: [spec], approvers: "storage people" });
  const id = await rig.send(pressed, { machine: "box" });
  const question = await asked(rig);
  expect(question).toMatchObject({ run: rig.run(spec, id), step: "wipe", ask: "Wipe sda?", plan: { wipe: "sda" }, from: "storage people" });
  await decide(rig, question);
  await rig.untilLine(spec, id, "finished ok");
  expect(await rig.lines(spec, id)).toContain('done "approved" "ana"');
});

test("step.approve: a decision for another run, step, nonce or plan is ignored", async () => {
  const rig = createRig();
  const spec = asking();
  await rig.spawn({ functions: [spec] });
  const id = await rig.send(pressed, { machine: "box" });
  const question = await asked(rig);
  for (const forged of [{ run: "another" }, { step: "another" }, { nonce: "guessed" }, { digest: "0000000000000000" }]) {
    await decide(rig, question, forged, "mallory");
  }
  await rig.clock.sleep(60_000);
  expect((await rig.lines(spec, id)).at(-1)).toBe('asked "wipe": Wipe sda?');
  await decide(rig, question, { approve: false, note: "not on Fridays" });
  await rig.untilLine(spec, id, "finished denied: wipe: declined by ana: not on Fridays");
});

test("step.approve: a question that an event has made pointless ends, and is asked again if it arises again", async () => {
  const rig = createRig();
  const spec = toyFunction(
    async ({ step }) => {
      const questions = { ask: "Bring it back?", plan: null, within: "2h" } as const;
      for (const name of ["first", "again"]) {
        const { by } = await step.approve(name, questions).catch((error: RefusedError) => ({ by: error.message }));
        await step.run(`what came of the ${name}`, () => by);
      }
    },
    { acts: [], overtakenBy: nudged as unknown as EventDefinition },
  );
  await rig.spawn({ functions: [spec], events: [nudged as never] });
  const id = await rig.send(pressed, { machine: "box" });
  const first = await asked(rig);
  await rig.send(nudged, { machine: "another", n: 1 });
  await rig.clock.sleep(60_000);
  expect((await rig.lines(spec, id)).at(-1)).toBe('asked "first": Bring it back?');
  await rig.send(nudged, { machine: "box", n: 1 });
  const again = await asked(rig, 1);
  await decide(rig, first);
  await decide(rig, again);
  await rig.untilLine(spec, id, "finished ok");
  expect((await rig.lines(spec, id)).filter((line) => line.startsWith("done"))).toEqual([
    'done "what came of the first" "first: box-nudged arrived before anyone responded"',
    'done "again" {"by":"ana"}',
    'done "what came of the again" "ana"',
  ]);
});

test("step.approve: an event can show that a person has done what was asked", async () => {
  const rig = createRig();
  const spec = toyFunction(
    async ({ step }) => {
      const ask = { ask: "Switch it on by hand. Is it on?", plan: {}, within: "1h", doneWhenOvertaken: true } as const;
      await step.approve("by hand", ask);
      await step.run("go on", () => undefined);
    },
    { acts: [], overtakenBy: nudged as unknown as EventDefinition },
  );
  await rig.spawn({ functions: [spec], events: [nudged as never] });
  const id = await rig.send(pressed, { machine: "box" });
  await asked(rig);
  await rig.send(nudged, { machine: "box", n: 1 });
  await rig.untilLine(spec, id, "finished ok");
});

test("step.approve: the first decision stands", async () => {
  const rig = createRig();
  const spec = asking();
  await rig.spawn({ functions: [spec] });
  const id = await rig.send(pressed, { machine: "box" });
  const question = await asked(rig);
  await decide(rig, question, { approve: false }, "ana");
  await decide(rig, question, { approve: true }, "ben");
  await rig.untilLine(spec, id, "finished denied: wipe: declined by ana");
});

test("step.approve: no answer before the deadline counts as a refusal", async () => {
  const rig = createRig();
  const spec = asking();
  await rig.spawn({ functions: [spec] });
  const id = await rig.send(pressed, { machine: "box" });
  await asked(rig);
  const from = rig.clock.mono();
  await rig.untilLine(spec, id, "finished denied: wipe: the approval request timed out");
  expect(rig.clock.mono() - from).toBeGreaterThanOrEqual(7_190_000);
});

test("step.approve: an answer after the deadline is ignored, even if no worker ran when the deadline passed", async () => {
  const rig = createRig();
  const spec = asking();
  const first = await rig.spawn({ functions: [spec] });
  const id = await rig.send(pressed, { machine: "box" });
  const question = await asked(rig);
  await rig.untilLine(spec, id, "asked");
  first.kill();
  await rig.clock.sleep(3 * 3_600_000);
  await decide(rig, question);
  await rig.spawn({ functions: [spec] });
  await rig.untilLine(spec, id, "finished denied: wipe: the approval request timed out");
});

test("step.approve: an answer in time counts, whichever worker reads it and when, and the question keeps its nonce", async () => {
  const rig = createRig();
  const spec = asking();
  const first = await rig.spawn({ functions: [spec] });
  const id = await rig.send(pressed, { machine: "box" });
  const question = await asked(rig);
  first.kill();
  await decide(rig, question);
  await rig.clock.sleep(3 * 3_600_000);
  await rig.spawn({ functions: [spec], clock: rig.time.clock({ wallOffsetMs: 600_000 }) });
  await rig.untilLine(spec, id, "finished ok");
  expect((await rig.lines(spec, id)).filter((line) => line.startsWith("asked"))).toHaveLength(1);
});

test("step.approve: a changed plan is a new question, and the old approval does not count for it", async () => {
  const rig = createRig();
  let disk = "sda";
  const spec = asking(() => ({ wipe: disk }));
  const first = await rig.spawn({ functions: [spec] });
  const id = await rig.send(pressed, { machine: "box" });
  const old = await asked(rig);
  first.kill();
  disk = "sdb";
  await decide(rig, old);
  await rig.spawn({ functions: [spec] });
  const fresh = await asked(rig, 1);
  expect(fresh.plan).toEqual({ wipe: "sdb" });
  expect(fresh.nonce).not.toBe(old.nonce);
  expect((await rig.lines(spec, id)).at(-1)).toContain("asked");
  await decide(rig, fresh);
  await rig.untilLine(spec, id, "finished ok");
});

test("timeouts do not count the time that people take to answer, even after a change of owner", async () => {
  const rig = createRig();
  const spec = { ...asking(), timeout: "10m" as const };
  const first = await rig.spawn({ functions: [spec] });
  const id = await rig.send(pressed, { machine: "box" });
  const question = await asked(rig);
  await rig.clock.sleep(1_800_000);
  first.kill();
  await rig.spawn({ functions: [spec] });
  await rig.untilLine(spec, id, "fenced");
  await rig.clock.sleep(1_800_000);
  await decide(rig, question);
  await rig.untilLine(spec, id, "finished ok");
});

const twoPeople: Approvals = { wipes: "somebody-else", fleet: "anybody" };

test("a second person must agree: the approval of the person who ordered the run never counts, nor does one without a name", async () => {
  const rig = createRig();
  const spec = asking(undefined, { kinds: ["wipes"] });
  await rig.spawn({ functions: [spec], approvals: twoPeople });
  const id = await rig.send(pressed, { machine: "box" }, { actor: "ana" });
  const question = await asked(rig);
  expect(question.from).toBe("operators other than ana");
  await decide(rig, question, {}, "ana");
  await rig.send(approvalDecided, { run: question.run, step: "wipe", nonce: question.nonce, digest: question.digest, approve: true });
  await rig.clock.sleep(600_000);
  expect((await rig.lines(spec, id)).at(-1)).toBe('asked "wipe": Wipe sda?');
  await decide(rig, question, {}, "ben");
  await rig.untilLine(spec, id, "finished ok");
  expect(await rig.lines(spec, id)).toContain('done "approved" "ben"');
});

test("a second person must agree: the person who ordered the run may still refuse it", async () => {
  const rig = createRig();
  const spec = asking(undefined, { kinds: ["wipes"] });
  await rig.spawn({ functions: [spec], approvals: twoPeople });
  const id = await rig.send(pressed, { machine: "box" }, { actor: "ana" });
  await decide(rig, await asked(rig), { approve: false }, "ana");
  await rig.untilLine(spec, id, "finished denied: wipe: declined by ana");
});

test("a second person must agree: a run that no person ordered may be approved by anybody", async () => {
  const rig = createRig();
  const spec = asking(undefined, { kinds: ["wipes"] });
  await rig.spawn({ functions: [spec], approvals: twoPeople });
  const id = await rig.send(pressed, { machine: "box" });
  await decide(rig, await asked(rig), {}, "ana");
  await rig.untilLine(spec, id, "finished ok");
});

test("a second person must agree: a step that otherwise needs no approval needs one then, and rules for other kinds change nothing", async () => {
  const rig = createRig();
  const spec = asking(undefined, { kinds: ["wipes"], needed: false });
  const free = await rig.spawn({ functions: [spec], approvals: { wipes: "anybody", fleet: "somebody-else" } });
  const unasked = await rig.send(pressed, { machine: "box" }, { actor: "ana" });
  await rig.untilLine(spec, unasked, "finished ok");
  expect((await rig.lines(spec, unasked)).some((line) => line.startsWith("asked"))).toBe(false);
  free.kill();
  await rig.spawn({ functions: [spec], approvals: twoPeople });
  const id = await rig.send(pressed, { machine: "box" }, { actor: "ana" });
  await decide(rig, await asked(rig), {}, "ben");
  await rig.untilLine(spec, id, "finished ok");
});

test("a second person must agree: a rule that is added while a question is open asks again, and earlier approvals stay valid", async () => {
  const rig = createRig();
  const spec = toyFunction(
    async ({ step }) => {
      await step.approve("look", { ask: "Look?", plan: "look", within: "2h", kinds: ["wipes"], needed: false });
      await step.approve("wipe", { ask: "Wipe sda?", plan: "sda", within: "2h", kinds: ["wipes"] });
    },
    { acts: [] },
  );
  const first = await rig.spawn({ functions: [spec] });
  const id = await rig.send(pressed, { machine: "box" }, { actor: "ana" });
  const old = await asked(rig);
  first.kill();
  await decide(rig, old, {}, "ana");
  await rig.spawn({ functions: [spec], approvals: twoPeople });
  const fresh = await asked(rig, 1);
  expect(fresh).toMatchObject({ step: "wipe", from: "operators other than ana" });
  await decide(rig, fresh, {}, "ben");
  await rig.untilLine(spec, id, "finished ok");
});

test.for(["requested", "approved first"])("a wipe that an unlisted sign-on has %s still needs two named people", async (how) => {
  const [unlisted, another] = ["a", "b"].map((digit) => unlistedName("ana: x", digit.repeat(64)));
  const rig = createRig();
  const spec = asking(undefined, { kinds: ["wipes"] });
  await rig.spawn({ functions: [spec], approvals: twoPeople });
  const id = await rig.send(pressed, { machine: "box" }, how === "requested" ? { actor: unlisted } : { isAuto: true });
  const answers = [...(how === "requested" ? [] : [[unlisted]]), [another, "ana"], [unlisted, "ana", "ben"]];
  for (const [index, people] of answers.entries()) {
    const question = await asked(rig, index);
    for (const person of people) await decide(rig, question, {}, person);
  }
  await rig.untilLine(spec, id, "finished ok");
  expect(await rig.lines(spec, id)).toContain('done "approved" "ben"');
});
