import { isDeepStrictEqual } from "node:util";
import { fields, text } from "#adapters/power/fields.ts";
import { checkTitles, type Transcript, type TranscriptStep } from "#adapters/power/transcript.ts";
import { type HardwareFinding, runCheck } from "#config/transcripts/checks.ts";
import { sameUuid } from "#events";
import { replayedDevices } from "./devices.ts";
import { createTimeline } from "./timeline.ts";

/** Runs every step that was tried with today's driver. Returns how the results differ from those in the transcript. */
export async function replay(transcript: Transcript): Promise<string[]> {
  const { protocol, settings, steps } = transcript;
  const timeline = createTimeline(transcript);
  const identity = steps.find(({ check }) => check === "identity")?.expected;
  const expect = { uuid: text(identity, "uuid"), serial: text(identity, "serial") };
  const { close, power } = await replayedDevices[protocol](timeline, expect, settings);
  const differences: string[] = [];
  try {
    for (const step of steps.filter(({ result }) => result !== "not-tried")) {
      timeline.start(step);
      const withinMs = step.tookMs + (step.result === "passed" ? 10_000 : 0);
      const finding = await runCheck(step.check, { power, clock: timeline.clock, withinMs });
      const { reads, writes } = timeline.missing;
      const title = checkTitles[step.check];
      if (writes.length > 0) differences.push(`${title}: not proven, because the BMC never got ${writes[0]} in this state`);
      else if (!agree(step, finding)) {
        const lacks = reads.length > 0 ? ` The transcript lacks ${reads.slice(0, 3).join(", ")}` : "";
        differences.push(`${title}: recorded as ${describe(step)}, but the replay is ${describe(finding)}: ${finding.seen}.${lacks}`);
      }
    }
  } finally {
    await close();
  }
  return differences;
}

const describe = ({ expected, result }: Pick<HardwareFinding, "result" | "expected">): string =>
  `${result} ${JSON.stringify(expected) ?? ""}`.trim();

function agree(step: TranscriptStep, { expected: read, result }: HardwareFinding): boolean {
  // A stand-in for a UUID may look likelier in another byte order.
  const isSameUuid = sameUuid(text(read, "uuid") ?? "", text(step.expected, "uuid") ?? "");
  const value = isSameUuid ? { ...fields(read), uuid: text(step.expected, "uuid") } : read;
  return result === step.result && isDeepStrictEqual(value, step.expected);
}
