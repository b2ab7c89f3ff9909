import { expect, test } from "vitest";
import type { Machine } from "#adapters/inventory/port.ts";
import { minuteMs, type PowerSeen } from "#events";
import { stormsIn, withFailedHost } from "#functions/shared/rules/storms.ts";

const on = (id: string, silent?: object) => ({ host: { id }, silent }) as PowerSeen;
const dead = on("pve1", {});
const healthy = on("pve2");
const metal = {} as PowerSeen;

test.for<[string, boolean, PowerSeen[], number[]?]>([
  ["a VM of a healthy host", false, [healthy]],
  ["such a VM, and an old failure", false, [healthy, metal], [0, -60]],
  ["such a VM, and an old mass failure", true, [healthy, metal, metal], [0, -60, -60]],
  ["two such VMs", true, [healthy, on("pve3")]],
  ["another silent host", true, [on("pve2", {})]],
  ["a VM whose host answers with an error", true, [on("pve2", { cause: "certificate" })]],
  ["one of its VMs for which it answers", true, [on("pve1")]],
  ["a bare-metal machine", true, [metal]],
])("on a small site, a dead host and %s are a mass failure: %s", ([, expected, others, minutes = []]) => {
  const powers = [...others, dead, dead];
  const lost = powers.map((_, index) => ({ name: `${index}`, domains: ["switch:a"] }) as unknown as Machine);
  const failedAt = new Map(lost.map(({ name }, index) => [name, (minutes[index] ?? 0) * minuteMs]));
  const outage = withFailedHost({ meant: lost, lost, failedAt }, (name) => powers[Number(name)], 0);
  expect(stormsIn(outage, { share: 0.2, most: 10, windowMs: 10 * minuteMs })).toEqual(expected ? ["the fleet", "switch:a"] : []);
});
