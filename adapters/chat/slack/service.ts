import { secret, section } from "../../values.ts";
import { apiUrl, idLike } from "../keys.ts";
import { chatService } from "../service.ts";

/** An app in a Slack workspace. */
export const slack = chatService({
  address: idLike(
    /^([UWCG][A-Z0-9]{6,20}|#[^\sA-Z#/]{1,80})$/,
    'a member ID such as U024BE7LH, or a channel such as "#ops" or C024BE91L',
  ).describe('A Slack member ID, or a channel as "#name" or by its ID.'),
  account: section({
    app: secret.describe("Reference to the app-level token, which begins with xapp-."),
    bot: secret.describe("Reference to the bot token, which begins with xoxb-."),
    api: apiUrl("https://slack.com/api"),
  }).describe("The two tokens of a Slack app, as { app, bot }."),
  identify: (id) => id,
  url: (_, { api }) => api,
  open: async (options) => (await import("./chat.ts")).createSlack(options),
});
