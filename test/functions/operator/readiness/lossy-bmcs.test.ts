import { expect, test } from "vitest";
import { createSlowDevices } from "../../slow-devices.ts";
import { deviceError, startSite } from "./site.ts";

const names = ["cp-1", ...Array.from({ length: 11 }, (_, index) => `w-${index + 1}`)];

test("BMCs that miss one call in five raise no alarm, but one that stops answering does", async () => {
  const devices = createSlowDevices({ requestMs: 0 });
  const before = (world, clock) => Object.assign(world.ports, devices.portsOf(world, clock));
  const site = await startSite({ names, before, ofSite: { people: { kim: { role: "operator" } } }, notifies: ["kim"] });
  devices.set({ misses: 0.2 });
  await site.pass(35);
  expect(site.phones.of("kim").map(({ text }) => text)).toEqual([]);

  site.box.bmc.silent = true;
  site.faults["w-2 identity"] = deviceError("LO_BMC_TIMEOUT", "no answer");
  await site.pass(18);
  const { problems } = await site.status();
  expect(problems.map(({ kind, machines }) => `${kind} ${machines}`).toSorted()).toEqual(["bmc w-1", "unprotected w-2"]);
});
