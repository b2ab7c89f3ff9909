// @module-tag peer

import { execFileSync } from "node:child_process";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { describe, expect, onTestFinished, test } from "vitest";
import { createNatsStore } from "#adapters/nats/mod.ts";
import { systemClock, withWriteHealth } from "#events";
import { steadyClock } from "#events/testing/mod.ts";
import { eventually } from "#test/eventually.ts";
import { startNatsServer } from "./nats-server.ts";
import { natsServers } from "./peer.ts";

async function start(program: string, config = "", fileStore?: string) {
  const server = await startNatsServer(program, config, fileStore);
  onTestFinished(() => server.close());
  const store = await createNatsStore({ servers: server.url, site: "lab", timeoutMs: 3000, clock: steadyClock(1) });
  onTestFinished(() => store.close());
  return { server, store };
}

for (const [name, program] of Object.entries(natsServers())) {
  describe.skipIf(!program)(`${name} runs out of space`, () => {
    test("a stream's limit is reported before and when it is reached, until it is raised", async () => {
      const { server, store } = await start(program);
      const admin = await connect({ servers: server.url });
      onTestFinished(() => admin.close());
      const { streams } = await jetstreamManager(admin);
      for (let index = 0; index < 10; index += 1) await store.log.append("journal", "a", index);
      const levels = [];
      for (const max_msgs of [11, 10, 100]) {
        await streams.update("LIGHTSOUT_lab_JOURNAL", { max_msgs });
        levels.push((await store.space()).is);
      }
      expect(levels).toEqual(["low", "full", "enough"]);
    });

    test("the account's limit is reported before it is reached", async () => {
      const { store } = await start(
        program,
        "accounts { site { jetstream { max_file: 1000000 }, users: [{ user: a, password: b }] } }\nno_auth_user: a",
      );
      await store.log.append("journal", "a", "x".repeat(920_000));
      await expect.poll(store.space).toMatchObject({ is: "low", detail: expect.stringContaining("the account uses 92%") });
    });

    test("a full server is unhealthy, although it answers", async () => {
      let passedMs = 0;
      const { server, store: plain } = await start(program, "", "1MB");
      const store = withWriteHealth(plain, { ...systemClock, mono: () => passedMs });
      const fill = async () => {
        for (let index = 0; index < 50; index += 1) await store.log.append("journal", "a", "x".repeat(100_000));
      };
      await expect(fill()).rejects.toThrow();
      expect((await store.health()).ok).toBe(true);
      passedMs = 60_000;
      await expect(fill()).rejects.toThrow();
      expect(await store.health()).toMatchObject({ ok: false, detail: expect.stringContaining("insufficient resources") });
      await store.log.purge("journal", "a");
      // nats-server 2.9 counts the purged messages of one subject against its limit until it restarts.
      if (execFileSync(program, ["--version"], { encoding: "utf8" }).includes("v2.9.")) {
        await server.kill();
        await server.start();
        await eventually(() => plain.log.position("journal"));
      }
      await store.log.append("journal", "a", 1);
      expect((await store.health()).ok).toBe(true);
    });
  });
}
