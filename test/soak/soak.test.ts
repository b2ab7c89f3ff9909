import { expect, onTestFinished, test } from "vitest";
import { openPlace } from "#test/chaos/site.ts";
import { soak } from "./soak.ts";

/** A short run of `npm run soak`. It can find leftovers, but is too short to find growth. */
test("nothing is left over after a busy time, when faults are removed and questions are answered", async () => {
  const place = await openPlace("embedded", { nats: "", newNats: "" });
  onTestFinished(() => place.close());
  const said: string[] = [];
  const { events, left, trends } = await soak(place, { workers: 1, minutes: 0.25, seed: 4, mix: "quick", say: (line) => said.push(line) });
  expect(left, said.join("\n")).toEqual([]);
  expect(events).toBeGreaterThan(0);
  expect(trends.rss.level).toBeGreaterThan(50_000_000);
  expect(trends.descriptors.level).toBeGreaterThan(10);
});
