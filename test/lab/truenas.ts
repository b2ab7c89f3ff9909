import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { WebSocketServer } from "ws";
import { createLabCertificate } from "./kube-cert.ts";

/** A session as `iscsi.global.sessions` lists it. With LIO (TrueNAS 26), `from` is empty for an initiator without an ACL. */
export const session = (from: string, target = "db", initiator = "iqn.2017-11.dev.talos:1") => ({
  initiator,
  initiator_addr: from,
  target,
});

/** A session as `nvmet.global.sessions` lists it. */
export const nvmeSession = (from: string, subsystem = 1) => ({
  host_traddr: from,
  hostnqn: "nqn.2014-08.org.nvmexpress:uuid:5f2a0c1e-7d3b-4a9e-8c61-2b4d9e0f7a13",
  subsys_id: subsystem,
  port_id: 1,
  ctrl: 1,
});

/** TrueNAS on the wire: JSON-RPC 2.0 over a WebSocket with TLS, for the user `lightsout`. Its state may be changed at any time. */
export async function createTrueNas(key: string) {
  const certificate = createLabCertificate("truenas");
  const server = createServer({ cert: certificate.cert, key: certificate.key });
  const sockets = new WebSocketServer({ server, path: "/api/current" });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const nas = {
    port: (server.address() as AddressInfo).port,
    ca: certificate.ca,
    fingerprint: new X509Certificate(certificate.cert).fingerprint256,
    key,
    sessions: [] as unknown,
    /** Its NVMe-oF sessions. `absent`: it is older than 25.10. `denied`: the user lacks the role for them. */
    nvme: [] as unknown,
    /** What it does when it is asked for the sessions. */
    fault: undefined as "denies" | "hangs up" | "is silent" | undefined,
    calls: [] as string[],
    connections: () => sockets.clients.size,
    async close() {
      for (const socket of sockets.clients) socket.terminate();
      await once(server.close(), "close");
    },
  };
  sockets.on("connection", (socket) => {
    let isLoggedIn = false;
    const send = (message: object) => socket.send(JSON.stringify({ jsonrpc: "2.0", ...message }));
    socket.on("message", (bytes) => {
      const { id, method, params } = JSON.parse(String(bytes));
      const refuse = (errname: string) =>
        send({ id, error: { code: -32_001, message: "Method call error", data: { errname, reason: key } } });
      nas.calls.push(method);
      send({ method: "collection_update", params: { msg: "changed", collection: "alert.list" } });
      send({ id: id + 100, result: [] });
      if (method === "auth.login_ex") {
        const [{ api_key, mechanism, username }] = params;
        isLoggedIn = mechanism === "API_KEY_PLAIN" && username === "lightsout" && api_key === nas.key;
        send({ id, result: { response_type: isLoggedIn ? "SUCCESS" : "AUTH_ERR" } });
      } else if (method === "nvmet.global.sessions" && nas.nvme !== "absent") {
        if (isLoggedIn && nas.nvme !== "denied") send({ id, result: nas.nvme });
        else refuse(isLoggedIn ? "EACCES" : "ENOTAUTHENTICATED");
      } else if (method !== "iscsi.global.sessions") send({ id, error: { code: -32_601, message: "Method does not exist" } });
      else if (!isLoggedIn) refuse("ENOTAUTHENTICATED");
      else if (nas.fault === "denies") refuse("EACCES");
      else if (nas.fault === "hangs up") socket.terminate();
      else if (nas.fault !== "is silent") send({ id, result: nas.sessions });
    });
  });
  return nas;
}
