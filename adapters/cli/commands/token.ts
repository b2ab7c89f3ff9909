import type { Command } from "commander";
import type { TokenRow } from "#adapters/operator/port.ts";
import { table } from "../layout.ts";
import type { Shell } from "../shell.ts";
import { createCommand } from "./token-create.ts";

/** `token`: creates a token, or lists the existing tokens. */
export function tokenCommand(program: Command, shell: Shell): void {
  const token = program.command("token").description("create or list tokens for the API");
  createCommand(token, shell);
  token
    .command("list")
    .description("list the tokens with their owner, expiry and last use")
    .action(
      shell.action(async () => {
        const answer = await shell.client.get<{ tokens: TokenRow[] }>("/v1/tokens");
        shell.show(answer, () =>
          answer.tokens.length === 0
            ? [
                "There are no tokens: on the server's host, root and the user that runs Lightsout may do everything, and other users may read",
              ]
            : table(["NAME", "ROLE", "EXPIRES", "LAST USED", "FROM", "HOLDER"], answer.tokens.map(row(shell.clock.now()))),
        );
        return "ok";
      }),
    );
}

const row =
  (now: number) =>
  ({ expires, lastUse, name, program, role }: TokenRow) => [
    name,
    role,
    ended(expires, now),
    lastUse?.at ?? "never",
    lastUse?.from,
    program ? "program" : "person",
  ];

const ended = (expires: string | undefined, now: number) =>
  expires === undefined ? "never" : Date.parse(expires) > now ? expires : `${expires} (expired)`;
