import { expect, test } from "vitest";
import { createMemoryStore } from "#events";
import { defineMachineEvent } from "#functions/mod.ts";
import { crashEverywhere, createFakeTime, testRun } from "#functions/testing/mod.ts";
import { limitRecords, machine, own, startOwn } from "./own-rig.ts";

const list = Array.from({ length: 300 }, (_, index) => `worker-${index}`).join(",");
const secrets = { nas: "hunterZq81" };

/** Returns what the caller gets from a function that returns `text`, and all that the journals have stored. */
async function invoke(text, prepare = (_store) => undefined) {
  const child = own("child", async () => text, { uses: ["secrets"] });
  const received = [];
  const caller = own("caller", async ({ step }) => void received.push(await step.invoke("call", child.on, { machine })), {
    uses: ["secrets"],
  });
  const time = createFakeTime();
  const store = createMemoryStore({ clock: time.clock() });
  prepare(store);
  expect((await testRun(caller, { data: { machine }, others: [child], secrets, store, time })).status).toBe("ok");
  return { given: received.at(-1), stored: JSON.stringify(await store.log.read("journal", ">")) };
}

test.for([
  ["a long list", list],
  ["a secret", `token ${secrets.nas}`],
  ["a secret where the shown text ends", `${"x".repeat(1995)}${secrets.nas}`],
  ["a forged placeholder", "‹secret:nas›"],
  ["several lines", " one\ntwo…\n"],
  ["nothing", ""],
])("step.invoke returns %s unchanged", async ([, text]) => {
  const { given, stored } = await invoke(text);
  expect(given.result).toBe(text);
  expect(stored).not.toContain("hunte");
});

test("a result is whole after a crash at any point", async () => {
  const child = own("child", async () => list);
  const caller = own("caller", async ({ step }) => String((await step.invoke("call", child.on, { machine })).result === list));
  const check = ({ reason, status }) => expect([status, reason]).toEqual(["ok", "true"]);
  await crashEverywhere(caller, { data: { machine }, others: [child], world: () => ({}), ports: () => ({}) }, check, { skipRepeats: true });
});

test("beyond the store's limit, only reading the result throws", async () => {
  const { given } = await invoke(list.repeat(10), (store) => limitRecords(store, 20_000));
  expect(() => given.result).toThrow(/succeeded, but .* accepts at most 20000/);
});

test("a child that finished in 0.8.0 returns its result only if that is whole", async () => {
  const asOldRelease = ({ log }) => {
    const { append } = log;
    log.append = (stream, subject, { returned: _, ...data }, options) => append(stream, subject, data, options);
  };
  expect((await invoke("short", asOldRelease)).given.result).toBe("short");
  for (const text of [list, secrets.nas]) {
    const { given } = await invoke(text, asOldRelease);
    expect(() => given.result).toThrow("only 2000 characters");
  }
});

const once = async (call) => void (await call("call"));
const fallsBack = (call) => once(call).catch(() => "gave up");
const retrying = (nameOf) => async (call) => {
  for (let count = 0; ; count += 1) await call(nameOf(count)).catch(() => undefined);
};
const numbered = retrying((count) => `call ${count}`);

test.for([
  ["do not catch the error", once, once, "failed"],
  ["catch the error once", fallsBack, fallsBack, "ok"],
  ["both retry", numbered, numbered, "failed"],
  ["retry above the deepest call", once, numbered, "failed"],
  ["retry under one name", retrying(() => "call"), once, "failed"],
])("a circle of functions that %s ends, and states its cause once", async ([, first, second, status]) => {
  const calling = (id, other, handle) => own(id, ({ step }) => handle((name) => step.invoke(name, defineMachineEvent(other), { machine })));
  const { rig, send } = await startOwn([calling("ping", "pong", first), calling("pong", "ping", second)]);
  const run = await send();
  expect(await rig.ended(run)).toBe(status);
  await rig.until("all runs have ended", async () => (await rig.worker.runs.open()).length === 0);
  if (status === "ok") return;
  const { outcome } = await rig.worker.runs.get(run);
  expect(outcome).toMatchObject({ detail: expect.stringMatching(/^The pong run for \S+ cannot finish/), fault: { functions: ["ping"] } });
});
