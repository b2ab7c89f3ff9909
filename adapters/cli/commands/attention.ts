import type { Command } from "commander";
import type { AttentionEntry } from "#events";
import { abridged, counted } from "#plain";
import type { Line } from "../layout.ts";
import type { Shell } from "../shell.ts";
import { between, paint } from "../text.ts";
import { showList } from "../watch.ts";

/** `attention`: lists everything that needs a person. */
export function attentionCommand(program: Command, shell: Shell): void {
  program
    .command("attention")
    .description("list everything that needs attention, most urgent first, with the commands to run")
    .option("--watch", "keep running, and print the list again when it changes")
    .action(
      shell.action(({ watch }: { readonly watch?: boolean }) =>
        showList(shell, watch, {
          read: () => shell.client.get<{ now: string; attention: AttentionEntry[] }>("/v1/attention"),
          ignored: ["now"],
          lines: ({ attention, now }) =>
            attention.length === 0 ? ["Nothing needs attention"] : attention.flatMap((entry) => attentionLines(entry, now)),
        }),
      ),
    );
}

const colours = { urgent: "red", normal: "yellow", news: "dim" } as const;
const maxNamed = 12;

/** An entry as text: what the problem is and for how long, what was seen, and what to type. */
export function attentionLines({ commands, hands, help, machines, severity, since, what, why }: AttentionEntry, now: string): Line[] {
  const margin = " ".repeat(8);
  const beneath = [why, machines.length > 1 && abridged(machines, maxNamed), hands && `Manual step: ${hands}`];
  return [
    `${paint(colours[severity], severity)}${margin.slice(severity.length)}${what} (for ${between(since, now)})`,
    ...beneath.flatMap((text) => (text ? `${margin}${text}` : [])),
    // A command is never broken, so a long one begins further left.
    ({ columns }) => commands.map((command) => `${margin.slice(0, Math.max(2, columns - command.length))}${paint("cyan", command)}`),
    ...(help === undefined ? [] : [`${margin}Help: ${help}`]),
  ];
}

/** A line for the top of other lists that says how many things need a person. Empty if nothing does. */
export function attentionHead(entries: readonly AttentionEntry[]): string[] {
  const waiting = entries.filter(({ severity }) => severity !== "news").length;
  if (waiting === 0) return [];
  const urgent = entries.some(({ severity }) => severity === "urgent");
  return [paint(urgent ? "red" : "yellow", `${counted(waiting, "item needs", "items need")} attention: lightsout attention`)];
}
