import { connect as connectTcp, isIP, type Socket } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import type { Clock } from "#events";
import type { Os, SignOfLife } from "./port.ts";

/** Address and ports of a machine's services. */
export interface ProbeAddress {
  readonly host: string;
  /** @default 10250 */
  readonly kubeletPort?: number;
  /** The Talos API. @default 50000 */
  readonly talosPort?: number;
}

export interface TlsProbeOptions {
  /** `undefined` when no address is known. Nothing is probed then, and the result is empty. */
  readonly addressOf: (machine: string) => ProbeAddress | undefined;
  readonly clock: Clock;
  /** For one service, connection and handshake together. @default 3000 */
  readonly timeoutMs?: number;
}

/**
 * Starts a TLS handshake with the kubelet and with Talos. Only bytes that a running operating system must have sent count as a response:
 *
 * - The first bytes of a TLS response count, whether they are a certificate or a refusal (an alert, a request for a client certificate).
 *   Both services speak only TLS. Bytes that are not TLS count too, because something alive sent them.
 * - A TCP accept alone does not count. A load balancer, a NAT box or a kernel with hung user space accepts connections too.
 * - `ECONNREFUSED` does not count. It may come from a firewall, a BMC on a shared port, another machine that has the address now, or a
 *   booting installer. It is reported in `seen`, so that a person who has to decide can tell it from silence.
 *
 * The certificate is deliberately not verified, because any response means that the machine is not lost. Only the TLS hello is sent, and no
 * received data is trusted. Throws only when the caller's signal aborts the probe.
 */
export function createTlsProbe(options: TlsProbeOptions): Pick<Os, "signsOfLife"> {
  const { addressOf, clock, timeoutMs = 3000 } = options;
  /** The certificate name first read at each address. It is cached because every read of a certificate retains native memory (Node 24). */
  const names = new Map<string, string>();
  return {
    async signsOfLife(machine, signal) {
      signal?.throwIfAborted();
      const address = addressOf(machine);
      if (!address) return [];
      const services = [
        ["kubelet", address.kubeletPort ?? 10250],
        ["talos", address.talosPort ?? 50000],
      ] as const;
      return await Promise.all(
        services.map(async ([service, port]): Promise<SignOfLife> => {
          return { service, ...(await probe(address.host, port, { clock, timeoutMs, signal, names })) };
        }),
      );
    },
  };
}

function probe(
  host: string,
  port: number,
  { clock, timeoutMs, signal, names }: { clock: Clock; timeoutMs: number; signal: AbortSignal | undefined; names: Map<string, string> },
): Promise<Omit<SignOfLife, "service">> {
  return new Promise((resolve, reject) => {
    const done = new AbortController();
    let accepted = false;
    const tcp = connectTcp({ host, port });
    // TLS runs over a TCP socket of our own, so that received bytes are counted even if they are not valid TLS.
    let tls: TLSSocket | undefined;
    const end = (settle: () => void) => {
      if (done.signal.aborted) return;
      done.abort("done");
      signal?.removeEventListener("abort", stop);
      settle();
      tls?.destroy();
      tcp.destroy();
    };
    const at = `${host} ${port}`;
    const answer = (answered: boolean, seen: string, isRefused = false) => {
      // Another machine may have this address the next time.
      if (!answered) names.delete(at);
      end(() => resolve({ answered, seen, ...(isRefused && { refused: true }) }));
    };
    const stop = () => end(() => reject(signal?.reason));
    const broken = (error: NodeJS.ErrnoException) => {
      if (tcp.bytesRead > 0) answer(true, `answered, but not with a TLS handshake (${error.code ?? error.message})`);
      else if (error.code === "ECONNREFUSED") answer(false, error.code, true);
      else answer(false, `${error.code ?? error.message}${accepted ? " after the connection was accepted, without any data" : ""}`);
    };

    signal?.addEventListener("abort", stop, { once: true });
    tcp.on("error", broken);
    tcp.once("connect", () => {
      accepted = true;
      tls = startTls(tcp, host);
      tls.on("error", broken);
      tls.on("close", () => broken(new Error("closed")));
      tls.once("secureConnect", () => {
        const name = names.get(at) ?? certificate(tls);
        names.set(at, name);
        answer(true, name);
      });
    });
    void clock.sleep(timeoutMs, done.signal).then(
      () => {
        if (tcp.bytesRead > 0) answer(true, "began a TLS handshake, but did not finish it");
        else answer(false, `no answer in ${timeoutMs / 1000}s${accepted ? ", though the connection was accepted" : ""}`);
      },
      () => undefined,
    );
  });
}

function startTls(socket: Socket, host: string): TLSSocket {
  return connect({ socket, rejectUnauthorized: false, ...(isIP(host) ? {} : { servername: host }) });
}

function certificate(tls: TLSSocket | undefined): string {
  const name = tls?.getPeerCertificate()?.subject?.CN;
  return typeof name === "string" && name !== "" ? `TLS, CN=${name.slice(0, 100)}` : "TLS";
}
