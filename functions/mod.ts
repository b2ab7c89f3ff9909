// biome-ignore-all format: one name to a line would fill pages
/**
 * The entry point for users' own functions: `import { defineFunction } from "lightsout"`. Every name here is kept in all later releases, so
 * add one only on purpose.
 */

/**
 * For the schemas of users' own events.
 * @example
 * const schema = z.strictObject({ machine: z.string().min(1) });
 */
export { z } from "zod";
export {
  createWorker, createWorkerOn, keepLooking, type LeaseTimes, nextRounds, type Precedence, type StoredEventOf, spread, tellLoss,
  type Word, type WorkerOptions,
} from "./deprecated.ts";
export { collectEvidence } from "./recovery/steps/lost.ts";
export { defineFunction, type FunctionOptions, type GivenPorts as Ports } from "./shared/define/define.ts";
export { confirmLost } from "./shared/probes/lost.ts";
export { fence } from "./shared/steps/fence.ts";
export { forceOff, gracefulOff, powerOn, stayOff } from "./shared/steps/power.ts";
export { cordon, takeOutOfService, uncordon } from "./shared/steps/public-service.ts";
export { proveReturned } from "./shared/steps/service.ts";

// Triggers and steps of small functions.

export {
  type CommandOptions, defineCommand, defineMachineEvent, defineSchedule, type FunctionStep, 
  type InvokeOptions, type InvokeResult, machineRebootRequested, type NotifyOptions,type PowerOffOptions, type RequestOptions, type RestartOptions, type ScheduleOptions, type WakeOptions,
} from "#events";

// Events, steps and acts.

export {
  type Act, type ActCode, type ActIntent, type ActOutcome, type ActVerb, type Approval, type ApprovalKind, type Approvals, admit, type CloudEvent,
  type Contender, canonical, cutsPower, DeniedError, DeviceError, type DeviceErrorCode, type Duration, defineEvent, durationPattern,
  type Effect, type EventDefinition, effectOf, explain, type FunctionSpec, GateClosedError, type Guard, type HandlerContext, humanDuration,
  type Incoming, type Intent, isDuration, isObject, isSameJson, type Json, jsonOf, type Lane, LightsoutError, messageOf, milliseconds,
  type Observation, type Origin, type OutcomeCode, outcomeOfRun, type Permit, 
  type PublicStep as Step, present, RefusedError, type RunOptions, type RunOutcome,type StepResult,
  type StoredCloudEvent, stableId, switchesOff, switchesOn, TerminalError, UnsupportedError,
} from "#events";

// The built-in events.

export {
  acceptanceWithdrawn, 
  alertEnded, approvalDecided, approvalRequested, attestationEnded, auditNoted, 
  baselineAccepted,batteryBackRequested, batteryOffRequested, bmcAlerted, bmcRestartRequested, bootRefused,
  bootstrapRequested, 
  checkRequested, clusterSeen, coldStartRequested, componentUpgradeRequested, configApplyRequested, configRolloutRequested, controlPlaneLost, 
  driftCheckRequested, driftFound, driftGone, drillPassed,
  drillRequested, drillsRequested, etcdBootstrapRequested, etcdRestoreRequested, etcdSnapshotRequested, etcdSnapshotTaken, evictedNodeReturned,
  fencedNodeBooted, firmwareRolloutRequested, firmwareUpdateRequested, freezeReleased, freezeRequested,functionPaused, functionResumed,
  gpuFault, gpuFaultsDismissed, gpuPodsCrashed, gpuReleaseRequested, gpuRepairDue, gpuRepairRequested, holdReleased, holdRequested, 
  hypervisorLost,installRequested,
  inventoryAccepted, kubernetesUpgradeRequested, machineBooted, machineFoundOff, machineIdentified, machineQuarantined, maintenanceEntered,
  nodeLost, nodeLostBefore, nodeReady, nodeRetired, nodeReturnedLate, nodeSick, nodeSilent, offAttested, peakCorrected,
  podBlocked, powerChanged, powerCycle, powerOffRequested,
  powerOnRequested, problemAccepted,quorumLost,rebootLabelled, rebuildRequested, recoveriesRequested, recoveryRequested, removalRequested, repairDue, repairRequested,
  replacementAccepted, reviveRequested, rolloutRequested,
  runCancelRequested, runFinished, runParked, runReleased, runResumeRequested, runSuperseded, scaleUpRequested, servingRequested,
  sleepRequested, trustChanged, upgradeRequested, upgradeRolledBack, wakeRequested,
} from "#events";

