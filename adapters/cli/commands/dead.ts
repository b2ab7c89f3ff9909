import type { Command } from "commander";
import type { DeadLetter, DeadLetters } from "#adapters/operator/port.ts";
import { type Accepted, showAccepted } from "../accepted.ts";
import { Failure } from "../failure.ts";
import { table } from "../layout.ts";
import type { Shell } from "../shell.ts";

/** `dead`: lists events that could not start a run or whose run failed, and sends them again. */
export function deadCommand(program: Command, shell: Shell): void {
  const dead = program.command("dead").description("list or replay events that could not start a run, or whose run failed");
  dead
    .command("list", { isDefault: true })
    .description("list these events, newest first")
    .option("--before <seq>", "only entries with a lower number")
    .action(
      shell.action(async ({ before }: { before?: string }) => {
        const answer = await shell.client.get<DeadLetters>(`/v1/dead${before === undefined ? "" : `?before=${checked(before)}`}`);
        shell.show(answer, () =>
          answer.dead.length === 0
            ? ["No dead letters"]
            : [
                ...table(["SEQ", "AT", "EVENT", "FUNCTION", "RUN", "REASON"], answer.dead.map(row)),
                ...(answer.older ? [`There are older ones; see them with --before ${answer.dead.at(-1)?.seq}`] : []),
              ],
        );
        return "ok";
      }),
    );
  dead
    .command("replay")
    .description("send the event again, as a new event linked to the original")
    .argument("<seq>", "its number in the list")
    .action(
      shell.action(async (seq: string) => {
        return showAccepted(shell, `replay of dead letter ${seq}`, await shell.client.post<Accepted>(`/v1/dead/${checked(seq)}/replay`));
      }),
    );
}

function checked(seq: string): string {
  if (/^[1-9]\d{0,14}$/.test(seq)) return seq;
  throw new Failure("usage", `"${seq}" is not a number`, { hint: "`lightsout dead` lists them" });
}

/** An event that was refused over NATS is stored as it arrived, so only its subject names the type. */
function eventName(event: unknown): string {
  const { subject, type } = Object(event) as { readonly subject?: unknown; readonly type?: unknown };
  if (type !== undefined) return String(type);
  if (typeof subject !== "string") return "unreadable";
  return /^lightsout\.[^.]+\.in\.([^.]+)/.exec(subject)?.[1] ?? subject;
}

const row = ({ seq, at, event, function: name, run, reason }: DeadLetter) => [
  String(seq),
  at,
  eventName(event),
  name,
  run?.slice(0, 12),
  reason,
];
