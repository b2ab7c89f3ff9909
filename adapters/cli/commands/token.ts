import type { Command } from "commander";
import { createToken } from "#adapters/http/token.ts";
import type { TokenRow } from "#adapters/operator/port.ts";
import { asIs, table, withHashes } from "../layout.ts";
import type { Shell } from "../shell.ts";

/** `token`: creates a token and says where its digest goes, or lists the existing tokens. */
export function tokenCommand(program: Command, shell: Shell): void {
  const token = program.command("token").description("create or list tokens for the API");
  token
    .command("create", { isDefault: true })
    .description("create a token for the API; it is shown once and is not stored")
    .action(
      shell.action(async () => {
        const made = createToken();
        shell.show(made, () => [
          ...asIs(`token   ${made.token}`),
          withHashes(`sha256  ${made.sha256}`),
          "",
          "Keep the token: it is not shown again. In lightsout.yaml:",
          "  http:",
          "    tokens:",
          ...asIs(`      - { name: me, role: operator, sha256: ${made.sha256} }   # or viewer, admin; expires: 2027-06-30`),
          "Then log in from your computer: lightsout login <url>",
        ]);
        return "ok";
      }),
    );
  token
    .command("list")
    .description("list who has a token, until when, and when and from where each was last used")
    .action(
      shell.action(async () => {
        const answer = await shell.client.get<{ tokens: TokenRow[] }>("/v1/tokens");
        shell.show(answer, () =>
          answer.tokens.length === 0
            ? [
                "There are no tokens: on the server's host, root and the user that runs Lightsout may do everything, and other users may read",
              ]
            : table(["NAME", "ROLE", "EXPIRES", "LAST USED", "FROM"], answer.tokens.map(row(shell.clock.now()))),
        );
        return "ok";
      }),
    );
}

const row =
  (now: number) =>
  ({ expires, lastUse, name, role }: TokenRow) => [name, role, ended(expires, now), lastUse?.at ?? "never", lastUse?.from];

const ended = (expires: string | undefined, now: number) =>
  expires === undefined ? "never" : Date.parse(expires) > now ? expires : `${expires} (expired)`;
