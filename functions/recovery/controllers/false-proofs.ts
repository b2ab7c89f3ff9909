import type { Inventory } from "#adapters/inventory/port.ts";
import { bucketCopy, encodeToken, type LedgerEntry, lightsout, type Problem, type ProblemSource, type RuntimeContext } from "#events";
import { fenceRecord } from "../../shared/fleet/fences.ts";
import { signalRecord } from "../../shared/fleet/loss-evidence.ts";
import { hasBmcThatCuts } from "../../shared/rules/ladder.ts";

/** Lists the machines that kept running after their BMC had reported Off, until they are released from the quarantine that follows. */
export function findFalseProofs({ picture }: Pick<RuntimeContext, "picture">, inventory: Inventory): ProblemSource {
  let disproved: readonly string[] | undefined;
  picture.onChange((_, key) => {
    if (signalRecord.isKey(key) || fenceRecord.isKey(key)) disproved = undefined;
  });
  return async () => {
    const [seen, ledger] = await Promise.all([bucketCopy(picture, "seen"), picture.records<LedgerEntry>("ledger")]);
    const isOutlived = (machine: string): boolean => fenceRecord.in(seen, machine)?.isOutlived === true;
    disproved ??= inventory.machines().flatMap(({ name }) => (isOutlived(name) || signalRecord.in(seen, name)?.isDisproved ? name : []));
    return disproved
      .filter((machine) => isOutlived(machine) || ledger.get(encodeToken(machine))?.value.quarantine)
      .map((machine) => problemOf(machine, hasBmcThatCuts(inventory.machine(machine))));
  };
}

const problemOf = (machine: string, hasBmc: boolean): Problem => ({
  kind: "false-proof",
  subject: machine,
  severity: "urgent",
  machines: [machine],
  what: `${machine} kept running although it was reported off, so its volumes may have had two writers`,
  ...(hasBmc
    ? adviceWithBmc(machine)
    : { why: "It is quarantined", hands: `Check the volumes of ${machine}`, commands: [lightsout("release", machine)] }),
});

const adviceWithBmc = (machine: string): Pick<Problem, "commands" | "hands" | "why"> => ({
  why: "It is quarantined, and its BMC releases no volumes until it has followed a power cycle or passed a drill",
  hands: `Check the volumes of ${machine}, and that its BMC address belongs to this machine`,
  commands: [lightsout("release", machine), lightsout("drill", machine)],
});
