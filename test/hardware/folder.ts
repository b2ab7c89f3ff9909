import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { type CheckName, checkTitles, type Transcript, transcribedKinds, transcriptFormat } from "#adapters/power/transcript.ts";
import { explain } from "#events";

/** Every file in this folder is a test, and a row in docs/reference/hardware.md. */
export const folder = join(import.meta.dirname, "transcripts");

export const transcriptFiles = (place = folder): string[] =>
  readdirSync(place)
    .filter((name) => !name.startsWith("."))
    .toSorted();

const at = z.number();
const texts = z.record(z.string(), z.string());
const schema = z.object({
  format: z.literal(transcriptFormat),
  lightsout: z.string(),
  source: z.enum(["test-bmc", "drill"]),
  protocol: z.enum(transcribedKinds),
  simulator: z.string().optional(),
  product: texts,
  settings: texts,
  steps: z
    .array(
      z.looseObject({
        check: z.enum(Object.keys(checkTitles) as CheckName[]),
        at,
        tookMs: z.number(),
        result: z.enum(["passed", "failed", "not-tried"]),
      }),
    )
    .min(1),
  power: z.array(z.object({ at, state: z.enum(["on", "off", "unknown"]) })),
  traffic: z.array(z.looseObject({ at, request: z.string(), answer: z.looseObject({ status: z.number() }).optional() })),
});

/** Reads a transcript, also one that an editor has saved with a byte order mark. */
export function readTranscript(file: string): Transcript {
  try {
    return schema.parse(JSON.parse(readFileSync(file, "utf8").replace(/^\uFEFF/, ""))) as Transcript;
  } catch (error) {
    const why = error instanceof z.ZodError ? z.prettifyError(error) : explain(error);
    throw new Error(`${file} is not a transcript of lightsout test-bmc or drill --transcript. Replace or remove it.\n${why}`);
  }
}
