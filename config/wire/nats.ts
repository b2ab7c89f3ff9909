import type { OperatorApi } from "#adapters/operator/port.ts";
import type { SiteController, Worker } from "#events";
import { keepRefused } from "#functions/operator/dead-letters.ts";
import { triggerConnection } from "../schema/nats.ts";
import type { Config } from "../schema/schema.ts";
import { ingressName } from "./ingress.ts";
import { natsAddress } from "./stores.ts";
import type { TokenUses } from "./token-uses.ts";

/** The controllers that receive events from NATS and publish the feed there. */
export interface NatsControllers {
  readonly triggers?: SiteController;
  readonly feed?: SiteController;
}

/** Creates the controllers that the configuration needs. Connects to nothing. */
export async function natsControllers(
  config: Config,
  { operator, tokenUses, worker }: { readonly worker: Worker; readonly operator: OperatorApi; readonly tokenUses: TokenUses },
  tokens: Config["http"]["tokens"] | undefined = config.nats?.operatorEvents ? config.http.tokens : undefined,
): Promise<NatsControllers> {
  const connection = triggerConnection(config);
  if (!connection) return {};
  const { createAccept, feedController, triggersController } = await import("#adapters/nats/mod.ts");
  const { runtime } = worker;
  const address = { ...natsAddress(connection), failsFast: true };
  const machines = new Set(config.machines.map(({ name }) => name));
  const triggers = triggersController({
    ...address,
    site: config.site,
    names: { isEventType: (name) => runtime.bus.known.has(name), isMachine: (name) => machines.has(name) },
    carriesTokens: tokens !== undefined,
    accept: createAccept({ worker, operator, machines, tokens, ingress: ingressName("nats"), onUse: tokenUses.note }),
    mask: runtime.secrets.mask,
    reject: keepRefused(runtime, runtime.log),
  });
  if (!config.nats?.feed || !operator.feed) return { triggers };
  // A server that is down is one problem, not two.
  return { triggers, feed: { ...feedController(runtime, operator.feed, address), isOutage: triggers.isFailing } };
}
