import { readTextSync } from "#adapters/files/read.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import { createConnector } from "#adapters/power/tls.ts";
import { createSilences } from "#adapters/triggers/alertmanager.ts";
import { createAlertReceiver } from "#adapters/triggers/alerts.ts";
import { createDowntimeFinder } from "#adapters/triggers/downtime.ts";
import { createHintSender } from "#adapters/triggers/hints.ts";
import { createMachineLabels } from "#adapters/triggers/labels.ts";
import type { ReadinessOf, Triggers } from "#adapters/triggers/port.ts";
import { silencesController } from "#adapters/triggers/silences.ts";
import { findUnusable } from "#adapters/triggers/unusable.ts";
import { createWebhookReceiver } from "#adapters/triggers/webhook.ts";
import { webhookKey } from "#adapters/webhook-signature.ts";
import {
  type Clock,
  type EventDefinition,
  LightsoutError,
  type ProblemSource,
  runController,
  type Stop,
  systemClock,
  type Worker,
} from "#events";
import type { ConfigFinding } from "../schema/problem.ts";
import { eventProblems, remoteEventProblems, type TriggersConfig } from "../schema/triggers.ts";
import { ingressName } from "./ingress.ts";

interface Site {
  readonly worker: Worker;
  readonly inventory: Inventory;
  readonly readinessOf: ReadinessOf;
}

const leastKeyBytes = 24;

/** What is wrong with rules and senders, once the site's own events and the secrets are known. */
export function triggerProblems(config: TriggersConfig, events: readonly EventDefinition[]): ConfigFinding[] {
  const keys = Object.entries(config.webhooks ?? {}).map(([name, { secret }]) => ({ name, key: webhookKey(secret) }));
  const ofSecrets = keys.flatMap(({ key, name }) => {
    const about = { path: ["webhooks", name, "secret"], fix: 'Create one with: echo "whsec_$(openssl rand -base64 32)"' };
    if (key.length < leastKeyBytes) return [{ ...about, message: `It has fewer than ${leastKeyBytes} bytes` }];
    // A signature does not cover the sender's name, so a request could be replayed under the other name.
    const first = keys.find((other) => other.key.equals(key))?.name;
    return first === name ? [] : [{ ...about, message: `${first} has the same secret` }];
  });
  return [...eventProblems(config, events), ...ofSecrets];
}

const refusal = ({ fix, message, path }: ConfigFinding): LightsoutError =>
  new LightsoutError("LO_CONFIG", `${path.join(".")}: ${message}`, { hint: fix });

/** The rules and senders that work while the site's functions are not loaded. The others must not keep Lightsout from starting. */
export function withoutUnknownEvents({ alertmanager, webhooks }: TriggersConfig, { bus }: Worker["runtime"]): TriggersConfig {
  const isKnown = (type: string): boolean => bus.known.has(type);
  const rules = Object.entries(alertmanager?.alerts ?? {}).filter(([, { event }]) => isKnown(event));
  const senders = Object.entries(webhooks ?? {}).map(([name, sender]) => [name, { ...sender, events: sender.events.filter(isKnown) }]);
  return {
    ...(alertmanager && { alertmanager: { ...alertmanager, alerts: Object.fromEntries(rules) } }),
    ...(webhooks && { webhooks: Object.fromEntries(senders) }),
  };
}

/** Checks the rules against the schemas of the site's own events. If an event is unknown while a file cannot be loaded, throws that file's error. */
export async function requireOwnEvents(
  config: TriggersConfig,
  { bus }: Worker["runtime"],
  failures: ReadonlyMap<string, Error>,
): Promise<void> {
  const events = [...bus.known.values()];
  const [failure] = failures.values();
  if (failure && eventProblems(config, events).length > 0) throw failure;
  const [problem] = await remoteEventProblems(config, events);
  if (problem) throw refusal(problem);
}

/** Creates the receivers that are configured. Throws `LO_CONFIG` for the first of `triggerProblems`. */
export function openTriggers(config: TriggersConfig, site: Site): Triggers {
  const { alertmanager, webhooks } = config;
  const { runtime } = site.worker;
  const [problem] = triggerProblems(config, [...runtime.bus.known.values()]);
  if (problem) throw refusal(problem);
  const send = createHintSender({ ...site, ingress: ingressName("http") });
  const signed = webhooks && { webhook: createWebhookReceiver(webhooks, { clock: systemClock, send }) };
  if (!alertmanager || Object.keys(alertmanager.alerts).length === 0) return { ...signed };
  const machines = createMachineLabels(site.inventory, alertmanager);
  return { ...signed, alerts: createAlertReceiver(alertmanager, { machines, runtime, send }) };
}

/** The client of the configured Alertmanager, if there is one. It sends no request before the first call. */
export function openSilences({ alertmanager }: TriggersConfig, site: string, clock: Pick<Clock, "now"> = systemClock) {
  if (alertmanager?.url === undefined) return undefined;
  const { ca, pin } = alertmanager.tls;
  const tls = pin === undefined ? { ca: ca && readTextSync(ca, "certificate") } : { pin };
  const connect = createConnector({ machine: "Alertmanager", tls, connectMs: 10_000 });
  return createSilences({ ...alertmanager, url: alertmanager.url, connect }, site, clock);
}

/** Starts to keep silences if Alertmanager has a URL. Returns the source of all that needs a person because of alerts. */
export function watchAlerts(
  config: TriggersConfig,
  { inventory, readinessOf, worker: { runtime } }: Site,
  started: (stop: Stop) => void,
): ProblemSource {
  if (!config.alertmanager) return async () => [];
  const silences = openSilences(config, runtime.site);
  if (!silences) return () => findUnusable(runtime);
  const machines = createMachineLabels(inventory, config.alertmanager);
  const away = createDowntimeFinder(runtime, inventory, readinessOf);
  const stop = runController(runtime, silencesController(runtime, { silences, machines, away }));
  started(() => stop().finally(silences.close));
  return () => findUnusable(runtime);
}
