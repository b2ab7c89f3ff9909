import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { createConnection } from "#adapters/power/http.ts";
import { eventually } from "#test/eventually.ts";

test("a connection closes between two readings, although the BMC offers to keep it for minutes", async () => {
  const sockets: Socket[] = [];
  const bmc = createServer({ keepAliveTimeout: 300_000 }, (_, response) => response.end()).on("connection", (one) => sockets.push(one));
  await once(bmc.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(bmc.address() as AddressInfo).port}`;
  const http = createConnection({ machine: "m1", address, tls: { plain: true }, timeouts: { idleMs: 20 } });
  onTestFinished(() => http.close().then(() => void bmc.close()));
  expect((await http.exchange({ method: "GET", path: "/" })).header("keep-alive")).toBe("timeout=300");
  await eventually(() => expect(sockets.map(({ closed }) => closed)).toEqual([true]));
});
