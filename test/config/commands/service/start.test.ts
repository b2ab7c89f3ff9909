import { expect, test } from "vitest";
import { startingProcess } from "#config/commands/service/process.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { createHost } from "./host.ts";

/** A service that has just been started, and whose first connections fail. */
async function starting(failures: number, code = "ECONNREFUSED") {
  const { host, systemd } = createHost();
  systemd.startedAt = host.clock.now();
  let attempts = 0;
  const hooks = {
    clock: host.clock,
    startingService: async () => startingProcess(host),
    fetch: async (...request: Parameters<typeof fetch>) => {
      attempts += 1;
      if (attempts <= failures) throw new TypeError("fetch failed", { cause: { code } });
      return fetch(...request);
    },
  };
  return { ...(await createRig({ hooks })), attempts: () => attempts, hooks, systemd };
}

const always = Number.POSITIVE_INFINITY;

test("a command right after a restart waits for the service, and is sent once", async () => {
  const { operator, run } = await starting(20);
  expect(await run("drill", "r740-01")).toMatchObject({ exit: 0, err: "Waiting for the service to start" });
  expect(operator.accepted).toHaveLength(1);
});

test("the wait ends if the service never listens", async () => {
  const { run } = await starting(always);
  expect(await run("status")).toMatchObject({ exit: 3, err: expect.stringMatching(/^Waiting.*\n.*Cannot connect/) });
});

test("the wait ends if the service is started again", async () => {
  const { attempts, hooks, run } = await starting(always);
  hooks.startingService = async () => attempts();
  expect((await run("status")).exit).toBe(3);
  expect(attempts()).toBe(2);
});

test("a command does not wait for a stopped service, or if it asks another host", async () => {
  const { attempts, run, systemd } = await starting(always);
  expect((await run("status", "--url", "https://other.example")).exit).toBe(3);
  systemd.startedAt = 0;
  expect((await run("status")).exit).toBe(3);
  expect(attempts()).toBe(2);
});

test("a request that may have arrived is not repeated", async () => {
  const { attempts, run } = await starting(1, "ECONNRESET");
  expect((await run("drill", "r740-01")).exit).toBe(3);
  expect(attempts()).toBe(1);
});
