import { expect, test } from "vitest";
import { createMemoryStore, createSecrets } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";
import { createDeadLetters, keepRefused } from "#functions/operator/dead-letters.ts";

const day = 86_400_000;

function runtime() {
  const clock = createFakeTime().clock();
  const store = createMemoryStore({ clock });
  const notes: string[] = [];
  const secrets = createSecrets({ token: "t0ken-value" });
  const refuse = keepRefused({ clock, secrets, store }, { note: (_, message) => notes.push(message) });
  return { clock, store, notes, refuse, letters: createDeadLetters({ secrets, store }) };
}

test("dead letters are listed page by page, the newest first, and only those of the page are read", async () => {
  const { letters, store } = runtime();
  for (let seq = 1; seq <= 7; seq += 1) await store.log.append("dead", "a", { reason: `${seq}`, event: {} });
  const read: number[] = [];
  const counted: typeof store = {
    ...store,
    log: {
      ...store.log,
      async read(...asked) {
        const records = await store.log.read(...asked);
        read.push(records.length);
        return records;
      },
    },
  };
  const page = async (before?: number) =>
    (await createDeadLetters({ store: counted }).dead({ limit: 3, before })).dead.map(({ seq }) => seq);
  expect([await page(), await page(5), await page(2), await page(1), await page(1e14)]).toEqual([[7, 6, 5], [4, 3, 2], [1], [], [7, 6, 5]]);
  expect(Math.max(...read)).toBe(3);
  expect((await letters.dead({ limit: 1000 })).dead).toHaveLength(7);
});

test("a page of dead letters is full even if some were deleted, and says whether there are older ones", async () => {
  const { letters, store } = runtime();
  for (let seq = 1; seq <= 9; seq += 1) await store.log.append("dead", `${seq}`, { reason: `${seq}`, event: {} });
  await store.log.trim("dead", 3);
  for (const subject of ["5", "6", "8"]) await store.log.purge("dead", subject);
  const page = async (before?: number) => {
    const { dead, older } = await letters.dead({ limit: 2, before });
    return [dead.map(({ seq }) => seq), older];
  };
  expect([await page(), await page(7), await page(3)]).toEqual([
    [[9, 7], true],
    [[4, 3], false],
    [[], false],
  ]);
});

test("a sender of refused messages cannot fill the store or the log: 100 shortened letters a day are kept, and one note about the rest", async () => {
  const { clock, letters, notes, refuse, store } = runtime();
  const long = "é".repeat(4000);
  for (let count = 0; count < 500; count += 1) refuse(long, long, "{}");
  await clock.sleep(1000);
  expect(await store.log.position("dead")).toBe(100);
  expect(notes).toHaveLength(101);
  expect(notes.at(-1)).toBe(
    "100 messages were refused within a day: further refused messages are neither kept nor logged until 2026-01-02T00:00:00.000Z",
  );
  const [letter] = (await letters.dead({ limit: 1 })).dead;
  expect(JSON.stringify(letter).length).toBeLessThan(2000);
  await clock.sleep(day);
  refuse("lightsout.lab.in.make-coffee", "no event is called make-coffee", "{}");
  await clock.sleep(1000);
  expect((await letters.dead({ limit: 1 })).dead[0]).toMatchObject({
    seq: 101,
    reason: "no event is called make-coffee",
    event: { subject: "lightsout.lab.in.make-coffee", body: "{}" },
  });
});

test("a dead letter shows no secret, and its event is sent again with the secret", async () => {
  const { letters, refuse, store } = runtime();
  const event = { type: "posted", lsmasked: true, data: { key: "‹secret:token›" } };
  await store.log.append("dead", "posted", { reason: "failed", event });
  expect((await letters.deadEvent(1)).data).toEqual({ key: "t0ken-value" });
  refuse("posted", "t0ken-value is no number", '{"key":"t0ken-value"}');
  await expect.poll(async () => (await letters.dead({ limit: 5 })).dead).toHaveLength(2);
  expect(JSON.stringify(await letters.dead({ limit: 5 }))).not.toContain("t0ken-value");
});
