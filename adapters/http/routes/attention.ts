import { z } from "zod";
import { acceptanceWithdrawn, approvalDecided, findProblemHelp, problemAccepted } from "#events";
import { accepted as acceptedSchema, attentionEntry, question } from "../../operator/schema/fleet.ts";
import { timestamp } from "../../operator/schema/run.ts";
import { ProblemError } from "../problem.ts";
import { json, type Route, route } from "../route.ts";
import { accepted, sendsEvent, submit } from "../submit.ts";

const problemHelp = z.strictObject({
  meaning: z.string(),
  causes: z.string(),
  steps: z.array(z.strictObject({ text: z.string(), command: z.string().exactOptional() })),
  notes: z.array(z.string()).exactOptional(),
});

/** What needs a person. */
export const attentionRoutes: readonly Route[] = [
  route({
    id: "listAttention",
    tag: "fleet",
    method: "GET",
    path: "/v1/attention",
    needs: "viewer",
    summary: "all problems that need attention, with the commands to run",
    notes: "Sorted by urgency, then oldest first. An entry clears automatically when its cause is resolved.",
    responses: { 200: z.strictObject({ now: timestamp.describe("server time"), attention: z.array(attentionEntry) }) },
    handle: async ({ operator }) => json({ now: new Date(operator.now()).toISOString(), attention: await operator.attention() }),
  }),
  route({
    ...sendsEvent("acceptProblem", "fleet", "problem"),
    method: "POST",
    path: "/v1/attention/accept",
    summary: "accepts the faults that a problem lists now; they become news until they end",
    body: problemAccepted.schema,
    responses: { 202: acceptedSchema },
    handle: async (request) => accepted(await submit(request, { type: problemAccepted.type, data: request.body })),
  }),
  route({
    ...sendsEvent("withdrawAcceptance", "fleet", "problem"),
    method: "POST",
    path: "/v1/attention/withdraw",
    summary: "withdraws the acceptance of a problem's faults",
    body: acceptanceWithdrawn.schema,
    responses: { 202: acceptedSchema },
    handle: async (request) => accepted(await submit(request, { type: acceptanceWithdrawn.type, data: request.body })),
  }),
  route({
    id: "getProblemHelp",
    tag: "fleet",
    method: "GET",
    path: "/v1/problem-kinds/:kind",
    needs: "viewer",
    summary: "the troubleshooting entry for a kind of problem: its meaning, likely causes and what to do",
    responses: { 200: problemHelp },
    errors: ["problemKind"],
    async handle({ param }) {
      const help = findProblemHelp(param("kind"));
      if (!help)
        throw new ProblemError(404, "LO_HTTP_PATH", "There is no such kind of problem", {
          hint: "List the kinds with: lightsout help problem",
        });
      return json(help);
    },
  }),
];

const decision = z.strictObject({
  step: z.string(),
  nonce: z.string(),
  digest: z.string(),
  approve: z.boolean(),
  note: z.string().max(2000).optional(),
  confirm: z.string().optional().describe("needed to approve a request that has confirm: the same name"),
  unprompted: z
    .boolean()
    .optional()
    .describe("default true: the approver was not prompted, so a drill skips a forced power-off that is only if-safe"),
});

/** The questions that runs ask, and people's answers. */
export const questionRoutes: readonly Route[] = [
  route({
    id: "listQuestions",
    tag: "runs",
    method: "GET",
    path: "/v1/questions",
    needs: "viewer",
    summary: "pending approval requests",
    responses: { 200: z.strictObject({ questions: z.array(question) }) },
    handle: async ({ operator }) => json({ questions: await operator.questions() }),
  }),
  route({
    ...sendsEvent("decide", "runs", "unfinished", "run"),
    method: "POST",
    path: "/v1/runs/:id/decide",
    summary: "approves or declines a request; step, nonce and digest must match the request",
    body: decision,
    responses: { 202: acceptedSchema },
    handle: async (request) =>
      accepted(await submit(request, { type: approvalDecided.type, data: { run: request.param("id"), ...request.body } })),
  }),
];
