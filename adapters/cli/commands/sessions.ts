import type { Command } from "commander";
import type { Link } from "#adapters/http/routes/session.ts";
import type { SessionRow } from "#adapters/http/sessions.ts";
import { hostOf, isLoopback } from "#adapters/url-host.ts";
import { type Client, segment } from "../client.ts";
import { Failure } from "../failure.ts";
import { asIs, table } from "../layout.ts";
import type { Shell } from "../shell.ts";

/** Gets a one-time link in the name of the client's token. */
export async function ownLink(client: Client): Promise<Link> {
  try {
    return { url: client.url, ...(await client.post<Link>("/v1/links")) };
  } catch (error) {
    if (!(error instanceof Failure) || error.exit === "failed") throw error;
    const hint = `${error.hint}. Without a token, on the host of Lightsout: lightsout login --browser --as <person>`;
    throw new Failure(error.exit, error.message, { code: error.code, hint });
  }
}

/** Prints a one-time link and its QR code. */
export async function printLink(shell: Shell, { code, expires, name, role, url }: Link): Promise<"ok"> {
  const link = `${url}/#login=${code}`;
  const { renderUnicodeCompact } = await import("uqr");
  shell.show({ link, name, role, expires }, () => [
    ...asIs(`${renderUnicodeCompact(link, { border: 2 })}\n${link}`),
    `This link logs one browser in as ${name} (${role}). Open it within 10 minutes, and do not share it.`,
    ...(isLoopback(hostOf(link)) ? ["Only this computer can open it. For a phone, see http.listen and http.url."] : []),
  ]);
  return "ok";
}

/** `sessions`: lists the browsers that are logged in, or logs them out. */
export function sessionsCommand(program: Command, shell: Shell): void {
  const sessions = program.command("sessions").description("list the browsers that are logged in, or log them out");
  sessions
    .command("list", { isDefault: true })
    .description("list your browser sessions and unused login links; admins see all users")
    .action(
      shell.action(async () => {
        const answer = await shell.client.get<{ sessions: SessionRow[] }>("/v1/sessions");
        const subjects = answer.sessions.flatMap(({ name, subject }) =>
          subject === undefined ? [] : `${name} has the subject ${subject}`,
        );
        const rows = answer.sessions.map((one) => [one.id, one.name, one.role, one.since, one.expires, one.client || "an unopened link"]);
        shell.show(answer, () =>
          rows.length === 0
            ? ["No browser is logged in"]
            : [...table(["ID", "NAME", "ROLE", "SINCE", "EXPIRES", "FROM"], rows), ...[...new Set(subjects)].flatMap((line) => asIs(line))],
        );
        return "ok";
      }),
    );
  sessions
    .command("revoke")
    .description("log out one browser, or all browsers of a person")
    .argument("<which>", "the id of a session, a name, or the subject of a single sign-on")
    .action(
      shell.action(async (which: string) => {
        const answer = await shell.client.remove<{ sessions: SessionRow[] }>(`/v1/sessions/${segment(which)}`);
        if (answer.sessions.length === 0)
          throw new Failure("failed", `No session that you may end has the id or name ${which}`, { hint: "See: lightsout sessions" });
        shell.show(answer, () => answer.sessions.map(({ id, is, name }) => `Ended the ${is} ${id} of ${name}`));
        return "ok";
      }),
    );
}
