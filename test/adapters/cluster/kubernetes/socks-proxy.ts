import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { onTestFinished } from "vitest";

/** A SOCKS5 proxy (RFC 1928, RFC 1929) for which every host is 127.0.0.1. It ends with the test. */
export async function startSocksProxy(password?: string): Promise<{ host: string; targets: ReadonlySet<string> }> {
  const targets = new Set<string>();
  const serve = async (socket: Socket): Promise<void> => {
    const next = async (): Promise<Buffer> => (await once(socket, "data"))[0];
    await next();
    socket.write(Buffer.from([5, password ? 2 : 0]));
    if (password) {
      if (!(await next()).toString().endsWith(password)) return void socket.end(Buffer.from([1, 1]));
      socket.write(Buffer.from([1, 0]));
    }
    const request = await next();
    const port = request.readUInt16BE(request.length - 2);
    targets.add(`${request[3] === 1 ? request.subarray(4, 8).join(".") : request.subarray(5, -2)}:${port}`);
    socket.write(Buffer.from([5, 0, 0, 1, 0, 0, 0, 0, 0, 0]));
    const onward = connect(port, "127.0.0.1");
    for (const end of [socket, onward]) end.on("error", () => undefined);
    socket.pipe(onward).pipe(socket);
  };
  const server = createServer(serve).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  return { host: `127.0.0.1:${(server.address() as AddressInfo).port}`, targets };
}
