// @module-tag peer

import { generateKeyPairSync } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { openLink } from "#adapters/nats/link.ts";
import { commonName, keyPem, makeCertificate } from "#test/lab/certificate.ts";
import { memoryFolder } from "#test/memory-folder.ts";
import { startNatsServer } from "./nats-server.ts";
import { namedPeer, peer } from "./peer.ts";

const program = namedPeer("NATS_SERVER_NEW") ?? peer("nats-server");
const forAddress = { dnsNames: [], addresses: ["127.0.0.1"] };
const forLocalhost = { dnsNames: ["localhost"], addresses: [] };

async function startTlsServer(names) {
  const folder = memoryFolder("lightsout-nats-tls-");
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const write = (name: string, text: string) => {
    writeFileSync(join(folder, name), text, { mode: 0o600 });
    return join(folder, name);
  };
  const [authority, own] = [1, 2].map(() => generateKeyPairSync("ec", { namedCurve: "P-256" }));
  const issued = { issuer: [commonName("CA")], issuerKey: authority.privateKey, days: [-1, 1] } as const;
  const ca = makeCertificate({ ...issued, subject: issued.issuer, subjectKey: authority.publicKey });
  const cert = makeCertificate({ ...issued, subject: [commonName("nats")], subjectKey: own.publicKey, usage: "server", names });
  const config = `tls { cert_file: "${write("cert", cert)}", key_file: "${write("key", keyPem(own.privateKey))}" }`;
  const server = await startNatsServer(program, config);
  onTestFinished(server.close);
  return { server, ca, tls: { ca: write("ca", ca) } };
}

async function open(servers: string, tls?: object) {
  const link = await openLink({ servers, tls, failsFast: true }, "test");
  onTestFinished(link.close);
  return link;
}

describe.skipIf(!program)("NATS over TLS", () => {
  test("accepts a certificate for the address that was dialled, also when it reconnects", async () => {
    const { server, tls } = await startTlsServer(forAddress);
    const link = await open(`tls://${server.url}`, tls);
    const reconnected = vi.fn();
    link.onReconnect(reconnected);
    await server.kill();
    await server.start();
    await vi.waitFor(() => expect(reconnected).toHaveBeenCalled(), 60_000);
  });

  test("refuses a certificate for localhost at an address", async () => {
    const { server, tls } = await startTlsServer(forLocalhost);
    await expect(open(`tls://${server.url}`, tls)).rejects.toThrow("IP: 127.0.0.1 is not in the cert's list");
  });

  test.for(["tls", "nats"])("checks the address of %s:// with the system's authorities too", async (scheme) => {
    const right = await startTlsServer(forAddress);
    const wrong = await startTlsServer(forLocalhost);
    const before = getCACertificates();
    onTestFinished(() => setDefaultCACertificates(before));
    setDefaultCACertificates([right.ca, wrong.ca]);
    expect((await open(`${scheme}://${right.server.url}`)).connected()).toBe(true);
    await expect(open(`${scheme}://${wrong.server.url}`)).rejects.toThrow("IP: 127.0.0.1 is not in the cert's list");
  });

  test("tls:// refuses a server without TLS", async () => {
    const server = await startNatsServer(program);
    onTestFinished(server.close);
    await expect(open(`tls://${server.url}`)).rejects.toThrow("does not support 'tls'");
  });
});