// What Lightsout records of runs and machines.

export {
  type Attention, type AttentionEntry, type Attestation, activeSettings, alertsKey, type BmcIdentity, byPlace, type Claim, compareIdentity,
  covers, createAttention, createClaims, createGpuRecords, createIncidents, createLedger, createReservations, createRuns, createSeenHealthy,
  createSettings, createSlot, createStorms, type Drill, type Entry, endAsleep, endShed, type Fact, type Found, failedRevival, faultsOfGpu,
  frozenByLightsout, type Gpu, type GpuFault, type GpuRepair, type GpuSign, gpusKey, type Hold, type HoldScope, hasActed, hasCut,
  holdsCovering, type Identity, type Incident, type Incidents, incidentEventId, isAsleep, isFinished, isGpuRepair, isGpusKey,
  isPlaceholderSerial, isPlaceholderUuid, isPossibleDraw, isPowerKey, isRecovery, journalSubject, type KernelMarks, keepAttention,
  type Ledger, type LedgerEntry, lastAct, lastDisruption, listed, type MachineGpus, maxClockSkewMs, maxGpuFaults, type NewEntry,
  type NodeHold, normaliseUuid, notePowerRound, noteSeenOff, type Obligation, offSince, oldEtcdText, openFaults, openObligations,
  orderInstead, outcomeOf, type Place, type PowerSeen, parseRate, patienceMs, plainAddress, powerKey, powerReadSince, type Rate,
  type Reservations, type ResumeDecision, type RunStatus, type RunSummary, type Runs, readJournal, readNewest, recordsIn, replaceDesired,
  runIdOf, runOfSource, type SeenHealthy, type Settings, type Source, type Storm, type Storms, sameSerial, sameUuid, setShed, settingsOf,
  sourceOfRun, switchedOffBy, type Trust, type Use, uuidByteOrders, uuidChecksum, type Verdict, type Watch, type Watts, waitsFor, wattsKey,
} from "#events";

// The store, and the Lightsout instance that runs functions.

export {
  type Accepted, type Appended, agreeOnKey, askGuards, type BaseContext, type BaseOptions, type Bucket, type Bus, builtinEvents,
  checkEventKey, checkName, clearLeases, createBus, createControl, createMemoryStore, createRecords, createSigner,
  createWorkerBase, decodeToken, type EventStore, emitRound, encodeToken, endLoss, eventKeySetting, followBucket,
  forgetMarks, type GuardSources, hasWildcard, invalidEvent, isDecidedByPerson, isLeader, type KnownMachines, type Kv, type KvEntry,
  type Log, type LogRecord, type Loss, machinesOfWorkers, matches, noAnswer, type Office, planEvent, previews, type RunName,
  type RuntimeContext, type RuntimeLog, refuseReserved, reportLosses, reservedField, type Signer, type Stop, type StoredEvent,
  type StoreHealth, type Stream, type Subject, shareOf, startRounds, summaryFromJournal, verdictOfError, type Worker,
  whileLeading, withTimeout,
} from "#events";

// Time, loops and text.

export {
  type Ages, type Clock, cached, coalesced, createAges, createPause, cut, filterAsync, forEachConcurrently, harmless, harmlessJson,
  jittered, limitBytes, memoize, readAll, scaledClock, shareReadings, startPolling, systemClock, TooLongError,
} from "#events";
