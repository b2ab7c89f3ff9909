import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { judgeMissing, keepInventory } from "#config/last-inventory.ts";
import { startServing } from "#config/serve/live-reload.ts";
import { loadForStart } from "#config/serve/start.ts";
import { noteVersions, watchConfig } from "#config/serve/watch-config.ts";
import { builtinEvents, createBus, createMemoryStore, inventoryAccepted, systemClock } from "#events";
import { eventually } from "#test/contracts/store/opened.ts";

const yaml = `store: { embedded: { path: ./l.db } }
http: { listen: "127.0.0.1:0" }
pools: { gpu: { bmc: { kind: none } } }
machines: ./machines.csv
`;

/** The lines of a CSV file with so many machines, from a first one on. */
const machines = (count: number, from = 0) =>
  `name,pool\n${Array.from({ length: count }, (_, index) => `gpu-${String(from + index).padStart(3, "0")},gpu\n`).join("")}`;

/** A folder with a configuration, and Lightsout as `lightsout serve` runs it, a hundred times as quick to look at its files. */
async function createSite(csv: string) {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-missing-"));
  const file = join(folder, "lightsout.yaml");
  const told: string[] = [];
  const log = { fact: () => undefined, note: (_: string, message: string) => void told.push(message.replaceAll(`${folder}/`, "")) };
  const write = (text: string, name = "machines.csv") => writeFileSync(join(folder, name), text, { mode: 0o600 });
  let stop = async () => undefined as unknown;
  onTestFinished(async () => {
    await stop();
    rmSync(folder, { recursive: true, force: true });
  });
  const start = async (accept?: string) => {
    const read = new Map<string, string | undefined>();
    const { choose, first } = loadForStart(file, { env: {}, log, onFile: noteVersions(read), accept });
    const serving = await startServing(first, { log, choose });
    const stopFollowing = watchConfig(file, serving, { log, read, everyMs: 10 });
    stop = async () => {
      await stopFollowing();
      await serving.close();
    };
    const call = async (method: string, path: string, body?: object) => {
      const headers = { "content-type": "application/json" };
      const answer = await fetch(`${serving.lightsout.url}${path}`, { method, headers, ...(body && { body: JSON.stringify(body) }) });
      return (await answer.json()) as { refused?: string; upToDate?: boolean; code?: string; hint?: string };
    };
    return { call, count: () => serving.lightsout.inventory.machines().length };
  };
  write(yaml, "lightsout.yaml");
  write(csv);
  return {
    told,
    write,
    add: (text: string) => appendFileSync(join(folder, "machines.csv"), text),
    start,
    async restart(accept?: string) {
      await stop();
      stop = async () => undefined;
      return start(accept);
    },
    says: (part: string | RegExp) => eventually(() => expect(told.join("\n")).toMatch(part)),
  };
}

const idIn = (text = "") => /lightsout config accept ([0-9a-f]{12})/.exec(text)?.[1] ?? "";

test("a file that lacks more than 5 % of the machines is used when a person accepts exactly this file", async () => {
  const site = await createSite(machines(100));
  const { call, count } = await site.start();
  site.write(machines(95));
  await site.says("it removes gpu-095, gpu-096, gpu-097, gpu-098, gpu-099");
  expect(count()).toBe(95);

  site.write(machines(60));
  await site.says("35 of the 95 machines in use are missing from machines.csv: gpu-060, gpu-061, gpu-062, gpu-063, gpu-064 and 30 more");
  expect(count()).toBe(95);
  expect(await call("GET", "/healthz")).toMatchObject({ upToDate: false });
  const { refused = "" } = await call("GET", "/v1/config/check");
  expect(refused).toContain("If they are permanently gone: lightsout config accept ");

  // A later file is another question, and the answer to the first one does not count for it.
  site.write(machines(50));
  await site.says("45 of the 95 machines in use are missing");
  expect(await call("POST", "/v1/config/accept", { id: idIn(refused) })).toMatchObject({
    code: "LO_INVENTORY_UNKNOWN",
    hint: expect.stringContaining(idIn((await call("GET", "/v1/config/check")).refused)),
  });
  await call("POST", "/v1/config/accept", { id: idIn((await call("GET", "/v1/config/check")).refused) });
  await site.says(/accepted: lightsout\.yaml was reloaded: it removes/);
  expect(count()).toBe(50);
  expect(await call("GET", "/healthz")).toMatchObject({ upToDate: true });
  site.write(machines(10));
  await site.says("40 of the 50 machines in use are missing");
  expect(count()).toBe(50);
});

test("small steps add up, also across a restart, and an acceptance does not outlast the next file", async () => {
  const site = await createSite(machines(100));
  await site.start();
  const restartWith = (count: number) => {
    site.write(machines(count));
    return site.restart();
  };
  expect((await restartWith(96)).count()).toBe(96);
  const { call, count } = await restartWith(92);
  const { refused } = await call("GET", "/v1/config/check");
  expect([count(), refused]).toEqual([96, expect.stringContaining("gpu-095, after 4 were removed in the last 12 hours")]);
  expect((await site.restart(idIn(refused))).count()).toBe(92);
  expect((await restartWith(88)).count()).toBe(88);

  expect((await restartWith(100)).count()).toBe(100);
  expect((await restartWith(92)).count()).toBe(100);
});

const hall = (count: number) => ({ machines: Array.from({ length: count }, (_, index) => ({ name: `m${index}` })), pools: {} });

