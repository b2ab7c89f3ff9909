// Stores the warnings of a run at once, because the run may wait for days, and a replay does not find every mistake again.

import type { FunctionWarning, HandlerChecks } from "../../runs/function.ts";
import { runWarningsOf, runWarningsRecord, warningKey, warningLine } from "../../runs/function-warnings.ts";
import { readPause } from "../../state/pauses.ts";
import { explain } from "../../util/errors.ts";
import { cut } from "../../util/text/sanitize.ts";
import type { RunContext } from "../context.ts";
import type { StepMemory } from "./step-memory.ts";

const maxPerFunction = 10;
const maxTextLength = 500;

/** Creates the `HandlerChecks` for one pass of a site's handler. */
export function handlerChecks(memory: StepMemory): HandlerChecks {
  const { context } = memory;
  const { control, name, runtime } = context;
  return {
    // A handler may return early because it has caught the end of its run.
    skipped: () => (memory.over || control.ended ? undefined : memory.skipped()),
    warn(given) {
      const masked = runtime.secrets.mask(given);
      const warning = { ...masked, text: cut(masked.text, maxTextLength), fix: cut(masked.fix, maxTextLength) };
      const log = (more = ""): void => runtime.log.note("warn", `${warningLine(warning)}${more}`, { run: name.run });
      // A warning must neither delay nor fail its run.
      storeWarning(context, warning).then(
        (isNew) => isNew && log(),
        (error) => log(`. This warning could not be saved: ${explain(error)}`),
      );
    },
  };
}

/** Returns whether the warning is new. */
async function storeWarning({ runtime: { clock, specs, store }, spec }: RunContext, warning: FunctionWarning): Promise<boolean> {
  const since = new Date(clock.now()).toISOString();
  const clearedAt = (await readPause(store, spec.id))?.since ?? "";
  let isNew = false;
  await runWarningsRecord.change(store, (all = {}) => {
    const before = runWarningsOf(spec, all).filter((one) => one.since >= clearedAt);
    isNew = before.length < maxPerFunction && !before.some((one) => warningKey(one) === warningKey(warning));
    if (!isNew) return undefined;
    const others = Object.entries(all).filter(([id]) => specs.some((one) => one.id === id));
    return { ...Object.fromEntries(others), [spec.id]: { digest: spec.digest, warnings: [...before, { ...warning, since }] } };
  });
  return isNew;
}
