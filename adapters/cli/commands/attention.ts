import type { Command } from "commander";
import { type AttentionEntry, humanDuration } from "#events";
import type { Shell } from "../shell.ts";
import { paint, wrapped } from "../text.ts";

/** `attention`: lists everything that needs a person. */
export function attentionCommand(program: Command, shell: Shell): void {
  program
    .command("attention")
    .description("list everything that needs a person, urgent entries first, with the commands to type")
    .action(
      shell.action(async () => {
        const answer = await shell.client.get<{ now: string; attention: AttentionEntry[] }>("/v1/attention");
        shell.show(answer, () =>
          answer.attention.length === 0
            ? ["Nothing needs a person"]
            : answer.attention.flatMap((entry) => attentionLines(entry, { now: Date.parse(answer.now), columns: shell.columns })),
        );
        return "ok";
      }),
    );
}

const colours = { urgent: "red", normal: "yellow", news: "dim" } as const;
const maxNamed = 12;

/** An entry as text: what the problem is and for how long, what was seen, and what to type. */
export function attentionLines(
  { commands, machines, severity, since, what, why }: AttentionEntry,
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
