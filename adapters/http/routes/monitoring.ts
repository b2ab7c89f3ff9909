import { z } from "zod";
import { UnsupportedError } from "#events";
import { auditKinds } from "../../operator/audit.ts";
import { auditPage } from "../../operator/schema/audit.ts";
import { siteStatus } from "../../operator/schema/readiness.ts";
import { siteSummary } from "../../operator/schema/summary.ts";
import { json, jsonList, type Route, route } from "../route.ts";

const media = "text/plain; version=0.0.4; charset=utf-8";
const name = z.string().min(1).optional();
const time = z.iso.datetime({ offset: true }).optional();

/** Metrics, the summary, the status and the audit log. None of them asks a BMC. */
export const monitoringRoutes: readonly Route[] = [
  route({
    id: "metrics",
    tag: "health",
    method: "GET",
    path: "/metrics",
    needs: "viewer",
    summary: "Prometheus metrics; available while the store is down",
    media,
    responses: { 200: z.string() },
    async handle({ operator }) {
      const { exposition } = await import("../metrics.ts");
      return new Response(ReadableStream.from(exposition(await operator.figures(), operator)), { headers: { "content-type": media } });
    },
  }),
  route({
    id: "summary",
    tag: "health",
    method: "GET",
    path: "/v1/summary",
    needs: "viewer",
    summary: "a site summary as one flat object, for widgets; unknown values are omitted",
    responses: {
      200: siteSummary,
    },
    handle: async ({ operator }) => json(await operator.summary()),
  }),
  route({
    id: "status",
    tag: "health",
    method: "GET",
    path: "/v1/status",
    needs: "viewer",
    summary: "machines, recovery readiness, problems, runs and Lightsout's own health; available while the store is down",
    responses: { 200: siteStatus },
    async handle({ operator }) {
      if (!operator.status) throw new UnsupportedError(operator.site, "the status", "this server does not report it");
      return json(await operator.status());
    },
  }),
  route({
    id: "readAudit",
    tag: "access",
    method: "GET",
    path: "/v1/audit",
    needs: "admin",
    summary: "the audit log, newest first",
    notes: "A page can be short or empty even if more follow. Continue until there is no `next`.",
    query: z.strictObject({
      ...{ who: name, door: name, kind: z.enum(auditKinds).optional(), what: name, machine: name, since: time, until: time },
      limit: z.int().min(1).max(1000).default(100),
      before: z.int().min(1).optional().describe("only entries with a lower `seq`"),
      after: z.int().min(0).optional().describe("only entries with a higher `seq`"),
    }),
    responses: { 200: auditPage },
    async handle({ operator, query }) {
      const { entries, next } = await operator.audit(query);
      return jsonList("entries", entries, { next });
    },
  }),
];
