import { isPrivate, triggerConnection } from "../../schema/nats.ts";
import type { Config } from "../../schema/schema.ts";
import { natsAddress } from "../../wire/stores.ts";
import { type DoctorFinding, ok, warning } from "./check.ts";

/** Logs in to the server of `nats:` and tries the right to subscribe. Publishes nothing, and takes no event from a running Lightsout. */
export async function checkNatsTriggers(config: Config): Promise<DoctorFinding[]> {
  const connection = triggerConnection(config);
  if (!config.nats || !connection) return [];
  const { probeIngress } = await import("#adapters/nats/mod.ts");
  const subject = await probeIngress({ ...natsAddress(connection), failsFast: true }, config.site);
  const found = [ok("server", `${connection.servers.join(", ")} lets Lightsout receive events on ${subject}.<type>.<machine>`)];
  if (!isPrivate(connection))
    found.push(warning("encryption", "TLS is not required, so others on the network may read events", "Enable TLS, and use tls://"));
  if (!config.nats.operatorEvents) return found;
  if (!connection.auth && !connection.tls?.cert) {
    const seen = "the server needs no login, so anybody who reaches it can read the tokens of programs";
    found.push(warning("login", seen, "Configure users on the server, as in the example: lightsout file nats-server.conf"));
  }
  if (!config.http.tokens.some(({ program, role }) => program && role !== "viewer"))
    found.push(warning("tokens", "no program's token has the role operator", "Create one with `lightsout token --program`"));
  return found;
}
