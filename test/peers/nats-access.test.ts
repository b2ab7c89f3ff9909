// @module-tag peer

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect, nkeys } from "@nats-io/transport-node";
import { describe, expect, onTestFinished, test } from "vitest";
import type { Envelope, IngressAnswer } from "#adapters/nats/mod.ts";
import { createNatsStore, openIngress } from "#adapters/nats/mod.ts";
import { eventually } from "#test/contracts/store/opened.ts";
import { createLabCertificate } from "#test/lab/kube-cert.ts";
import { startNatsServer } from "./nats-server.ts";
import { namedPeer, peer } from "./peer.ts";

const program = namedPeer("NATS_SERVER_NEW") ?? peer("nats-server");

async function startServer(config?: string) {
  const server = await startNatsServer(program ?? "", config);
  onTestFinished(() => server.close());
  return server;
}

async function opens(options: Parameters<typeof createNatsStore>[0]): Promise<void> {
  const store = await createNatsStore(options);
  await store.log.append("journal", "a", 1, { expect: 0 });
  await store.close();
}

describe.skipIf(!program)("a nats-server accepts", () => {
  test("a user with a password, but not without one, and no message shows the password", async () => {
    const { url } = await startServer(`authorization { user: "lightsout", password: "s3cret" }`);
    await opens({ servers: url, site: "lab", auth: { user: "lightsout", pass: "s3cret" } });
    const wrong = createNatsStore({ servers: `nats://lightsout:s3cr3t@${url}`, site: "lab", auth: { user: "lightsout", pass: "s3cr3t" } });
    const refusal = await wrong.catch((error: unknown) => error);
    expect(refusal).toMatchObject({ code: "LO_STORE_AUTH", message: expect.stringContaining(url) });
    expect(String(refusal)).not.toContain("s3cr3t");
  });

  test("a token", async () => {
    const { url } = await startServer(`authorization { token: "t0ken" }`);
    await opens({ servers: url, site: "lab", auth: { token: "t0ken" } });
    await expect(createNatsStore({ servers: url, site: "lab" })).rejects.toMatchObject({ code: "LO_STORE_AUTH" });
  });

  test("a connection over TLS, if the given CA signed the server's certificate", async () => {
    const folder = mkdtempSync(join(tmpdir(), "lightsout-nats-tls-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = (name: string, text: string) => {
      writeFileSync(join(folder, name), text, { mode: 0o600 });
      return join(folder, name);
    };
    const { ca, cert, key } = createLabCertificate("nats of the lab");
    const { url } = await startServer(`tls { cert_file: "${file("cert.pem", cert)}", key_file: "${file("key.pem", key)}" }`);
    await opens({ servers: `tls://${url}`, site: "lab", tls: { ca: file("ca.pem", ca) } });
    const other = file("other.pem", createLabCertificate("somebody else").ca);
    await expect(createNatsStore({ servers: `tls://${url}`, site: "lab", tls: { ca: other }, timeoutMs: 500 })).rejects.toBeInstanceOf(
      Error,
    );
  });

  test("an nkey", async () => {
    const user = nkeys.createUser();
    const { url } = await startServer(`authorization { users: [ { nkey: ${user.getPublicKey()} } ] }`);
    await opens({ servers: [url], site: "lab", auth: { nkeySeed: new TextDecoder().decode(user.getSeed()) } });
  });
});

describe.skipIf(!program)("existing streams", () => {
  test("a journal that deletes records, or belongs to another site, is refused, and the error says how to repair it", async () => {
    const { url } = await startServer();
    const nc = await connect({ servers: url });
    onTestFinished(() => nc.close());
    const jsm = await jetstreamManager(nc);
    await jsm.streams.add({ name: "LIGHTSOUT_lab_JOURNAL", subjects: ["lightsout.lab.jrn.>"], max_age: 3_600_000_000_000, max_msgs: 100 });
    const refusal = await createNatsStore({ servers: url, site: "lab" }).catch((error: unknown) => error);
    expect(refusal).toMatchObject({ code: "LO_STORE_CONFIG", hint: expect.stringContaining("nats stream edit LIGHTSOUT_lab_JOURNAL") });
    expect(String(refusal)).toMatch(/max_age is 3600000000000, must be 0.*discard is "old", must be new/);
    await expect(createNatsStore({ servers: url, site: "a.b" })).rejects.toMatchObject({ code: "LO_STORE_SITE" });
  });

  test("an operator's own limits on events are not changed", async () => {
    const { url } = await startServer();
    const nc = await connect({ servers: url });
    onTestFinished(() => nc.close());
    const jsm = await jetstreamManager(nc);
    await jsm.streams.add({ name: "LIGHTSOUT_lab_EVENTS", subjects: ["lightsout.lab.evt.>"], max_age: 86_400_000_000_000 });
    await opens({ servers: url, site: "lab" });
    expect((await jsm.streams.info("LIGHTSOUT_lab_EVENTS")).config.max_age).toBe(86_400_000_000_000);
  });
});

describe.skipIf(!program)("the ingress", () => {
  async function openTwo() {
    const { url } = await startServer();
    const taken: { type: string; key: string; body: Envelope["body"]; origin: Envelope["origin"] }[] = [];
    const refused: { subject: string; why: string; body: string }[] = [];
    const accept = async (type: string, key: string, body: Envelope["body"], origin?: Envelope["origin"]): Promise<IngressAnswer> => {
      if (type === "broken") throw new Error("the disk is full");
      if (type !== "node-lost") return { accepted: false, why: `no event is called ${type}` };
      taken.push({ type, key, body, origin });
      return { accepted: true, runs: [`run-${taken.length}`] };
    };
    const ingresses = await Promise.all(
      [1, 2].map(() =>
        openIngress({ servers: url, site: "lab", accept, reject: (subject, why, body) => refused.push({ subject, why, body }) }),
      ),
    );
    const nc = await connect({ servers: url });
    onTestFinished(async () => {
      await nc.close();
      await Promise.all(ingresses.map((ingress) => ingress.close()));
    });
    const ask = async (subject: string, text: string) => (await nc.request(`lightsout.lab.${subject}`, text, { timeout: 60_000 })).json();
    return { nc, ask, taken, refused, ingresses };
  }

  test("gives a request to one worker and answers it with its run", async () => {
    const { ask, taken } = await openTwo();
    expect(await ask("in.node-lost.n1", `{"reason":"stuck"}`)).toEqual({ accepted: true, runs: ["run-1"] });
    const event = { specversion: "1.0", type: "node-lost", subject: "n2", source: "shell", id: "1", data: { reason: "hot" } };
    expect(await ask("in.node-lost.n2", JSON.stringify(event))).toMatchObject({ accepted: true });
    expect(await ask("in.node-lost.n1", JSON.stringify(event))).toMatchObject({ accepted: false });
    expect(taken[1]).toEqual({ type: "node-lost", key: "n2", body: { reason: "hot" }, origin: { source: "shell", id: "1" } });
    expect(taken[0]).toEqual({ type: "node-lost", key: "n1", body: { reason: "stuck" }, origin: undefined });
  });

  test("answers a refused event with the reason and stores it as a dead letter, but not if the store failed", async () => {
    const { ask, refused } = await openTwo();
    expect(await ask("in.make-coffee", "{}")).toEqual({ accepted: false, why: "no event is called make-coffee" });
    expect(await ask("in.node-lost.n1", "{oops")).toEqual({ accepted: false, why: "the message is not JSON" });
    expect(await ask("in.broken", "{}")).toEqual({ accepted: false, why: "not stored, send it again: the disk is full" });
    await ask("in.make-tea", JSON.stringify("tea".repeat(20_000)));
    expect(refused.pop()?.body).toHaveLength(1024);
    expect(refused).toEqual([
      { subject: "lightsout.lab.in.make-coffee", why: "no event is called make-coffee", body: "{}" },
      { subject: "lightsout.lab.in.node-lost.n1", why: "the message is not JSON", body: "{oops" },
    ]);
  });

  test("accepts a plain publish too, and a request fails at once if no worker listens", async () => {
    const { nc, ask, taken, ingresses } = await openTwo();
    nc.publish("lightsout.lab.in.node-lost.n3", "{}");
    await eventually(() => expect(taken.map(({ key }) => key)).toEqual(["n3"]));
    await Promise.all(ingresses.map((ingress) => ingress.close()));
    await expect(ask("in.node-lost.n1", "{}")).rejects.toThrow("no responders");
  });
});
