import { z } from "zod";
import { startWebService } from "./web-service.ts";

const common = z.object({ routing_key: z.string(), dedup_key: z.string().max(255) });
const trigger = common.extend({
  event_action: z.literal("trigger"),
  links: z.array(z.object({ href: z.url() })).optional(),
  payload: z.object({
    ...{ summary: z.string().min(1).max(1024), source: z.string(), severity: z.enum(["critical", "error", "warning", "info"]) },
    custom_details: z.record(z.string(), z.string()).default({}),
  }),
});
const event = z.union([trigger, common.extend({ event_action: z.literal("resolve") })]);

/** Starts a simulated Events API v2. `alerts` has the open alerts, by their key. */
export async function startPagerDuty(key: string) {
  const alerts = new Map<string, z.output<typeof trigger>>();
  const web = await startWebService(({ body, url }) => {
    if (url.pathname !== "/v2/enqueue") return [404];
    if (Buffer.byteLength(body) > 512_000) return [413];
    const given = event.parse(JSON.parse(body));
    if (given.routing_key !== key) return [400, "Invalid routing key"];
    if (given.event_action === "resolve") alerts.delete(given.dedup_key);
    else if (!alerts.has(given.dedup_key)) alerts.set(given.dedup_key, given);
    return [202, { status: "success", message: "Event processed", dedup_key: given.dedup_key }];
  });
  return { ...web, alerts };
}
