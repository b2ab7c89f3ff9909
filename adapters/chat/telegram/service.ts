import { secret } from "../../values.ts";
import { apiUrl, ca, idLike, shortOrLong } from "../keys.ts";
import { chatService } from "../service.ts";

/** A bot on Telegram. */
export const telegram = chatService({
  address: idLike(/^-?[1-9]\d{0,15}$/, "the numeric id of a user or a group, such as 48151623; a @name can change its owner").describe(
    "The numeric id of a Telegram user, or the negative id of a private group.",
  ),
  account: shortOrLong("token", {
    token: secret.describe("Reference to the bot's token."),
    api: apiUrl("https://api.telegram.org"),
    ca,
  }).describe("Reference to the token of a Telegram bot, from @BotFather."),
  identify: (id) => id,
  url: (_, { api }) => api,
  open: async (options) => (await import("./chat.ts")).createTelegram(options),
});
