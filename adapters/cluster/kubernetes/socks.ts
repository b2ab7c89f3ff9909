import type { SocksProxy } from "socks";
import type { buildConnector } from "undici";

/** Shorter than the timeout of a request, so that the error names the proxy. */
const handshakeMs = 8000;

/**
 * Connects through a SOCKS5 proxy, which also resolves the server's name, as with kubectl. undici's own SOCKS agent sends an IP address as
 * the TLS server name, which Node 26 refuses.
 *
 * @param startTls secures the tunnel
 */
export function socksConnector(url: URL, startTls: buildConnector.connector, keepAliveMs: number): buildConnector.connector {
  const proxy: SocksProxy = {
    type: 5,
    host: url.hostname.replace(/^\[|\]$/g, ""),
    port: Number(url.port || 1080),
    userId: decodeURIComponent(url.username),
    password: decodeURIComponent(url.password),
  };
  return (target, done) => {
    const hasTls = target.protocol === "https:";
    const destination = { host: target.hostname, port: Number(target.port || (hasTls ? 443 : 80)) };
    // Few sites have such a proxy, so the others do not load the library.
    const connecting = import("socks").then(({ SocksClient }) =>
      SocksClient.createConnection({ command: "connect", proxy, destination, timeout: handshakeMs }),
    );
    connecting.then(
      ({ socket }) => {
        socket.setKeepAlive(true, keepAliveMs);
        if (!hasTls) return done(null, socket);
        try {
          startTls({ ...target, httpSocket: socket }, done);
        } catch (error) {
          // An invalid client key throws at once.
          socket.destroy();
          done(error as Error, null);
        }
      },
      // The library's error holds the proxy's password, so it is not the cause.
      ({ message }: Error) => done(new Error(`cannot connect through the SOCKS proxy ${url.host}: ${message}`), null),
    );
  };
}
