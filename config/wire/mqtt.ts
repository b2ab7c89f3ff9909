import { type OperatorApi, redactedFor } from "#adapters/operator/port.ts";
import { mqttController } from "#adapters/triggers/mqtt/bridge.ts";
import { topicsOf } from "#adapters/triggers/mqtt/topics.ts";
import { milliseconds, type RuntimeContext, runController, type Stop } from "#events";
import type { MqttConfig } from "../schema/mqtt.ts";
import { ingressName } from "./ingress.ts";

/** Connects the site to Home Assistant, on one worker. */
export function startMqtt(
  mqtt: MqttConfig,
  parts: { runtime: RuntimeContext; operator: OperatorApi; dashboard: string | undefined },
): Stop {
  const { dashboard, operator, runtime } = parts;
  const { attention, clock, log, site } = runtime;
  const chosen = operator.inventory().filter(({ hypervisor, pool }) => !hypervisor && (mqtt.pools?.includes(pool) ?? true));
  return runController(
    runtime,
    mqttController({
      clock,
      dashboard,
      log,
      attention: redactedFor("viewer", { ...attention, mask: runtime.secrets.mask }),
      operator: redactedFor("viewer", operator),
      ingress: ingressName("mqtt"),
      broker: mqtt,
      topics: topicsOf(site, mqtt.discovery),
      machines: new Set(chosen.map(({ name }) => name)),
      buttons: { wake: mqtt.wake ? { for: mqtt.awakeFor } : undefined, sleep: mqtt.sleep && { drain: mqtt.sleep === "drain" } },
      offlineAfterMs: milliseconds(mqtt.offlineAfter),
    }),
  );
}
