import { gpusRecord } from "../observed/gpus.ts";
import { healthOutline } from "../observed/health-outline.ts";
import { hypervisorRecord } from "../observed/hypervisor.ts";
import { alertsRecord, powerRecord } from "../observed/power.ts";
import type { Problem } from "../problems/problem.ts";
import { isAcceptanceKey } from "../runtime/acceptances.ts";
import { RecordedError, type Round, runController } from "../runtime/controller/controller.ts";
import { type RecordFilter, recordChanges, watchAll } from "../runtime/controller/inputs.ts";
import { blockingControllerProblems, createControllerProblems } from "../runtime/controller/problems.ts";
import type { SiteController } from "../runtime/controller/site-controller.ts";
import type { Stop } from "../store/store.ts";
import { explain } from "../util/errors.ts";
import { createUpdateSkipper } from "./skip.ts";
import { type AttentionOptions, createAttentionUpdate } from "./update.ts";

/** The list is checked at least this often, because some things need a person only after they have lasted for a while. */
const everyMs = 120_000;
const seenCauses = [powerRecord.isKey, alertsRecord.isKey, gpusRecord.isKey, healthOutline.isKey, hypervisorRecord.isKey, isAcceptanceKey];
/** The records whose changes are listed at once. */
const causes: RecordFilter = {
  runs: true,
  ledger: true,
  incidents: true,
  settings: true,
  seen: (key) => seenCauses.some((isCause) => isCause(key)),
};
/** How long to wait after a change before the next update, because many changes come at once. */
const gatherMs = 3000;

/**
 * Keeps the list of what needs a person up to date. Only one worker, the one whose lease comes first, updates the
 * entries from the store and `sources`. What only this process knows comes from `own`, and leaves the list when the process ends.
 */
export function attentionController(options: AttentionOptions): SiteController {
  const { localProblems } = options.runtime;
  localProblems.report("controllers", () => blockingControllerProblems(options.runtime));
  // Stored, so that the leader notifies people of what another instance has found.
  const storable = (): Problem[] => localProblems.all().filter(({ blocking }) => !blocking);
  const findBroken = createControllerProblems(options.runtime);
  let broken: readonly Problem[] = [];
  let current: Round | undefined;
  const ownProblems = (): Problem[] => [...(options.ownProblems?.() ?? []), ...storable(), ...broken];
  const skipper = createUpdateSkipper({ ...options, ownProblems });
  const update = createAttentionUpdate({ ...options, ownProblems }, (source, error) => {
    skipper.noteChange();
    current?.progress();
    if (!(error instanceof RecordedError)) current?.fail(new Error(`${source}: ${explain(error)}`, { cause: error }));
  });
  return {
    name: "attention",
    task: "update the attention list",
    runsOn: "all",
    // A stopping instance still leads, so no other instance would update the list.
    outlivesWorker: true,
    isCritical: true,
    everyMs,
    gatherMs,
    watch: ({ wake }) => watchAll([() => recordChanges(options.runtime.picture, causes)(wake), ...skipper.inputs], skipper.noteChange),
    async reconcile(round: Round): Promise<number> {
      current = round;
      broken = await findBroken();
      let dueInMs = await skipper.skipsForMs();
      if (dueInMs === 0) {
        dueInMs = await update();
        skipper.noteUpdate(dueInMs);
      }
      return Math.min(everyMs, Math.max(gatherMs, dueInMs));
    },
  };
}

/** Keeps the attention list up to date until it is stopped. */
export function keepAttention(options: AttentionOptions): Stop {
  return runController(options.runtime, attentionController(options));
}
