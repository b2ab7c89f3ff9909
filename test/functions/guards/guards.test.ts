import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Machine } from "#adapters/inventory/port.ts";
import { isPlaceholderSerial, isPlaceholderUuid, parseRate, type Rate, type Storm, sameUuid, uuidByteOrders } from "#events";
import nodeLost from "#functions/recovery/node-lost.ts";
import { freeAgain } from "#functions/shared/rules/budget.ts";
import { judgeLedger } from "#functions/shared/rules/holds.ts";
import { judgeIdentity, twinsIn } from "#functions/shared/rules/identity.ts";
import { failureTime, nextStorms, stormsIn } from "#functions/shared/rules/storms.ts";

const minute = 60_000;

describe("stormsIn", () => {
  const machine = (index: number, domains: readonly string[] = []) => ({ name: `m-${index}`, domains }) as unknown as Machine;
  const meant = (count: number, ...domains: string[]) => Array.from({ length: count }, (_, index) => machine(index, domains));
  const storms = (lost: number, of: number) => stormsIn({ meant: meant(of), lost: meant(lost) }, { share: 0.2, most: 10 });

  test.each([
    [1, 1, false],
    [1, 3, false],
    [2, 3, true],
    [2, 10, false],
    [3, 10, true],
    [10, 100, false],
    [11, 100, true],
    [10, 1000, false],
    [11, 1000, true],
  ])("%i of %i lost machines are a storm: %s", (lost, of, is) => {
    expect(storms(lost, of)).toEqual(is ? ["the fleet"] : []);
  });

  const failedAt = (...minutes: (number | undefined)[]) => new Map(minutes.map((at, index) => [`m-${index}`, at && at * minute]));
  const limits = { share: 0.2, most: 10, windowMs: 10 * minute };

  test.each([
    [[1, 2, 3], true],
    [[1, 11, 21], true],
    [[1, 11, 22], false],
    [[1, 180, 181], false],
    [[1, 2, 3, 5000], true],
    [[1, 2, undefined], true],
    [[1, 180, undefined], false],
    [[1, 12, 23, 34, 45, 56, 67, 78, 89, 100], false],
    [[1, 12, 23, 34, 45, 56, 67, 78, 89, 100, 111], true],
  ])("machines that failed at the minutes %j are a storm in a fleet of 12: %s", (minutes, is) => {
    expect(stormsIn({ meant: meant(12), lost: meant(minutes.length), failedAt: failedAt(...minutes) }, limits).length > 0).toBe(is);
  });

  test("one more failure makes a storm only soon after the others", () => {
    const outage = { meant: meant(5), lost: meant(1), failedAt: failedAt(1) };
    expect([11, 12].map((at) => stormsIn(outage, limits, at * minute))).toEqual([["the fleet"], []]);
  });

  const iso = (minutes: number) => new Date(minutes * minute).toISOString();
  const incident = (minutes: number, state = "open") => ({ state, silentSince: minutes * minute, openedAt: (minutes + 1) * minute });

  test.each([
    ["nothing is known", {}, undefined],
    ["its Node was marked Unknown again", { incident: incident(5), unknownSince: iso(500) }, 5 * minute],
    ["the API was down when it failed", { incident: incident(500), unknownSince: iso(5) }, 5 * minute],
    ["an earlier incident is closed", { incident: incident(5, "closed"), unknownSince: iso(500) }, 500 * minute],
    ["it renewed its lease during its incident", { incident: incident(5), renewal: { at: 500 * minute, wasSeen: true } }, 500 * minute],
    ["its lease is older than the watch", { incident: incident(5), renewal: { at: 500 * minute, wasSeen: false } }, 5 * minute],
    ["it was off, and did not boot", { unknownSince: iso(5), switchedAt: iso(500) }, 500 * minute],
    ["it was lost, and a power cycle did not help", { incident: incident(5), switchedAt: iso(500) }, 5 * minute],
  ])("the time of a failure if %s", (_, signs, expected) => {
    expect(failureTime(signs)).toBe(expected);
  });

  test("a switch has its own limit, even if the losses are few for the fleet", () => {
    const behind = meant(10, "switch:a");
    const others = Array.from({ length: 90 }, (_, index) => machine(100 + index, ["switch:b"]));
    const all = [...behind, ...others];
    expect(stormsIn({ meant: all, lost: behind.slice(0, 2) }, { share: 0.2, most: 10 })).toEqual([]);
    expect(stormsIn({ meant: all, lost: behind.slice(0, 3) }, { share: 0.2, most: 10 })).toEqual(["switch:a"]);
  });
});

