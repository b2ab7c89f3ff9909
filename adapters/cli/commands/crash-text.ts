import type { Crash, CrashSource, CrashSummary, CrashText } from "#adapters/operator/port.ts";
import { humanDuration } from "#plain";
import { segment } from "../client.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";

const sourceNames: Readonly<Record<CrashSource, string>> = {
  console: "serial console",
  "bmc-log": "BMC log",
  "kernel-stream": "live kernel log",
  "kernel-log": "kernel log",
};

/** The time of an outage, and the line that explains it. */
export function crashLine({ line, logEndsBeforeMs, source, start }: CrashSummary): string {
  if (source) return `${start}: ${line} (${sourceNames[source]})`;
  const none = `${start}: no cause found in the logs`;
  if (logEndsBeforeMs === undefined) return none;
  return `${none}. The kernel log ends ${humanDuration(logEndsBeforeMs)} before the outage, and a crash loses about its last minute`;
}

const textLines = ({ error, lines, source }: CrashText): string[] => [
  "",
  `${sourceNames[source]}: ${error ? `not read: ${error}` : lines.length === 0 ? "empty" : ""}`.trimEnd(),
  ...lines.map((line) => `  ${line}`),
];

/** `log --crashes`: the full evidence of a machine's unplanned outages, the newest last. */
export async function showCrashes(shell: Shell, machine: string, limit: number): Promise<"ok"> {
  const all = await shell.client.get<{ crashes: readonly Crash[] }>(`/v1/machines/${segment(machine)}/crashes`);
  const crashes = all.crashes.slice(0, limit);
  const lines = crashes.toReversed().flatMap((crash) => ["", paint("bold", crashLine(crash)), ...crash.texts.flatMap(textLines)]);
  shell.show({ machine, crashes }, () => (lines.length === 0 ? [`No crash evidence is stored for ${machine}`] : lines.slice(1)));
  return "ok";
}
