import type { Inventory, Machine } from "#adapters/inventory/port.ts";
import {
  type Advice,
  bucketCopy,
  encodeToken,
  type LedgerEntry,
  lightsout,
  type Problem,
  type ProblemSource,
  powerRecord,
  type RuntimeContext,
} from "#events";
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
    return disproved.flatMap((machine) => {
      const entry = ledger.get(encodeToken(machine))?.value;
      if (!isOutlived(machine) && !entry?.quarantine) return [];
      return problemOf(machine, adviceFor(inventory.machine(machine), entry, powerRecord.in(seen, machine)?.state === "off"));
    });
  };
}

type ExplainedAdvice = Advice & Pick<Problem, "why">;

const problemOf = (machine: string, advice: ExplainedAdvice): Problem => ({
  kind: "false-proof",
  subject: machine,
  severity: "urgent",
  machines: [machine],
  what: `${machine} kept running although it was reported off, so its volumes may have had two writers`,
  ...advice,
});

function adviceFor(machine: Machine, entry: LedgerEntry | undefined, readsOff: boolean): ExplainedAdvice {
  const { bmc, name } = machine;
  const [release, drill] = [lightsout("release", name), lightsout("drill", name)];
  if (!hasBmcThatCuts(machine)) return { why: "It is quarantined", hands: `Check the volumes of ${name}`, commands: [release] };
  const why = "It is quarantined, and its BMC releases no volumes until it has followed a power cycle or passed a drill";
  const hands = `Check the volumes of ${name}, and that its BMC address belongs to this machine`;
  if (!readsOff) return { why, hands, commands: [release, drill] };
  // A drill fails while the BMC reads Off, and a BMC restart is refused while the Node has the out-of-service taint.
  const untaint = entry?.left?.obligations.flatMap(({ kind, undo }) => (kind === "out-of-service-taint" ? { text: undo } : [])) ?? [];
  const canRestart = bmc?.can?.includes("reset-controller") ?? true;
  const restart = canRestart ? [...untaint, lightsout("restart-bmc", name)] : [];
  return {
    why,
    hands: `${hands}. The BMC still reports Off: if the machine is running, restart the BMC before the drill`,
    commands: [release, ...restart, drill],
  };
}
