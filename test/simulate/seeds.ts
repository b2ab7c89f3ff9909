import { withAdvicePhase } from "./advice-seeds.ts";
import { withAlerts } from "./alerts.ts";
import { withConsolidation } from "./consolidation.ts";
import { withEvictions } from "./evictions.ts";
import { withFastPaths } from "./fast-paths.ts";
import { withFirmwareAndRemovals } from "./firmware-seeds.ts";
import {
  historyOf,
  withBadDays,
  withCrashedPods,
  withMistakes,
  withOddSigns,
  withOthersWork,
  withPoweroffs,
  withProofs,
  withRefusals,
  withRestarts,
  withSickGpus,
  withSickness,
  withSystems,
} from "./happenings.ts";
import { hasHypervisors, hypervisorHistoryOf } from "./hypervisor-seeds.ts";
import { withFaultyBmcs, withOwnFunctions, withPredictions, withSpentBudgets } from "./predicted-faults.ts";
import { withQuorumLoss } from "./quorum-loss.ts";
import { withRollouts } from "./rollouts.ts";
import { withSettledPhase } from "./settled-seeds.ts";
import type { History } from "./simulation.ts";
import { withSlowBmcs } from "./slow-bmcs.ts";
import { withUpgrades } from "./upgrades.ts";
import { withWrongGuesses } from "./wrong-guesses.ts";

/** Each adds its happenings to the seeds of its range, with its own dice. A new one goes to the end. */
const additions: readonly ((history: History) => History)[] = [
  withPoweroffs,
  withSickness,
  withUpgrades,
  withSickGpus,
  withOddSigns,
  withCrashedPods,
  withAlerts,
  withMistakes,
  withBadDays,
  withRestarts,
  withRefusals,
  withWrongGuesses,
  withRollouts,
  withSystems,
  withProofs,
  withOthersWork,
  withFastPaths,
  withOwnFunctions,
  withFaultyBmcs,
  withSpentBudgets,
  withPredictions,
  withQuorumLoss,
  withFirmwareAndRemovals,
  withSettledPhase,
  withEvictions,
  withSlowBmcs,
  withAdvicePhase,
  withConsolidation,
];

/** The history that `npm run simulate` plays for a seed. */
export const wholeHistoryOf = (seed: number, days: number): History =>
  hasHypervisors(seed) ? hypervisorHistoryOf(seed, days) : additions.reduce((history, add) => add(history), historyOf(seed, days));
