// @module-tag peer

import { execFile } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { systemClock } from "#events";
import { tokens } from "#test/adapters/http/rig.ts";
import { createSite } from "#test/adapters/triggers/site.ts";
import { peer } from "./peer.ts";

const page = readFileSync(join(import.meta.dirname, "../../docs/how-to/events.md"), "utf8");
const [, example = ""] = /```sh\n(body=.*?)```/s.exec(page) ?? [];

test.skipIf(!peer("curl") || !peer("openssl"))("the signed webhook of the docs is accepted, and fails with a wrong secret", async () => {
  const cwd = mkdtempSync(join(tmpdir(), "lightsout-webhook-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const [secret, pem] = [join(cwd, "ci.secret"), join(cwd, "api.pem")];
  writeFileSync(secret, `${"5e".repeat(32)}\n`, { mode: 0o600 });
  const { url } = await createSite(systemClock, {}).start({
    http: { listen: "127.0.0.1:0", tokens, tls: { selfSigned: pem } },
    webhooks: { ci: { secret: `\${file:${secret}}`, events: ["scale-up-requested"] } },
    cluster: { kubeconfig: "./of-a-cluster-that-cannot-be-read" },
    pools: { gpu: { scale: { min: 0 } } },
    machines: { one: { pool: "gpu" } },
  });
  writeFileSync(join(cwd, "lightsout.crt"), new X509Certificate(readFileSync(pem)).toString());
  const send = () => promisify(execFile)("sh", ["-c", example.replace("https://lightsout.lan:7480", url)], { cwd });
  expect((await send()).stdout).toContain('"accepted"');
  writeFileSync(secret, "wrong");
  await expect(send()).rejects.toMatchObject({ stdout: expect.stringContaining("does not match") });
});
