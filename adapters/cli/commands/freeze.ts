import type { Command } from "commander";
import { personText } from "#plain";
import type { Accepted } from "../accepted.ts";
import { Failure } from "../failure.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";

interface Frozen {
  readonly reason: string;
  readonly by: string;
  readonly since: string;
}

/** `before` is absent if the server could not read the previous freeze. */
type Answer = Accepted & { readonly frozen: Frozen | null; readonly before?: Frozen | null };

/** Adds to a failed freeze's error that a STOP file works even if the API does not. */
function suggestStopFile(error: unknown): never {
  if (!(error instanceof Failure)) throw error;
  const { code, exit, hint, message } = error;
  const file =
    "To freeze Lightsout without the API, run `touch STOP` on its host: in /var/lib/lightsout for the service or a container, otherwise next to lightsout.yaml";
  throw new Failure(exit, message, { code, hint: hint === undefined ? file : `${hint}. ${file}` });
}

/** A freeze by a STOP file has no start time. */
const whose = ({ by, since, reason }: Frozen) => `by ${personText(by)}${since === "" ? "" : ` since ${since}`}: ${reason}`;

/** `freeze` stops every act on every machine; `unfreeze` allows them again. */
export function freezeCommands(program: Command, shell: Shell): void {
  program
    .command("freeze")
    .description("stop all actions on all machines now; runs wait until you unfreeze")
    // A freeze is urgent, so the reason is optional.
    .option("--reason <text>", "the reason, recorded with your name", "no reason given")
    .action(
      shell.action(async ({ reason }: { reason: string }) => {
        const answer = await shell.client.post<Answer>("/v1/freeze", { reason }).catch(suggestStopFile);
        shell.show(answer, () => [
          "Frozen: Lightsout will not change any machine until you run `lightsout unfreeze`",
          ...(answer.before ? [paint("yellow", `It was already frozen ${whose(answer.before)}`)] : []),
        ]);
        return "ok";
      }),
    );
  program
    .command("unfreeze")
    .description("end the freeze and allow actions again")
    .option("--reason <text>", "the reason, recorded with your name")
    .action(
      shell.action(async (body: { reason?: string }) => {
        const answer = await shell.client.remove<Answer>("/v1/freeze", body);
        const { frozen, before } = answer;
        shell.show(answer, () => {
          if (frozen) return [paint("yellow", `Still frozen ${whose(frozen)}`)];
          return [before === null ? "Lightsout was not frozen. Nothing changed" : "Unfrozen: actions are allowed again"];
        });
        return frozen ? "failed" : "ok";
      }),
    );
}
