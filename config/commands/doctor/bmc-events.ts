import { X509Certificate } from "node:crypto";
import { listenHint } from "#adapters/listen-hint.ts";
import type { Power } from "#adapters/power/port.ts";
import { undeliverable } from "#adapters/triggers/bmc/subscriptions.ts";
import { isLoopback } from "#adapters/url-host.ts";
import { UnsupportedError } from "#events";
import type { Config } from "../../schema/schema.ts";
import { destinationsOf, prepareReceiver, receiverUrl } from "../../wire/bmc-events.ts";
import { type DoctorFinding, failure, judgeExpiry, ok, warning } from "./check.ts";
import { bindable } from "./server.ts";

/** Checks the key, the certificate and the address of the receiver. */
export async function checkReceiver({ bmcEvents }: Config, runs: boolean, now: number): Promise<DoctorFinding[]> {
  if (!bmcEvents) return [];
  const { listen, tls, url } = bmcEvents;
  const { validToDate } = new X509Certificate((await prepareReceiver(bmcEvents)).cert);
  const trouble = runs ? undefined : await bindable(listen);
  if (trouble)
    return [
      failure("receiver", `Lightsout cannot listen on ${listen.host}:${listen.port} (${trouble})`, listenHint(trouble, "bmcEvents.listen")),
    ];
  return [
    url === undefined && isLoopback(listen.host)
      ? warning("receiver", `no BMC can reach ${listen.host}`, "Set bmcEvents.listen to this host's address on the BMC network")
      : ok("receiver", `BMC subscriptions point to ${receiverUrl(bmcEvents)}`),
    ...(tls ? [judgeExpiry("TLS", tls.cert, validToDate.getTime(), now, "Renew it, and restart Lightsout")] : []),
  ];
}

/** Checks the subscription of one BMC. Only reads. */
export type SubscriptionCheck = (power: Power, signal: AbortSignal) => Promise<DoctorFinding[]>;

/**
 * Creates the check for the BMCs of a configuration.
 *
 * @param runs whether a Lightsout runs, which should have made the subscriptions
 */
export function subscriptionCheck(config: Config, runs: boolean): SubscriptionCheck {
  const destinations = destinationsOf(config);
  const name = "events";
  return async ({ events, machine }, signal) => {
    if (destinations.of(machine) === undefined) return [];
    const listed = await events
      ?.subscriptions(signal)
      .catch((error) => (error instanceof UnsupportedError ? undefined : Promise.reject(error)));
    if (!listed) return [ok(name, "the BMC cannot send events; the power state is polled every minute")];
    if (listed.off !== undefined) return [failure(name, "events are disabled on the BMC", listed.off)];
    const { kept, surplus } = destinations.sort(machine, listed.subscriptions);
    const why = kept && undeliverable(machine, kept, !config.bmcEvents?.tls);
    if (why) return [failure(name, why, "Set bmcEvents.tls")];
    if (kept) return [ok(name, "its BMC has the subscription")];
    if (!runs) return [ok(name, "the BMC supports events; Lightsout subscribes when it starts")];
    return surplus.some(({ active }) => !active)
      ? [
          warning(
            name,
            "its BMC has stopped sending after failed deliveries",
            "Make sure that the BMC can reach the receiver; Lightsout then subscribes again",
          ),
        ]
      : [
          warning(
            name,
            "its BMC has no subscription for this receiver",
            "A hold or freeze delays the subscription. Otherwise, see `lightsout attention`",
          ),
        ];
  };
}
