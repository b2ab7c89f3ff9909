import { expect, test } from "vitest";
import { triggerMistake } from "#config/isolation/function-triggers.ts";
import { defineCommand, defineFunction } from "#functions/mod.ts";
import { hardwareOf } from "#functions/shared/fleet/drills.ts";
import { configOf } from "#test/simulate/process.ts";
import { startPeople } from "./site.ts";

test("a viewer reads the capacity, and an operator requests machines", async () => {
  const { people: _, ...config } = configOf({ machines: 4, capacity: { min: 0 } });
  const { clock, pass, phones, settings, world } = await startPeople({ config });
  for (const { facts, name } of world.machines()) {
    const drill = { run: "before", offMs: 5000, bootMs: 60_000, gpus: facts.gpus, at: new Date(clock.now()).toISOString() };
    await settings.setDrill(name, { ...drill, hardware: await hardwareOf(name, world.ports) });
  }
  const capacityAfter = async (length: number) => {
    await pass(length);
    return phones.write("vic", "capacity gpu");
  };
  expect(await capacityAfter(1)).toMatch(/sleeps at [^T]*\d:\d\d.* unless it is needed/);
  expect(await capacityAfter(15)).toMatch(/^Pool gpu: 0 of .*\nNVIDIA L40S: 0 of \d+ GPUs in use.*\nAsleep: gpu-/);

  expect(await phones.write("vic", "scale gpu +1")).toContain("needs the role operator");
  for (const words of ["", "gpu", "gpu -1", "gpu +0", "gpu two", "gpu 1 2 hours", "gpu +1 --plan", "retry"])
    expect(await phones.write("kim", `scale ${words}`)).toContain("Nothing was done. Usage: scale");
  expect(await phones.write("kim", "scale gpus +1")).toContain("Pools with scaling enabled: gpu");
  expect(await phones.write("kim", "scale gpu +1 8d")).toContain("at most 7d");
  expect(await phones.write("kim", "scale retry 'typo'")).toContain("there is no cause named typo");
  expect(await capacityAfter(1)).toContain("Pool gpu: 0 of");

  expect(await phones.write("kim", "Scale gpu +1 2h")).toContain("request for pool gpu");
  expect(await capacityAfter(70)).toMatch(/Pool gpu: 1 of .*\(0 of \d GPUs\) is awake: pool gpu keeps 1 awake/s);
  await phones.write("kim", "lightsout scale pool gpu 0");
  expect(await capacityAfter(20)).toContain("Pool gpu: 0 of");

  world.workloads.set("huge", { replicas: 1, gpus: 64 });
  expect(await capacityAfter(1)).toContain("lightsout why pod default/huge-0");
  expect(await phones.write("vic", "lightsout why pod default/huge-0")).toContain("does not fit");
});

test("a site's own scale command stays, and capacity says if no pool scales", async () => {
  const on = defineCommand("scale", { role: "operator", description: "Ours" });
  const own = defineFunction({ id: "our-scale", apiVersion: 2, on }, async () => "ours");
  expect(triggerMistake(own, [])).toBeUndefined();
  const { phones } = await startPeople({ functions: [own] });
  expect(await phones.write("kim", "scale")).toBe("ours");
  expect(await phones.write("kim", "capacity")).toContain("No pool has scaling enabled");
});
