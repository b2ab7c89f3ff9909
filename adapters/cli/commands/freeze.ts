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
  const file = "On its host a file stops Lightsout even if all else is down: touch STOP, in the folder of lightsout.yaml";
  throw new Failure(exit, message, { code, hint: hint === undefined ? file : `${hint}. ${file}` });
}

/** A freeze by a STOP file has no start time. */
const whose = ({ by, since, reason }: Frozen) => `by ${personText(by)}${since === "" ? "" : ` since ${since}`}: ${reason}`;

/** `freeze` stops every act on every machine; `unfreeze` allows them again. */
export function freezeCommands(program: Command, shell: Shell): void {
  program
    .command("freeze")
    .description("stop every act on every machine, now; runs wait")
    // A freeze is urgent, so the reason is optional.
    .option("--reason <text>", "why; it is recorded with your name", "no reason given")
    .action(
      shell.action(async ({ reason }: { reason: string }) => {
        const answer = await shell.client.post<Answer>("/v1/freeze", { reason }).catch(suggestStopFile);
        shell.show(answer, () => [
          "Frozen: Lightsout does nothing to any machine until `lightsout unfreeze`",
          ...(answer.before ? [paint("yellow", `It was already frozen ${whose(answer.before)}`)] : []),
        ]);
        return "ok";
      }),
    );
  program
    .command("unfreeze")
    .description("allow acts again")
    .option("--reason <text>", "why; it is recorded with your name")
    .action(
      shell.action(async (body: { reason?: string }) => {
        const answer = await shell.client.remove<Answer>("/v1/freeze", body);
        const { frozen, before } = answer;
        shell.show(answer, () => {
          if (frozen) return [paint("yellow", `Still frozen ${whose(frozen)}`)];
          return [before === null ? "It was not frozen: nothing changes" : "Acts are allowed again"];
        });
        return frozen ? "failed" : "ok";
      }),
    );
}
