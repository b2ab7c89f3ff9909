import type { Command } from "commander";
import { type AttentionEntry, humanDuration } from "#events";
import type { Shell } from "../shell.ts";
import { paint, wrapped } from "../text.ts";
import { showList } from "../watch.ts";

/** `attention`: lists everything that needs a person. */
export function attentionCommand(program: Command, shell: Shell): void {
  program
    .command("attention")
    .description("list everything that needs a person, urgent entries first, with the commands to type")
    .option("--watch", "keep running, and print the list again when it changes")
    .action(
      shell.action(({ watch }: { readonly watch?: boolean }) =>
        showList(shell, watch, {
          read: () => shell.client.get<{ now: string; attention: AttentionEntry[] }>("/v1/attention"),
          ignored: ["now"],
          lines: ({ attention, now }) =>
            attention.length === 0
              ? ["Nothing needs a person"]
              : attention.flatMap((entry) => attentionLines(entry, { now: Date.parse(now), columns: shell.columns })),
        }),
      ),
    );
}

const colours = { urgent: "red", normal: "yellow", news: "dim" } as const;
const maxNamed = 12;

/** An entry as text: what the problem is and for how long, what was seen, and what to type. */
export function attentionLines(
  { commands, hands, machines, severity, since, what, why }: AttentionEntry,
  { columns, now }: { readonly columns: number; readonly now: number },
): string[] {
  const indent = 8;
  const more = machines.length - maxNamed;
  const named = more > 0 ? `${machines.slice(0, maxNamed).join(", ")} and ${more} more` : machines.join(", ");
  const beneath = (text: string) => wrapped(`${" ".repeat(indent)}${text}`, { columns, indent });
  const [first = "", ...rest] = beneath(`${what} (for ${humanDuration(Math.max(0, now - Date.parse(since)))})`);
  return [
    `${paint(colours[severity], severity.padEnd(indent))}${first.slice(indent)}`,
    ...rest,
    ...(why === undefined ? [] : beneath(why)),
    ...(machines.length > 1 ? beneath(named) : []),
    ...(hands === undefined ? [] : beneath(`By hand: ${hands}`)),
    ...commands.map((command) => `${" ".repeat(indent)}${paint("cyan", command)}`),
  ];
}

/** A line for the top of other lists that says how many things need a person. Empty if nothing does. */
export function attentionHead(entries: readonly AttentionEntry[]): string[] {
  const waiting = entries.filter(({ severity }) => severity !== "news").length;
  if (waiting === 0) return [];
  const urgent = entries.some(({ severity }) => severity === "urgent");
  return [paint(urgent ? "red" : "yellow", `${waiting} ${waiting === 1 ? "thing needs" : "things need"} a person: lightsout attention`)];
}