describe("nextStorms", () => {
  const at = (minutes: number) => new Date(minutes * minute).toISOString();
  const next = (before: readonly Storm[], groups: readonly string[], minutes: number) =>
    nextStorms(before, groups, minutes * minute, 10 * minute);

  test("a storm lasts while too many machines are lost, and ten minutes longer", () => {
    const begun = next([], ["the fleet"], 1);
    expect(begun).toEqual([{ group: "the fleet", since: at(1) }]);
    expect(next(begun, ["the fleet"], 600)).toEqual(begun);
    const calm = next(begun, [], 601);
    expect(calm).toEqual([{ group: "the fleet", since: at(1), calm: at(601) }]);
    expect(next(calm, [], 610)).toEqual(calm);
    expect(next(calm, [], 611)).toEqual([]);
  });

  test("a storm that returns within its ten minutes is the same storm, and the ten minutes start again", () => {
    const again = next([{ group: "the fleet", since: at(1), calm: at(5) }], ["the fleet"], 14);
    expect(again).toEqual([{ group: "the fleet", since: at(1) }]);
    expect(next(next(again, [], 16), [], 25)).toHaveLength(1);
  });
});

describe("rates", () => {
  const rate = fc.record({ count: fc.integer({ min: 1, max: 9 }), hours: fc.integer({ min: 1, max: 200 }) });

  test("are parsed", () => {
    fc.assert(
      fc.property(rate, ({ count, hours }) => void expect(parseRate(`${count}/${hours}h`)).toEqual({ count, windowMs: hours * 3_600_000 })),
    );
    expect(parseRate("5/7d")).toEqual({ count: 5, windowMs: 604_800_000 });
    expect(() => parseRate("5/soon" as Rate)).toThrow("is not a duration");
  });

  test("never allow more uses in a time window than their count", () => {
    const steps = fc.array(fc.integer({ min: 0, max: 6 * 3_600_000 }), { maxLength: 60 });
    fc.assert(
      fc.property(fc.array(rate, { minLength: 1, maxLength: 3 }), steps, (given, gaps) => {
        const rates = given.map(({ count, hours }) => `${count}/${hours}h` as Rate);
        const used: { run: string; at: number }[] = [];
        let now = 1_000_000_000_000;
        for (const gap of gaps) {
          now += gap;
          if (freeAgain(rates, used, now) === undefined) used.push({ run: "r", at: now });
        }
        for (const { count, hours } of given) {
          for (const { at } of used)
            expect(used.filter((use) => use.at <= at && use.at > at - hours * 3_600_000).length).toBeLessThanOrEqual(count);
        }
      }),
    );
  });

  test("the answer names the rate that is used up, and of several rates the one that is free again last", () => {
    const hour = 3_600_000;
    const used = [1, 2, 30].map((at) => ({ run: String(at), at: at * hour }));
    expect(freeAgain(["2/6h", "3/48h"], used, 31 * hour)).toMatchObject({ rate: "3/48h", at: 49 * hour });
    expect(freeAgain(["1/6h", "3/48h"], used, 31 * hour)).toMatchObject({ rate: "3/48h", at: 49 * hour });
    expect(freeAgain(["1/6h", "3/24h"], used, 31 * hour)).toMatchObject({ rate: "1/6h", at: 36 * hour });
    expect(freeAgain(["2/6h", "3/24h"], used, 31 * hour)).toBeUndefined();
    expect(freeAgain([], used, 31 * hour)).toBeUndefined();
  });

  test("one more use is allowed exactly at the given time, and not before", () => {
    const uses = fc.array(fc.integer({ min: 0, max: 200 * 3_600_000 }), { maxLength: 30 });
    fc.assert(
      fc.property(fc.array(rate, { minLength: 1, maxLength: 3 }), uses, (given, times) => {
        const rates = given.map(({ count, hours }) => `${count}/${hours}h` as Rate);
        const used = times.map((at) => ({ run: "r", at }));
        const free = freeAgain(rates, used, 200 * 3_600_000);
        if (free === undefined) return;
        expect(freeAgain(rates, used, free.at)).toBeUndefined();
        expect(freeAgain(rates, used, free.at - 1)).toBeDefined();
      }),
    );
  });
});

