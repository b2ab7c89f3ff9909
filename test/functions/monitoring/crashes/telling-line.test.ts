import { expect, test } from "vitest";
import { findTellingLine } from "#functions/monitoring/crashes/rules/telling-line.ts";

const oops = (address: string, place: string) => [
  `[ 81.1] BUG: kernel NULL pointer dereference, address: ${address}`,
  "[ 81.2] Oops: 0000 [#1] PREEMPT SMP NOPTI",
  `[ 81.3] RIP: 0010:${place}+0x2a/0x90 [nvidia]`,
  "[ 81.9] Kernel panic - not syncing: Fatal exception",
];
const signature = (...lines: string[]) => findTellingLine(lines)?.signature;

test.each([
  [oops("0000000000000008", "free_pages"), "BUG: kernel NULL pointer dereference, address: 0000000000000008 in free_pages [nvidia]"],
  [["Out of memory: Killed process 7", "---[ end Kernel panic - not syncing: deadlocked ]---"], "Kernel panic - not syncing: deadlocked"],
  [["password: hunter2[ 9.1] Kernel panic - not syncing: Fatal exception"], "Kernel panic - not syncing: Fatal exception"],
  [["e1000e 0000:00:1f.6 eno1: Detected Hardware Unit Hang:"], "Detected Hardware Unit Hang:"],
  [["DEBUG: token=abc", "Command line: panic=10", "eth0: link up"], undefined],
])("the telling line of %j", (lines, expected) => {
  expect(findTellingLine(lines)?.line).toBe(expected);
});

test("a signature ignores addresses, but not the function or the Xid", () => {
  expect(signature(...oops("00000000000000f8", "a"))).toBe(signature(...oops("ffffffffffffffff", "a")));
  expect(signature(...oops("08", "a"))).not.toBe(signature(...oops("08", "b")));
  expect(signature("NVRM: Xid (PCI:0000:3b:00): 79, pid=1, name=train")).toBe("NVRM: Xid 79");
});
