import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:https";
import { expect, onTestFinished, test } from "vitest";
import { createKubernetesCluster } from "#adapters/cluster/kubernetes/mod.ts";
import { systemClock } from "#events";
import { commonName, keyPem, makeCertificate } from "#test/lab/certificate.ts";

const now = Date.parse("2026-01-01T12:00:00Z");

test.for([
  [[-1, 1], "Thu, 01 Jan 2026 12:00:00 GMT", 0],
  [[-1, 1], "Thu, 01 Jan 2026 11:00:00 GMT", 3_600_000],
  [[-1, 1], "Thu, 01 Jan 2026 13:00:00 GMT", -3_600_000],
  [[-1, 1], "unknown", undefined],
  [[1, 2], "", "not-yet-valid"],
  [[-2, -1], "", "expired"],
])("a certificate for the days %j and the date %j give the offset %s", async ([days, date, offset]) => {
  const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const name = [commonName("kube-apiserver")];
  const cert = makeCertificate({ subject: name, issuer: name, subjectKey: publicKey, issuerKey: privateKey, days, usage: "server" });
  const server = createServer({ cert, key: keyPem(privateKey) }, (_, response) => response.setHeader("date", date).end("{}"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const text = JSON.stringify({
    "current-context": "lab",
    contexts: [{ name: "lab", context: { cluster: "lab", user: "lab" } }],
    clusters: [
      { name: "lab", cluster: { server: `https://127.0.0.1:${server.address().port}`, "certificate-authority-data": btoa(cert) } },
    ],
    users: [{ name: "lab", user: { token: "token" } }],
  });
  const clock = { ...systemClock, now: () => now };
  const cluster = createKubernetesCluster({ kubeconfig: { text }, site: "lab", nodeOf: String, machineOf: String, clock });
  onTestFinished(async () => {
    await cluster.close();
    server.close();
  });
  expect(await cluster.clockOffset()).toBe(offset);
});
