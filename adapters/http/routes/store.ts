import { z } from "zod";
import { LightsoutError } from "#events";
import { type Route, route } from "../route.ts";

const media = "text/plain";

/** Backups of the store. */
export const storeRoutes: readonly Route[] = [
  route({
    id: "backUpStore",
    tag: "fleet",
    method: "GET",
    path: "/v1/store/backup",
    needs: "admin",
    summary: "a backup of the store, in JSON Lines",
    notes: "The backup is complete only if its last line has the SHA-256 of all preceding bytes.",
    responses: { 200: z.string() },
    media,
    errors: ["backup"],
    async handle({ backup, method, note, who }) {
      if (!backup)
        throw new LightsoutError("LO_UNSUPPORTED", "This store does not support backups", { hint: "Use the embedded store or NATS" });
      if (method === "GET") note({ by: who.name, what: "backup", detail: "of the store" });
      return new Response(ReadableStream.from(backup()), { headers: { "content-type": media } });
    },
  }),
];
