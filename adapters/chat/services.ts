import { ntfy } from "./ntfy/service.ts";
import type { ChatService } from "./service.ts";

/** Every service, by its key in `people:` and `notify:`. */
export const services: Readonly<Record<string, ChatService>> = { ntfy };
