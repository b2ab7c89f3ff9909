// @module-tag peer

import { readFileSync } from "node:fs";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect, nkeyAuthenticator } from "@nats-io/transport-node";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { createNatsStore, inspectNats } from "#adapters/nats/mod.ts";
import { natsAddress, openFiller } from "#config/wire/stores.ts";
import { builtinEvents, createBus, powerCycle, storeFormat } from "#events";
import { movesContract } from "#test/config/commands/backup/moves.ts";
import { embedded, newSite } from "#test/config/commands/backup/site.ts";
import { eventually } from "#test/eventually.ts";
import { fromFile } from "./deployed-nats.ts";
import { type NatsServer, startConfiguredNats, startNatsCluster } from "./nats-server.ts";
import { natsServers } from "./peer.ts";

for (const [name, program] of Object.entries(natsServers())) {
  /** A new server with the users of deploy/nats. Each has another login, and so another key for events. */
  const nats = async () => {
    const users = fromFile();
    const server = await startConfiguredNats(program ?? "", users.config);
    onTestFinished(() => server.close());
    const store = `{ nats: { servers: ["nats://${server.url}"], auth: { nkey: "\${env:SEED}" } } }`;
    return { store, env: { SEED: users.worker.nkeySeed } };
  };
  const clientOf = async ({ config, env }) => {
    const authenticator = nkeyAuthenticator(Buffer.from(env.SEED));
    const client = await connect({ servers: config.store.servers, authenticator, inboxPrefix: "_INBOX.worker" });
    onTestFinished(() => client.close());
    return { client, jsm: await jetstreamManager(client) };
  };

  describe.skipIf(!program)(`against ${name}`, () => {
    movesContract("embedded to NATS", embedded, nats);
    movesContract("NATS to embedded", nats, embedded);

    test("events are signed anew with the key of the new store, and a forged one does not become valid", async () => {
      const [old, fresh] = [await newSite(nats), await newSite(nats)];
      const source = await old.open();
      const { event } = await createBus(source, builtinEvents).publish(powerCycle, { machine: "a" }, { id: "real", source: "test" });
      await source.log.append("events", "op.power-cycle.a", { ...event, id: "forged" });
      const made = await old.backup();
      expect(made).toMatchObject({ exit: 0, foreign: 1 });
      expect(readFileSync(made.file, "utf8")).not.toContain("forged");
      expect(await fresh.restore(made.file)).toMatchObject({ exit: 0 });
      const store = await fresh.open();
      const events = (await store.log.read("events", ">")).map(createBus(store, builtinEvents).read);
      expect(events).toMatchObject([{ position: 1, event: { id: "real" } }, { position: 3 }]);
    });

    test("a backup with another key than the workers' is refused, because it would lack every event", async () => {
      const server = await nats();
      await (await newSite(async () => server)).open();
      const store = server.store.replace("auth:", `eventKeys: ["\${env:KEY}"], auth:`);
      const other = await newSite(async () => ({ store, env: { ...server.env, KEY: "another key" } }));
      expect(await other.backup()).toMatchObject({ exit: 1, error: { code: "LO_EVENT_KEY" } });
    });

    test("a store without a format gets one, and a newer one is refused before anything is created", async () => {
      const site = await newSite(nats);
      const { client, jsm } = await clientOf(site);
      expect(await site.backup()).toMatchObject({ exit: 1, error: { code: "LO_STORE_ABSENT" } });
      await (await site.open()).close();
      await jsm.streams.delete("KV_lightsout_home_about");
      await jsm.streams.delete("LIGHTSOUT_home_RUNS");
      const { exit, file } = await site.backup();
      expect(exit).toBe(0);

      await (await site.open()).close();
      const subject = "$KV.lightsout_home_about.format";
      expect((await jsm.streams.getMessage("KV_lightsout_home_about", { last_by_subj: subject }))?.json()).toEqual({ format: storeFormat });
      await client.request(subject, JSON.stringify({ format: storeFormat + 1 }));
      await jsm.streams.delete("LIGHTSOUT_home_RUNS");
      const newer = { code: "LO_STORE_NEWER" };
      await expect(site.open()).rejects.toMatchObject(newer);
      const asked = { ...natsAddress(site.config.store), site: "home", replicas: 1, keys: [], signal: new AbortController().signal };
      await expect(inspectNats(asked)).rejects.toMatchObject(newer);
      expect(await site.backup(`${file}-2`)).toMatchObject({ error: newer });
      expect(await site.restore(file)).toMatchObject({ error: newer });
      expect(await Array.fromAsync(jsm.streams.names())).not.toContain("LIGHTSOUT_home_RUNS");
    });

    test("of two restores at once, the earlier cannot finish", async () => {
      const site = await newSite(nats);
      const [first, second] = [await openFiller(site.config), await openFiller(site.config)];
      await expect(first.finish()).rejects.toMatchObject({ code: "LO_STORE_RESTORING" });
      await expect(site.open()).rejects.toMatchObject({ code: "LO_STORE_RESTORING" });
      await Promise.all([first.store.close(), second.store.close()]);
    });

    test("keep.audit sets how long the server keeps events; without it the stream stays as it is", async () => {
      const server = await nats();
      const days = [];
      for (const more of ["", "keep: { audit: 400d }", "", "keep: { audit: forever }"]) {
        const site = await newSite(async () => server, { more });
        await (await site.open()).close();
        days.push((await (await clientOf(site)).jsm.streams.info("LIGHTSOUT_home_EVENTS")).config.max_age / 86_400e9);
      }
      expect(days).toEqual([30, 400, 400, 0]);
    });
  });
}

describe.skipIf(!natsServers().NATS_SERVER_NEW)("on three servers", () => {
  let servers: NatsServer[] = [];
  beforeAll(async () => {
    servers = await startNatsCluster(natsServers().NATS_SERVER_NEW ?? "");
  });
  afterAll(() => Promise.all(servers.map((server) => server.close())));

  test("a site moves into three replicas and back", async () => {
    const store = servers.map(({ url }) => `nats://${url}`).join();
    const [first, cluster, last] = [await newSite(embedded), await newSite(async () => ({ store })), await newSite(embedded)];
    const source = await first.open();
    await Promise.all(Array.from({ length: 1500 }, (_, n) => source.log.append("dead", `s.${n % 3}`, { n })));
    await source.log.trim("dead", 100);
    await source.log.purge("dead", "s.2");
    const before = await source.log.read("dead", ">");
    await source.close();
    // The servers must have elected a leader.
    await eventually(async () => (await cluster.open()).close());
    expect(await cluster.restore((await first.backup()).file)).toMatchObject({ exit: 0 });
    expect(await last.restore((await cluster.backup()).file)).toMatchObject({ exit: 0 });
    const { log } = await last.open();
    expect([await log.read("dead", ">"), await log.position("dead")]).toEqual([before, 1500]);
  });

  test("of two workers that append the same event at once, one is told that it is a duplicate", async () => {
    const open = (at: number) => eventually(() => createNatsStore({ servers: servers[at].url, site: "same", replicas: 3 }));
    const stores = [await open(0), await open(1)];
    onTestFinished(() => Promise.all(stores.map((store) => store.close())));
    for (let round = 0; round < 30; round += 1) {
      const both = await Promise.all(stores.map(({ log }) => log.append("events", "node-lost.a", { round }, { id: `id-${round}` })));
      expect(both.map(({ duplicate, seq }) => `${seq} ${duplicate}`).sort()).toEqual([`${round + 1} false`, `${round + 1} true`]);
    }
  });
});
