// @module-tag peer

import { spawnSync } from "node:child_process";
import { hostname } from "node:os";
import { join } from "node:path";
import { connect, credsAuthenticator, headers, type NatsConnection, nkeyAuthenticator } from "@nats-io/transport-node";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { createNatsStore, openIngress } from "#adapters/nats/mod.ts";
import { eventually } from "#test/contracts/store/opened.ts";
import { storeContract } from "#test/contracts/store.ts";
import { backInService, recovered, startScene } from "#test/e2e/lab.ts";
import { type Auth, deploy, fromFile, fromNsc, type Users } from "./deployed-nats.ts";
import { type NatsServer, startConfiguredNats } from "./nats-server.ts";
import { storesOn } from "./nats-stores.ts";
import { missing, namedPeer, natsServers } from "./peer.ts";

const nsc = namedPeer("NSC") ?? missing("nsc 2.15.0", "Go: go install github.com/nats-io/nsc/v2@v2.15.0, and name it in NSC");
const ways = { "nats-server.conf": fromFile, ...(nsc && { "nsc.sh": () => fromNsc(nsc) }) };

function dialAs(server: NatsServer, auth: Auth, inboxPrefix: string): Promise<NatsConnection> {
  const seed = (secret: string) => new TextEncoder().encode(secret);
  const authenticator =
    "creds" in auth ? credsAuthenticator(seed(auth.creds)) : "nkeySeed" in auth && nkeyAuthenticator(seed(auth.nkeySeed));
  return connect({ servers: server.url, inboxPrefix, ...(authenticator && { authenticator }) });
}

async function maySubscribe(nc: NatsConnection, subject: string): Promise<boolean> {
  let allowed = true;
  nc.subscribe(subject, {
    callback(error) {
      if (error) allowed = false;
    },
  });
  await nc.flush();
  return allowed;
}

test("a copied file allows no login before the passwords are filled in", (context) => {
  const program = Object.values(natsServers()).find((found) => found !== undefined);
  if (program === undefined) return context.skip("there is no nats-server");
  const { status, stderr } = spawnSync(program, ["-t", "-c", join(deploy, "nats-server.conf")], { encoding: "utf8" });
  expect({ status, stderr }).toEqual({ status: 1, stderr: expect.stringContaining("Not a valid public nkey") });
});

