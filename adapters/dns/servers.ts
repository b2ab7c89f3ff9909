import { readFile } from "node:fs/promises";
import { isIP } from "node:net";
import { isLoopback } from "../url-host.ts";

const readOrEmpty = (file: string): Promise<string> => readFile(file, "utf8").catch(() => "");

/** Docker's stub at 127.0.0.11 lists its servers in a comment, such as `# ExtServers: [host(192.0.2.1) 192.0.2.2]`. */
const serversIn = (text: string): string[] =>
  [...text.matchAll(/^(?:nameserver|# ExtServers:)\s(.*)$/gm)]
    .flatMap(([, line = ""]) => line.replace(/[#;].*/, "").split(/[\s,()[\]]+/))
    .filter((word) => isIP(word) > 0);

/** Implements `Resolver.servers`. A local forwarder other than those of systemd and Docker hides its servers. */
export async function readServers(read: (file: string) => Promise<string> = readOrEmpty): Promise<string[]> {
  const listed = serversIn(await read("/etc/resolv.conf"));
  const behindStub = listed.includes("127.0.0.53") ? serversIn(await read("/run/systemd/resolve/resolv.conf")) : [];
  return [...new Set([...listed, ...behindStub])].filter((address) => !isLoopback(address));
}
