import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { loadConfig } from "#config/load.ts";
import { startServing } from "#config/serve/live-reload.ts";
import { createReloadQueue } from "#config/serve/reload-queue.ts";
import { watchConfig } from "#config/serve/watch-config.ts";
import { LightsoutError } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { createFakeOperator } from "#test/adapters/http/operator.ts";

test("a reload that closes the listener of its request still answers, with the new address", async () => {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-reload-"));
  const file = join(folder, "lightsout.yaml");
  const write = (listen: string, machine: string) => {
    const config = { store: { embedded: { path: "./lab.db" } }, http: { listen }, machines: [{ name: "one" }, { name: machine }] };
    writeFileSync(file, JSON.stringify(config), { mode: 0o600 });
  };
  write("127.0.0.1:0", "two");
  const log = { fact: () => undefined, note: () => undefined };
  const serving = await startServing(loadConfig(file, { env: {} }).config, { log, reload: (why) => stop.reload(why) });
  const stop = watchConfig(file, serving, { log, everyMs: 3_600_000 });
  onTestFinished(async () => {
    await stop();
    await serving.close();
    rmSync(folder, { recursive: true });
  });
  const { run } = await createRig({ hooks: { env: { LIGHTSOUT_URL: serving.lightsout.url } } });
  write("[::1]:0", "three");
  const { changes, warnings } = JSON.parse((await run("reload", "--json")).out);
  expect(changes).toEqual(["adds three", "removes two", "changes http"]);
  expect(warnings).toEqual([`The API has moved to ${serving.lightsout.url}`]);
  await stop();
  await expect(stop.reload("late")).rejects.toThrow("Lightsout is stopping");
});

test("requests during a reload share the next one, also if the first fails", async () => {
  const began: string[] = [];
  const [running, first] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const queue = createReloadQueue(async (why) => {
    began.push(why);
    running.resolve();
    if (why === "first") await first.promise;
    return { changes: [why], warnings: [], sharedStore: false };
  });
  const failing = queue.add("first");
  await running.promise;
  const later = [queue.add("second"), queue.add("third")];
  first.reject(new Error("a mistake"));
  await expect(failing).rejects.toThrow("a mistake");
  expect(await Promise.all(later)).toMatchObject([{ changes: ["second"] }, { changes: ["second"] }]);
  expect(began).toEqual(["first", "second"]);
});

test("on NATS, the command says that other instances were not reloaded", async () => {
  const { run } = await createRig();
  expect((await run("reload")).out).toContain("If you run other instances, reload each");
});

test("a refused reload prints each problem on its own line", async () => {
  const problems = "lightsout.yaml has 2 problems:\n  timezon is not a known key\n  trusd is not a known key";
  const reload = () => Promise.reject(new LightsoutError("LO_CONFIG", problems));
  const { run } = await createRig({ real: { ...createFakeOperator(), reload } });
  expect((await run("reload")).err).toContain(problems);
});

test("a reload that hangs is not reported as done or as failed", async () => {
  const clock = createFakeTime().clock();
  const { run } = await createRig({ real: { ...createFakeOperator(), reload: () => new Promise(() => undefined) }, app: { clock } });
  expect(await run("reload")).toMatchObject({ exit: 1, err: expect.stringContaining("has not finished after 25 s, and continues") });
});
