import { expect, onTestFinished, test } from "vitest";
import { type Controller, resyncMs, runController, shareSubscription, watchAll, withRest } from "#events";
import { createFakeTime } from "#functions/testing/mod.ts";

const minutes = 60_000;

/** A controller with a pace of 10 s and one input. `rounds` has the second at which each round began. */
function start(parts: Partial<Controller> = {}, rest: { settles?: true } = {}) {
  const clock = createFakeTime({ turns: 0 }).clock();
  const listeners = new Set<() => void>();
  const input = (onChange) => {
    listeners.add(onChange);
    return () => listeners.delete(onChange);
  };
  const rounds: number[] = [];
  const reconcile = async (round) => {
    rounds.push(clock.mono() / 1000);
    return parts.reconcile ? await parts.reconcile(round) : resyncMs;
  };
  const controller = { name: "test", task: "count", runsOn: "all", everyMs: 10_000, ...parts, reconcile } as const;
  const running = runController({ clock, log: { note: () => undefined } }, withRest({ clock, inputs: [input], ...rest }, controller));
  onTestFinished(() => clock.kill());
  const change = () => {
    for (const listener of listeners) listener();
  };
  return { clock, rounds, running, listeners, change };
}

test("a controller with nothing to do runs only for the resync, and a second after a change", async () => {
  const { change, clock, rounds } = start();
  await clock.sleep(10 * minutes);
  change();
  await clock.sleep(10 * minutes);
  expect(rounds).toEqual([0, 480, 601, 1081]);
});

test("a deadline ends the rest, and a later one does not put off the resync", async () => {
  const pauses = [45_000, 60 * minutes];
  const { clock, rounds } = start({ reconcile: async () => pauses.shift() ?? resyncMs });
  await clock.sleep(10 * minutes);
  expect(rounds).toEqual([0, 45, 525]);
});

test("a change during a round is not lost", async () => {
  const site = start({ reconcile: () => site.clock.sleep(2000).then(() => resyncMs) });
  await site.clock.sleep(1000);
  site.change();
  await site.clock.sleep(5 * minutes);
  expect(site.rounds).toEqual([0, 12]);
});

test("constant changes cause no more rounds than polling would", async () => {
  const { change, clock, rounds } = start();
  for (let count = 0; count < 600; count += 1) await clock.sleep(100).then(change);
  expect(rounds).toEqual([0, 11, 22, 33, 44, 55]);
});

test("a controller that settles keeps its pace for 15 minutes after its start and after a change", async () => {
  const { change, clock, rounds } = start({}, { settles: true });
  await clock.sleep(30 * minutes);
  expect(rounds.splice(0).slice(-3)).toEqual([890, 900, 1380]);
  change();
  await clock.sleep(20 * minutes);
  expect(rounds).toHaveLength(91);
});

test("a controller whose items fail is reported, although it asks for a rest and changes keep waking it", async () => {
  const reconcile = async ({ each }) => each([1], 1, () => Promise.reject(new Error("disk full"))).then(() => resyncMs);
  const { change, clock, running } = start({ reconcile });
  for (let count = 0; count < 60; count += 1) await clock.sleep(7000).then(change);
  expect(running.health()).toMatchObject({ state: "failing", failure: { why: "disk full" } });
});

test("a controller that hangs after a rest is reported", async () => {
  const site = start({ reconcile: async () => (site.rounds.length > 1 ? new Promise(() => undefined) : resyncMs) });
  await site.clock.sleep(15 * minutes);
  expect(site.running.health().state).toBe("hung");
});

test("a stop ends the subscriptions, the controller's own too", async () => {
  let isWatching = true;
  const watch = () => () => {
    isWatching = false;
  };
  const { clock, listeners, running } = start({ watch });
  await clock.sleep(minutes);
  await running();
  expect({ listeners: listeners.size, isWatching }).toEqual({ listeners: 0, isWatching: false });
});

test("if one input cannot be watched, the others are released", async () => {
  const released: string[] = [];
  const inputs = [() => () => released.push("first"), () => Promise.reject(new Error("no store"))];
  await expect(watchAll(inputs, () => undefined)).rejects.toThrow("no store");
  expect(released).toEqual(["first"]);
});

test("a shared subscription is opened once, retried after a failure, and closed by its last subscriber", async () => {
  const source = { opened: 0, closed: 0, notify: (_: string) => undefined };
  const subscribe = shareSubscription(async (_, notify) => {
    source.opened += 1;
    if (source.opened === 1) throw new Error("no store");
    source.notify = notify;
    return () => (source.closed += 1);
  });
  const seen: string[] = [];
  const listener = (value) => seen.push(value);
  const failed = await Promise.allSettled([subscribe(source, listener), subscribe(source, listener)]);
  expect(failed.map(({ status }) => status)).toEqual(["rejected", "rejected"]);
  const [one, other] = await Promise.all([subscribe(source, listener), subscribe(source, listener)]);
  source.notify("a");
  await one();
  source.notify("b");
  expect(source).toMatchObject({ opened: 2, closed: 0 });
  await other();
  expect(source.closed).toBe(1);
  expect(seen).toEqual(["a", "a", "b"]);
});
