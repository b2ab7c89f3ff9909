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
    .option("--program", "for a program: its restarts count against the budgets, and it cannot approve or override")
    .action(
      shell.action(async (options: { readonly program?: boolean }) => {
        const made = createToken();
        const holder = options.program ? "name: my-program, role: operator, program: true" : "name: me, role: operator";
        shell.show(made, () => [
          ...asIs(`token   ${made.token}`),
          withHashes(`sha256  ${made.sha256}`),
          "",
          "Keep the token: it is not shown again. In lightsout.yaml:",
          "  http:",
          "    tokens:",
          ...asIs(`      - { ${holder}, sha256: ${made.sha256} }   # or viewer, admin; expires: 2027-06-30`),
          options.program
            ? "The program sends it in the header Authorization: Bearer <token>"
            : "Then log in from your computer: lightsout login <url>",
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
