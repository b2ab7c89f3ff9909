import fc from "fast-check";
import { expect, test } from "vitest";
import { type Happening, kinds, live } from "./quorum-scene.ts";

/** Several requests and faults within ten minutes, many of them at the same moment. */
const histories = (members: number) =>
  fc.array(
    fc.record<Happening>({
      at: fc.constantFrom(0, 0, 0, 1, 5, 20, 60, 90, 200, 400),
      machine: fc.nat({ max: members - 1 }),
      what: fc.constantFrom(...kinds),
    }),
    { minLength: 2, maxLength: 9 },
  );

const nobodyHangs = (happenings: readonly Happening[]) => happenings.every(({ what }) => what !== "hangs");

const numRuns = Number(process.env.QUORUM_HISTORIES ?? 150);

test.each([3, 5])(
  "%i control planes: in random histories of requests, failures and silence no act of Lightsout costs etcd its majority",
  async (members) => {
    let taken = 0;
    const property = fc.asyncProperty(histories(members), async (happenings) => {
      const told = await live(members, happenings);
      taken += told.taken;
      expect(told.wrong).toEqual([]);
      // Lightsout cannot prevent that a machine hangs while another goes down. In that case only the sent requests are checked.
      if (nobodyHangs(happenings)) expect(told.violations).toEqual([]);
    });
    await fc.assert(property, { numRuns, seed: 2026 + members });
    expect(taken).toBeGreaterThan(numRuns);
  },
);

test("without the quorum guard the same histories cost etcd its majority", async () => {
  const told = await Promise.all(fc.sample(histories(3), { numRuns: 20, seed: 2029 }).map((happenings) => live(3, happenings, false)));
  expect(told.filter(({ wrong }) => wrong.length > 0).length).toBeGreaterThan(5);
  expect(told.some(({ violations }) => violations.some((one) => one.includes("etcd lost its majority")))).toBe(true);
});
