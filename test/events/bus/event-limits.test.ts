import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { explain, jsonText, RefusedError } from "#events";
import { defineEvent, z } from "#functions/mod.ts";
import { own, ping, startWith } from "#test/functions/monitoring/supervision/site.ts";

const eventWith = (type: string, payload) => defineEvent(type, { origin: "external", schema: z.object({ payload }), key: () => "bridge" });
const bridged = eventWith("bridged", z.unknown());
const recursive = eventWith("recursive", z.json());
const listeners = [bridged, recursive].map((on) => own(on.type, on, async () => "done"));

/** Data with this many levels. */
const nested = (levels: number) => ({ payload: JSON.parse("[".repeat(levels - 1) + "]".repeat(levels - 1)) });
const circular = () => {
  const payload = [];
  payload.push(payload, payload);
  return { payload };
};
const excessive = [
  ["2,001 levels", () => nested(2001), /nested deeper than 2000 levels/],
  ["100,000 levels", () => nested(100_000), /nested deeper than 2000 levels/],
  ["a cycle", circular, /nested deeper than 2000 levels/],
  ["64 MiB", () => ({ payload: "x".repeat(64 * 2 ** 20) }), /at most 67108864/],
  ["a BigInt", () => ({ payload: 1n }), /not JSON/],
] as const;

/** Starts a site, and lets a function emit the data. Returns the last entry of that function's journal. */
async function emitted(data: object, prepare = (_) => undefined) {
  const site = await startWith([...listeners, own("sender", ping, ({ step }) => step.emit("send", bridged, data))]);
  prepare(site);
  const [{ name: machine }] = site.world.machines();
  const { runs } = await site.worker.accept({ type: "ping", data: { machine }, origin: "external", source: "test" });
  await site.pass(1);
  return { end: (await site.journal(runs[0])).at(-1), stored: await site.runtime.bus.since(bridged, "bridge", 0) };
}

test.each(excessive)("an event with %s is refused as final, from outside and from step.emit", async (_, data, why) => {
  const site = await startWith(listeners);
  for (const origin of ["external", "operator"]) {
    const error = await site.worker.accept({ type: "bridged", data: data(), origin, source: "test" }).catch((thrown) => thrown);
    expect(error.code).toBe("LO_EVENT_INVALID");
    expect(explain(error)).toMatch(why);
    expect(explain(error)).toContain("do not retry");
  }
  expect(await emitted(data())).toMatchObject({
    end: { is: "finished", status: "failed", reason: expect.stringMatching(why) },
    stored: [],
  });
});

test("a recursive schema that overflows the stack refuses the event too", async () => {
  const { worker } = await startWith(listeners);
  const accepted = worker.accept({ type: "recursive", data: nested(100_000), origin: "external", source: "test" });
  await expect(accepted).rejects.toMatchObject({ code: "LO_EVENT_INVALID" });
});

test.each([
  ["2,000 levels", () => nested(2000)],
  ["2 MiB", () => ({ payload: "x".repeat(2 * 2 ** 20) })],
])("step.emit sends %s", async (_, data) => {
  const { end, stored } = await emitted(data());
  expect([end.status, stored.map(({ event }) => jsonText(event.data))]).toEqual(["ok", [jsonText(data())]]);
});

test("step.emit does not retry an event that is too large for the store", async () => {
  const { end } = await emitted({ payload: 1 }, ({ runtime: { bus } }) => {
    const { publish } = bus;
    const tooBig = new RefusedError("the server takes less", { code: "LO_STORE_TOO_BIG" });
    vi.spyOn(bus, "publish").mockImplementation((on, ...rest) => (on === bridged ? Promise.reject(tooBig) : publish(on, ...rest)));
  });
  expect(end).toMatchObject({ is: "finished", reason: expect.stringContaining("the server takes less") });
});

test("jsonText writes what JSON.stringify would, at any depth", () => {
  const [open, close] = ['{"a":['.repeat(5000), "]}".repeat(5000)];
  const isSame = (value) => jsonText(JSON.parse(open + JSON.stringify(value) + close)) === open + JSON.stringify(value) + close;
  fc.assert(fc.property(fc.jsonValue(), isSame), { numRuns: 30 });
});
