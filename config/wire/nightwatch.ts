import type { Listeners } from "#adapters/http/mod.ts";
import type { OperatorApi } from "#adapters/operator/port.ts";
import { LightsoutError, type RuntimeContext, runController, type Stop, systemClock } from "#events";
import type { NightwatchConfig } from "../schema/nightwatch.ts";
import type { ApiCertificate } from "./api-certificate.ts";

type Parts = {
  operator: OperatorApi;
  listeners: Listeners;
  certificate: ApiCertificate | undefined;
  runtime: Pick<RuntimeContext, "log" | "worker">;
};

/** Serves the HTTP API of nightwatch. Open calls survive a reload, because the listener does. */
export async function serveNightwatch({ awakeFor, listen, tls, token }: NightwatchConfig, parts: Parts): Promise<Stop> {
  const { listeners, operator, runtime } = parts;
  const { log } = runtime;
  const certificate = tls ? parts.certificate : undefined;
  if (tls && !certificate) {
    throw new LightsoutError("LO_NOT_CONFIGURED", "nightwatch.tls uses the API's certificate, but the API has no TLS", {
      hint: "Set http.tls: on",
    });
  }
  const { createNightwatchApp } = await import("#adapters/http/nightwatch.ts");
  const app = createNightwatchApp(operator, { token: token.reveal(), awakeFor, clock: systemClock, log });
  const served = await listeners.serve("nightwatch.listen", app, listen, certificate?.pair);
  const renewal = certificate?.renewal((pair) => served.renew(pair));
  const stopFollowing = renewal && runController({ ...runtime, clock: systemClock }, { ...renewal, name: "nightwatch-certificate" });
  log.note("info", `the nightwatch API is at ${served.url}`);
  return async () => {
    await stopFollowing?.();
    await served.close();
  };
}
