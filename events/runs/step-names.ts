// Names of steps that the runtime or the CLI looks for in journals. Stored runs have them, so they never change.

/** The step in which a run waits for another run to release its machine. */
export const claimStep = "claim";

/** The step in which a run waits until an earlier run's action can no longer take effect. */
export const settleStep = "settle";

/** A guard's approval request is made in a step whose name is this prefix and the guard's name. */
export const guardQuestionPrefix = "ask: ";

/** The steps that cordon, drain and uncordon a Node. Their names can have a prefix. */
export const cordonStep = "cordon";
export const drainStep = "drain";
export const uncordonStep = "uncordon";

const drainWord = new RegExp(`\\b${drainStep}\\b`);

/** Whether a guarded step is a drain. A drain only prepares a restart, so it does not count as a change that the restart has to apply. */
export const isDrain = (step: string): boolean => drainWord.test(step);