describe("judgeIdentity", () => {
  const uuid = fc.uuid().filter((text) => !isPlaceholderUuid(text));
  const serial = fc.stringMatching(/^[A-Z0-9]{7,12}$/).filter((text) => !isPlaceholderSerial(text));
  const junk = fc.constantFrom(
    "00000000-0000-0000-0000-000000000000",
    "ffffffff-ffff-ffff-ffff-ffffffffffff",
    "03000200-0400-0500-0006-000700080009",
    "Not Settable",
  );
  const node = (systemUUID: string) => ({ name: "gpu-02", systemUUID });
  const judge = (machine: { uuid?: string; serial?: string }, bmc: { uuids: string[]; serial?: string }, on?: ReturnType<typeof node>) =>
    judgeIdentity({ name: "gpu-02", ...machine }, bmc, on);

  test("allows the act if all three agree, in any byte order", () => {
    fc.assert(
      fc.property(uuid, fc.nat(), fc.nat(), (id, a, b) => {
        const orders = uuidByteOrders(id);
        const [bmc = id, os = id] = [orders[a % orders.length], orders[b % orders.length]];
        expect(judge({ uuid: id }, { uuids: [bmc] }, node(os)).says).toBe("allow");
      }),
    );
  });

  test("finds two machines of the inventory with one uuid, in any byte order", () => {
    const two = fc.tuple(uuid, uuid).filter(([a, b]) => !sameUuid(a, b));
    fc.assert(
      fc.property(two, fc.nat(), ([id, other], pick) => {
        const orders = uuidByteOrders(id);
        const uuids = [id, other, orders[pick % orders.length], undefined, "Not Settable", "Not Settable"];
        const machines = uuids.map((one, index) => ({ name: `m${index}`, ...(one && { uuid: one }) }));
        expect(Object.fromEntries(twinsIn(machines))).toEqual({ m0: "m2", m2: "m0" });
      }),
    );
  });

  test("refuses if any two name different machines", () => {
    const two = fc.tuple(uuid, uuid).filter(([a, b]) => !sameUuid(a, b));
    fc.assert(
      fc.property(two, ([a, b]) => {
        expect(judge({ uuid: a }, { uuids: [b] }, node(a)).says).toBe("refuse");
        expect(judge({ uuid: a }, { uuids: [a] }, node(b)).says).toBe("refuse");
        expect(judge({ uuid: a }, { uuids: [b] }, node(b)).says).toBe("refuse");
      }),
    );
    fc.assert(
      fc.property(
        uuid,
        fc.tuple(serial, serial).filter(([a, b]) => a !== b),
        (id, [a, b]) => {
          expect(judge({ uuid: id, serial: a }, { uuids: [id], serial: b }, node(id)).says).toBe("refuse");
          expect(judge({ serial: a }, { uuids: [], serial: b }, undefined).says).toBe("refuse");
        },
      ),
    );
  });

  test("a placeholder neither proves nor contradicts anything", () => {
    fc.assert(
      fc.property(uuid, serial, junk, (id, number, filler) => {
        expect(judge({ uuid: id }, { uuids: [filler] }, node(id)).says).toBe("refuse");
        expect(judge({ uuid: filler }, { uuids: [filler] }, node(filler)).says).toBe("refuse");
        expect(judge({ serial: "Default string" }, { uuids: [id], serial: "Default string" }).says).toBe("refuse");
        expect(judge({ uuid: id, serial: number }, { uuids: [filler], serial: number }, node(id))).toEqual({
          says: "allow",
          reason: "BMC and inventory agree by serial, Node and inventory by uuid",
        });
        expect(judge({ uuid: id }, { uuids: [id] }, node(filler))).toEqual({
          says: "ask",
          reason: "Node gpu-02 cannot be matched to gpu-02: BMC and inventory agree by uuid, but the Node reports no usable uuid",
        });
      }),
    );
  });

  test("asks about a Node that cannot be compared; without a uuid in the inventory, the BMC's uuid is compared", () => {
    const two = fc.tuple(uuid, uuid).filter(([a, b]) => !sameUuid(a, b));
    fc.assert(
      fc.property(two, serial, junk, ([id, other], number, filler) => {
        for (const uuids of [[], [filler]]) {
          expect(judge({ serial: number }, { uuids, serial: number }, node(id))).toEqual({
            says: "ask",
            reason: `Node gpu-02 cannot be matched to gpu-02: BMC and inventory agree by serial, but neither has a uuid to compare with the Node's ${id}`,
          });
          expect(judge({ serial: number }, { uuids, serial: number }, undefined).says).toBe("allow");
        }
        const told = judge({ serial: number }, { uuids: [other, id], serial: number }, node(id));
        expect(told).toEqual({ says: "allow", reason: "BMC and inventory agree by serial, Node and BMC by uuid" });
        expect(judge({ serial: number }, { uuids: [other], serial: number }, node(id)).says).toBe("refuse");
      }),
    );
  });

  test("never accepts invalid data as proof", () => {
    fc.assert(
      fc.property(fc.array(fc.string()), fc.string(), fc.string(), (uuids, number, os) => {
        expect(judge({}, { uuids, serial: number }, node(os)).says).toBe("refuse");
      }),
    );
  });

  test("allows nothing without an identity in the inventory", () => {
    fc.assert(
      fc.property(uuid, serial, (id, number) => void expect(judge({}, { uuids: [id], serial: number }, node(id)).says).toBe("refuse")),
    );
  });
});

