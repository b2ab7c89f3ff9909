// @module-tag peer

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { createKey, fingerprintOf, readPair } from "#adapters/http/certificate.ts";
import { createApp, serveHttp } from "#adapters/http/mod.ts";
import { signOwn } from "#adapters/http/self-signed.ts";
import { createFakeOperator } from "#test/adapters/http/operator.ts";
import { tokens } from "#test/adapters/http/rig.ts";
import { peer } from "./peer.ts";

const curl = peer("curl");
const openssl = peer("openssl");
const run = promisify(execFile);

describe.skipIf(!curl || !openssl)("the API's own certificate", () => {
  const serve = async () => {
    const folder = mkdtempSync(join(tmpdir(), "lightsout-curl-"));
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
    const key = createKey();
    const pair = { key, cert: signOwn(key, { names: ["localhost", "127.0.0.1"], now: Date.now(), days: 3650 }) };
    const file = join(folder, "cert.pem");
    writeFileSync(file, pair.cert);
    const served = await serveHttp(createApp(createFakeOperator(), { tokens }), { listen: "127.0.0.1:0", certificate: pair });
    onTestFinished(() => served.close());
    return { file, port: new URL(served.url).port, fingerprint: fingerprintOf(readPair(pair)) };
  };
  const fetched = async (...args: string[]) => (await run(curl ?? "", ["-sS", "-H", "Authorization: Bearer viewer-token", ...args])).stdout;

  test("is accepted by curl with the certificate as CA or with its key pinned, and refused without either", async () => {
    const { file, fingerprint, port } = await serve();
    const pin = `sha256//${Buffer.from(fingerprint.slice(7), "hex").toString("base64")}`;
    for (const host of ["localhost", "127.0.0.1"]) {
      const url = `https://${host}:${port}/v1/whoami`;
      expect(JSON.parse(await fetched("--cacert", file, url))).toMatchObject({ name: "viewer-name" });
      expect(JSON.parse(await fetched("-k", "--pinnedpubkey", pin, url))).toMatchObject({ name: "viewer-name" });
      await expect(fetched(url)).rejects.toThrow(/certificate/);
    }
  });

  test("is served over TLS 1.2 and newer only", async () => {
    const { file, port } = await serve();
    const url = `https://localhost:${port}/readyz`;
    expect(await fetched("--cacert", file, "--tls-max", "1.2", url)).toContain("ready");
    await expect(fetched("--cacert", file, "--tls-max", "1.1", "--ciphers", "DEFAULT@SECLEVEL=0", url)).rejects.toThrow(/curl: \(35\)/);
    await expect(fetched(url.replace("https", "http"))).rejects.toThrow(/curl: \((52|56)\)/);
    // A client with another protocol is disconnected, and the next client is served.
    expect(await fetched("--cacert", file, url)).toContain("ready");
  });

  test("has the fingerprint that openssl computes", async () => {
    const { file, fingerprint } = await serve();
    const { stdout } = await run("sh", [
      "-c",
      `"${openssl}" x509 -in "${file}" -noout -pubkey | "${openssl}" pkey -pubin -outform der | "${openssl}" dgst -sha256 -r`,
    ]);
    expect(`sha256:${stdout.split(" ")[0]}`).toBe(fingerprint);
  });
});
