import { z } from "zod";
import { defineEvent } from "../define-event.ts";

/** For the audit log: a known caller was refused, or did something that has no event of its own, such as a login. */
export const auditNoted = defineEvent("audit-noted", {
  schema: z.strictObject({
    what: z.enum(["login", "logout", "link-made", "session-revoked", "disarm", "console", "refused"]),
    detail: z.string(),
    machine: z.string().optional(),
    from: z.string().optional(),
  }),
  key: (data) => data.what,
});
