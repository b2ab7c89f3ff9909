import { topicsOf } from "#adapters/triggers/mqtt/topics.ts";
import { hostOf, isLoopback } from "#adapters/url-host.ts";
import type { Config } from "../../schema/schema.ts";
import { type DoctorFinding, ok, warning } from "./check.ts";

/** Logs in to the broker and tries the right to publish. Retains nothing, and does not disturb a running Lightsout. */
export async function checkMqtt({ mqtt, scale, site }: Config, signal: AbortSignal): Promise<DoctorFinding[]> {
  if (!mqtt) return [];
  const { withBroker } = await import("#adapters/triggers/mqtt/broker.ts");
  await withBroker(mqtt, { signal }, async ({ publish }) => {
    for (const topic of topicsOf(site, mqtt.discovery).probes) await publish(topic, "", { retain: false });
  });
  const found = [ok("broker", `${mqtt.url} lets ${mqtt.user ?? "Lightsout"} publish`)];
  if (mqtt.url.startsWith("mqtt:") && !isLoopback(hostOf(mqtt.url)))
    found.push(warning("encryption", "others on the network can read the login, and press the buttons", "Use mqtts:// in mqtt.url"));
  if (!mqtt.wake && !mqtt.sleep) return found;
  if (mqtt.user === undefined && mqtt.tls?.cert === undefined)
    found.push(
      warning("login", "the broker needs no login, so anybody who reaches it can press the buttons", "Enable authentication on the broker"),
    );
  if (Object.keys(scale).length === 0)
    found.push(
      warning("buttons", "no pool scales, so no machine sleeps or wakes", "Set scale: { by: orders } in a pool, or mqtt.wake: false"),
    );
  return found;
}