describe("judgeLedger", () => {
  const intent = { function: nodeLost, machine: "gpu-02", run: "mine" };
  const entry = { machine: "gpu-02" };

  test("refuses a run against what somebody wants, and names that person", () => {
    expect(judgeLedger({ ...entry, want: "off", by: "alice", why: "new fans" }, intent)).toEqual({
      says: "refuse",
      reason: "alice requested power off (new fans), so node-lost may not power it on",
    });
    expect(judgeLedger({ ...entry, want: "on" }, intent).says).toBe("allow");
    expect(judgeLedger(entry, intent).says).toBe("allow");
    expect(judgeLedger({ ...entry, want: "off" }, { ...intent, function: { ...nodeLost, aim: undefined } }).says).toBe("allow");
  });

  test("a quarantine applies to every run except the one that caused it", () => {
    const quarantine = { reason: "GPU missing", run: "mine", since: "2026-01-01T00:00:00Z" };
    expect(judgeLedger({ ...entry, quarantine }, intent).says).toBe("allow");
    const other = judgeLedger({ ...entry, quarantine: { ...quarantine, run: "theirs" } }, intent);
    expect(other).toEqual({
      says: "refuse",
      code: "quarantined",
      reason: "quarantined since 2026-01-01T00:00:00Z: GPU missing. When it is safe: lightsout release gpu-02",
    });
  });
});
