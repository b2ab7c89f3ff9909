export type { Role } from "../operator/port.ts";
export type { AppOptions } from "./app.ts";
export { createApp } from "./app.ts";
export type { Listeners } from "./listeners.ts";
export { createListeners } from "./listeners.ts";
export type { Served } from "./serve.ts";
export { checkOpen, serveHttp } from "./serve.ts";
export { createSessions } from "./sessions.ts";
export { createToken } from "./token.ts";
