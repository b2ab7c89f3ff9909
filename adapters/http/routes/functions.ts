import { z } from "zod";
import { functionPaused, functionResumed } from "#events";
import { accepted as acceptedSchema } from "../../operator/schema/fleet.ts";
import { functionView } from "../../operator/schema/functions.ts";
import { json, type Route, route } from "../route.ts";
import { accepted, sendsEvent, submit } from "../submit.ts";

/** Lists, pauses and resumes functions. */
export const functionRoutes: readonly Route[] = [
  route({
    id: "listFunctions",
    tag: "runs",
    method: "GET",
    path: "/v1/functions",
    needs: "viewer",
    summary: "every function with its trigger and recent results",
    responses: { 200: z.strictObject({ functions: z.array(functionView) }) },
    handle: async ({ operator }) => json({ functions: await operator.functions() }),
  }),
  route({
    ...sendsEvent("pauseFunction", "runs"),
    method: "POST",
    path: "/v1/functions/:function/pause",
    summary: "stops new runs of a function",
    body: z.strictObject({ reason: z.string().min(1).optional() }),
    responses: { 202: acceptedSchema },
    handle: async (request) =>
      accepted(await submit(request, { type: functionPaused.type, data: { function: request.param("function"), ...request.body } })),
  }),
  route({
    ...sendsEvent("resumeFunction", "runs"),
    method: "POST",
    path: "/v1/functions/:function/resume",
    summary: "resumes a function, and clears the reports of its past failures",
    responses: { 202: acceptedSchema },
    handle: async (request) =>
      accepted(await submit(request, { type: functionResumed.type, data: { function: request.param("function") } })),
  }),
];
