import { secret } from "../../values.ts";
import { apiUrl, shortOrLong } from "../keys.ts";
import { chatService } from "../service.ts";

/** Alerts through PagerDuty's Events API v2. */
export const pagerduty = chatService({
  address: shortOrLong("key", {
    key: secret.describe("Reference to the integration key."),
    api: apiUrl("https://events.pagerduty.com"),
  }).describe("Reference to the key of a PagerDuty integration of the type Events API v2."),
  url: ({ api }) => api,
  open: async (options) => (await import("./chat.ts")).createPagerDuty(options),
});
