import { expect, test } from "vitest";
import { shows } from "../rig.ts";
import { alike, minutes, startAsleep, startSite } from "./site.ts";

const machine = "gpu-1";

test.each(["drill", "upgrade"])("a pod wakes a sleeper whose %s waits for the end of quiet hours", async (work) => {
  const site = await startAsleep({ machines: alike(1), policy: { hasQuiet: true, quietUntil: () => Date.parse("2026-01-04") } });
  const run = await site.say(`${work}-requested`, { machine, ...(work === "upgrade" && { version: "v1.14.0" }) });
  if (work === "drill") await site.answer(run, true);
  await shows(site, run, "after the quiet hours");
  expect(site.on()).toEqual([]);
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(2 * minutes);
  expect(site.world.machine(machine).pods).toHaveLength(1);
});

test("a wake that waits for watts does not keep pods from a sleeper that is within the limit", async () => {
  const machines = [900, 400].map((watts) => ({ name: `draws-${watts}`, gpus: 1, watts }));
  const site = await startAsleep({ machines, policy: { watts: { limit: 500 } } });
  await shows(site, await site.say("wake-requested", { machine: "draws-900" }), "watts.limit");
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(2 * minutes);
  expect(site.on()).toEqual(["draws-400"]);
});

test("a cold start checks sleepers in turn if the watts suffice for one", async () => {
  const machines = alike(2).map((one) => ({ ...one, watts: 900 }));
  const site = await startAsleep({ machines, policy: { watts: { limit: 1000 } } });
  const run = await site.say("cold-start-requested", {});
  await site.answer(run, true);
  await site.until("both were woken", () => site.wakes() === 2);
  expect(site.on()).toHaveLength(1);
  expect(await site.ended(run)).toBe("ok");
});

test("a pod that comes while a slow storage gate is asked for the last time ends the sleep", async () => {
  const site = await startSite({ machines: alike(1) });
  site.world.storage.held = async () => {
    await site.clock.sleep(14_000);
    if ((await site.runtime.ledger.of(machine)).asleep) site.world.machine(machine).pods = [{ name: "tolerates-cordons" }];
    return [];
  };
  expect(await site.ended(await site.running("sleep", machine))).toBe("refused");
  expect(site.on()).toEqual([machine]);
});

test("savings are not counted from an impossible reading", async () => {
  const site = await startSite({ machines: alike(1) });
  site.world.machine(machine).host.watts.idle = 65_535;
  expect(await site.ended(await site.running("sleep", machine))).toBe("ok");
  expect((await site.ports.capacity.of(machine)).learned.idleWatts).toBeUndefined();
});
