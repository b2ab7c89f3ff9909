import { z } from "zod";
import { systemClock, withinOr } from "#events";
import type { Health, OperatorApi } from "../../operator/port.ts";
import { briefHealth, health, unknownHealth } from "../../operator/schema/fleet.ts";
import { nobody } from "../auth.ts";
import { json, type Route, route } from "../route.ts";

/** Calls to a failed store wait much longer than a probe does. */
const readyWithinMs = 4000;

const ready = z.strictObject({ ready: z.boolean() });

/** For probes and monitors: whether Lightsout is healthy, and whether the store accepts events. Anybody may ask; details need a token. */
export const healthRoutes: readonly Route[] = [
  route({
    id: "health",
    tag: "health",
    method: "GET",
    path: "/healthz",
    needs: "nobody",
    summary: "200 if Lightsout is healthy, otherwise 503; includes details if you send a token",
    responses: { 200: z.union([health, briefHealth]), 503: z.union([health, unknownHealth, briefHealth]) },
    async handle({ operator, who }) {
      const found = await checkHealth(operator);
      const told = who === nobody ? { ok: found.ok } : { ...found, site: operator.site, version: operator.version };
      return json(told, found.ok ? 200 : 503);
    },
  }),
  route({
    id: "ready",
    tag: "health",
    method: "GET",
    path: "/readyz",
    needs: "nobody",
    summary: "200 if the store accepts events, otherwise 503",
    responses: { 200: ready, 503: ready },
    async handle({ operator }) {
      const found = await withinOr(systemClock, readyWithinMs, checkHealth(operator), undefined);
      const takes = found !== undefined && "store" in found && found.store.ok;
      return json({ ready: takes }, takes ? 200 : 503);
    },
  }),
];

type HealthResult = Health | { readonly ok: false; readonly detail: string };

const checking = new WeakMap<OperatorApi, Promise<HealthResult>>();

/** Concurrent requests share one health check, because anybody may send any number of them. A check that fails is a result too. */
function checkHealth(operator: OperatorApi): Promise<HealthResult> {
  const found =
    checking.get(operator) ??
    operator
      .health()
      .catch(() => ({ ok: false, detail: "Lightsout's health could not be read; see the server's log" }) as const)
      .finally(() => checking.delete(operator));
  checking.set(operator, found);
  return found;
}

/**
 * The API's own description. It requires the role `viewer`: it contains no secrets, but names the events of the site's own functions.
 * Without a token, `lightsout openapi` prints the part that is the same for every site.
 */
export const openapiRoutes: readonly Route[] = [
  route({
    id: "openapi",
    tag: "health",
    method: "GET",
    path: "/openapi.json",
    needs: "viewer",
    summary: "this API as an OpenAPI 3.1 document",
    responses: { 200: z.looseObject({ openapi: z.literal("3.1.0") }) },
    handle: async ({ document }) => json(document()),
  }),
];