test("a second worker uses a file that was accepted while it had the previous one", async () => {
  const store = createMemoryStore({ clock: systemClock });
  const file = { file: "machines.csv", id: "0123456789ab", written: hall(50) };
  await keepInventory(store, { id: "ba9876543210", written: hall(100) });
  expect(await judgeMissing(store, hall(100), hall(50), file)).toMatchObject({ code: "LO_MACHINES_MISSING" });
  await createBus(store, builtinEvents).publish(inventoryAccepted, { id: file.id }, { id: "yes", source: "test" });
  await keepInventory(store, file);
  expect(await judgeMissing(store, hall(100), hall(50), file)).toBeUndefined();
});

test("a change of the pools does not make Lightsout forget the machines that were just removed", async () => {
  const store = createMemoryStore({ clock: systemClock });
  await keepInventory(store, { id: "first", written: hall(100) });
  await keepInventory(store, { id: "second", written: hall(96) });
  await keepInventory(store, { id: "second", written: { ...hall(96), pools: { gpu: {} } } });
  const file = { file: "machines.csv", id: "third", written: hall(92) };
  expect(await judgeMissing(store, hall(96), hall(92), file)).toMatchObject({ code: "LO_MACHINES_MISSING" });
});

test("in a small rack a few machines may be removed at once, but not all", async () => {
  const site = await createSite(machines(7));
  const { count } = await site.start();
  site.write(machines(3));
  await site.says("it removes gpu-003, gpu-004, gpu-005, gpu-006");
  expect(count()).toBe(3);
  site.write("name,pool\n");
  await site.says("3 of the 3 machines in use are missing");
  expect(count()).toBe(3);
});

test("machines in lightsout.yaml are protected in the same way", async () => {
  const site = await createSite("");
  const inYaml = (count: number) => {
    const names = Array.from({ length: count }, (_, index) => `  gpu-${index}: { pool: gpu }\n`);
    site.write(yaml.replace(/^machines.*\n/m, `machines:\n${names.join("")}`), "lightsout.yaml");
  };
  inYaml(20);
  const { call, count } = await site.start();
  inYaml(16);
  await site.says("it removes gpu-16, gpu-17, gpu-18, gpu-19");
  inYaml(11);
  await site.says("5 of the 16 machines in use are missing from lightsout.yaml");
  expect(count()).toBe(16);
  await call("POST", "/v1/config/accept", { id: idIn((await call("GET", "/v1/config/check")).refused) });
  await eventually(() => expect(count()).toBe(11));
});

test("a file that is still being written removes no machine, and an incomplete one is not used", async () => {
  const site = await createSite(machines(100));
  const { count } = await site.start();
  const text = machines(100, 1);
  const counts = new Set<number>();
  for (let at = 0; at < text.length; at += 97) {
    if (at === 0) site.write(text.slice(0, 97));
    else site.add(text.slice(at, at + 97));
    await new Promise((resolve) => setTimeout(resolve, 35));
    counts.add(count());
  }
  expect([...counts]).toEqual([100]);
  await site.says("it adds gpu-100; removes gpu-000");
});

test("after a restart the previous machines are used until the file is complete again or accepted", async () => {
  const site = await createSite(machines(100));
  await site.start();
  for (const [csv, why] of [
    [machines(20), "80 of the 100 machines in use are missing"],
    ["", "The file is empty"],
    ["name,pool\ngpu-000,gpu\nGPU 1,gpu\n", "cannot be a name"],
  ] as const) {
    site.write(csv);
    const { call, count } = await site.restart();
    expect(count()).toBe(100);
    expect((await call("GET", "/v1/config/check")).refused).toContain(why);
    await site.says(new RegExp(`using the last known machines: .*${why}`, "s"));
  }
  site.write(machines(99));
  await site.says("it removes gpu-099");

  site.write(machines(20));
  const { call, count } = await site.restart();
  expect(count()).toBe(99);
  await call("POST", "/v1/config/accept", { id: idIn((await call("GET", "/v1/config/check")).refused) });
  await eventually(() => expect(count()).toBe(20));
  expect((await site.restart()).count()).toBe(20);
});

test("if the previous machines cannot be used either, the file must be accepted at the start", async () => {
  const header = "name,bmc.kind,bmc.address,bmc.user,bmc.password";
  const rows = (count: number, secret: string, from = 0) =>
    Array.from({ length: count }, (_, index) => `m-${from + index},ipmi,m-${from + index}.bmc.invalid,op,\${file:./${secret}}\n`).join("");
  const site = await createSite("");
  site.write(yaml.replace(/^pools.*\n/m, ""), "lightsout.yaml");
  site.write("one", "stays");
  site.write("another", "goes");
  site.write(`${header}\n${rows(5, "stays")}${rows(10, "goes", 5)}`);
  await site.start();
  site.write(`${header}\n${rows(5, "stays")}`);
  site.write("", "goes");
  const failed = await site.restart().catch((error: unknown) => error);
  expect(failed).toMatchObject({
    code: "LO_MACHINES_MISSING",
    message: expect.stringMatching(
      /^10 of the 15 machines in use are missing from .*: .*The last known machines cannot be used: .*goes is empty/s,
    ),
    hint: expect.stringMatching(/^If they are permanently gone, start once with: lightsout serve --accept [0-9a-f]{12}$/),
  });
  await expect(site.restart("0123456789ab")).rejects.toMatchObject({ code: "LO_INVENTORY_UNKNOWN" });
  const { count } = await site.restart((failed as { hint: string }).hint.slice(-12));
  expect(count()).toBe(5);
});
