import { expect, test } from "vitest";
import { createFakeOperator } from "#test/adapters/http/operator.ts";
import { createRig } from "./rig.ts";

test("machines that are meant to be off are not shown as blocked", async () => {
  const operator = createFakeOperator();
  const group = (code: string, ...machines: string[]) => ({ state: "blocked" as const, code, reason: code, machines });
  const status = {
    ...(await operator.status()),
    machines: { total: 5, serving: 2, notServing: 0, off: 3, unknown: 0 },
    readiness: { recover: 1, ask: 0, observe: 0, blocked: 4, unknown: 0 },
    unprotected: [group("asleep", "gpu-01", "gpu-02"), group("off", "gpu-03"), group("left-off", "desk-01")],
  };
  const { run } = await createRig({ real: { ...operator, status: async () => status } });
  const { out } = await run("status");
  expect(out).toContain("Protected  1 of 5, 3 off or asleep, 1 blocked\n");
  expect(out).toContain("If a machine hung now\nblocked desk-01");
  expect(out).not.toContain("gpu-0");
});
