import { type ExecFileException, execFile } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { promisify } from "node:util";
import { request } from "undici";
import { explain, LightsoutError } from "#events";
import { createAgent } from "../http-client.ts";
import { hostOf } from "../url-host.ts";
import type { Os, Probed } from "./port.ts";

const timeoutMs = 3000;

/** The errors for a machine that is off or booting. Others, such as an unknown name or certificate, say nothing about the machine. */
const silences = ["ECONNREFUSED", "ECONNRESET", "EHOSTUNREACH", "EHOSTDOWN", "ETIMEDOUT", "UND_ERR_SOCKET"];

/** Tries a sign of life once, for at most three seconds. */
export const probeAlive: Os["probe"] = async (sign, signal) => {
  signal?.throwIfAborted();
  const url = new URL(sign);
  const timeout = AbortSignal.timeout(timeoutMs);
  const probe = url.protocol === "ping:" ? ping : url.protocol === "tcp:" ? tcp : http;
  try {
    return await probe(url, signal ? AbortSignal.any([signal, timeout]) : timeout);
  } catch (error) {
    signal?.throwIfAborted();
    if (timeout.aborted) return { answered: false, seen: `no answer in ${timeoutMs / 1000}s` };
    const { code = "" } = error as NodeJS.ErrnoException;
    if (silences.includes(code)) return { answered: false, seen: code };
    throw new LightsoutError("LO_ALIVE", `${sign} cannot be tried: ${explain(error)}`, {
      hint: `${probe === ping ? "Check that this user can run ping" : "Check the host name and the certificate"}, or use another probe, such as alive: tcp:22`,
    });
  }
};

/** Node has no ICMP sockets, so this runs the host's program. */
async function ping(url: URL, signal: AbortSignal): Promise<Probed> {
  try {
    await promisify(execFile)("ping", ["-n", "-c", "1", "--", hostOf(url)], { signal, env: { PATH: process.env.PATH } });
    return { answered: true, seen: "a reply" };
  } catch (error) {
    const child = error as ExecFileException;
    if (child.code === "ENOENT") throw new Error("the program ping is not installed");
    if (child.stderr) throw new Error(child.stderr.trim().replaceAll("\n", "; "));
    if (child.code === 1) return { answered: false, seen: "no reply" };
    throw error;
  }
}

async function tcp(url: URL, signal: AbortSignal): Promise<Probed> {
  const socket = connect({ host: hostOf(url), port: Number(url.port) });
  try {
    await once(socket, "connect", { signal });
    return { answered: true, seen: "connected" };
  } finally {
    socket.destroy();
  }
}

/** Follows no redirect, because another machine could answer there. */
async function http(url: URL, signal: AbortSignal): Promise<Probed> {
  const dispatcher = createAgent();
  try {
    const { body, statusCode } = await request(url, { dispatcher, signal, headers: { "cache-control": "no-cache" } });
    body.on("error", () => undefined).destroy();
    return { answered: statusCode < 400, seen: `status ${statusCode}` };
  } finally {
    await dispatcher.destroy();
  }
}
