import { expect, test } from "vitest";
import { withOutlets } from "#adapters/power/mains/powers.ts";
import { steadyClock } from "#events/testing/mod.ts";

test("a machine's outlets do not make its slow BMC count as silent, also after a caller has given up", async () => {
  const clock = steadyClock(100);
  const after = (requests: number, answer: object) => (signal?: AbortSignal) => clock.sleep(requests * 6000, signal).then(() => answer);
  const bmc = { state: after(3, { state: "on" }), activity: after(10, { firmwareUpdate: false }) };
  const powers = withOutlets({ of: () => bmc }, { clock, mains: { outlets: () => [{}] }, inventory: { machine: () => ({ bmc: {} }) } });
  await expect(powers.of("m", "bmc-only").state(AbortSignal.abort())).rejects.toThrow();
  const both = await Promise.all([powers.of("m", "bmc-only").state(), powers.of("m").activity()]);
  expect(both).toEqual([{ state: "on" }, { firmwareUpdate: false }]);
});
