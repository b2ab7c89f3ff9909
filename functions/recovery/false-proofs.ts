import type { Inventory } from "#adapters/inventory/port.ts";
import { bucketCopy, encodeToken, type LedgerEntry, lightsout, type Problem, type ProblemSource, type RuntimeContext } from "#events";
import { signalRecord } from "./evidence.ts";

/** Lists the machines that have outlived a proof of off, for as long as they are quarantined. */
export function findFalseProofs({ picture }: Pick<RuntimeContext, "picture">, inventory: Inventory): ProblemSource {
  let disproved: readonly string[] | undefined;
  picture.onChange((_, key) => {
    if (signalRecord.isKey(key)) disproved = undefined;
  });
  return async () => {
    const [seen, ledger] = await Promise.all([bucketCopy(picture, "seen"), picture.records<LedgerEntry>("ledger")]);
    disproved ??= inventory.machines().flatMap(({ name }) => (signalRecord.in(seen, name)?.isDisproved ? name : []));
    return disproved.filter((machine) => ledger.get(encodeToken(machine))?.value.quarantine).map(problemOf);
  };
}

const problemOf = (machine: string): Problem => ({
  kind: "false-proof",
  subject: machine,
  severity: "urgent",
  machines: [machine],
  what: `${machine} kept running while its BMC reported Off, so its volumes may have had two writers`,
  why: "It is quarantined, and gets no fast failover until its next drill",
  hands: `Check the volumes of ${machine}, and that its BMC address belongs to this machine`,
  commands: [lightsout("release", machine), lightsout("drill", machine)],
});
