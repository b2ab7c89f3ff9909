import { z } from "zod";
import { functionPaused, functionResumed } from "#events";
import { json, type Route, route } from "../route.ts";
import { accepted as acceptedSchema } from "../schema/fleet.ts";
import { outcome } from "../schema/run.ts";
import { accepted, sendsEvent, submit } from "../submit.ts";

const functionView = z.strictObject({
  id: z.string(),
  builtin: z.boolean(),
  trigger: z.string().describe("the trigger, as display text"),
  nextAt: z.string().exactOptional().describe("when its schedule is next due; absent while it is paused"),
  failing: z.literal(true).exactOptional().describe("it is listed as the problem function-error"),
  lastError: z
    .strictObject({ run: z.string(), at: z.string(), detail: z.string() })
    .exactOptional()
    .describe("its latest failed run; detail ends with the file and line, if they are known"),
  paused: z
    .strictObject({
      by: z.string(),
      since: z.string(),
      reason: z.string().exactOptional(),
      disabledCode: z.string().exactOptional().describe("the digest of the code that was disabled"),
    })
    .exactOptional(),
  disabled: z.literal(true).exactOptional().describe("Lightsout has disabled it, because its code crashes or hangs; paused is set too"),
  open: z.int().describe("how many of its runs have not finished"),
  recent: z.array(z.strictObject({ run: z.string(), at: z.string(), outcome })).describe("up to ten finished runs, newest first"),
});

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
