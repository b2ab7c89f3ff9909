import { expect, test } from "vitest";
import {
  agreeOnKey,
  approvalDecided,
  createBus,
  createMemoryStore,
  createSigner,
  type EventStore,
  type Json,
  type RuntimeLog,
  runCancelRequested,
  type Worker,
} from "#events";
import { createRig, type Rig } from "./rig.ts";
import { pressed, toyFunction } from "./toy.ts";

// The workers of these tests sign events. `rig.send` and `rig.store` do not, so they act as another program.
const signing = (...secrets: string[]) => ({
  wrap: (store: EventStore): EventStore => ({ ...store, signer: createSigner("test", secrets) }),
});

const wiping = toyFunction(
  async ({ step }) => {
    const { by } = await step.approve("wipe", { ask: "Wipe sda?", plan: { disk: "sda" }, within: "2h" });
    await step.run("wiped", () => by);
  },
  { acts: [] },
);

const press = (worker: Worker, id: string) =>
  worker.accept({ type: pressed.type, data: { machine: "box" }, origin: "external", source: "test", id });

async function question(rig: Rig, id: string) {
  await rig.untilLine(wiping, id, "asked");
  const asked = (await rig.entries(wiping, id)).findLast((entry) => entry.is === "asked");
  if (asked?.is !== "asked") throw new Error("nothing is asked");
  const { step, nonce, digest } = asked;
  return { run: rig.run(wiping, id), step, nonce, digest };
}

const lettersOf = async (rig: Rig) => (await rig.store.log.read("dead", ">")).map(({ data }) => (data as { reason: string }).reason);

test("an approval that another program writes into the store decides nothing, and is reported to people", async () => {
  const rig = createRig(signing("s3cret"));
  const notes: string[] = [];
  const log: RuntimeLog = { fact: () => undefined, note: (level, message) => notes.push(`${level}: ${message}`) };
  const { worker } = await rig.spawn({ functions: [wiping], log });
  await press(worker, "one");
  const asked = await question(rig, "one");
  await rig.send(approvalDecided, { ...asked, approve: true }, { actor: "the-admin" });
  const told = `approval-decided for ${asked.run}, claimed to be from the-admin, has no valid signature`;
  await rig.until(async () => (await lettersOf(rig)).some((reason) => reason.includes(told)));
  expect(notes).toContainEqual(expect.stringMatching(new RegExp(`^warn: .*${told}`)));
  await rig.clock.sleep(600_000);
  expect((await rig.lines(wiping, "one")).at(-1)).toBe('asked "wipe": Wipe sda?');

  const decision = { type: approvalDecided.type, data: { ...asked, approve: true }, source: "test", actor: "ana", door: "http@rack-a" };
  await worker.accept({ ...decision, origin: "operator" });
  await rig.untilLine(wiping, "one", "finished ok");
  expect(await rig.entries(wiping, "one")).toContainEqual(expect.objectContaining({ is: "decided", who: "ana", door: "http@rack-a" }));
});

test("an approval is not valid for another run or with other contents", async () => {
  const rig = createRig(signing("s3cret"));
  const { worker } = await rig.spawn({ functions: [wiping] });
  await press(worker, "one");
  await press(worker, "two");
  const [one, two] = [await question(rig, "one"), await question(rig, "two")];
  await worker.accept({ type: runCancelRequested.type, data: { run: one.run }, origin: "operator", source: "test", actor: "ana" });
  await rig.untilLine(wiping, "one", "finished cancelled");
  const [record] = await rig.store.log.read("events", `op.${runCancelRequested.type}.${one.run}`);
  const event = record?.data as { readonly [key: string]: Json };
  await rig.store.log.append("events", `op.${runCancelRequested.type}.${two.run}`, event);
  await rig.store.log.append("events", `op.${runCancelRequested.type}.${two.run}`, { ...event, subject: two.run, data: { run: two.run } });
  await rig.until(async () => (await lettersOf(rig)).length === 2);
  expect((await rig.lines(wiping, "two")).at(-1)).toContain("asked");
});

test("unsigned events of any shape do not delay signed ones", async () => {
  const rig = createRig(signing("s3cret"));
  const { worker } = await rig.spawn({ functions: [wiping] });
  const odd: Json[] = [null, 7, "text", [], { type: 7 }, { type: "approval-decided", subject: { toString: 1 }, source: { valueOf: 1 } }];
  for (const [index, data] of odd.entries()) await rig.store.log.append("events", `op.odd.${index}`, data);
  await press(worker, "one");
  await question(rig, "one");
  await rig.until(async () => (await lettersOf(rig)).length === odd.length);
});

test("while keys are changed, workers accept events signed with the old key", async () => {
  const rig = createRig(signing("new", "old"));
  const former = createBus(signing("old").wrap(rig.store), [pressed]);
  await former.publish(pressed, { machine: "box" }, { id: "one", source: "test" });
  await rig.spawn({ functions: [wiping] });
  await question(rig, "one");
});

test("a worker with another key than the others, or without a key, does not start", async () => {
  const store = createMemoryStore();
  const agree = (...secrets: string[]) => agreeOnKey(secrets.length === 0 ? store : signing(...secrets).wrap(store));
  await agree();
  await agree("old");
  await agree("old", "new");
  for (const wrong of [["new"], []]) {
    await expect(agree(...wrong)).rejects.toMatchObject({ code: "LO_EVENT_KEY", hint: expect.stringContaining("store.nats.eventKeys") });
  }
  await agree("new", "old");
  await agree("new");
  await expect(agree("old")).rejects.toMatchObject({ code: "LO_EVENT_KEY" });
});
