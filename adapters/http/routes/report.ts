import { z } from "zod";
import { milliseconds, readDuration, UnsupportedError } from "#events";
import { outageReport } from "../../operator/schema/report.ts";
import { ProblemError } from "../problem.ts";
import { json, jsonList, type Route, route } from "../route.ts";

const isoTime = z.union([z.iso.date(), z.iso.datetime({ offset: true }), z.iso.datetime({ offset: true, precision: -1 })]);
const hint = "Write it like 30d, 2027-06-30 or 2027-06-30T18:00Z";

function timeOf(field: string, text: string, now: number): number {
  const ago = readDuration(text);
  if (ago) return Math.max(0, Math.round(now - milliseconds(ago)));
  if (isoTime.safeParse(text).success) return Math.max(0, Date.parse(text));
  throw new ProblemError(422, "LO_HTTP_INVALID", `${field}: "${text}" is neither a duration nor a time`, { hint });
}

/** The outage log. */
export const reportRoutes: readonly Route[] = [
  route({
    id: "showReport",
    tag: "fleet",
    method: "GET",
    path: "/v1/report",
    needs: "viewer",
    summary: "availability, outages, their causes and energy saved in a period",
    query: z.strictObject({
      since: z.string().default("30d").describe("a duration before now, a UTC date, or a time with an offset"),
      until: z.string().optional().describe("like since; default now"),
      pool: z.string().optional(),
      machine: z.string().optional(),
      limit: z.int().min(1).optional().describe("the maximum number of machines, causes and outages to list; totals cover all"),
    }),
    responses: { 200: outageReport },
    errors: ["pool", "machine", "period"],
    async handle({ operator, query }) {
      if (!operator.report) throw new UnsupportedError(operator.site, "the report", "this server keeps no outage log");
      const now = operator.now();
      const since = timeOf("since", query.since, now);
      const until = Math.min(now, query.until === undefined ? now : timeOf("until", query.until, now));
      if (since >= until) {
        const message = `since: ${query.since} is not before ${until < now ? query.until : "now"}`;
        throw new ProblemError(422, "LO_HTTP_INVALID", message, { hint: "Choose an earlier start, such as 30d" });
      }
      const { outages, ...rest } = await operator.report({ ...query, since, until });
      return jsonList("outages", outages, rest);
    },
  }),
  route({
    id: "clearOutages",
    tag: "machines",
    method: "POST",
    path: "/v1/machines/:name/clear-outages",
    needs: "operator",
    summary: "stops counting the machine's past outages toward repeat offenders and shared causes",
    responses: { 200: z.strictObject({ machine: z.string() }) },
    errors: ["machine"],
    async handle({ operator, param, who }) {
      if (!operator.clearOutages) throw new UnsupportedError(operator.site, "clearing outages", "this server keeps no outage log");
      const machine = param("name");
      await operator.clearOutages(machine);
      operator.note({ what: "clear-outages", by: who.name, machine, detail: `past outages of ${machine} no longer count as repeated` });
      return json({ machine });
    },
  }),
];
