import { LightsoutError } from "#plain";

/** What the exit status of `lightsout` means. Scripts may rely on these numbers. */
export const exitCodes = {
  ok: { code: 0, meaning: "done" },
  failed: {
    code: 1,
    meaning:
      "failed or refused; with --wait also: the run ended without success; with --plan: the run would stop; from config check, config diff, doctor and status --check: something is wrong or different",
  },
  usage: { code: 2, meaning: "invalid command or arguments" },
  unreachable: { code: 3, meaning: "Lightsout cannot be reached, or did not answer in time" },
  unauthorised: { code: 4, meaning: "the token is missing, invalid or lacks permission" },
  person: { code: 5, meaning: "with --wait: the run is waiting for an operator" },
} as const;

/** One of the exit codes, by name. */
export type Exit = keyof typeof exitCodes;

/** An error that ends the command: what failed, on what, what to do next, and the exit code. */
export class Failure extends LightsoutError {
  override readonly name = "Failure";
  readonly exit: Exit;
  constructor(exit: Exit, message: string, more: { hint?: string; code?: string } = {}) {
    super(more.code ?? `LO_CLI_${exit.toUpperCase()}`, message, more.hint === undefined ? {} : { hint: more.hint });
    this.exit = exit;
  }
}
