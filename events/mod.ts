export { byHand, manualStep, releaseHold } from "./attention/advice.ts";
export { orderInstead } from "./attention/command-instead.ts";
export type { DiagnosedMachine } from "./attention/diagnosed.ts";
export { attentionController, keepAttention } from "./attention/keeper.ts";
export { isBlocked, isRestarting } from "./attention/machine-runs.ts";
export { leaveOffText, nextAction, nextActionOfGroup } from "./attention/next-action.ts";
export { readSite } from "./attention/read-site.ts";
export { afterRefusal, followEndings, followRefusals } from "./attention/refusals.ts";
export { healthWaitStep, isHeldBack, parentWaitSuffixes, waitsForHealth, waitsToStartChild } from "./attention/rollouts.ts";
export {
  byPlace,
  type Found,
  groupByPlace,
  isRecoveryReplaced,
  type Place,
  patienceMs,
  type RepairWork,
  type SiteRecords,
} from "./attention/site.ts";
export type { AmendEntries, Source } from "./attention/update.ts";
export type { Bus, StoredEvent } from "./bus/bus.ts";
export { acceptedTypes, createBus, invalidEvent, parseEvent, signedEvent, unknownEvent, unsignedEvent, validEvent } from "./bus/bus.ts";
export { functionsIn, orderedBy } from "./bus/chain.ts";
export { maxEventDepth, whyTooDeep } from "./bus/event-limits.ts";
export { createSecrets, minSecretLength, type Secrets, type SiteSecrets } from "./bus/secrets.ts";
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
} from "./catalogue/define-event.ts";
export { type DeclaringCall, declaringCalls, defineEvent, stableId } from "./catalogue/define-event.ts";
export * from "./catalogue/mod.ts";
export { type RepairLevel, repairLevels } from "./catalogue/repair-levels.ts";
export type { BuiltinType } from "./catalogue/shadowing.ts";
export {
  builtinEvents,
  builtinTypeOf,
  byName,
  definitionOf,
  eventsOf,
  isBuiltinThat,
  isEventOf,
  shadowsBuiltin,
} from "./catalogue/shadowing.ts";
export { type CommandOptions, defineCommand, defineMachineEvent, defineSchedule, type ScheduleOptions } from "./catalogue/triggers.ts";
export { type Displaced, type DisplacedWorkload, type Downtime, displacedRecord, downtimeRows } from "./observed/displaced.ts";
export type { Gpu, GpuFault, GpuRepair, GpuSign, KernelMarks, MachineGpus } from "./observed/gpus.ts";
export { createGpuRecords, faultsOfGpu, gpusKey, gpusRecord, isGpuRepair, isGpusKey, maxGpuFaults, openFaults } from "./observed/gpus.ts";
export type { Hardware, HardwareSeen, PartFault, PartHealth, PartKind } from "./observed/hardware.ts";
export { hardwareRecord, partKinds, worstHealth } from "./observed/hardware.ts";
export { healthOutline } from "./observed/health-outline.ts";
export { type HypervisorSeen, hypervisorRecord, whyHostIsBusy } from "./observed/hypervisor.ts";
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
} from "./observed/identity.ts";
export {
  type FactoryInstaller,
  factoryInstaller,
  factoryInstallerIn,
  isStockInstaller,
  publicFactory,
  repositoryOf,
  versionPlaceholder,
} from "./observed/installers.ts";
export type { SeenHealthy, Watch } from "./observed/last-healthy.ts";
export { createSeenHealthy, healthyRecord } from "./observed/last-healthy.ts";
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
} from "./observed/part-faults.ts";
export {
  alertsKey,
  alertsRecord,
  type BmcAlert,
  type BmcAlerts,
  type BmcIdentity,
  type Disproof,
  endOfSilence,
  freshLeaseMs,
  hostLabel,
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
  silentHostOf,
  type VmHost,
  type Watts,
  wattsKey,
} from "./observed/power.ts";
export {
  bmcFailureText,
  isMissedReading,
  type PowerFailure,
  powerFailureOf,
  powerFailureText,
  retryIfMissed,
} from "./observed/power-failure.ts";
export {
  type GapFinding,
  type Life,
  type LifeMark,
  mayBeBooting,
  possibleBoot,
  startTexts,
  whyUnderRepair,
} from "./observed/start-signs.ts";
export { approvalCommand } from "./problems/approval-command.ts";
export {
  type Action,
  applyManifest,
  type Command,
  commandText,
  fenceCommand,
  isCommand,
  lightsout,
  program,
  type Verb,
} from "./problems/command.ts";
export { kindOfEntry, offersCommand } from "./problems/entry.ts";
export { findProblemHelp, helpLines, type ProblemHelp } from "./problems/help/mod.ts";
export { type ProblemKind, traitsOf } from "./problems/kinds.ts";
export type { Attention, AttentionEntry, NewEntry, StoredEntry } from "./problems/list.ts";
export { createAttention } from "./problems/list.ts";
export type { LocalProblem } from "./problems/local-problems.ts";
export { type Problem, type ProblemSource, problemId } from "./problems/problem.ts";
export { renderProblem } from "./problems/render.ts";
export { type Advice, type ManualCode, needsPerson, type Suggestion, suggestionsOf } from "./problems/suggestion.ts";
export type { ActCode } from "./runs/act-code.ts";
export { type Claim, createClaims } from "./runs/claims.ts";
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
} from "./runs/function.ts";
export {
  distinctWarnings,
  loadWarnings,
  type RunWarnings,
  runWarningsRecord,
  warningKey,
  warningLine,
  warningsOfFunction,
} from "./runs/function-warnings.ts";
export type { PastAct } from "./runs/interruptions.ts";
export { interruptionOf, isCommitted, pastActs, revisionOf, whyNotReplayed, withValidApprovals } from "./runs/interruptions.ts";
export type { Entry, Fact, Obligation, OutcomeCode, ResumeDecision, RunFault, RunStatus, Verdict } from "./runs/journal.ts";
export {
  isFinished,
  journalSubject,
  proposalSource,
  RunLostError,
  readJournal,
  runIdOf,
  runOfSource,
  sourceOfRun,
} from "./runs/journal.ts";
export { hasActed, hasCut, lastAct, lastDisruption, lastStart, openObligations, outcomeOf, waitsFor } from "./runs/journal-queries.ts";
export { hypervisorApproval, nameToConfirm } from "./runs/named-approval.ts";
export {
  codeOfAct,
  endingText,
  isEndedByPerson,
  needlessCode,
  outcomeOfEnd,
  outcomeOfRun,
  outcomeText,
  type RunOutcome,
} from "./runs/outcome.ts";
export type { ActVerb, Permit } from "./runs/permit.ts";
export { admit, cutsPower, reboots, switchesOff, switchesOn } from "./runs/permit.ts";
export { latestPower, type Switched } from "./runs/power-latest.ts";
export { checksWhole, isRepair, isSickRepair } from "./runs/repair-kinds.ts";
export type { Rate, Reservations, Use } from "./runs/reservations.ts";
export { createReservations, createSlot, parseRate } from "./runs/reservations.ts";
export { restartedBy, restartedOtherwise, restartsMachine } from "./runs/restarts.ts";
export { guardText, runText } from "./runs/run-words.ts";
export type { RunSummary, Runs } from "./runs/runs.ts";
export { completeKey, createRuns, finishedRunNames, maxClockSkewMs, readNewest } from "./runs/runs.ts";
export { stallOf } from "./runs/stalls.ts";
export { cordonStep, drainStep, uncordonStep } from "./runs/step-names.ts";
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
} from "./runs/step-titles.ts";
export { summaryWithJournal } from "./runs/summary-with-journal.ts";
export { acceptableProblems, type DescribeFaults, type Fault, readAccepted } from "./runtime/acceptances.ts";
export { Approved } from "./runtime/approved.ts";
export { type BaseContext, createSlots, type RunName, type RuntimeContext, type RuntimeLog } from "./runtime/context.ts";
export { createControl } from "./runtime/control.ts";
export {
  type Controller,
  type ControllerContext,
  type Release,
  type Round,
  type RunningController,
  runController,
} from "./runtime/controller/controller.ts";
export {
  allowForRealTimeouts,
  type ControllerHealth,
  controllerHealth,
  isBroken,
  registerController,
} from "./runtime/controller/health.ts";
export {
  createSettling,
  type Input,
  recordChanges,
  resyncMs,
  shareSubscription,
  storeChanges,
  watchAll,
  withRest,
} from "./runtime/controller/inputs.ts";
export { isLeader, whileLeading } from "./runtime/controller/leader.ts";
export { controllerProblem } from "./runtime/controller/problems.ts";
export { controllerSources, type SiteController } from "./runtime/controller/site-controller.ts";
export { defineTimers, handOverTimers, type TimerOwner } from "./runtime/controller/timers.ts";
export { adminActions, approvalRefusal, hasRole, maxAttestationMs } from "./runtime/event-rules.ts";
export { saveTimers } from "./runtime/expiry-keeper.ts";
export type {
  FunctionStep,
  InvokeOptions,
  InvokeResult,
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
export {
  type BuiltinAct,
  type BuiltinApproval,
  type BuiltinStep as Step,
  type Needless,
  neverNeedless,
  resolvedIf,
} from "./runtime/needless.ts";
export { isDecidedByPerson, noAnswer } from "./runtime/run/approve.ts";
export { askGuards, previews, verdictOfError, worst as worstVerdict } from "./runtime/run/ask-guards.ts";
export { overdueId } from "./runtime/run/child-steps.ts";
export { callerOutsideProduct, siteLocationOf } from "./runtime/run/faults.ts";
export { backstop, withBackstop } from "./runtime/run/limits.ts";
export { forgetMarks } from "./runtime/run/marks.ts";
export { planEvent } from "./runtime/run/plan.ts";
export { isAutomaticRestart, originOf } from "./runtime/run/reason.ts";
export { StalledError } from "./runtime/run/stall.ts";
export { isOutage, noDeadline } from "./runtime/run/waits.ts";
export { codeOf, leavesGateUnawaited } from "./runtime/unawaited-gate.ts";
export { channelMemberName, unlistedName } from "./runtime/unlisted-people.ts";
export { whyNotAt } from "./runtime/wake-time.ts";
export { type Accepted, refuseReserved, reservedField } from "./runtime/worker/accept.ts";
export { defaultRetention, type Retention } from "./runtime/worker/housekeeping.ts";
export { intakeConsumers } from "./runtime/worker/intake.ts";
export type { Office, PrecedenceTable } from "./runtime/worker/office.ts";
export type { Loss } from "./runtime/worker/recovery-rounds.ts";
export {
  emitRound,
  endLoss,
  nextRounds,
  reportLosses,
  roundsController,
  startConfirmedRound,
  startRounds,
} from "./runtime/worker/recovery-rounds.ts";
export { summaryFromJournal } from "./runtime/worker/run-index.ts";
export type { BaseOptions, GuardSources, Worker, WorkerOptions } from "./runtime/worker/worker.ts";
export { createWorker, createWorkerBase, createWorkerOn } from "./runtime/worker/worker.ts";
export { permissionEnd, startTimer, type Timed } from "./state/expiry.ts";
export { type FleetPicture, recordsIn } from "./state/fleet-picture.ts";
export type { Incident, Incidents } from "./state/incidents.ts";
export {
  changeIncident,
  confirmsFence,
  createIncidents,
  incidentEventId,
  isRecovery,
  withManualFence,
  withoutManualFence,
} from "./state/incidents.ts";
export type { Ledger, LedgerEntry } from "./state/ledger.ts";
export {
  createLedger,
  endAsleep,
  endCut,
  endShed,
  failedRevival,
  isAsleep,
  isLeftHalfInstalled,
  isStandingOrder,
  oldEtcdText,
  replaceDesired,
  setShed,
  standingCut,
  standingLeftOff,
  standingOrderCode,
  switchedOffBy,
  withLife,
} from "./state/ledger.ts";
export { confirmOffCommand, type ManualFence, manualFenceOf, manualFenceText, vmFenceText } from "./state/manual-fence.ts";
export { type PauseSetting, pausesIn, readPause, setPause } from "./state/pauses.ts";
export { deciderOf, isUnattended, type Payer, payerOf, senders } from "./state/senders.ts";
export type { Attestation, Drill, Hold, HoldScope, NodeHold, Settings, Trust } from "./state/settings.ts";
export { activeSettings, covers, createSettings, frozenByLightsout, holdEnd, holdsCovering, pinKey, settingsOf } from "./state/settings.ts";
export { createStorms, type Storm, type Storms } from "./state/storms.ts";
export { checkFormat, checkUsable, type StoreState, storeFormat } from "./store/format.ts";
export { instanceLossRecord, runningInstances } from "./store/instances.ts";
export { clearLeases, type KnownMachines, type LeaseTimes, machinesOfWorkers, shareOf } from "./store/leases.ts";
export { createMemoryStore } from "./store/memory-store.ts";
export { createRecords, followBucket, type Records } from "./store/records.ts";
export { noteRestored } from "./store/restored.ts";
export { agreeOnKey, checkEventKey, createSigner, eventKeySetting } from "./store/signature.ts";
export type {
  Appended,
  Bucket,
  EventStore,
  Kv,
  KvEntry,
  Log,
  LogRecord,
  Stop,
  StoreHealth,
  StoreSpace,
  Stream,
  Subject,
} from "./store/store.ts";
export { allBuckets, allStreams, checkName, decodeToken, encodeToken, hasWildcard, isName, matches, type Signer } from "./store/store.ts";
export type { Cursor, ReadableStore, StoreFiller, StoreReader } from "./store/transfer.ts";
export {
  type BucketCopy,
  bucketCopy,
  type MachineRecord,
  machineRecord,
  machineToken,
  type SingleRecord,
  singleRecord,
} from "./store/typed-records.ts";
export { withWriteHealth } from "./store/write-health.ts";
export { backoffMs } from "./util/backoff.ts";
export { limitBytes, readAll, TooLongError } from "./util/byte-limit.ts";
export type { Ages, AgeTimers, Clock } from "./util/clock.ts";
export { agesIn, createAges, scaledClock, systemClock } from "./util/clock.ts";
export { traced } from "./util/debug.ts";
export { jsonText } from "./util/deep-json.ts";
export type { Duration } from "./util/duration.ts";
export {
  dayMs,
  durationPattern,
  durationSpelling,
  hourMs,
  humanDuration,
  isDuration,
  milliseconds,
  minuteMs,
  perRequest,
  readDuration,
} from "./util/duration.ts";
export type { DeviceErrorCode, Effect } from "./util/errors.ts";
export {
  BusyError,
  DeniedError,
  DeviceError,
  effectOf,
  explain,
  GateClosedError,
  GateMissedError,
  hasUnknownEffect,
  isDeviceFailure,
  isRejection,
  LightsoutError,
  messageOf,
  pauseAfterRefusal,
  RefusedError,
  TerminalError,
  UnsupportedError,
} from "./util/errors.ts";
export type { Json, StepResult } from "./util/json.ts";
export { canonical, isObject, isSameJson, jsonOf, present } from "./util/json.ts";
export { coalesced, createPause, filterAsync, forEachConcurrently, jittered, mapInSlices, startPolling } from "./util/loops.ts";
export { cached, memoize, shareReadings } from "./util/memoize.ts";
export { oneAtATime, oneAtATimeByKey } from "./util/one-at-a-time.ts";
export { answerOrReason, ifAnswered, ignoreDeviceFailure, onDeviceFailure } from "./util/readings.ts";
export { edits, nearest } from "./util/text/nearest.ts";
export { personText } from "./util/text/person-text.ts";
export { cut, excerpt, harmless, harmlessJson } from "./util/text/sanitize.ts";
export { shellWord } from "./util/text/shell-word.ts";
export { abridged, counted, listed, plural } from "./util/text/words.ts";
export { onClock, raceAbort, timeoutOn, withDeadline, withinOr, withTimeout } from "./util/time-limits.ts";
export { type Dated, elapsedBetween, momentOf } from "./util/uptime.ts";
export { fullVersion, isAtLeast, isOlder, minorOf, parseVersion, talosVersionIn, versionPattern } from "./util/versions.ts";
