import { createSecureContext } from "node:tls";
import { readText } from "#adapters/files/read.ts";
import { createKey, type KeyPair } from "#adapters/http/certificate.ts";
import type { Listeners } from "#adapters/http/mod.ts";
import type { OperatorApi } from "#adapters/operator/port.ts";
import { portOf } from "#adapters/power/drivers.ts";
import type { Powers } from "#adapters/power/port.ts";
import type { PowerWatcher } from "#adapters/power/watcher.ts";
import { createDestinations, type Destinations } from "#adapters/triggers/bmc/destinations.ts";
import { createReceiver } from "#adapters/triggers/bmc/receiver.ts";
import { allSubscribed } from "#adapters/triggers/bmc/records.ts";
import { createRereads } from "#adapters/triggers/bmc/rereads.ts";
import { subscriptionsController } from "#adapters/triggers/bmc/subscriptions.ts";
import { hostInUrl, hostOf } from "#adapters/url-host.ts";
import { explain, LightsoutError, type RuntimeContext, runController, type Stop, systemClock } from "#events";
import type { BmcEventsConfig } from "../schema/bmc-events.ts";
import type { Config } from "../schema/schema.ts";

interface Parts extends Pick<PowerWatcher, "readNow"> {
  readonly runtime: RuntimeContext;
  readonly power: Powers;
  readonly operator: OperatorApi;
  readonly listeners: Listeners;
  started(stop: Stop): void;
}

/** Receives the events of BMCs and keeps their subscriptions. Without `bmcEvents`, it only removes those of an earlier configuration. */
export async function startBmcEvents(config: Config, { listeners, operator, power, readNow, runtime, started }: Parts): Promise<void> {
  const { bmcEvents } = config;
  if (!bmcEvents && (await allSubscribed(runtime)).length === 0) return;
  const destinations = destinationsOf(config);
  if (bmcEvents) {
    const certificate = await prepareReceiver(bmcEvents);
    const { hint, stop } = createRereads(runtime.clock, readNow);
    started(stop);
    const app = { fetch: createReceiver({ runtime, power, destinations, hint }), guarded: true, endStreams: () => undefined };
    const served = await listeners.serve("bmcEvents.listen", app, bmcEvents.listen, certificate);
    started(served.close);
  }
  const isLeftAlone = async (machine: string) => {
    const [frozen, { others, own }] = await Promise.all([operator.frozen(), operator.held(machine)]);
    return frozen !== undefined || own.length + others.length > 0;
  };
  started(runController(runtime, subscriptionsController({ runtime, power, destinations, selfSigned: !bmcEvents?.tls, isLeftAlone })));
}

/** Where BMCs reach the receiver. */
export const receiverUrl = ({ listen: { host, port }, url }: BmcEventsConfig): string =>
  new URL(url ?? `https://${hostInUrl(host)}:${port}`).href.replace(/\/$/, "");

/** Where the BMCs of a configuration send their events. */
export function destinationsOf({ bmcEvents, machines, site }: Config): Destinations {
  const bmcs = new Map(machines.flatMap(({ bmc, name }) => (bmc ? [[name, `${bmc.address} ${portOf(bmc)}`] as const] : [])));
  const chosen = machines.filter(({ bmc, pool }) => bmc && (bmcEvents?.pools?.includes(pool) ?? true)).map(({ name }) => name);
  return createDestinations(site, bmcs, bmcEvents && { url: receiverUrl(bmcEvents), key: bmcEvents.key, machines: new Set(chosen) });
}

/** Returns the receiver's certificate. Throws `LO_CONFIG` if that or the key of the tokens cannot be used. */
export async function prepareReceiver(config: BmcEventsConfig): Promise<KeyPair> {
  // Whoever can read one BMC's subscriptions could guess a short key from its token.
  if (config.key.reveal().length < 32)
    throw new LightsoutError("LO_CONFIG", "bmcEvents.key has fewer than 32 characters", { hint: "Create one with: openssl rand -hex 32" });
  if (!config.tls) {
    const { signOwn } = await import("#adapters/http/self-signed.ts");
    const [key, host] = [createKey(), hostOf(receiverUrl(config))];
    return { key, cert: signOwn(key, { names: [host], now: systemClock.now(), days: 3650 }) };
  }
  try {
    const pair = { cert: await readText(config.tls.cert, "certificate"), key: await readText(config.tls.key, "certificate") };
    createSecureContext(pair);
    return pair;
  } catch (error) {
    const hint = "Both files must be PEM, and the key must match the certificate";
    throw new LightsoutError("LO_CONFIG", `bmcEvents.tls cannot be used: ${explain(error)}`, { hint });
  }
}
