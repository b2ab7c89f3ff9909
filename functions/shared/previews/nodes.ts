// The previews of the runbooks that change a Node and leave its machine running.
import type { Preview } from "../rules/preview.ts";
import { titleOf } from "../titles/mod.ts";
import { checksToCome } from "./checks.ts";
import { backInService, outOfService } from "./general.ts";
import { act, uncordon, uncordonIfNeeded } from "./words.ts";

export const previewUntaint: Preview = () => [act("Remove its out-of-service taint, if needed")];

export const previewLateReturn: Preview = (run) => [...previewUntaint(run), ...backInService(run)];

export const previewEndEviction: Preview = () => [uncordonIfNeeded];

export const previewMakeRoom: Preview = () => [act(titleOf("cordon")), act(titleOf("evict the pods in the way")), uncordon];

export const previewGpuRelease: Preview = () => [act(titleOf("allow GPU pods")), uncordonIfNeeded];

export const previewCheck: Preview = (run) => {
  const checks = run.member?.machine.checks?.filter(({ name }) => name === (run.request.only ?? name)) ?? [];
  const [jobs, conditions] = checksToCome(checks);
  return jobs.length > 0 ? [...outOfService(run), ...jobs, uncordon, ...conditions] : [uncordonIfNeeded, ...conditions];
};
