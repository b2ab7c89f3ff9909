import type { Machine } from "#adapters/inventory/port.ts";
import {
  bucketCopy,
  encodeToken,
  explain,
  ignoreDeviceFailure,
  type LedgerEntry,
  type Problem,
  powerRecord,
  type RunSummary,
  type RuntimeContext,
  recordChanges,
  resyncMs,
  type SiteController,
  shareOf,
  withRest,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { flashRecord } from "../../shared/records/firmware.ts";
import { declarationOf, type FirmwareDrift, firmwareDriftRecord, storeDrift } from "../../shared/records/firmware-drift.ts";
import { compareFirmware } from "../probes/read.ts";
import { driftProblems, type Obstacle, unmatchedProblems } from "./problems.ts";

const everyMs = 60_000;
const readEveryMs = 60 * 60_000;
const retryMs = 15 * 60_000;
const atOnce = 16;

/**
 * Compares each machine's firmware with its declaration, hourly and when the declaration changes. Reports differences, but changes nothing.
 */
export function firmwareDriftController(runtime: RuntimeContext, ports: Pick<Ports, "inventory" | "power">): SiteController {
  const { clock, picture, store } = runtime;
  const watched = ports.inventory
    .machines()
    .filter(({ bmc, firmware }) => bmc && firmware)
    .map((machine) => ({ machine, token: encodeToken(machine.name), declaration: declarationOf(machine) }));
  const keys = new Set(watched.flatMap(({ machine: { name } }) => [firmwareDriftRecord.key(name), flashRecord.key(name)]));

  /** The machines that have not been removed, each with its last comparison if that was made against the current declaration. */
  const lastCompared = async (): Promise<{ machine: Machine; last: FirmwareDrift | undefined }[]> => {
    const [seen, ledger] = await Promise.all([bucketCopy(picture, "seen"), picture.records<LedgerEntry>("ledger")]);
    return watched.flatMap(({ declaration, machine, token }) => {
      if (ledger.get(token)?.value.removed) return [];
      const last = firmwareDriftRecord.in(seen, machine.name);
      return { machine, last: last?.declaration === declaration ? last : undefined };
    });
  };
  const untilDueMs = (last: FirmwareDrift | undefined): number =>
    last ? (last.failure === undefined ? readEveryMs : retryMs) - Math.abs(clock.now() - last.at) : 0;

  return withRest(
    { clock, inputs: [recordChanges(picture, { ledger: true, seen: (key) => keys.has(key) })] },
    {
      name: "firmware-drift",
      task: "compare firmware with its declaration",
      runsOn: "share",
      isDerived: true,
      everyMs,
      async reconcile({ each, signal }): Promise<number | undefined> {
        const all = await lastCompared();
        const due = all.flatMap(({ last, machine }) => (untilDueMs(last) > 0 ? [] : machine));
        if (due.length === 0) return all.reduce((soonest, { last }) => Math.min(soonest, Math.max(everyMs, untilDueMs(last))), resyncMs);
        const { isMine } = await shareOf(runtime.worker(), store);
        await each(
          due.filter(({ name }) => isMine(name)),
          atOnce,
          async (machine) => {
            const [powers, claims] = await Promise.all([bucketCopy(picture, "seen"), picture.records("claims")]);
            // Skip a machine that a run has claimed, or whose BMC does not answer. The power controller reports such a BMC.
            if (powerRecord.in(powers, machine.name)?.silent || claims.has(encodeToken(machine.name))) return;
            const found = await compareFirmware(machine.name, ports, signal).catch(
              (error: unknown) => ignoreDeviceFailure(error) ?? explain(error),
            );
            if (!signal.aborted) await storeDrift(store, machine, found, clock.now());
          },
        );
        return undefined;
      },
      async problems(): Promise<Problem[]> {
        const all = await lastCompared();
        const unmatched = unmatchedProblems(all);
        const found = all.flatMap(({ last, machine }) => (last?.failure || last?.differences.length ? { ...last, machine } : []));
        if (found.length === 0) return unmatched;
        const runs = (await picture.records<RunSummary>("runs")).values().map(({ value }) => value);
        const rolling = new Set(
          runs.filter((run) => run.function === "firmware-rollout" && run.status !== "finished").map(({ key }) => key),
        );
        const idle = rolling.has("cluster") ? [] : found.filter(({ machine }) => !rolling.has(machine.pool));
        const seen = await bucketCopy(picture, "seen");
        const obstacleOf = ({ name }: Machine): Obstacle | undefined => {
          if (powerRecord.in(seen, name)?.silent) return "silent";
          const { boot, running, staged } = flashRecord.in(seen, name) ?? {};
          return (boot ?? running ?? staged) === undefined ? undefined : "update";
        };
        return [...unmatched, ...driftProblems(idle.map((one) => ({ ...one, obstacle: obstacleOf(one.machine) })))];
      },
    },
  );
}
