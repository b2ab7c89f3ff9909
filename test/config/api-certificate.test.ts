import { createPrivateKey, createPublicKey, generateKeyPairSync, X509Certificate } from "node:crypto";
import { chmodSync, chownSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { createKey, fingerprintOf, type KeyPair, readPair } from "#adapters/http/certificate.ts";
import { createApp, createListeners } from "#adapters/http/mod.ts";
import { signOwn } from "#adapters/http/self-signed.ts";
import type { ApiTls } from "#config/schema/http.ts";
import { openCertificate } from "#config/wire/api-certificate.ts";
import { runController } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";
import { createFakeOperator } from "#test/adapters/http/operator.ts";
import { tokens } from "#test/adapters/http/rig.ts";
import { eventually } from "#test/contracts/store/opened.ts";
import { commonName, keyPem, makeCertificate } from "#test/lab/certificate.ts";

const tenYears = 3650 * 86_400_000;
let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "lightsout-tls-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
});

/** Opens the certificate at some time after now, on time that skips. */
function open(tls: ApiTls, { host = "10.0.0.5", laterMs = 0, url = undefined as string | undefined } = {}) {
  const notes: string[] = [];
  const wallOffsetMs = Date.now() - Date.parse("2026-01-01T00:00:00Z") + laterMs;
  const clock = createFakeTime().clock({ wallOffsetMs });
  onTestFinished(() => clock.kill());
  const log = { note: (_: string, message: string) => void notes.push(message) };
  return { clock, log, notes, opened: openCertificate(tls, { host, url, clock, log }) };
}

/** The certificate that this server shows. */
const shownAt = (url: string) =>
  new Promise<string>((resolve, reject) => {
    const request = get(`${url}/readyz`, { rejectUnauthorized: false, agent: false }, (reply) => {
      reply.resume();
      resolve((reply.socket as TLSSocket).getPeerX509Certificate()?.toString() ?? "");
    });
    request.on("error", reject);
  });

describe("a certificate of its own", () => {
  const own = (asked = false): ApiTls => ({ kind: "self-signed", file: join(folder, "state", "api.pem"), asked });
  const read = async (how?: Parameters<typeof open>[1]) => {
    const certificate = await open(own(), how).opened;
    if (!certificate) throw new Error("there is none");
    return { ...certificate, shown: readPair(certificate.pair) };
  };

  test("is created at the first start, readable only by its owner, and stays the same", async () => {
    const first = await read();
    expect(statSync(join(folder, "state", "api.pem")).mode & 0o777).toBe(0o600);
    expect(first.shown.checkIP("10.0.0.5")).toBe("10.0.0.5");
    expect(first.fingerprint).toMatch(/^sha256:[0-9a-f]{64}$/);
    expect((await read()).pair).toEqual(first.pair);
  });

  test("is renewed before it expires, and for a new address, with the same key", async () => {
    const first = await read();
    const late = await read({ laterMs: tenYears - 30 * 86_400_000 });
    expect(late.shown.validToDate.getTime()).toBeGreaterThan(first.shown.validToDate.getTime() + tenYears / 2);
    const moved = await read({ host: "10.0.0.6" });
    expect(moved.shown.checkIP("10.0.0.6")).toBe("10.0.0.6");
    expect([late.fingerprint, moved.fingerprint]).toEqual([first.fingerprint, first.fingerprint]);
  });

  test.each([
    ["https://lightsout.home.example:7480/", "DNS:lightsout.home.example"],
    ["https://[fd00::7]", "IP Address:FD00:0:0:0:0:0:0:7"],
  ])("covers the host of %s", async (url, name) => {
    expect((await read({ url })).shown.subjectAltName).toContain(name);
  });

  test("gets a new http.url only once it is removed from its file, which keeps its key, owner and mode", async () => {
    const [file, url] = [join(folder, "state", "api.pem"), "https://lightsout.home.example"];
    const first = await read();
    expect((await read({ url })).pair).toEqual(first.pair);
    writeFileSync(file, first.pair.key);
    chmodSync(file, 0o640);
    if (process.getuid?.() === 0) chownSync(file, 4242, 4243);
    const { gid, mode, uid } = statSync(file);
    const { fingerprint, shown } = await read({ url });
    expect([fingerprint, shown.checkHost("lightsout.home.example")]).toEqual([first.fingerprint, "lightsout.home.example"]);
    expect(statSync(file)).toMatchObject({ gid, mode, uid });
  });

  test("is used on addresses other than loopback, and on loopback only if configured", async () => {
    expect(await open(own(), { host: "127.0.0.1" }).opened).toBeUndefined();
    expect(await open(own(true), { host: "127.0.0.1" }).opened).toBeDefined();
    expect(await open({ kind: "off" }).opened).toBeUndefined();
  });

  test("without its key is not silently replaced", async () => {
    const file = join(folder, "api.pem");
    writeFileSync(file, "");
    await expect(open({ kind: "self-signed", file, asked: true }).opened).rejects.toMatchObject({ code: "LO_HTTP_CERTIFICATE" });
    expect(readFileSync(file, "utf8")).toBe("");
  });

  test("does not overwrite another certificate", async () => {
    const file = join(folder, "api.pem");
    const key = generateKeyPairSync("ed25519").privateKey;
    const [subject, subjectKey] = [[commonName("storage.lan")], createPublicKey(key)];
    const theirs = makeCertificate({ subject, issuer: subject, subjectKey, issuerKey: key, days: [-1, 1], usage: "server" });
    writeFileSync(file, keyPem(key) + theirs);
    await expect(open({ kind: "self-signed", file, asked: true }).opened).rejects.toMatchObject({
      hint: expect.stringContaining("http.tls.cert and http.tls.key"),
    });
    expect(readFileSync(file, "utf8")).toContain(theirs);
  });

  test("that cannot be saved is an error that names the key to write", async () => {
    mkdirSync(join(folder, "state", "api.pem.new"), { recursive: true });
    await expect(open(own()).opened).rejects.toMatchObject({ hint: expect.stringContaining("selfSigned") });
    expect(existsSync(join(folder, "state", "api.pem"))).toBe(false);
  });
});

