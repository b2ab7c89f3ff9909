import { alertmanager } from "./alertmanager/service.ts";
import { discord } from "./discord/service.ts";
import { ntfy } from "./ntfy/service.ts";
import { pagerduty } from "./pagerduty/service.ts";
import type { ChatService } from "./service.ts";
import { slack } from "./slack/service.ts";
import { telegram } from "./telegram/service.ts";
import { webhook } from "./webhook/service.ts";

/** Every service, by its key in `people:` and `notify:`. */
export const services: Readonly<Record<string, ChatService>> = { ntfy, telegram, discord, slack, webhook, pagerduty, alertmanager };
