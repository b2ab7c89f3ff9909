import { expect, onTestFinished, test } from "vitest";
import { createMemoryStore, type EventStore } from "#events";
import { createMirror } from "#events/store/mirror.ts";
import { createFakeTime } from "#events/testing/mod.ts";

async function mirrored() {
  const clock = createFakeTime().clock();
  const store = createMemoryStore({ clock });
  const asked: string[] = [];
  let away = false;
  const counting: Pick<EventStore, "kv"> = {
    kv: {
      ...store.kv,
      async get(bucket, key) {
        asked.push(key);
        if (away) throw new Error("away");
        return store.kv.get(bucket, key);
      },
      async list(bucket) {
        asked.push("all");
        return store.kv.list(bucket);
      },
    },
  };
  const mirror = createMirror<number>(counting, clock, "seen");
  onTestFinished(async () => {
    await mirror.stop();
    clock.kill();
  });
  const read = async () => Object.fromEntries([...(await mirror.read())].map(([key, { value }]) => [key, value]));
  const put = async (key: string, value: number) => {
    await store.kv.put("seen", key, value, (await store.kv.get("seen", key))?.revision ?? 0);
    await clock.sleep(1);
  };
  const setAway = (now: boolean) => {
    away = now;
  };
  return { asked: () => asked.splice(0), clock, put, read, setAway };
}

test("reads only what has changed, and everything once in a while", async () => {
  const { asked, clock, put, read } = await mirrored();
  await put("a", 1);
  await put("b", 1);
  expect([await read(), asked()]).toEqual([{ a: 1, b: 1 }, ["all"]]);
  expect([await read(), asked()]).toEqual([{ a: 1, b: 1 }, []]);
  await put("a", 2);
  await put("b", 3);
  expect([await read(), asked()]).toEqual([{ a: 2, b: 3 }, ["a", "b"]]);
  await clock.sleep(3_600_000);
  expect([await read(), asked()]).toEqual([{ a: 2, b: 3 }, ["all"]]);
});

test("a change that could not be read is read later", async () => {
  const { put, read, setAway } = await mirrored();
  await put("a", 1);
  await read();
  await put("a", 2);
  setAway(true);
  await expect(read()).rejects.toThrow("away");
  setAway(false);
  expect(await read()).toEqual({ a: 2 });
});

test("reads everything in one request if everything has changed", async () => {
  const { asked, put, read } = await mirrored();
  await read();
  asked();
  for (let index = 0; index < 300; index += 1) await put(`k${index}`, 1);
  expect([Object.keys(await read()).length, asked()]).toEqual([300, ["all"]]);
});
