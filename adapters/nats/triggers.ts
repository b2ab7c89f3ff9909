import { type Controller, systemClock, withinOr } from "#events";
import { type Ingress, type IngressOptions, openIngress } from "./ingress.ts";
import { createReconnecting } from "./reconnecting.ts";

/** How long a start or a reload waits for the subscription. */
const startWaitMs = 2000;

/** Keeps the subscription to other programs' events open. */
export interface TriggersController extends Controller {
  isFailing(): boolean;
}

/** A server that is down only makes this controller fail: the rest of Lightsout does not depend on it. */
export function triggersController(options: IngressOptions): TriggersController {
  const ingress = createReconnecting<Ingress>(() => openIngress(options));
  let isFailing = false;
  return {
    name: "nats",
    task: "receive events from NATS",
    runsOn: "all",
    everyMs: 5000,
    retryMs: 2000,
    isFailing: () => isFailing,
    // Its failures have nothing to do with the cluster.
    isOutage: () => false,
    async watch() {
      // On a reload, this subscription must exist before the previous one ends. The first round reports a failure.
      await withinOr<unknown>(systemClock, startWaitMs, ingress.get(), undefined).catch(() => undefined);
      return ingress.close;
    },
    async reconcile(): Promise<void> {
      try {
        await ingress.get();
        isFailing = false;
      } catch (error) {
        isFailing = true;
        throw error;
      }
    },
  };
}
