import { checksDue, checksToCome } from "../../shared/previews/checks.ts";
import { outOfService } from "../../shared/previews/general.ts";
import { act, look, uncordon } from "../../shared/previews/words.ts";
import { gpuJobsStep, levelPrefix, readySteps } from "../../shared/rules/journals.ts";
import { allowedLevels, type RestartLevel, restartLevels } from "../../shared/rules/ladder.ts";
import type { Preview, PreviewRun, PreviewStep } from "../../shared/rules/preview.ts";
import { titleOf } from "../../shared/titles/mod.ts";

const levelWords: Readonly<Record<RestartLevel, string>> = {
  reboot: titleOf("reboot through the firmware"),
  "cold-cycle": "Shut down, force off if that hangs, and power on",
  mains: "Power-cycle the outlets, after approval",
};

/** A GPU repair tries only the restarts that the fault calls for, and stops at the first that helps. */
export const previewGpuRepair: Preview = (run) => {
  const { journal, member } = run;
  const { gpuFaults, gpus = 0 } = member?.machine ?? {};
  const { hasBegun, levels } = restartsLeft(run);
  const hasFoundJobs = hasBegun || journal.some((entry) => "step" in entry && entry.step === gpuJobsStep);
  const [jobs, conditions] = checksToCome(checksDue(member?.machine, "repair"));
  return [
    ...(journal.some((entry) => entry.is === "outcome") ? [] : [act(titleOf("keep new GPU pods off"))]),
    ...(hasFoundJobs ? [] : [look(`Wait up to ${gpuFaults?.wait} for its GPU jobs`)]),
    ...(hasBegun ? [] : outOfService(run)),
    ...levels.map((level, index) => restart(level, hasBegun && index === 0)),
    look(`Watch the ${gpus} GPUs for ${gpuFaults?.soak}, and take a faulty one out of service`),
    ...jobs,
    uncordon,
    ...conditions,
  ];
};

/** A reboot that NVSentinel requests always restarts the machine, but never through its outlets. */
export const previewRebootRequest: Preview = (run) => {
  const { hasBegun, levels } = restartsLeft(run);
  return [
    ...(hasBegun ? [] : outOfService(run)),
    ...levels.filter((level) => level !== "mains").map((level, index) => restart(level, index === 0)),
    look(titleOf(readySteps.woken)),
    act("Remove NVSentinel’s label"),
    uncordon,
  ];
};

const restart = (level: RestartLevel, isSure: boolean): PreviewStep => act(`${levelWords[level]}${isSure ? "" : ", if needed"}`);

/** The allowed restarts, from the one that the run has reached. */
function restartsLeft({ hasTalos, journal, member }: PreviewRun): { hasBegun: boolean; levels: RestartLevel[] } {
  const reached = restartLevels.findLastIndex((level) =>
    journal.some((entry) => "step" in entry && entry.step.startsWith(levelPrefix(level))),
  );
  const allowed = member ? allowedLevels(member.machine, member.machine.gpuFaults?.upTo ?? "reboot", hasTalos) : [];
  return { hasBegun: reached >= 0, levels: allowed.filter((level) => restartLevels.indexOf(level) >= reached) };
}
