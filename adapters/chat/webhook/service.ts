import { secret, section } from "../../values.ts";
import { ca } from "../keys.ts";
import { chatService } from "../service.ts";

/** Signed requests to the user's own program. */
export const webhook = chatService({
  address: section({
    url: secret.describe("Reference to the URL that gets the messages."),
    secret: secret.describe("Reference to the secret that signs them."),
    ca,
  }).describe("A URL that gets each message as signed JSON."),
  url: ({ url }) => url.reveal(),
  open: async (options) => (await import("./chat.ts")).createWebhook(options),
});
