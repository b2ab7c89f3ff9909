import { type Check, type CheckOccasion, isJobCheck } from "#adapters/checks/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { StepToCome } from "#adapters/operator/port.ts";

export const checksDue = (machine: Machine | undefined, when: CheckOccasion): readonly Check[] =>
  machine?.checks?.filter((check) => check.when.includes(when)) ?? [];

/** The steps of these checks. Jobs come before the uncordon, and conditions after it. */
export const checksToCome = (checks: readonly Check[]): readonly [jobs: StepToCome[], conditions: StepToCome[]] => [
  checks.filter(isJobCheck).map(({ name }) => ({ is: "act", what: `Run the Job of the check ${name} on it` })),
  checks.filter((check) => !isJobCheck(check)).map(({ name }) => ({ is: "look", what: `Wait for the check ${name} to pass` })),
];
