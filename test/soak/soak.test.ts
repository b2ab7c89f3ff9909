import { expect, onTestFinished, test } from "vitest";
import { openPlace } from "#test/chaos/site.ts";
import { soak } from "./soak.ts";

/** A short run of `npm run soak`. It can find leftovers, but is too short to find growth. */
test("nothing is left over after a busy time, when faults are removed and questions are answered", async () => {
  const place = await openPlace("embedded", { nats: "", newNats: "" });
  onTestFinished(() => place.close());
  const said: string[] = [];
  // Request 12 power-cycles m-4, whose OpenBMC ignores the force-off, and no later request concerns that machine.
  const work = { minutes: 0.25, requests: 16, seed: 4, mix: "quick" } as const;
  const { events, left, trends } = await soak(place, { ...work, workers: 1, say: (line) => said.push(line) });
  expect(left, said.join("\n")).toEqual([]);
  expect(events).toBe(work.requests);
  expect(trends.rss.level).toBeGreaterThan(50_000_000);
  expect(trends.descriptors.level).toBeGreaterThan(10);
});
