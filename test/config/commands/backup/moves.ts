import { readFileSync, statSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { createArms } from "#adapters/netboot/arms.ts";
import { dumpStore } from "#config/backup/dump.ts";
import { keepInventory, lastInventory } from "#config/last-inventory.ts";
import { openFiller } from "#config/wire/stores.ts";
import {
  allStreams,
  builtinEvents,
  createBus,
  createIncidents,
  createSeenHealthy,
  createSettings,
  createWorker,
  holdRequested,
  jsonText,
  powerCycle,
  signedEvent,
  systemClock,
} from "#events";
import { pressed, toyFunction } from "#test/events/runtime/toy.ts";
import { eventually } from "#test/eventually.ts";
import { type NewStore, newSite } from "./site.ts";

const cycle = (store, id: string) => createBus(store, builtinEvents).publish(powerCycle, { machine: id }, { id, source: "test" });
const hold = (store, id: string) =>
  createBus(store, builtinEvents).publish(holdRequested, { scope: "machine", name: id, reason: "größer \u2028\n" }, { id, source: "test" });
const eventsOf = async (store) => (await store.log.read("events", ">")).map(createBus(store, builtinEvents).read);
const range = (length: number) => Array.from({ length }, (_, index) => index);

/** What must hold for a backup of one kind of store that is restored into another. */
export function movesContract(name: string, from: NewStore, to: NewStore): void {
  /** Fills a store, backs it up, and restores it. Returns the new store and what `fill` has returned. */
  async function moved(fill) {
    const [old, fresh] = [await newSite(from), await newSite(to)];
    const source = await old.open();
    const before = await fill(source);
    await source.close();
    const made = await old.backup();
    expect(made).toMatchObject({ exit: 0, site: "home" });
    expect(await fresh.restore(made.file)).toMatchObject({ exit: 0, records: made.records });
    return { store: await fresh.open(), before, made, fresh };
  }

  describe(name, () => {
    test("records keep their content, order and time, and all but journals their positions, also around removed ones", async () => {
      const { before, made, store } = await moved(async (source) => {
        for (const stream of ["journal", "dead", "runs"]) {
          await Promise.all(range(1200).map((n) => source.log.append(stream, `s.${n % 3}`, { n })));
          await source.log.trim(stream, 100);
          await source.log.purge(stream, "s.2");
        }
        for (const n of range(6)) await hold(source, `m${n}`);
        await source.log.trim("events", 3);
        await Promise.all(range(600).map((n) => source.kv.put("ledger", `m${n}`, { machine: `m${n}`, anew: { position: 4 } }, 0)));
        const gone = await source.kv.get("ledger", "m7");
        await source.kv.delete("ledger", "m7", gone.revision);
        const [, journal, dead, runs] = await Promise.all(allStreams.map((stream) => source.log.read(stream, ">")));
        return { journal, dead, runs, events: await eventsOf(source), ledger: await source.kv.list("ledger") };
      });
      const without = (field: string) => (one) => ({ ...one, [field]: 0 });
      expect(statSync(made.file).mode & 0o777).toBe(0o600);
      expect((await eventsOf(store)).slice(0, -1)).toEqual(before.events);
      expect(await store.log.read("dead", ">")).toEqual(before.dead);
      expect(await store.log.read("runs", ">")).toEqual(before.runs);
      expect((await store.log.read("journal", ">")).map(without("seq"))).toEqual(before.journal.map(without("seq")));
      expect((await store.kv.list("ledger")).map(without("revision"))).toEqual(before.ledger.map(without("revision")));
      expect(await store.log.append("dead", "s.0", {})).toMatchObject({ seq: 1201 });
      expect((await store.log.append("journal", "s.0", {})).seq).toBeGreaterThan(1200);
    });

    test("an event that is nested too deeply for JSON.stringify stays whole, also in a journal and a dead letter", async () => {
      const data = JSON.parse(`${'{"a":['.repeat(10_000)}${"]}".repeat(10_000)}`);
      const event = { specversion: "1.0", id: "1", source: "nats", type: "bridged", subject: "k", lsversion: 1, data };
      const subject = "std.bridged.k";
      const { store } = await moved(async (source) => {
        await source.log.append("events", subject, signedEvent(source.signer, { subject, data: event }));
        for (const stream of ["journal", "dead"]) await source.log.append(stream, "s.0", { event });
      });
      const kept = createBus(store, builtinEvents).envelope(await store.log.last("events", subject));
      expect(jsonText(kept)).toBe(jsonText(event));
      for (const stream of ["journal", "dead"]) expect(jsonText((await store.log.last(stream, "s.0")).data)).toBe(jsonText({ event }));
    });

    test("positions go on although every event has expired", async () => {
      const { store } = await moved(async (source) => {
        for (const n of range(5)) await hold(source, `m${n}`);
        await source.log.trim("events", 6);
      });
      expect(await eventsOf(store)).toMatchObject([{ position: 6, event: { type: "freeze-requested" } }]);
    });

    test("events that were not settled are delivered again, and those before them are not", async () => {
      const { store } = await moved(async (source) => {
        for (const id of ["a", "b", "c"]) await cycle(source, id);
        const seen: number[] = [];
        const lane = powerCycle.lane;
        const stop = await source.log.consume("events", `${lane}.>`, `intake-${lane}`, async ({ seq }) => {
          seen.push(seq);
          if (seq === 2) await new Promise(() => undefined);
        });
        await eventually(async () => expect([seen, await source.reader.settled(`intake-${lane}`)]).toEqual([[1, 2], 1]));
        await stop();
      });
      expect(await store.reader.settled(`intake-${powerCycle.lane}`)).toBe(1);
      const seen: number[] = [];
      await store.log.consume("events", `${powerCycle.lane}.>`, `intake-${powerCycle.lane}`, async ({ seq }) => void seen.push(seq));
      await eventually(() => expect(seen.slice(0, 2)).toEqual([2, 3]));
    });

    test("it is frozen, has no arm, attestation or login, doubts losses, and keeps holds, trust and the last machines", async () => {
      const until = new Date(Date.now() + 3_600_000).toISOString();
      const since = new Date().toISOString();
      const written = { machines: [{ name: "a" }], pools: {} };
      const { made, store } = await moved(async (source) => {
        const settings = createSettings(source);
        await settings.setAttestation("a", { by: "ana", reason: "unplugged", since, until });
        await settings.setHold({ scope: "machine", name: "b", reason: "fans", by: "ana", since });
        await settings.setTrust("pool", "gpu", "ask", "ana");
        await settings.setFreeze({ reason: "a flood", by: "ana", since });
        await source.kv.put("arms", "a", { machine: "a", run: "r", state: "armed", evidence: [], digest: "00", expires: 9e12 }, 0);
        await source.kv.put("sessions", "s", { digest: "of-a-cookie" }, 0);
        await createIncidents(source).open("c", "NotReady", Date.now());
        await createSeenHealthy(source, systemClock).watch();
        await keepInventory(source, { id: "0123456789ab", written });
      });
      const settings = createSettings(store);
      expect((await settings.freeze())?.reason).toMatch(/restored from a backup of 2.*ana had frozen everything: a flood/);
      expect(await settings.attestation("a", Date.now())).toBeUndefined();
      expect(await createArms({ kv: store.kv, clock: systemClock }).of("a")).toMatchObject({ state: "disarmed" });
      expect(await store.kv.list("sessions")).toEqual([]);
      expect(readFileSync(made.file, "utf8")).not.toMatch(/of-a-cookie|signature/);
      expect((await createIncidents(store).of("c"))?.doubt).toContain("may have been power-cycled");
      expect((await createSeenHealthy(store, systemClock).watch()).number).toBe(2);
      expect(await settings.holds(Date.now())).toMatchObject([{ name: "b" }]);
      expect(await settings.trust("pool", "gpu")).toBe("ask");
      expect(await lastInventory(store)).toEqual(written);
    });

    test("of a backup made while a worker works, every event's run has finished or parks, and none is executed", async () => {
      const [old, fresh] = [await newSite(from), await newSite(to)];
      const workerOn = (store, handler) =>
        createWorker({ site: "home", store, clock: systemClock, functions: [toyFunction(handler)], ports: {}, guards: () => [] });
      const source = await old.open();
      const first = workerOn(source, async ({ step }) => void (await step.run("work", () => 1)));
      await first.start();
      // Between any two readings an event arrives, and the runs before it get further.
      let sent = 0;
      const busy =
        (read) =>
        async (...given) => {
          sent += 1;
          await first.runtime.bus.publish(pressed, { machine: `m${sent}` }, { id: `e${sent}`, source: "test" });
          return read(...given);
        };
      const { reader } = source;
      const entries = async function* (bucket) {
        yield* await busy(reader.entries)(bucket);
      };
      const watched = { ...reader, entries, position: busy(reader.position), page: busy(reader.page), settled: busy(reader.settled) };
      const file = join(old.folder, "backup");
      await writeFile(file, dumpStore(watched, { site: "home", isIdle: true }));
      await first.stop();
      await source.close();

      expect(await fresh.restore(file)).toMatchObject({ exit: 0 });
      const store = await fresh.open();
      const ids = (await store.log.read("events", `*.${pressed.type}.>`)).map(({ data }) => data.id);
      const executed: unknown[] = [];
      const second = workerOn(store, async ({ event }) => void executed.push(event));
      await second.start();
      const runs = await eventually(async () => {
        const all = await Array.fromAsync(second.runs.newest());
        const settled = all.filter(({ status }) => status === "finished" || status === "parked");
        expect(settled.map(({ event }) => event.id).sort()).toEqual(ids.sort());
        return all;
      });
      await second.stop();
      expect([executed, runs.length, runs.some(({ status }) => status === "parked")]).toEqual([[], ids.length, true]);
    });

    test("a store that is not empty is refused and stays as it is", async () => {
      const { fresh, made, store } = await moved((source) => hold(source, "a"));
      const before = await eventsOf(store);
      await store.close();
      expect(await fresh.restore(made.file)).toMatchObject({ exit: 1, error: { code: "LO_STORE_NOT_EMPTY" } });
      expect(await eventsOf(await fresh.open())).toEqual(before);
    });

    test("after an interrupted restore nothing opens the store, and another restore leaves nothing of the first", async () => {
      const [old, fresh] = [await newSite(from), await newSite(to)];
      const source = await old.open();
      await hold(source, "a");
      await source.close();
      const { file } = await old.backup();
      // A store that was only opened is empty.
      await (await fresh.open()).close();

      const filler = await openFiller(fresh.config);
      await filler.store.kv.put("ledger", "stale", {}, 0);
      await filler.fill("events", 50, ReadableStream.from([[{ seq: 50, subject: "op.stale", time: Date.now(), data: {} }]]));
      await filler.place({ name: "intake-op", filter: "op.>", settled: 50 });
      await filler.store.close();
      await expect(fresh.open()).rejects.toMatchObject({ code: "LO_STORE_RESTORING" });
      expect(await fresh.backup()).toMatchObject({ exit: 1, error: { code: "LO_STORE_RESTORING" } });

      expect(await fresh.restore(file)).toMatchObject({ exit: 0 });
      const store = await fresh.open();
      expect((await eventsOf(store)).map(({ position }) => position)).toEqual([1, 2]);
      expect([await store.kv.list("ledger"), await store.reader.settled("intake-op")]).toEqual([[], 0]);
    });
  });
}