describe("a certificate in files", () => {
  const issue = (days: number, key = createKey()) => ({ key, cert: signOwn(key, { names: ["127.0.0.1"], now: Date.now(), days }) });
  const put = ({ cert, key }: { cert: string; key: string }) => {
    writeFileSync(join(folder, "key.pem"), key);
    writeFileSync(join(folder, "cert.pem"), cert);
  };
  const files = (): ApiTls => ({ kind: "files", cert: join(folder, "cert.pem"), key: join(folder, "key.pem") });

  test("comes from the newest configuration, or from the previous one if the newest cannot be used", async () => {
    const listeners = createListeners();
    const [first, second] = [issue(1), issue(2)];
    const serve = (pair?: KeyPair) => listeners.serve("http.listen", createApp(createFakeOperator(), { tokens }), "127.0.0.1:0", pair);
    const old = await serve(first);
    onTestFinished(() => old.close());
    const next = await serve(second);
    expect(await shownAt(next.url)).toBe(second.cert);
    await next.close();
    expect(await shownAt(old.url)).toBe(first.cert);
    await expect(serve()).rejects.toMatchObject({ code: "LO_RELOAD", hint: "Restart Lightsout to change it" });
    expect(await shownAt(old.url)).toBe(first.cert);
  });

  test("is used as soon as it is renewed; one that does not match its key is logged, and the previous one stays in use", async () => {
    const first = issue(1);
    put(first);
    const { clock, log, notes, opened } = open(files());
    const certificate = await opened;
    const app = createApp(createFakeOperator(), { tokens });
    const server = await createListeners().serve("http.listen", app, "127.0.0.1:0", certificate?.pair);
    onTestFinished(() => server.close());
    const stop = runController(
      { clock, log },
      certificate.renewal((pair) => server.renew(pair)),
    );
    onTestFinished(() => stop?.());
    const shown = () => shownAt(server.url);
    expect(server.url).toMatch(/^https:/);
    expect(await shown()).toBe(first.cert);

    writeFileSync(join(folder, "cert.pem"), issue(2).cert);
    await eventually(() => expect(notes.join()).toContain("cannot renew the API's certificate"));
    expect(await shown()).toBe(first.cert);

    const second = issue(3);
    put(second);
    await eventually(async () => expect(await shown()).toBe(second.cert));
    expect(notes.join()).toContain("the API uses a new certificate, valid until");
  });

  test("that cannot be used is refused at the start, with the reason and without content of the key", async () => {
    const { key } = issue(1);
    for (const pair of [
      { key, cert: issue(1).cert },
      { key, cert: "nothing" },
      { key: "nothing", cert: issue(1, key).cert },
    ]) {
      put(pair);
      const refused = await open(files()).opened.catch((error: Error) => error);
      expect(refused).toMatchObject({ code: "LO_HTTP_CERTIFICATE" });
      expect(String(refused)).not.toContain(key.split("\n")[1]);
    }
  });
});

test("the fingerprint is that of the public key, as kubeadm and openssl write it", () => {
  const key = createKey();
  const [one, other] = [1, 2].map((days) => new X509Certificate(signOwn(key, { names: ["a.example"], now: Date.now(), days })));
  expect(one && other && fingerprintOf(one) === fingerprintOf(other)).toBe(true);
  expect(one?.checkPrivateKey(createPrivateKey(key))).toBe(true);
});