for (const [name, program] of Object.entries(natsServers())) {
  for (const [way, users] of Object.entries(ways)) {
    describe.skipIf(!program)(`the users of deploy/nats/${way} on ${name}`, () => {
      let server: NatsServer;
      let made: Users;
      beforeAll(async () => {
        made = users();
        server = await startConfiguredNats(program ?? "", made.config);
      });
      afterAll(() => server.close());

      // Each server and each way once: the rights are the same.
      if (new Set(["nats-server.conf nats-server", "nsc.sh NATS_SERVER_NEW"]).has(`${way} ${name}`)) {
        storeContract(
          "as the user worker",
          storesOn(() => ({ servers: server.url, auth: made.worker })),
        );

        test("a worker can recover a machine and accept the events that a door sends", async (context) => {
          const auth = "creds" in made.worker ? "credentials" : "nkey";
          const scene = await startScene(context, {
            store: `{ nats: { servers: ["nats://${server.url}"], auth: { ${auth}: "\${env:WORKER}" } } }`,
            env: { WORKER: Object.values(made.worker).join() },
          });
          const door = await dialAs(server, made.door, "_INBOX.door");
          context.onTestFinished(() => door.close());
          scene.host("gpu").faults.hang = true;
          expect(await recovered(scene, "gpu")).toEqual(backInService);

          // The event counts as external, whatever it claims.
          const claims = { source: "the-admin", lsactor: "the-admin", lsdoor: "http@rack-a", lscause: "a word", actor: "the-admin" };
          const event = { specversion: "1.0", subject: "gpu", id: "1", ...claims };
          const cloudEvent = headers();
          cloudEvent.set("Content-Type", "application/cloudevents+json");
          const send = async (type: string, data: object) => {
            const said = JSON.stringify({ ...event, type, data });
            return (await door.request(`lightsout.${scene.config.site}.in`, said, { timeout: 60_000, headers: cloudEvent })).json();
          };
          // Only people may order power changes. The answer tells the sender how.
          for (const type of ["power-off-requested", "power-cycle", "power-on-requested", "etcd-snapshot-requested", "sleep-requested"]) {
            const why = expect.stringMatching(`^only an operator may send ${type}. Send it as an operator: with a token over HTTP`);
            expect(await send(type, { hard: true })).toEqual({ accepted: false, why });
          }
          expect(await send("node-lost", { incident: "forged" })).toMatchObject({ why: expect.stringContaining("may not set incident") });
          const request = JSON.stringify({ pool: scene.config.machines[0]?.pool, add: 2 });
          const answer = await door.request(`lightsout.${scene.config.site}.in.scale-up-requested`, request, { timeout: 60_000 });
          expect(answer.json()).toEqual({ accepted: true, runs: [expect.any(String)] });
          expect(await send("drift-check-requested", {})).toMatchObject({ accepted: true });
          const [started] = (await scene.ended("gpu", "drift-check")).journal;
          expect(scene.counts("gpu")).toMatchObject({ off: 1, on: 1 });
          expect(started).toMatchObject({ event: { source: "nats/the-admin", lsdoor: `nats@${hostname()}` } });
          expect(JSON.stringify(started)).not.toMatch(/lsactor|lscause/);
        });
      }

      test("a subscriber can read the feed and nothing else, and can send nothing", async () => {
        const subscriber = await dialAs(server, made.subscriber, "_INBOX.subscriber");
        onTestFinished(() => subscriber.close());
        expect(await maySubscribe(subscriber, "lightsout.apart.out.>")).toBe(true);
        for (const subject of ["lightsout.apart.in.>", "lightsout.apart.evt.>", "lightsout.>", "$KV.>", "_INBOX.>"])
          expect([subject, await maySubscribe(subscriber, subject)]).toEqual([subject, false]);
        const status = subscriber.status()[Symbol.asyncIterator]().next();
        subscriber.publish("lightsout.apart.out.run-finished.a");
        expect((await status).value).toMatchObject({ error: { operation: "publish" } });
      });

      test("a door can send events and read the answers to them, and can read and write nothing else", async () => {
        const store = await createNatsStore({ servers: server.url, site: "apart", auth: made.worker });
        const taken: string[] = [];
        const refused: string[] = [];
        const inside = await openIngress({
          ...{ servers: server.url, site: "apart", auth: made.worker },
          async accept(type, key) {
            taken.push(`${type} ${key}`);
            return { accepted: true, runs: [] };
          },
          reject: (_, why) => refused.push(why),
        });
        const door = await dialAs(server, made.door, "_INBOX.door");
        onTestFinished(async () => {
          await Promise.all([door.close(), inside.close()]);
          await store.close();
        });
        await store.log.append("journal", "f.r1", { is: "started" });
        await store.kv.put("arms", "gpu-01", { token: "t0ken" }, 0);

        expect((await door.request("lightsout.apart.in.node-lost.gpu-01", "{}", { timeout: 60_000 })).json()).toEqual({
          accepted: true,
          runs: [],
        });
        // Workers have more rights than the user `door`. It must not be able to use their replies to get those rights.
        for (const reply of ["$JS.API.STREAM.DELETE.LIGHTSOUT_apart_JOURNAL", "$KV.lightsout_apart_arms.gpu-01", "_INBOX.worker.any"]) {
          door.publish("lightsout.apart.in.node-lost.gpu-01", "{}", { reply });
        }
        await eventually(() => expect(refused).toHaveLength(3));
        expect(taken).toEqual(["node-lost gpu-01"]);

        for (const subject of ["lightsout.apart.>", "lightsout.apart.in.>", "$KV.>", "$JS.>", "_INBOX.>", "_INBOX.worker.>", ">"]) {
          expect([subject, await maySubscribe(door, subject)]).toEqual([subject, false]);
        }
        const writes = [
          "lightsout.apart.evt.op.approval-decided.r1",
          "lightsout.apart.jrn.f.r1",
          "$KV.lightsout_apart_arms.gpu-01",
          "_INBOX.worker.a",
        ];
        const asks = [
          "STREAM.MSG.GET.KV_lightsout_apart_arms",
          "CONSUMER.CREATE.LIGHTSOUT_apart_EVENTS",
          "STREAM.DELETE.LIGHTSOUT_apart_JOURNAL",
          "INFO",
        ];
        for (const subject of [...writes, ...asks.map((call) => `$JS.API.${call}`), "lightsout.apart.dead.a", "lightsout.apartment"]) {
          await expect(door.request(subject, "{}", { timeout: 60_000 }), subject).rejects.toThrow(/permissions violation/i);
        }
        expect(await store.log.position("journal")).toBe(1);
        expect(await store.log.position("events")).toBe(0);
        expect(await store.kv.get("arms", "gpu-01")).toMatchObject({ value: { token: "t0ken" } });
        await expect(connect({ servers: server.url })).rejects.toThrow(/authorization/i);
      });
    });
  }
}
