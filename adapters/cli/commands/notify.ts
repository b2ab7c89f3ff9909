import type { Command } from "commander";
import type { TestMessage } from "#adapters/operator/port.ts";
import { table } from "../layout.ts";
import type { Shell } from "../shell.ts";

/** `notify test`: sends a test message to people. */
export function notifyCommand(program: Command, shell: Shell): void {
  program
    .command("notify")
    .description("test notifications")
    .command("test")
    .description("send a test message to each address in people; press its button to test replies")
    .argument("[person]", "only to this person")
    .option("--urgent", "send it as an urgent message")
    .action(
      shell.action(async (person: string | undefined, { urgent = false }: { readonly urgent?: boolean }) => {
        const answer = await shell.client.post<{ sent: TestMessage[] }>("/v1/notify/test", { person, urgent });
        const rows = answer.sent.map((one) => [one.person, one.service, one.error ?? "sent"]);
        shell.show(answer, () => table(["PERSON", "SERVICE", "RESULT"], rows));
        return answer.sent.some(({ error }) => error !== undefined) ? "failed" : "ok";
      }),
    );
}
