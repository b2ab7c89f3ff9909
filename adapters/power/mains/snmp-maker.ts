import { createSocket } from "node:dgram";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import type { ProbeTarget } from "../driver.ts";

/** The request with which every client of SNMP v3 begins: no user, no values, and the flag that requests a report (RFC 3414, section 4). */
const discovery = Buffer.from(
  [
    "303a020103",
    "300f02024c4f020300ffe3040104020103",
    "0410300e0400020100020100040004000400",
    "301204000400a00c02024c4f0201000201003000",
  ].join(""),
  "hex",
);
const answerMs = 2000;

/**
 * Whether an agent of SNMP v3 says that this maker has built it. Its report holds its engine id, which begins with the maker's enterprise
 * number (RFC 3411, SnmpEngineID). An agent with only SNMP v2c does not answer without its community.
 */
export async function isMadeBy(enterprise: number, { host, port, signal }: Omit<ProbeTarget, "legacy">): Promise<boolean> {
  const socket = createSocket(isIPv6(host) ? "udp6" : "udp4");
  const within = { signal: AbortSignal.any([signal, AbortSignal.timeout(answerMs)]) };
  try {
    socket.on("error", () => undefined).connect(port, host);
    await once(socket, "connect", within);
    socket.send(discovery);
    const [report] = (await once(socket, "message", within)) as [Buffer];
    return report.includes((0x8000_0000 + enterprise).toString(16), "hex");
  } catch {
    return false;
  } finally {
    socket.close();
  }
}
