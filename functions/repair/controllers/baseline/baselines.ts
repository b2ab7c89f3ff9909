import { type BaselineView, baselineKinds } from "#adapters/operator/port.ts";
import { type Clock, createLedger, type EventStore, listed, RefusedError } from "#events";
import type { Baselines, Differences } from "../../../shared/ports/baselines.ts";
import { createBaselineRecords } from "../../../shared/records/baseline.ts";
import type { Baseline, Reading } from "../../../shared/rules/baseline/baseline.ts";
import { withoutGpus } from "../../../shared/rules/baseline/gpus.ts";
import { accept, beforeChange, compare, isNewLoss, withIgnored } from "../../rules/baseline/compare.ts";
import { lossText, unreadText } from "../../rules/baseline/kinds.ts";
import { baselineRows, notReady } from "../../rules/baseline/rows.ts";
import { type BaselinePorts, readProvided } from "./read.ts";

/** Compares machines with their baselines on request, for runs and operators. */
export function createBaselines({ clock, ports, store }: { clock: Clock; ports: BaselinePorts; store: EventStore }): Baselines {
  const records = createBaselineRecords(store);

  /** Compares the machine with its baseline and stores nothing. The result has no `reading` unless the Node is Ready. */
  const compareNow = async (machine: string, signal: AbortSignal): Promise<{ baseline: Baseline; reading?: Reading }> => {
    const stored = await records.of(ports.inventory.machine(machine).name);
    const node = await ports.cluster.node(machine, signal);
    if (node?.ready !== "true") return { baseline: stored };
    const reading = await readProvided(stored, node, ports, signal);
    return { baseline: compare(stored, reading, { learns: false, now: clock.now() }), reading };
  };

  return {
    async noteBeforeChange(machine, signal): Promise<void> {
      const { reading } = await compareNow(machine, signal);
      await records.change(machine, (stored) =>
        beforeChange(reading ? compare(stored, reading, { learns: true, now: clock.now() }) : stored),
      );
    },
    async sinceChange(machine, signal): Promise<Differences> {
      const { baseline, reading } = await compareNow(machine, signal);
      if (!reading) return { losses: [], unknown: notReady };
      const lost = baseline.items.filter((item) => reading.read.includes(item.kind) && isNewLoss(item));
      return { losses: lost.map(lossText), unknown: baseline.unread ? unreadText(baseline.unread) : null };
    },
    async view(machine, signal): Promise<BaselineView> {
      const { baseline, reading } = await compareNow(machine, signal);
      return { machine, items: baselineRows(baseline, reading), ignored: baseline.ignored ?? [] };
    },
    async accept(machine, ignored, signal): Promise<void> {
      const { baseline, reading } = await compareNow(machine, signal);
      requireKnownNames(ignored ?? [], baseline);
      // Changing the list of ignored items needs no reading, so it can be set for a whole pool, including its sleeping machines.
      if (!reading && !ignored)
        throw new RefusedError(`The baseline of ${machine} is unchanged, because ${notReady}`, { hint: `lightsout why ${machine}` });
      await records.change(machine, (stored) => {
        const kept = ignored ? withIgnored(stored, ignored) : stored;
        return reading ? accept(kept, reading, clock.now()) : kept;
      });
    },
    awaitsCheck: async (machine) => (await createLedger(store).of(machine)).quarantine?.failedCheck === true,
    forgetGpus: (machine) => records.change(machine, withoutGpus),
  };
}

/** Rejects unknown names, because a misspelled name would be accepted but ignore nothing. */
function requireKnownNames(names: readonly string[], { ignored = [], items, machine }: Baseline): void {
  const known = new Set([...baselineKinds, ...ignored, ...items.map(({ name }) => name)]);
  const unknown = names.filter((name) => !known.has(name));
  if (unknown.length === 0) return;
  throw new RefusedError(`The baseline of ${machine} has no kind or item named ${listed(unknown)}`, {
    hint: `To list them: lightsout baseline show ${machine}`,
  });
}
