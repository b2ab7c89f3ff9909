import { expect, test } from "vitest";
import { startPeople } from "./site.ts";

test("a full disk is one message, also across a reload, and `attention` names it", async () => {
  const { config, pass, phones, process, start, store, world } = await startPeople();
  let isFull = false;
  const { health } = store;
  const { put } = store.kv;
  store.health = async () => (isFull ? { ok: false, detail: "the disk is full" } : health());
  store.kv.put = (bucket, ...rest) => (isFull && bucket !== "leases" ? Promise.reject(new Error("no space")) : put(bucket, ...rest));
  process.kill();
  const lightsout = await start();
  await pass(5);
  isFull = true;
  world.machine("worker-1").hang();
  await pass(5);
  for (const person of ["sam", "kim"])
    expect(phones.of(person)).toMatchObject([{ text: expect.stringContaining("cannot write to its store") }]);
  await lightsout.reload(config);
  await pass(15);
  expect(phones.of("sam")).toMatchObject([{ over: false }]);
  expect(JSON.stringify(await lightsout.type("lightsout attention"))).toContain("the disk is full");
  isFull = false;
  await pass(10);
  expect(phones.of("sam")).toMatchObject([{ over: true }, { machines: ["worker-1"] }]);
});

test("an attention list that cannot be written is one message, which ends with the fix", async () => {
  const { pass, phones, store, world } = await startPeople();
  const { put } = store.kv;
  store.kv.put = (bucket, ...rest) => (bucket === "attention" ? Promise.reject(new Error("write refused")) : put(bucket, ...rest));
  world.machine("worker-1").hang();
  await pass(20);
  expect(phones.of("sam")).toMatchObject([
    {
      text: expect.stringContaining("cannot update the attention list"),
      lines: ["write refused", "Help: lightsout help problem controller"],
    },
  ]);
  store.kv.put = put;
  await pass(10);
  expect(phones.of("sam")).toMatchObject([{ over: true }, { machines: ["worker-1"] }]);
});

test("low space on an instance that does not lead notifies people too", async () => {
  const { pass, phones, start } = await startPeople();
  const { store } = (await start()).worker.runtime;
  store.space = async () => ({ is: "low", detail: "500 MiB free", fix: "Free space" });
  await pass(10);
  expect(phones.of("sam")).toMatchObject([{ severity: "normal", text: expect.stringContaining("running out of space") }]);
  delete store.space;
  await pass(10);
  expect(phones.of("sam")).toMatchObject([{ over: true }]);
});
