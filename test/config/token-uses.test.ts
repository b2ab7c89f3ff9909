import { expect, onTestFinished, test } from "vitest";
import { createTokenUses } from "#config/wire/token-uses.ts";
import { createMemoryStore } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";

function start() {
  const clock = createFakeTime().clock();
  onTestFinished(() => clock.kill());
  const store = createMemoryStore({ clock });
  const writes: unknown[] = [];
  const { put } = store.kv;
  const counted = {
    ...store,
    kv: {
      ...store.kv,
      put: (...[bucket, key, value, revision]: Parameters<typeof put>) => {
        writes.push(value);
        return put(bucket, key, value, revision);
      },
    },
  };
  const warnings: string[] = [];
  const worker = (through = counted) => createTokenUses(through, clock, { note: (_, message) => void warnings.push(message) });
  return { clock, store: counted, warnings, worker, writes };
}

test("the last use of a token is shown at once, by other workers after some minutes, and after a restart", async () => {
  const { clock, worker, writes } = start();
  const [one, other] = [worker(), worker()];
  one.note("sam", "10.0.0.7");
  for (let second = 0; second < 200; second += 1) {
    await clock.sleep(1000);
    one.note("sam", "10.0.0.8");
  }
  expect(writes).toHaveLength(1);
  expect(await one.last("sam")).toEqual({ at: "2026-01-01T00:03:20.000Z", from: "10.0.0.8" });
  expect(await other.last("sam")).toEqual({ at: "2026-01-01T00:00:00.000Z", from: "10.0.0.7" });
  await one.close();
  expect(await worker().last("sam")).toEqual({ at: "2026-01-01T00:03:20.000Z", from: "10.0.0.8" });
  expect(await worker().last("kim")).toBeUndefined();
});

test("an earlier use does not overwrite a later one of another worker", async () => {
  const { clock, worker } = start();
  const [early, late] = [worker(), worker()];
  early.note("sam", "10.0.0.7");
  await clock.sleep(1000);
  early.note("sam", "10.0.0.7");
  await clock.sleep(1000);
  late.note("sam", "10.0.0.9");
  await clock.sleep(1000);
  await early.close();
  expect(await worker().last("sam")).toMatchObject({ from: "10.0.0.9" });
});

test("a store that does not answer is logged, and does not disturb requests", async () => {
  const { store, warnings, worker } = start();
  const away = { ...store, kv: { ...store.kv, get: () => Promise.reject(new Error("the store is away")) } };
  const uses = worker(away);
  uses.note("sam", "10.0.0.7");
  await uses.close();
  expect(warnings[0]).toContain("the last use of the token sam could not be saved: the store is away");
});
