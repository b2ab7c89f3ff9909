import { expect, test } from "vitest";
import { group, machineKey, outageKey } from "#adapters/notify/grouping.ts";
import { withItems } from "#adapters/notify/transitions.ts";
import { offersEight } from "#test/bench/hall/pods.ts";
import { minutes } from "#test/bench/hall/rig.ts";
import { die, inHall } from "#test/bench/hall/small.ts";

const problem = (id, machines, down = false) => ({
  ...{ id, machines, down, kind: id.split("/")[0], what: id, severity: "normal", since: new Date(0).toISOString(), commands: [] },
  keys: [`entry ${id}`, ...(down ? machines.map(outageKey) : []), ...machines.map(machineKey)],
  places: ["rack a"],
});

/** Groups the problems of each minute in turn. Returns the problems of each message in the end. */
function messagesAfter(timeline) {
  let matters = [];
  let groups = [];
  for (const [minute, items] of Object.entries(timeline)) {
    groups = [...group(items, matters, minute * minutes)];
    matters = groups.map(([matter, own]) => withItems(matter, own, minute * minutes, { localTime: String }));
  }
  return groups.map(([, items]) => items.map(({ id }) => id));
}

const old = problem("quarantine/a", ["a"], true);
const silent = (machine) => problem("down/silent", [machine], true);
const drift = problem("drift", ["a", "b"]);
const bmc = problem("bmc/b", ["b"]);

test.each([
  ["has the id of an ended problem", { 0: [silent("a")], 20: [old], 21: [old, silent("b")] }],
  ["hits a machine that left the message long ago", { 0: [old, silent("b")], 20: [old], 60: [old], 61: [old, silent("b")] }],
  ["hits one of the machines of a lasting problem", { 0: [drift], 60: [drift, silent("b")], 90: [drift, silent("b")] }],
])("a new failure gets its own message although it %s", (_, timeline) => {
  expect(messagesAfter(timeline)).toEqual([[expect.any(String)], ["down/silent"]]);
});

test.each([
  ["continues an outage", { 0: [old, silent("b")], 60: [old, problem("quarantine/b", ["b"], true)] }],
  ["returns within minutes", { 0: [old, bmc], 60: [old], 65: [old, bmc] }],
  ["concerns the only machine of the message", { 0: [bmc], 60: [bmc, silent("b")] }],
])("a problem stays in its message if it %s", (_, timeline) => {
  expect(messagesAfter(timeline)).toHaveLength(1);
});

test("a problem that an old and a new machine share does not join their messages", () => {
  const shared = problem("shared-outages", ["a", "b"]);
  expect(messagesAfter({ 0: [silent("a")], 20: [old], 60: [old, shared], 65: [old, shared, silent("b")] })[0]).toEqual([old.id]);
  const spreading = { 0: [old, problem("drift", ["a"])], 60: [old, drift], 90: [old, drift] };
  expect(messagesAfter(spreading)).toEqual([[old.id], [drift.id]]);
  const [first, second] = ["a", "b"].map((machine) => problem(`gpu-aside/${machine}`, [machine]));
  const timeline = { 0: [first, problem("drift", ["a"])], 60: [first, drift], 90: [first, drift, second] };
  expect(messagesAfter(timeline)).toEqual([[first.id, drift.id], [second.id]]);
});

test(
  "the first command for a machine that waits behind a dead one recovers it, and the next failure rings with its own advice",
  inHall(8, async ({ box, clock, lightsout, rings, type, until }) => {
    die(box(2));
    await clock.sleep(minutes);
    box(5).hang();
    await clock.sleep(45 * minutes);
    const { advice } = (await lightsout.worker.runtime.attention.all()).find(({ id }) => id === "held/burst");
    const { text } = advice.find(({ is, readOnly }) => is === "command" && !readOnly);
    expect(text).toBe("lightsout recover g005");
    await type(text);
    expect(await until(() => offersEight(box(5)), 20 * minutes)).toBe(true);

    die(box(3));
    await clock.sleep(40 * minutes);
    expect(rings.at(-1).advice).toContain("g003");
    expect(rings.at(-1).text).not.toContain("g002");
  }),
);
