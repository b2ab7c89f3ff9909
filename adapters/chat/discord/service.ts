import { secret } from "../../values.ts";
import { apiUrl, idLike, shortOrLong } from "../keys.ts";
import { chatService } from "../service.ts";

/** A bot on Discord. */
export const discord = chatService({
  address: idLike(/^\d{17,20}$/, "a user or channel id, which you can copy in Discord's Developer Mode").describe(
    "The id of a Discord user or channel.",
  ),
  account: shortOrLong("token", {
    token: secret.describe("Reference to the bot's token."),
    api: apiUrl("https://discord.com/api"),
  }).describe("Reference to the token of a Discord bot."),
  identify: (id) => id,
  url: (_, { api }) => api,
  open: async (options) => (await import("./chat.ts")).createDiscord(options),
});
