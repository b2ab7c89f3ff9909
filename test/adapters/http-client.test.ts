import { once } from "node:events";
import { createServer } from "node:http";
import { fetch } from "undici";
import { expect, onTestFinished, test, vi } from "vitest";
import { createInternetAgent } from "#adapters/http-client.ts";

/** A server that answers with its name, also as a proxy. */
async function startServer(name) {
  const server = createServer((_request, response) => response.end(name)).listen(0, "127.0.0.1");
  server.on("connect", (_request, socket) => {
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    server.emit("connection", socket);
  });
  await once(server, "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

test.for([
  [{}, "server"],
  [{ NODE_USE_ENV_PROXY: "1" }, "proxy"],
  [{ NODE_OPTIONS: "--use-env-proxy" }, "proxy"],
])("with http_proxy and %j, a download is answered by the %s", async ([switches, expected]) => {
  const url = await startServer("server");
  const env = { http_proxy: await startServer("proxy"), no_proxy: "", NO_PROXY: "", NODE_USE_ENV_PROXY: "", NODE_OPTIONS: "", ...switches };
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  onTestFinished(() => vi.unstubAllEnvs());
  const dispatcher = createInternetAgent(new AbortController().signal);
  onTestFinished(() => dispatcher.destroy());
  expect(await (await fetch(url, { dispatcher })).text()).toBe(expected);
});
