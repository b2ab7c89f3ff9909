import { once } from "node:events";
import { connect, type Socket } from "node:net";
import type { HttpBindings } from "@hono/node-server";
import { expect, onTestFinished, test } from "vitest";
import { createApp, serveHttp } from "#adapters/http/mod.ts";
import { createArms, createAssets, createNetboot } from "#adapters/netboot/mod.ts";
import { type Clock, createMemoryStore, systemClock } from "#events";
import { fill, temporaryFolder } from "#test/adapters/netboot/rig.ts";
import { createFakeOperator } from "./operator.ts";

const MiB = 1024 * 1024;
/** More than the kernel buffers for an unread connection. If a client has read this much, the server has written in between. */
const morsel = 16 * MiB;

type Fetch = (request: Request, env?: unknown) => Response | Promise<Response>;

/** A server on loopback, its side of every connection, and a clock that the test advances. */
async function serve(fetch: Fetch, limits: Parameters<typeof serveHttp>[1]["limits"] = {}) {
  const sleeping = new Set<() => void>();
  let time = 0;
  const sleep: Clock["sleep"] = (_, signal) =>
    new Promise((resolve, reject) => {
      sleeping.add(resolve);
      signal?.addEventListener("abort", () => reject(signal.reason), { once: true });
    });
  const sockets: Socket[] = [];
  const seen: Fetch = (request, env) => {
    const { socket } = (env as HttpBindings).incoming;
    if (!sockets.includes(socket)) sockets.push(socket);
    return fetch(request, env);
  };
  const served = await serveHttp(
    { fetch: seen, guarded: true, endStreams: () => undefined },
    { listen: "127.0.0.1:0", clock: { now: systemClock.now, mono: () => time, sleep }, limits },
  );
  /** How long a client may read nothing, and how long a closing server waits for responses in progress. */
  const passes = async () => {
    time += 60_000;
    for (const wake of sleeping) wake();
    sleeping.clear();
    await new Promise((resolve) => setImmediate(resolve));
  };
  onTestFinished(async () => {
    const closed = served.close();
    await passes();
    await closed;
  });
  const port = Number(new URL(served.url).port);
  return {
    sockets,
    passes,
    /** Connects from an address of loopback, asks for these paths at once, and reads nothing yet. */
    async ask(paths: readonly string[], from = "127.0.0.1") {
      const socket = connect({ port, host: "127.0.0.1", localAddress: from }).on("error", () => undefined);
      onTestFinished(() => void socket.destroy());
      await once(socket, "connect");
      socket.write(paths.map((path) => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`).join(""));
      return socket;
    },
  };
}

/** Reads so many bytes, or to the end. */
async function read(socket: Socket, bytes: number): Promise<number> {
  let got = 0;
  while (got < bytes) {
    const chunk: Buffer | null = socket.read();
    if (chunk) got += chunk.length;
    else if (socket.readableEnded || socket.destroyed) break;
    else await new Promise<void>((resolve) => void socket.once("readable", resolve));
  }
  return got;
}

/** All that is answered until the server ends the connection. */
async function whole(socket: Socket): Promise<string> {
  let text = "";
  socket.on("data", (chunk) => {
    text += chunk;
  });
  await new Promise((resolve) => (socket.closed ? resolve(undefined) : socket.once("close", resolve)));
  return text;
}

test("a client that does not read its boot file is disconnected, and uses little memory until then; a slow one gets the complete file", async () => {
  const folder = await temporaryFolder();
  const path = "s/v1/initramfs-amd64.xz";
  await fill(folder, { [path]: Buffer.alloc(6 * morsel, 1) });
  const arms = createArms({ kv: createMemoryStore({ clock: systemClock }).kv, clock: systemClock });
  const assets = createAssets({ folder });
  const { fetch } = createNetboot({ url: "http://boot.example", machines: () => [], arms, assets });
  const { ask, passes, sockets } = await serve(fetch);
  const machine = await ask([`/assets/${path}`]);
  let got = await read(machine, 1);
  await ask([`/assets/${path}`]);
  for (let window = 0; window < 5; window += 1) {
    got += await read(machine, morsel);
    expect(sockets[1]?.writableLength).toBeLessThanOrEqual(64 * 1024);
    await passes();
  }
  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([false, true]);
  got += await read(machine, 6 * morsel - got);
  expect(got).toBeGreaterThanOrEqual(6 * morsel);
});

test("a client that follows a run without reading is disconnected; others still get events", async () => {
  const operator = createFakeOperator();
  const app = createApp(operator, { tokens: [], heartbeatMs: 5 });
  onTestFinished(() => app.endStreams());
  const { ask, passes, sockets } = await serve(app.fetch);
  operator.begin("run-1");
  await ask(["/v1/runs/run-1/events"]);
  const reader = await ask(["/v1/runs/run-1/events"]);
  await expect.poll(() => operator.followers()).toBe(2);
  for (let window = 0; window < 40 && !sockets[0]?.destroyed; window += 1) {
    operator.write("run-1", { is: "done", step: "big", result: "x".repeat(MiB / 2) });
    await read(reader, MiB / 2);
    await passes();
  }
  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true, false]);
  await expect.poll(() => operator.followers()).toBe(1);
  expect(await read(reader, 100)).toBeGreaterThan(0);
});

test("thousands of requests on one connection close it, and only a few are started", async () => {
  let begun = 0;
  const { ask } = await serve(() => {
    begun += 1;
    return new Response("ok");
  });
  await whole(await ask(Array<string>(20_000).fill("/readyz")));
  expect(begun).toBeLessThan(20);
});

test("simultaneous requests of one client are answered in order, with other clients in between", async () => {
  const asked: string[] = [];
  const { ask } = await serve(async ({ url }) => {
    asked.push(new URL(url).pathname);
    if (asked.length === 1) other.write("GET /other HTTP/1.1\r\nHost: localhost\r\n\r\n");
    return new Response(asked.at(-1) ?? "");
  });
  const other = await ask([]);
  const paths = Array.from({ length: 15 }, (_, index) => `/${index}`);
  const one = await ask(paths);
  let text = "";
  for await (const chunk of one) {
    text += chunk;
    if (text.endsWith("/14")) break;
  }
  expect(text.match(/^\/\d+/gm)).toEqual(paths);
  expect(asked.indexOf("/other")).toBeLessThan(8);
});

test("a client that has opened all connections cannot lock out others, and gets an error itself", async () => {
  const { ask, sockets } = await serve(
    async ({ url }) => (url.endsWith("/hang") ? new Promise<never>(() => undefined) : new Response("ok")),
    {
      connections: 4,
    },
  );
  for (let index = 0; index < 4; index += 1) await ask(["/hang"]);
  await expect.poll(() => sockets.length).toBe(4);
  expect(await whole(await ask(["/"]))).toMatch(/^HTTP\/1.1 503 [\s\S]*retry-after: 5[\s\S]*"code":"LO_HTTP_FULL"/);
  const [answer] = (await once(await ask(["/"], "127.0.0.2"), "data")) as [Buffer];
  expect(String(answer)).toMatch(/^HTTP\/1.1 200 /);
  // Its newest connection was closed. The requests on the others continue.
  expect(sockets.slice(0, 4).filter(({ destroyed }) => !destroyed)).toHaveLength(3);
});

test("idle connections are closed first to make room", async () => {
  const { ask } = await serve(() => new Response("ok"), { connections: 4 });
  for (let index = 0; index < 20; index += 1) await ask([]);
  const [answer] = (await once(await ask(["/"]), "data")) as [Buffer];
  expect(String(answer)).toMatch(/^HTTP\/1.1 200 /);
});

test("invalid data after a request does not disturb the answer that is being sent", async () => {
  const body = () => new ReadableStream({ start: (controller) => controller.enqueue(new TextEncoder().encode("the beginning")) });
  const { ask } = await serve(() => new Response(body()));
  const socket = await ask(["/", "/next"]);
  await once(socket, "readable");
  socket.write("nonsense\r\n\r\n");
  expect(await whole(socket)).not.toContain("HTTP/1.1 400");
});
