import { randomUUID } from "node:crypto";
import { chatService } from "../service.ts";
import { address, topicsOf } from "./address.ts";

/** Push messages through ntfy.sh or a self-hosted server. */
export const ntfy = chatService({
  address,
  identify(given) {
    const topics = topicsOf(given);
    // A file can be checked without its secrets. Their placeholders are all alike, but are not the same topic.
    return topics ? `${topics.base}/${topics.answers}` : randomUUID();
  },
  url: ({ url }) => url.reveal(),
  open: async (options) => (await import("./chat.ts")).createNtfy(options),
});
