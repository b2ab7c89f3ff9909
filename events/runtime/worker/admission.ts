// Decides which functions an event starts, and whether a pause or a loop blocks their runs.

import type { StoredCloudEvent } from "../../catalogue/define-event.ts";
import { runFinished, runParked } from "../../catalogue/run.ts";
import { isEventOf } from "../../catalogue/shadowing.ts";
import { commandText, lightsout } from "../../problems/command.ts";
import type { FunctionSpec } from "../../runs/function.ts";
import type { Blocked } from "../../runs/journal.ts";
import { pausesIn } from "../../state/pauses.ts";
import { personText } from "../../util/text/person-text.ts";
import type { BaseContext } from "../context.ts";
import { createLoopLimits } from "./loop-limits.ts";

/** Whether an event starts a run of the function. The end of one of the function's own runs does not, nor does the end of an idle run. */
export function triggers(spec: FunctionSpec, event: StoredCloudEvent): boolean {
  if (!isEventOf(spec.on, event) || spec.startsFor?.(event) === false) return false;
  if (spec.on !== runFinished && spec.on !== runParked) return true;
  const ended = event.data as { readonly function: string; readonly idle?: true };
  return ended.function !== spec.id && !ended.idle;
}

/**
 * Returns the reason why a new run is blocked, if it is. A blocked run still gets a journal, because senders and parent runs wait for its
 * result.
 */
export type Admission = (spec: FunctionSpec, event: StoredCloudEvent) => Promise<Blocked | undefined>;

export function createAdmission(runtime: BaseContext, machines: number): Admission {
  const loopLimits = createLoopLimits(runtime, machines);
  return async (spec, event) => {
    const pause = (await pausesIn(runtime.picture))(spec.id);
    if (!pause?.isPaused) return loopLimits(spec, event);
    const reason = `${spec.id} is paused by ${personText(pause.by)}. To resume it: ${commandText(lightsout("functions resume", spec.id))}`;
    return { reason, ...(outlastsPause(spec, event) && { waits: true }) };
  };
}

/**
 * Whether a run waits for its paused function to be resumed, instead of being refused. Work that Lightsout starts for a machine, such as a
 * recovery or a part of a rollout, is still needed after the pause, and checks the machine again first. A direct request would be out of
 * date.
 */
function outlastsPause({ acts }: FunctionSpec, { lsactor, lsapproved, lsauto, lschain }: StoredCloudEvent): boolean {
  if (acts.length === 0) return false;
  return lsauto ? lsapproved === true : lsactor === undefined || lschain !== undefined;
}
