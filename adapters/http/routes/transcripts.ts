import { z } from "zod";
import { UnsupportedError } from "#events";
import type { OperatorApi, TranscriptApi } from "../../operator/port.ts";
import { transcriptFormat } from "../../power/transcript.ts";
import { json, type Route, route } from "../route.ts";

const named = z.strictObject({ id: z.string().min(1).max(64).describe("a random id that the caller chooses") });

function transcriptsOf({ transcripts }: OperatorApi, machine: string): TranscriptApi {
  if (transcripts) return transcripts;
  throw new UnsupportedError(machine, "a transcript", "this server has no BMC drivers");
}

/** The transcript of a drill. */
export const transcriptRoutes: readonly Route[] = [
  route({
    id: "startTranscript",
    tag: "machines",
    method: "POST",
    path: "/v1/machines/:name/transcript",
    needs: "operator",
    summary: "reads the machine's BMC, and starts to record this instance's power requests to it",
    notes: "Repeat the request until `ready` is true. Another id replaces the transcript.",
    body: named,
    responses: { 200: z.strictObject({ ready: z.boolean() }) },
    errors: ["machine", "bmc"],
    handle: async ({ body, operator, param }) =>
      json({ ready: await transcriptsOf(operator, param("name")).startTranscript(param("name"), body.id) }),
  }),
  route({
    id: "endTranscript",
    tag: "machines",
    method: "POST",
    path: "/v1/machines/:name/transcript/end",
    needs: "operator",
    summary: "ends the recording, and returns the anonymous transcript",
    body: named,
    responses: { 200: z.looseObject({ format: z.literal(transcriptFormat) }) },
    errors: ["machine", "transcript"],
    handle: async ({ body, operator, param }) => json(await transcriptsOf(operator, param("name")).endTranscript(param("name"), body.id)),
  }),
];
