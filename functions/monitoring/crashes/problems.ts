import { encodeToken, type LedgerEntry, lightsout, listed, type Problem, type RuntimeContext } from "#events";

/** Why a console cannot be recorded. */
export interface Unrecorded {
  readonly since: number;
  readonly why: string;
  /** Another client has the console open. */
  readonly isBusy: boolean;
}

export const unrecordedKey = (machine: string): string => `console-unrecorded.${encodeToken(machine)}`;

const failingMs = 15 * 60_000;
/** An operator may work on a console for hours, so a busy console is reported much later than a failing one. */
const busyMs = 12 * 3_600_000;

/** One problem for all consoles that should be recorded and are not. */
export async function findUnrecorded(
  { clock, picture }: Pick<RuntimeContext, "clock" | "picture">,
  recorded: readonly string[],
): Promise<Problem[]> {
  const [records, ledger] = await Promise.all([picture.records<Unrecorded>("outages"), picture.records<LedgerEntry>("ledger")]);
  const failed = recorded.flatMap((machine) => {
    const failure = records.get(unrecordedKey(machine))?.value;
    if (!failure || ledger.get(encodeToken(machine))?.value.want === "off") return [];
    return clock.now() - failure.since > (failure.isBusy ? busyMs : failingMs) ? { machine, ...failure } : [];
  });
  const [first] = failed;
  if (!first) return [];
  const machines = failed.map(({ machine }) => machine);
  return [
    {
      kind: "console-unrecorded",
      severity: "normal",
      machines,
      what: `Lightsout cannot record the serial console of ${listed(machines)}`,
      why: first.why,
      hands: "Enable Serial over LAN on the BMC and disconnect other clients, or set recordConsole: false for the machine",
      commands: [lightsout("console", first.machine)],
    },
  ];
}
