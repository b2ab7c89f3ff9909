import { dirname, resolve } from "node:path";
import { type Recipient, recipientsOf } from "#adapters/notify/audience.ts";
import { explain, type RuntimeLog } from "#events";
import { parseConfig } from "../load.ts";
import { isRawMap, type Raw, readDocument } from "../schema/document.ts";
import { readTrusted } from "../schema/file-access.ts";
import type { Environment } from "../schema/secret.ts";
import { openChats } from "../wire/people.ts";

const mapOf = (raw: Raw): Readonly<Record<string, Raw>> => (isRawMap(raw) ? raw : {});

/**
 * Reads the addresses of `urgent` from a configuration that may be invalid. Each address is loaded on its own, so that a mistake or a
 * missing secret anywhere else does not affect it.
 */
export async function readUrgentRecipients(file: string, env: Environment, log: Pick<RuntimeLog, "note">): Promise<Recipient[]> {
  const read = readTrusted(resolve(file), { kind: "configuration", name: file, whenAbsent: "" });
  if ("message" in read) return [];
  const written = mapOf(readDocument(file, read.bytes).value);
  const notify = mapOf(written.notify);
  const urgent = notify.urgent ?? notify.normal;
  const recipients: Recipient[] = [];
  for (const [person, fields] of Object.entries(mapOf(written.people))) {
    if (urgent !== undefined && ![urgent].flat().includes(person)) continue;
    const { role: _, ...addresses } = mapOf(fields);
    for (const [service, address] of Object.entries(addresses)) {
      const part = { site: written.site, people: { [person]: { [service]: address } }, notify: { [service]: notify[service] } };
      try {
        const config = parseConfig(JSON.stringify(part), { file, folder: dirname(resolve(file)), env });
        recipients.push(...recipientsOf(await openChats(config)));
      } catch (error) {
        log.note("warn", `cannot notify ${person} on ${service}: ${explain(error)}`);
      }
    }
  }
  return recipients;
}
