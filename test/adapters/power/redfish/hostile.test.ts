import { afterEach, beforeEach, expect, test } from "vitest";
import { earlyLogin } from "#config/wire/powers.ts";
import { hostileLog } from "#test/lab/redfish-hostile.ts";
import { createRig, type Rig, rejection } from "./rig.ts";

let rig: Rig;
beforeEach(async () => {
  rig = await createRig();
});
afterEach(() => rig.close());

const protocol = (message: RegExp) => ({ code: "LO_BMC_PROTOCOL", effect: "none", message: expect.stringMatching(message) });

test("a log whose pages never end causes an error with the size seen and the limit", async () => {
  rig.bmc.intercept = hostileLog("pages without end");
  const error = await rejection(rig.power().eventLog());
  expect(error).toMatchObject(protocol(/^w1: GET .*Entries: it has more than 100 pages; 100 members were read until then$/));
});

test("a log with 400,000 members causes an error with the size seen and the limit", async () => {
  rig.bmc.intercept = hostileLog("a list of 400,000 members");
  const error = await rejection(rig.power().eventLog());
  expect(error).toMatchObject(protocol(/^w1: GET .*Entries: it lists at least 400000 members, and Lightsout reads at most 10000$/));
});

test("an answer that never ends causes an error with the size seen and the limit", async () => {
  rig.bmc.intercept = ({ path }) => (path.endsWith("Entries") ? { status: 200, body: { filler: "x".repeat(9_000_000) } } : undefined);
  expect(await rejection(rig.power().eventLog())).toMatchObject(
    protocol(/^w1: GET .*Entries: it sends \d+ bytes or more, but at most 2097152/),
  );
});

test("reads only the needed pages of a log that lists its newest entries first", async () => {
  const of = (page: number) => Array.from({ length: 50 }, (_, at) => ({ Id: String(100_000 - page * 50 - at), Message: `m${page}.${at}` }));
  rig.bmc.intercept = ({ path }) => {
    if (!/Entries/.test(path)) return undefined;
    const page = Number(/skip=(\d+)/.exec(path)?.[1] ?? 0);
    return { status: 200, body: { Members: of(page), "Members@odata.nextLink": `${path.split("?")[0]}?$skip=${page + 1}` } };
  };
  const entries = await rig.power().eventLog({ limit: 60 });
  expect(entries.map(({ message }) => message)).toEqual(
    [...of(0), ...of(1)]
      .slice(0, 60)
      .reverse()
      .map(({ Message }) => Message),
  );
  expect(rig.asked().filter((line) => line.includes("Entries"))).toHaveLength(2);
});

test("a BMC that sends one byte at a time delays neither a read nor the reads after it beyond the deadline", async () => {
  const power = rig.power({ readMs: 500, timeouts: { requestMs: 60_000 } });
  await power.state();
  rig.bmc.intercept = () => "drip";
  const errors = await Promise.all([rejection(power.state()), rejection(power.identity()), rejection(power.eventLog())]);
  for (const error of errors)
    expect(error).toMatchObject({ code: "LO_BMC_TIMEOUT", effect: "none", message: expect.stringMatching(/no result within 500ms/) });
  rig.bmc.intercept = undefined;
  expect((await power.state()).state).toBe("on");
});

test("a BMC that is logged in to in advance and never ends its answer is dropped at the same deadline", async () => {
  const power = rig.power({ readMs: 500, timeouts: { requestMs: 60_000 } });
  await power.state();
  rig.bmc.intercept = () => "drip";
  earlyLogin({ of: () => power })({ uses: ["power"] }, "w1");
  await rejection(power.state());
  rig.bmc.intercept = undefined;
  expect((await power.state()).state).toBe("on");
});

test("closing does not wait for a BMC that sends one byte at a time", async () => {
  const power = rig.power({ timeouts: { requestMs: 60_000 } });
  await power.state();
  rig.bmc.intercept = ({ method }) => (method === "GET" ? "drip" : undefined);
  const reading = rejection(power.state());
  await power.close();
  expect(await reading).toMatchObject({ code: "LO_BMC_UNREACHABLE", message: expect.stringContaining("closed") });
});
