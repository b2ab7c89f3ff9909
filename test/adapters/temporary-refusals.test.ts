import { Code, ConnectError } from "@connectrpc/connect";
import { expect, test } from "vitest";
import { refusedError } from "#adapters/cluster/kubernetes/failures.ts";
import { asTalosError } from "#adapters/os/talos/failures.ts";
import { accepted } from "#adapters/power/mains/http.ts";
import { changedNothing, isTemporary } from "#adapters/power/proxmox/api.ts";
import { type Permit, pauseAfterRefusal } from "#events";

const isRepeated = (error: unknown): boolean => pauseAfterRefusal(error) !== undefined;

test.each([
  [Code.FailedPrecondition, "another apply configuration is already in progress", true],
  [Code.FailedPrecondition, "time is not in sync yet", true],
  [Code.FailedPrecondition, "bootstrap can only be performed on a control plane node", false],
  [Code.Unknown, "already in progress", false],
  [Code.Unavailable, "try again", false],
  [Code.Unauthenticated, "no", false],
])("Talos answers %s, %s: repeated is %s", (code, message, expected) => {
  const answer = new ConnectError(message, code, { "grpc-status": String(code) });
  expect(isRepeated(asTalosError({ machine: "m", operation: "act", sent: true }, answer))).toBe(expected);
});

test.each([
  [409, "Conflict", true],
  [409, "AlreadyExists", false],
  [403, "Forbidden", false],
  [503, "ServiceUnavailable", false],
])("Kubernetes answers a write with %i %s: repeated is %s", (status, reason, expected) => {
  const call = { method: "PATCH", path: "/", target: "m", operation: "act" } as const;
  expect(isRepeated(refusedError(call, status, { reason }, "", undefined))).toBe(expected);
});

test.each([
  [429, 9000],
  [401, undefined],
  [503, undefined],
])("a plug answers a switch with %i: the pause is %s", async (status, expected) => {
  const answer = { status, headers: { "retry-after": "9" }, text: "", json: undefined };
  const ask = async () => accepted(answer, "plug", { operation: "switch", path: "/", permit: {} as Permit }, "");
  expect(await ask().catch(pauseAfterRefusal)).toBe(expected);
});

test.each([
  ["VM is locked (backup)", true],
  ["cluster not ready - no quorum?", true],
  ["VM 100 not running", false],
])("Proxmox changes nothing with %s: temporary is %s", (message, expected) => {
  expect([changedNothing(message), isTemporary(message)]).toEqual([true, expected]);
});
