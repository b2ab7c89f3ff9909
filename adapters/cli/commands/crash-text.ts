import type { Crash, CrashSource, CrashSummary, CrashText } from "#adapters/operator/crashes.ts";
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
export const crashLine = ({ line, source, start }: CrashSummary): string =>
  `${start}: ${source ? `${line} (${sourceNames[source]})` : "no cause found in the logs"}`;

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
