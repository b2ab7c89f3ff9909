import { hostname } from "node:os";
import { explain, LightsoutError, withinOr } from "#events";
import { reloaded } from "../../operator/schema/reload.ts";
import { ProblemError } from "../problem.ts";
import { json, type Route, route } from "../route.ts";

/** Shorter than the limit of every request, whose advice is about runs. */
const timeoutMs = 25_000;

function notReloaded(host: string, error: unknown): ProblemError {
  const code = error instanceof LightsoutError && error.code === "LO_RELOAD_LATER" ? error.code : "LO_RELOAD";
  return new ProblemError(
    409,
    code,
    `Lightsout on ${host} was not reloaded, and the previous configuration stays in use: ${explain(error)}`,
  );
}

/** Reloads the instance that gets the request. */
export const reloadRoutes: readonly Route[] = [
  route({
    id: "reload",
    tag: "fleet",
    method: "POST",
    path: "/v1/reload",
    needs: "admin",
    summary: "reloads the configuration, secret files and functions of this instance, and lists what changed",
    notes: "If the reload fails, the previous configuration stays in use. After `LO_RELOAD_LATER`, Lightsout retries by itself.",
    responses: { 200: reloaded },
    errors: ["reload"],
    async handle({ clock, note, operator, who }) {
      if (!operator.reload)
        throw new LightsoutError("LO_UNSUPPORTED", "This demo has nothing to reload", {
          hint: "To try your own functions: lightsout demo --functions <folder>",
        });
      const host = hostname();
      note({ by: who.name, what: "reload", detail: `of the instance on ${host}` });
      const reloading = operator.reload(`requested by ${who.name}`).catch((error: unknown) => {
        throw notReloaded(host, error);
      });
      const result = await withinOr(clock, timeoutMs, reloading, undefined);
      if (result) return json({ instance: { host, pid: process.pid }, ...result });
      throw new ProblemError(503, "LO_HTTP_TIMEOUT", `The reload on ${host} has not finished after ${timeoutMs / 1000} s, and continues`, {
        hint: "Lightsout logs the result when it ends",
      });
    },
  }),
];
