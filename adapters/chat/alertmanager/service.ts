import { secret, user } from "../../values.ts";
import { ca, serviceUrl, shortOrLong } from "../keys.ts";
import { chatService } from "../service.ts";

/** Alerts that an Alertmanager routes. */
export const alertmanager = chatService({
  address: shortOrLong("url", {
    url: serviceUrl("http://alertmanager:9093").describe("URL of the Alertmanager."),
    token: secret.optional().describe("Reference to a bearer token; needs https."),
    user: user.optional().describe("User for basic authentication; needs https."),
    password: secret.optional().describe("Reference to that user's password."),
    ca,
  })
    .refine((given) => Boolean(given.user) === Boolean(given.password) && !(given.token && given.user), {
      message: "The credentials are incomplete or conflict",
      params: { fix: "Set either token, or user and password" },
    })
    .describe("URL of an Alertmanager that gets each message as the alert LightsoutAttention."),
  url: ({ url }) => url,
  open: async (options) => (await import("./chat.ts")).createAlertmanager(options),
});
