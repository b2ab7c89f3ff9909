import { once } from "node:events";
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import type { NodeGroups } from "#adapters/autoscaler/port.ts";
import { serveGroups } from "#adapters/autoscaler/serve.ts";
import { serveHttp } from "#adapters/http/mod.ts";
import { systemClock } from "#events";
import { adjustableClock } from "#test/lab/adjustable-clock.ts";
import { createLabCertificate } from "#test/lab/kube-cert.ts";

// The API, the boot server and the API of nightwatch all listen through `serveHttp`.
const app = { fetch: () => new Response(), guarded: false, endStreams: () => undefined };
const listen = { host: "127.0.0.1", port: 0 };

/** A client that never closes its side. */
async function stubborn(port: number | string) {
  const socket = connect({ ...listen, port: Number(port), allowHalfOpen: true }).on("error", () => undefined);
  onTestFinished(() => void socket.destroy());
  await once(socket, "connect");
  return socket;
}

test("a listener closes although a client begins TLS after the time for requests is over", async () => {
  const [clock, certificate] = [adjustableClock(systemClock, 1), createLabCertificate("api")];
  const { close, url } = await serveHttp(app, { listen, certificate, clock });
  const { port } = new URL(url);
  const [late, prompt] = [await stubborn(port), await stubborn(port)];
  // Connections are accepted in order, so the server has both after this.
  await once(
    connectTls({ socket: prompt, ca: certificate.ca }).on("error", () => undefined),
    "secureConnect",
  );
  const closed = close();
  clock.speed(100);
  await clock.sleep(6000);
  connectTls({ socket: late, ca: certificate.ca }).on("error", () => undefined);
  await expect(closed).resolves.toBeUndefined();
});

test("a listener closes although a client keeps a refused tunnel open", async () => {
  const { close, url } = await serveHttp(app, { listen, clock: adjustableClock(systemClock, 100) });
  const socket = await stubborn(new URL(url).port);
  socket.write("CONNECT example.org:443 HTTP/1.1\r\nHost: example.org\r\n\r\n");
  await once(socket, "data");
  await expect(close()).resolves.toBeUndefined();
});

test("the listener for cluster-autoscaler closes although a client has connected and says nothing", async () => {
  const { close, port } = await serveGroups({} as NodeGroups, { listen, gpuLabel: "gpu" }, new Map());
  await once(await stubborn(port), "data");
  await expect(close()).resolves.toBeUndefined();
});
