import { z } from "zod";
import { crash } from "../../operator/schema/crashes.ts";
import { ProblemError } from "../problem.ts";
import { json, type Route, type RouteRequest, route } from "../route.ts";

const logEntry = z.strictObject({
  at: z.string().exactOptional().describe("BMC time; absent if the BMC's clock was not set"),
  severity: z.enum(["ok", "warning", "critical", "unknown"]),
  message: z.string(),
  power: z.enum(["ac-lost", "ac-restored", "turned-off", "turned-on", "button"]).exactOptional(),
  opened: z.literal(true).exactOptional().describe("the chassis was opened"),
  panicId: z.string().exactOptional().describe("set if the entry is the text of a kernel panic"),
});

const consoleEvent = z.union([
  z.strictObject({ is: z.literal("open"), id: z.string() }),
  z.strictObject({ is: z.literal("output"), data: z.string().describe("base64") }),
  z.strictObject({ is: z.literal("ended"), why: z.string() }),
]);

/** One event in the stream of a console. */
export type ConsoleEvent = z.output<typeof consoleEvent>;

const opening = z.strictObject({
  write: z.boolean().optional().describe("allows typing; needs the role admin, and a hold on the machine"),
  takeOver: z.boolean().optional().describe("disconnects whoever has the console open; needs the role admin"),
});

/** What a machine's BMC shows of it: the event log and the serial console. */
export const consoleRoutes: readonly Route[] = [
  route({
    id: "readEventLog",
    tag: "machines",
    method: "GET",
    path: "/v1/machines/:name/log",
    needs: "viewer",
    summary: "the machine's BMC event log, oldest first",
    query: z.strictObject({ limit: z.int().min(1).max(1000).optional().describe("default 32") }),
    responses: { 200: z.strictObject({ machine: z.string(), entries: z.array(logEntry) }) },
    errors: ["machine", "bmc"],
    handle: async ({ operator, param, query }) =>
      json({ machine: param("name"), entries: await operator.eventLog(param("name"), query.limit ?? 32) }),
  }),
  route({
    id: "readCrashes",
    tag: "machines",
    method: "GET",
    path: "/v1/machines/:name/crashes",
    needs: "operator",
    summary: "the full evidence of the machine's recent unplanned outages, newest first",
    responses: { 200: z.strictObject({ machine: z.string(), crashes: z.array(crash) }) },
    errors: ["machine"],
    handle: async ({ operator, param }) => json({ machine: param("name"), crashes: await operator.crashes(param("name")) }),
  }),
  route({
    id: "openConsole",
    tag: "machines",
    method: "POST",
    path: "/v1/machines/:name/console",
    needs: "operator",
    summary: "the machine's serial console as server-sent events",
    notes: "The console closes with the connection.",
    body: opening,
    responses: { 200: consoleEvent },
    stream: true,
    errors: ["machine", "bmc", "console", "stream"],
    handle: openConsole,
  }),
  route({
    id: "typeOnConsole",
    tag: "machines",
    method: "POST",
    path: "/v1/machines/:name/console/keys",
    needs: "admin",
    summary: "sends input to a console that was opened with `write`",
    notes: "Send the request to the instance that serves the stream, and do not retry it.",
    body: z.strictObject({ id: z.string().describe("from the `open` event"), data: z.base64().max(2048) }),
    responses: { 200: z.strictObject({ typed: z.int() }) },
    errors: ["machine", "bmc", "console"],
    unlogged: true,
    async handle({ body, operator, param, who }) {
      const keys = Buffer.from(body.data, "base64");
      await operator.typeOnConsole({ machine: param("name"), id: body.id, by: who.name }, keys);
      return json({ typed: keys.length });
    },
  }),
];

async function openConsole({
  body,
  from,
  note,
  operator,
  param,
  streams,
  who,
}: RouteRequest<unknown, z.output<typeof opening>>): Promise<Response> {
  const { takeOver = false, write = false } = body;
  const machine = param("name");
  if ((write || takeOver) && who.role !== "admin") {
    const detail = `Only an admin may type on a console or take it over, and ${who.name} is ${who.role}`;
    note({ what: "refused", by: who.name, machine, detail });
    throw new ProblemError(403, "LO_HTTP_FORBIDDEN", detail, { hint: "Ask an admin, or open the console read-only" });
  }
  return streams.send(async (pipe, end) => {
    const send = (event: ConsoleEvent) => pipe(`event: ${event.is}\ndata: ${JSON.stringify(event)}\n\n`);
    const { close, id } = await operator.openConsole(
      { machine, by: who.name, from, write, takeOver },
      {
        output: (bytes) => send({ is: "output", data: Buffer.from(bytes).toString("base64") }),
        ended(why) {
          send({ is: "ended", why });
          end();
        },
      },
    );
    send({ is: "open", id });
    return close;
  }, who);
}
