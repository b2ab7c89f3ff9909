import { expect, test } from "vitest";
import type { Contender, Entry } from "#events";
import { precedence } from "#functions/rules/precedence.ts";

const waiting = (step: string): Entry => ({ is: "waiting", step, reason: "it is not there yet" }) as unknown as Entry;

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
