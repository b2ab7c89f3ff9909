import { expect, test } from "vitest";
import { startSite } from "./site.ts";

const others = Array.from({ length: 8 }, (_, at) => `w-0${at + 2}`);

test("machines whose repairs wait for a storm stay urgent, and the advice is about what they share", async () => {
  const { pass, rig } = await startSite({ repair: "restart" }, others);
  for (const name of ["w-01", "w-02"]) rig.world.machine(name).sickness.begin("dead-kubelet");
  const urgent = async () => (await rig.runtime.attention.all()).filter(({ severity }) => severity === "urgent");
  const counts = [];
  for (let minute = 1; minute <= 25; minute += 1) {
    await pass(1);
    counts.push((await urgent()).length);
  }
  expect(counts.join("")).toMatch(/^1+$/);
  expect(await urgent()).toMatchObject([{ id: "held/sick-storm", hands: expect.stringContaining("a cause that these machines share") }]);
});

test("a lost machine whose BMC is silent has one entry", async () => {
  const { box, machineEntries, pass } = await startSite({}, others);
  box.hang();
  box.bmc.silent = true;
  await pass(25);
  expect(await machineEntries()).toMatchObject([{ id: "bmc-lost/w-01" }]);
});

test("a lost machine that has only outlets, which are silent, has one entry", async () => {
  const { box, machineEntries, pass } = await startSite({ withoutBmc: true, outlets: 1 }, others);
  box.hang();
  for (const outlet of box.outlets) outlet.silent = true;
  await pass(25);
  expect(await machineEntries()).toMatchObject([{ id: "outlets-lost/w-01" }]);
});
