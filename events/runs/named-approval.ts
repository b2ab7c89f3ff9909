import { guardQuestionPrefix } from "./step-names.ts";

/** The step in which the guard `hypervisor` asks for approval. */
export const hypervisorApproval = `${guardQuestionPrefix}hypervisor`;

/** The name that an approval of this step must repeat, because it stops guests that Lightsout cannot see; `undefined` if it needs none. */
export const nameToConfirm = (step: string | undefined, machine: string): string | undefined =>
  step === hypervisorApproval ? machine : undefined;
