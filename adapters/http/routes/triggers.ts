import { z } from "zod";
import { LightsoutError } from "#events";
import { json, type Route, route } from "../route.ts";

const group = z.object({
  alerts: z.array(
    z.object({
      status: z.enum(["firing", "resolved"]),
      labels: z.record(z.string(), z.string()),
      startsAt: z.iso.datetime({ offset: true }),
    }),
  ),
  truncatedAlerts: z.int().min(0).optional(),
});

const handled = z.strictObject({
  result: z.enum(["accepted", "repeated", "joined", "ignored", "unusable"]),
  why: z.string().optional(),
  runs: z.array(z.string()).optional(),
});

const notConfigured = (key: string) =>
  new LightsoutError("LO_NOT_CONFIGURED", `lightsout.yaml has no ${key}`, {
    hint: "See docs/how-to/events.md#alerts for the configuration",
  });

/** Accepts hints from other programs. */
export const triggerRoutes: readonly Route[] = [
  route({
    id: "sendAlerts",
    tag: "events",
    method: "POST",
    path: "/v1/alerts",
    needs: "operator",
    summary: "receives a notification from Alertmanager or Grafana",
    notes: "The rules in `alertmanager.alerts` turn alerts into events. The response lists the result for each alert, in order.",
    body: group,
    // Several thousand alerts with their annotations.
    bodyLimitBytes: 16 * 2 ** 20,
    responses: { 200: z.strictObject({ alerts: z.array(handled) }) },
    errors: ["trigger"],
    async handle({ body, triggers }) {
      if (!triggers.alerts) throw notConfigured("rules in alertmanager.alerts");
      return json({ alerts: await triggers.alerts(body) });
    },
  }),
  route({
    id: "sendWebhook",
    tag: "events",
    method: "POST",
    path: "/v1/webhooks/:sender",
    needs: "nobody",
    summary: "receives a signed event from a sender in `webhooks`",
    notes:
      "The body is `{type, data}`. The headers `webhook-id`, `webhook-timestamp` and `webhook-signature` sign it, as in Standard Webhooks.",
    responses: { 200: handled },
    errors: ["trigger", "signed", "event"],
    async handle({ headers, param, text, triggers }) {
      if (!triggers.webhook) throw notConfigured("webhooks");
      return json(await triggers.webhook(param("sender"), { headers, body: await text() }));
    },
  }),
];
