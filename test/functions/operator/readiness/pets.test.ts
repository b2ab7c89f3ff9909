import { expect, test } from "vitest";
import { deviceError, startSite } from "./site.ts";

const names = Array.from({ length: 21 }, (_, index) => `w-${index + 1}`);
const pet = { name: "db", irreplaceable: "pet" };

test("in a fleet of over 20 machines, readiness follows a pet pod that moves", async () => {
  const { box, json, pass, status, world } = await startSite({ names, before: (world) => world.machine("w-1").pods.push(pet) });
  const { readiness } = await json("why w-1");
  expect(readiness).toMatchObject({ state: "ask", code: "pet" });
  expect((await status()).unprotected).toEqual([{ ...readiness, machines: ["w-1"] }]);
  world.machine("w-2").pods = box.pods.splice(0);
  await pass(9);
  expect((await status()).unprotected).toMatchObject([{ code: "pet", machines: ["w-2"] }]);
});

test("you are notified if the pods of such a fleet cannot be listed", async () => {
  const pets = () => Promise.reject(deviceError("LO_CLUSTER_PROTOCOL", "the list is too long"));
  const { pass, status } = await startSite({ names, before: (world) => Object.assign(world.ports.cluster, { pets }) });
  await pass(12);
  expect(await status()).toMatchObject({ ok: false, problems: [{ what: expect.stringContaining("pet pods") }] });
});
