import { hostname } from "node:os";
import { explain, isObject, type Json, LightsoutError, type RuntimeLog, type Stop, type Worker } from "#events";
import { keepRefused } from "#functions/operator/dead-letters.ts";
import type { StoreConfig } from "../schema/schema.ts";
import { natsAddress } from "./stores.ts";

/** The name that events record for the interface through which they arrived. */
export const ingressName = (kind: string): string => `${kind}@${hostname()}`;

/**
 * Accepts events that other programs publish to `lightsout.<site>.in.<type>.<key>`. Refused events go to the dead letters with the reason.
 */
export async function openNatsIngress(
  store: Extract<StoreConfig, { kind: "nats" }>,
  site: string,
  worker: Worker,
  log: RuntimeLog,
): Promise<Stop> {
  const name = ingressName("nats");
  const { openIngress } = await import("#adapters/nats/mod.ts");
  const ingress = await openIngress({
    ...natsAddress(store),
    site,
    async accept(type, key, body, origin) {
      try {
        // The prefix separates a sender's source from Lightsout's own sources and from people's names, so senders can only repeat their own
        // ids.
        const about = origin === undefined ? { source: "nats" } : { source: `nats/${origin.source}`, id: origin.id };
        const accepted = await worker.accept({ type, data: named(key, body), origin: "external", ingress: name, ...about });
        return { accepted: true, runs: [...accepted.runs] };
      } catch (error) {
        if (error instanceof LightsoutError && isRefusal(error.code)) return { accepted: false, why: explain(error) };
        throw error;
      }
    },
    reject: keepRefused(worker.runtime, log),
  });
  return () => ingress.close();

  /** Adds the machine from the subject if the body names none, as in `…in.node-lost.gpu-02` with an empty body. */
  function named(key: string, body: Json): Json {
    return isObject(body) && key !== "" && !("machine" in body) ? { machine: key, ...body } : body;
  }
}

const isRefusal = (code: string) => code.startsWith("LO_EVENT_") || code === "LO_UNKNOWN_MACHINE";
