import { expect, test } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import type { Contender, Entry } from "#events";
import { createPrecedence } from "#functions/shared/rules/precedence.ts";

const precedence = createPrecedence(await loadFunctions(undefined));

const waiting = (step: string): Entry => ({ is: "waiting", step, reason: "it does not exist yet" }) as unknown as Entry;

const run = (name: string, entries: readonly Entry[] = [], event: object = { data: { machine: "worker-1" } }): Contender => ({
  function: name,
  event: event as Contender["event"],
  entries,
});

test.each(["csr-approver", "drift-repair"])("%s never delays a recovery, not even while it works", (bookkeeping) => {
  const acting = [{ is: "intent", step: "change the Node" } as unknown as Entry];
  for (const recovery of ["node-lost", "recover"]) {
    expect(precedence(run(recovery), run(bookkeeping, acting))).toBe(true);
    expect(precedence(run(recovery), run(bookkeeping, [waiting("the kubelet asks")]))).toBe(true);
    expect(precedence(run(bookkeeping), run(recovery))).toBe(false);
  }
});

const loss = { data: { machine: "worker-1", incident: "i" } };

test("another program's hint takes no machine from a run that waits, because the machine may be healthy", () => {
  expect(precedence(run("node-lost"), run("rebuild", [waiting("an answer")]))).toBe(false);
});

test("a recovery takes a machine from an upgrade that waits, but not from one that works or has restarted it", () => {
  const restarted = { is: "intent", step: "restart", verb: "os-reboot", machine: "worker-1" } as unknown as Entry;
  expect(precedence(run("node-lost", [], loss), run("upgrade", [waiting("soak")]))).toBe(true);
  expect(precedence(run("node-lost", [], loss), run("upgrade", [{ is: "done", step: "cordon" } as unknown as Entry]))).toBe(false);
  expect(precedence(run("node-lost", [], loss), run("upgrade", [restarted, waiting("a new boot id")]))).toBe(false);
});

test("a waiting run still yields to a recovery after a reload has handed it over", () => {
  const handover = [{ is: "released" }, { is: "fenced" }] as unknown as Entry[];
  expect(precedence(run("node-lost", [], loss), run("upgrade", [waiting("soak"), ...handover]))).toBe(true);
});

const order = (name: string, position: number, data: object = {}, entries: readonly Entry[] = []) =>
  run(name, [{ is: "started", position } as unknown as Entry, ...entries], { lsactor: "alice", data: { machine: "worker-1", ...data } });

test.each(["power-cycle", "power-off"])(
  "a hard %s takes the machine from a later gentle one, but from no later order that works",
  (name) => {
    const asks = [{ is: "asked", step: "break a disruption budget" } as unknown as Entry];
    const hard = order(name, 1, { hard: true });
    expect(precedence(hard, order(name, 2, {}, asks))).toBe(true);
    expect(precedence(order(name, 2), order(name, 1, { hard: true }, [waiting("cordon")]))).toBe(false);
    expect(precedence(hard, order(name, 2, { hard: true }, [waiting("a new boot id")]))).toBe(false);
    expect(precedence(hard, order("power-on", 2, {}, [waiting("a new boot id")]))).toBe(false);
  },
);

test.each([
  ["power-cycle", "power-on", {}, true],
  ["power-cycle", "power-cycle", { hard: true }, true],
  ["power-cycle", "power-off", {}, false],
  ["power-off", "power-off", { hard: true }, true],
  ["power-off", "power-on", {}, false],
  ["power-off", "power-cycle", {}, false],
])("a hard %s passes a later %s %j that asks only if both want the same state", (name, later, data, passes) => {
  const asks = order(later, 2, data, [{ is: "asked", step: "switch it on by hand" } as unknown as Entry]);
  expect(precedence(order(name, 1, { hard: true }), asks)).toBe(passes);
  expect(precedence(order(name, 1), asks)).toBe(false);
});

test("a recovery leaves a machine to the power cycle that has found it off, and is about to switch it on", () => {
  const foundOff = { is: "outcome", step: "power off", result: "already", seen: "power Off" } as unknown as Entry;
  const recovery = run("node-lost", [], loss);
  expect(precedence(recovery, order("power-cycle", 1, {}, [foundOff, waiting("let it be off long enough")]))).toBe(false);
  expect(precedence(recovery, order("power-cycle", 1, {}, [waiting("drain")]))).toBe(true);
});
