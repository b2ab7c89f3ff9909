import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createProxy, type Server } from "node:http";
import { createServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { createKubeClient } from "#adapters/cluster/kubernetes/client.ts";
import { systemClock } from "#events";
import { createLabCertificate } from "#test/lab/kube-cert.ts";
import { peer } from "#test/peers/peer.ts";

const served = createLabCertificate("api");
const own = createLabCertificate("lightsout", "client");
const base64 = (text: string) => Buffer.from(text).toString("base64");

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

/** Starts an API that answers with what it knows about the sender, and writes a kubeconfig for it with the files that one may name. */
async function start(user: object, cluster: object = {}) {
  const api = createServer({ ...served, ca: own.ca, requestCert: true, rejectUnauthorized: false }, (request, response) => {
    const socket = request.socket as TLSSocket;
    const { authorization, "impersonate-user": as, "impersonate-group": groups } = request.headers;
    const certificate = socket.getPeerCertificate().subject?.CN;
    response.statusCode = authorization === "Bearer revoked" ? 401 : 200;
    response.end(JSON.stringify({ authorization, as, groups, certificate, servername: socket.servername || undefined }));
  });
  const server = `https://127.0.0.1:${await listen(api)}`;
  const folder = mkdtempSync(join(tmpdir(), "lightsout-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const write = (name: string, content: string) => writeFileSync(join(folder, name), content, { mode: 0o700 });
  const issue = (status: object) => write("issued", JSON.stringify({ apiVersion: exec.apiVersion, kind: "ExecCredential", status }));
  for (const [name, content] of Object.entries({ ca: served.ca, cert: own.cert, key: own.key, token: "from-file\n" })) write(name, content);
  write("plugin", `#!/bin/sh\ncd "$(dirname "$0")" && echo "$KUBERNETES_EXEC_INFO" >> "$1" && cat "$ANSWER"\n`);
  issue({ token: "issued" });
  write(
    "kubeconfig",
    JSON.stringify({
      "current-context": "lab",
      contexts: [{ name: "lab", context: { cluster: "lab", user: "me" } }],
      clusters: [
        { name: "unused", cluster: { server: "" } },
        { name: "lab", cluster: { server, "certificate-authority": "ca", ...cluster } },
      ],
      users: [{ name: "me", user }],
    }),
  );
  const file = join(folder, "kubeconfig");
  const client = createKubeClient({ kubeconfig: { file }, clock: systemClock });
  onTestFinished(() => client.close());
  const ask = () => client.call({ method: "GET", path: "/who", target: "the API", operation: "ask" });
  const runs = () => readFileSync(join(folder, "runs"), "utf8").trim().split("\n");
  return { ask, file, issue, runs, server, write };
}

const exec = {
  apiVersion: "client.authentication.k8s.io/v1beta1",
  command: "./plugin",
  args: ["runs"],
  env: [{ name: "ANSWER", value: "issued" }],
  interactiveMode: "Never",
};
const token = { token: "t" };
const logins: [string, object, object, object][] = [
  ["a token", token, {}, { authorization: "Bearer t" }],
  ["a token file", { tokenFile: "token" }, {}, { authorization: "Bearer from-file" }],
  ["a password", { username: "u", password: "p" }, {}, { authorization: `Basic ${base64("u:p")}` }],
  ["a certificate in files", { "client-certificate": "cert", "client-key": "key" }, {}, { certificate: "lightsout" }],
  ["a certificate", { "client-certificate-data": base64(own.cert), "client-key-data": base64(own.key) }, {}, { certificate: "lightsout" }],
  ["an exec plugin", { exec }, {}, { authorization: "Bearer issued" }],
  ["another user's name", { ...token, as: "sam", "as-groups": ["a", "b"] }, {}, { authorization: "Bearer t", as: "sam", groups: "a, b" }],
  ["a server name", token, { "tls-server-name": "localhost" }, { authorization: "Bearer t", servername: "localhost" }],
  ["no verification", token, { "certificate-authority": "", "insecure-skip-tls-verify": true }, { authorization: "Bearer t" }],
];

test.each(logins)("a kubeconfig with %s logs in", async (_, user, cluster, seen) => {
  expect(await (await start(user, cluster)).ask()).toEqual(seen);
});

describe.skipIf(!peer("kubectl", "kubernetes-client"))("kubectl sends the same", () => {
  test.each(logins)("with %s", async (_, user, cluster, seen) => {
    const { file } = await start(user, cluster);
    const { stdout } = await promisify(execFile)("kubectl", ["--kubeconfig", file, "get", "--raw", "/who"]);
    expect(JSON.parse(stdout)).toEqual(seen);
  });
});

test("a token file and a certificate that are replaced count from the next request", async () => {
  const { ask, write } = await start({ tokenFile: "token", "client-certificate": "cert", "client-key": "key" });
  await ask();
  for (const [name, content] of Object.entries({ ...createLabCertificate("renewed", "client"), ca: served.ca, token: "new" }))
    write(name, content);
  expect(await ask()).toEqual({ authorization: "Bearer new", certificate: "renewed" });
});

test("requests go through the proxy that the kubeconfig names", async () => {
  const tunnels: unknown[] = [];
  const proxy = createProxy().on("connect", ({ url }, socket) => {
    tunnels.push(`https://${url}`);
    const onward = connect(Number(url?.split(":")[1]), "127.0.0.1", () => socket.write("HTTP/1.1 200 OK\r\n\r\n"));
    for (const end of [socket, onward]) end.on("error", () => undefined);
    socket.pipe(onward).pipe(socket);
  });
  const { ask, server } = await start(token, { "proxy-url": `http://127.0.0.1:${await listen(proxy)}` });
  expect([await ask(), tunnels]).toEqual([{ authorization: "Bearer t" }, [server]]);
});

describe("an exec plugin", () => {
  test("runs once for many requests, and is told the cluster if it wants that", async () => {
    const { ask, runs, server } = await start({ exec: { ...exec, provideClusterInfo: true } });
    await Promise.all([ask(), ask()]);
    await ask();
    expect(runs().map((line) => JSON.parse(line).spec)).toMatchObject([{ interactive: false, cluster: { server } }]);
  });

  test("runs again when its answer has expired or is refused", async () => {
    const { ask, issue } = await start({ exec });
    issue({ token: "old", expirationTimestamp: "2020-01-01T00:00:00Z" });
    await ask();
    issue({ token: "revoked" });
    await expect(ask()).rejects.toMatchObject({ code: "LO_CLUSTER_REFUSED" });
    issue({ clientCertificateData: own.cert, clientKeyData: own.key });
    expect(await ask()).toEqual({ certificate: "lightsout" });
  });

  test.each([
    ["echo s3cret >&2; exit 3", "./plugin has failed (3)"],
    ["echo s3cret", "./plugin has printed no token and no certificate"],
  ])("that fails is named, without its output: %s", async (script, message) => {
    const { ask, write } = await start({ exec });
    write("plugin", `#!/bin/sh\n${script}\n`);
    const error = await ask().catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ effect: "none", message: expect.stringContaining(message) });
    expect(String(error)).not.toContain("s3cret");
  });
});

test.each([
  [{ token: ["s3cret"] }, {}, "user.token is missing or not valid"],
  [token, { server: "kube:6443" }, "cluster.server is missing or not valid"],
  [token, { server: "http://kube" }, "its server has no TLS"],
  [{ "auth-provider": { name: "oidc" } }, {}, "logs in with an auth-provider"],
])("a kubeconfig with %j and %j is refused", async (user, cluster, why) => {
  await expect(start(user, cluster)).rejects.toMatchObject({ code: "LO_CONFIG", message: expect.stringContaining(why) });
});
