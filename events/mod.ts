export type { ActCode } from "./act-code.ts";
export { acceptableProblems, type DescribeFaults, type Fault, readAccepted } from "./attention/acceptances.ts";
export { byHand } from "./attention/advice.ts";
export { type Action, applyManifest, type Command, commandText, fenceCommand, lightsout, program, type Verb } from "./attention/command.ts";
export type { DiagnosedMachine } from "./attention/diagnosed.ts";
export { kindOfEntry, offersCommand } from "./attention/entry.ts";
export { findProblemHelp, helpLines, type ProblemHelp } from "./attention/help/mod.ts";
export { attentionController, keepAttention } from "./attention/keeper.ts";
export { type ProblemKind, traitsOf } from "./attention/kinds.ts";
export type { Attention, AttentionEntry, NewEntry, StoredEntry } from "./attention/list.ts";
export { createAttention } from "./attention/list.ts";
export { type Advice, type Problem, type ProblemSource, problemId } from "./attention/problem.ts";
export { afterRefusal, followEndings, followRefusals } from "./attention/refusals.ts";
export { renderProblem } from "./attention/render.ts";
export { byPlace, type Found, groupByPlace, type Place, patienceMs } from "./attention/site.ts";
export type { AmendEntries, Source } from "./attention/update.ts";
export { orderInstead } from "./attention/waits.ts";
export type { Bus, StoredEvent } from "./bus.ts";
export { acceptedTypes, createBus, invalidEvent, parseEvent, signedEvent, unknownEvent, unsignedEvent, validEvent } from "./bus.ts";
export { limitBytes, readAll, TooLongError } from "./byte-limit.ts";
export * from "./catalogue/mod.ts";
export { functionsIn, orderedBy } from "./chain.ts";
export { type Claim, createClaims } from "./claims.ts";
export type { Ages, AgeTimers, Clock } from "./clock.ts";
export { agesIn, createAges, scaledClock, systemClock } from "./clock.ts";
export { type Controller, type ControllerContext, type Release, type Round, type RunningController, runController } from "./controller.ts";
export { allowForRealTimeouts, type ControllerHealth, controllerHealth, isBroken, registerController } from "./controller-health.ts";
export { controllerProblem } from "./controller-problems.ts";
export { traced } from "./debug.ts";
export { jsonText } from "./deep-json.ts";
export type {
  ChatCommand,
  CloudEvent,
  DataIssue,
  EventDefinition,
  Incoming,
  Intent,
  Lane,
  Origin,
  ParsedEvent,
  RemoteEvent,
  StoredCloudEvent,
} from "./define-event.ts";
export { type DeclaringCall, declaringCalls, defineEvent, stableId } from "./define-event.ts";
export type { Duration } from "./duration.ts";
export {
  dayMs,
  durationPattern,
  durationSpelling,
  hourMs,
  humanDuration,
  isDuration,
  milliseconds,
  minuteMs,
  readDuration,
} from "./duration.ts";
export type { DeviceErrorCode, Effect } from "./errors.ts";
export {
  BusyError,
  DeniedError,
  DeviceError,
  effectOf,
  explain,
  GateClosedError,
  hasUnknownEffect,
  isDeviceFailure,
  isRejection,
  LightsoutError,
  messageOf,
  pauseAfterRefusal,
  RefusedError,
  TerminalError,
  UnsupportedError,
} from "./errors.ts";
export { maxEventDepth, whyTooDeep } from "./event-limits.ts";
export { permissionEnd, startTimer, type Timed } from "./expiry.ts";
export { saveTimers } from "./expiry-keeper.ts";
export { type FleetPicture, recordsIn } from "./fleet-picture.ts";
export {
  distinctWarnings,
  loadWarnings,
  type RunWarnings,
  runWarningsRecord,
  warningKey,
  warningLine,
  warningsOfFunction,
} from "./function-warnings.ts";
export type { Gpu, GpuFault, GpuRepair, GpuSign, KernelMarks, MachineGpus } from "./gpus.ts";
export { createGpuRecords, faultsOfGpu, gpusKey, gpusRecord, isGpuRepair, isGpusKey, maxGpuFaults, openFaults } from "./gpus.ts";
export type { Hardware, HardwareSeen, PartFault, PartHealth, PartKind } from "./hardware-seen.ts";
export { hardwareRecord, partKinds, worstHealth } from "./hardware-seen.ts";
export { cut, harmless, harmlessJson } from "./harmless.ts";
export { healthOutline } from "./health-outline.ts";
export {
  compareIdentity,
  type Identity,
  isPlaceholderSerial,
  isPlaceholderUuid,
  normaliseUuid,
  plainAddress,
  sameSerial,
  sameUuid,
  serialsIn,
  uuidByteOrders,
  uuidChecksum,
  withSerials,
} from "./identity.ts";
export type { Incident, Incidents } from "./incidents.ts";
export { createIncidents, incidentEventId, isRecovery } from "./incidents.ts";
export { createSettling, type Input, recordChanges, resyncMs, shareSubscription, storeChanges, watchAll, withRest } from "./inputs.ts";
export {
  type FactoryInstaller,
  factoryInstaller,
  factoryInstallerIn,
  isStockInstaller,
  publicFactory,
  repositoryOf,
  versionPlaceholder,
} from "./installers.ts";
export type { PastAct } from "./interruptions.ts";
export { interruptionOf, isCommitted, pastActs, revisionOf, whyNotReplayed, withValidApprovals } from "./interruptions.ts";
export type { Entry, Fact, Obligation, OutcomeCode, ResumeDecision, RunFault, RunStatus, Verdict } from "./journal.ts";
export { isFinished, journalSubject, proposalSource, RunLostError, readJournal, runIdOf, runOfSource, sourceOfRun } from "./journal.ts";
export { hasActed, hasCut, lastAct, lastDisruption, lastStart, openObligations, outcomeOf, waitsFor } from "./journal-queries.ts";
export type { Json, StepResult } from "./json.ts";
export { canonical, isObject, isSameJson, jsonOf, present } from "./json.ts";
export { isLeader, whileLeading } from "./leader.ts";
export { clearLeases, type KnownMachines, type LeaseTimes, machinesOfWorkers, shareOf } from "./leases.ts";
export type { Ledger, LedgerEntry } from "./ledger.ts";
export {
  createLedger,
  endAsleep,
  endCut,
  endShed,
  failedRevival,
  isAsleep,
  isStandingOrder,
  oldEtcdText,
  replaceDesired,
  setShed,
  standingCut,
  standingLeftOff,
  standingOrderCode,
  switchedOffBy,
  withLife,
} from "./ledger.ts";
export { type Life, type LifeMark, mayBeBooting, startTexts } from "./life.ts";
export type { LocalProblem } from "./local-problems.ts";
export { coalesced, createPause, filterAsync, forEachConcurrently, jittered, mapInSlices, startPolling } from "./loops.ts";
export { cached, memoize, shareReadings } from "./memoize.ts";
export { createMemoryStore } from "./memory-store.ts";
export { edits, nearest } from "./nearest.ts";
export { oneAtATime, oneAtATimeByKey } from "./one-at-a-time.ts";
export { whyNotAt } from "./ordered-time.ts";
export {
  codeOfAct,
  endingText,
  isEndedByPerson,
  needlessCode,
  outcomeOfEnd,
  outcomeOfRun,
  outcomeText,
  type RunOutcome,
} from "./outcome.ts";
export {
  awaitsConfirmation,
  commonParts,
  confirmMs,
  isExplained,
  nextFaults,
  partFaultsRecord,
  partKey,
  partOfAlert,
  type TrackedFault,
} from "./part-faults.ts";
export { type PauseSetting, pausesIn, readPause, setPause } from "./pauses.ts";
export { personText } from "./person-text.ts";
export { bmcFailureText, type PowerFailure, powerFailureOf, powerFailureText } from "./power-failure.ts";
export { latestPower, type Switched } from "./power-latest.ts";
export {
  alertsKey,
  alertsRecord,
  type BmcAlert,
  type BmcAlerts,
  type BmcIdentity,
  type Disproof,
  freshLeaseMs,
  isDistrusted,
  isPossibleDraw,
  isPowerKey,
  isPowerStale,
  noteDisproved,
  notePowerRound,
  noteSeenOff,
  offSince,
  type PowerSeen,
  powerKey,
  powerReadSince,
  powerRecord,
  type Watts,
  wattsKey,
} from "./power-seen.ts";
export { answerOrReason, ifAnswered, ignoreDeviceFailure, onDeviceFailure } from "./readings.ts";
export { createRecords, followBucket, type Records } from "./records.ts";
export { type RepairLevel, repairLevels } from "./repair-levels.ts";
export { checksWhole, isRepair, isSickRepair } from "./repairs.ts";
export type { Rate, Reservations, Use } from "./reservations.ts";
export { createReservations, createSlot, parseRate } from "./reservations.ts";
export { restartedBy, restartedOtherwise, restartsMachine } from "./restarts.ts";
export { noteRestored } from "./restored.ts";
export type { Loss } from "./rounds.ts";
export { emitRound, endLoss, nextRounds, reportLosses, roundsController, startRounds } from "./rounds.ts";
export { guardText, runText } from "./run-words.ts";
export type { RunSummary, Runs } from "./runs.ts";
export { completeKey, createRuns, finishedRunNames, maxClockSkewMs, readNewest } from "./runs.ts";
export { Approved } from "./runtime/approved.ts";
export type { BaseContext, RunName, RuntimeContext, RuntimeLog } from "./runtime/context.ts";
export { createControl } from "./runtime/control.ts";
export type {
  Act,
  ActIntent,
  ActOutcome,
  Approval,
  ApprovalKind,
  Approvals,
  Contender,
  FunctionSpec,
  FunctionWarning,
  Guard,
  HandlerChecks,
  HandlerContext,
  IfInterrupted,
  InterruptedRun,
  Observation,
  Precedence,
  RunOptions,
  Sequel,
  Step as PublicStep,
} from "./runtime/function.ts";
export type {
  FunctionStep,
  Notice,
  Notify,
  NotifyOptions,
  PowerOffOptions,
  RequestOptions,
  RestartOptions,
  WakeOptions,
} from "./runtime/function-step.ts";
export type { Interrupted, MakeSafe } from "./runtime/interruption.ts";
// Built-in code gets the stricter steps under the usual name.
export { type BuiltinApproval, type BuiltinStep as Step, type Needless, neverNeedless, resolvedIf } from "./runtime/needless.ts";
export type { ActVerb, Permit } from "./runtime/permit.ts";
export { admit, cutsPower, reboots, switchesOff, switchesOn } from "./runtime/permit.ts";
export { isDecidedByPerson, noAnswer } from "./runtime/run/approve.ts";
export { askGuards, previews, verdictOfError, worst as worstVerdict } from "./runtime/run/ask-guards.ts";
export { callerOutsideProduct, siteLocationOf } from "./runtime/run/faults.ts";
export { forgetMarks } from "./runtime/run/marks.ts";
export { planEvent } from "./runtime/run/plan.ts";
export { overdueId } from "./runtime/run/restart.ts";
export { codeOf, leavesGateUnawaited } from "./runtime/unawaited-gate.ts";
export { type Accepted, refuseReserved, reservedField } from "./runtime/worker/accept.ts";
export { defaultRetention, type Retention } from "./runtime/worker/housekeeping.ts";
export { intakeConsumers } from "./runtime/worker/intake.ts";
export type { Office, PrecedenceTable } from "./runtime/worker/office.ts";
export { summaryFromJournal } from "./runtime/worker/run-index.ts";
export type { BaseOptions, GuardSources, Worker, WorkerOptions } from "./runtime/worker/worker.ts";
export { createWorker, createWorkerBase, createWorkerOn } from "./runtime/worker/worker.ts";
export { createSecrets, minSecretLength, type Secrets, type SiteSecrets } from "./secrets.ts";
export type { SeenHealthy, Watch } from "./seen-healthy.ts";
export { createSeenHealthy, healthyRecord } from "./seen-healthy.ts";
export { deciderOf, isUnattended, type Payer, payerOf, senders } from "./senders.ts";
export type { Attestation, Drill, Hold, HoldScope, NodeHold, Settings, Trust } from "./settings.ts";
export { activeSettings, covers, createSettings, frozenByLightsout, holdEnd, holdsCovering, pinKey, settingsOf } from "./settings.ts";
export type { BuiltinType } from "./shadowing.ts";
export { builtinEvents, builtinTypeOf, byName, definitionOf, eventsOf, isBuiltinThat, isEventOf, shadowsBuiltin } from "./shadowing.ts";
export { shellWord } from "./shell-word.ts";
export { agreeOnKey, checkEventKey, createSigner, eventKeySetting } from "./signature.ts";
export { controllerSources, type SiteController } from "./site-controller.ts";
export {
  longStepMs,
  type StepTitle,
  type StepTitles,
  stepTitle,
  type Titled,
  titledReason,
  undoneIn,
  undoneWords,
  withTitle,
} from "./step-titles.ts";
export type { Appended, Bucket, EventStore, Kv, KvEntry, Log, LogRecord, Stop, StoreHealth, StoreSpace, Stream, Subject } from "./store.ts";
export { allBuckets, allStreams, checkName, decodeToken, encodeToken, hasWildcard, isName, matches, type Signer } from "./store.ts";
export { checkFormat, checkUsable, type StoreState, storeFormat } from "./store-format.ts";
export type { Cursor, ReadableStore, StoreFiller, StoreReader } from "./store-transfer.ts";
export { createStorms, type Storm, type Storms } from "./storms.ts";
export { summaryWithJournal } from "./summary-with-journal.ts";
export { raceAbort, withDeadline, withinOr, withTimeout } from "./time-limits.ts";
export { defineTimers, handOverTimers, type TimerOwner } from "./timers.ts";
export { type CommandOptions, defineCommand, defineMachineEvent, defineSchedule, type ScheduleOptions } from "./triggers.ts";
export { type BucketCopy, bucketCopy, type MachineRecord, machineRecord, machineToken, singleRecord } from "./typed-records.ts";
export { isUnlisted, unlistedName } from "./unlisted.ts";
export { type Dated, momentOf } from "./uptime.ts";
export { fullVersion, isAtLeast, isOlder, minorOf, parseVersion, talosVersionIn, versionPattern } from "./versions.ts";
export { abridged, counted, listed, plural } from "./words.ts";
export { withWriteHealth } from "./write-health.ts";
