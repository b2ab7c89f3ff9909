import { randomUUID } from "node:crypto";
import { createBus, type StoredEvent } from "../../bus/bus.ts";
import { createSecrets, type SiteSecrets } from "../../bus/secrets.ts";
import type { EventDefinition, Incoming } from "../../catalogue/define-event.ts";
import { eventsOf } from "../../catalogue/shadowing.ts";
import { createLocalProblems, withLocalProblems } from "../../problems/local-problems.ts";
import type { Approvals, FunctionSpec, Guard, Precedence } from "../../runs/function.ts";
import { parseRate } from "../../runs/reservations.ts";
import { createRuns, type Runs } from "../../runs/runs.ts";
import { createFleetPicture, recordsIn } from "../../state/fleet-picture.ts";
import { type KnownMachines, type LeaseTimes, leaseTimes } from "../../store/leases.ts";
import { type Restored, readRestored } from "../../store/restored.ts";
import { decodeToken, type EventStore, type Stop } from "../../store/store.ts";
import type { Clock } from "../../util/clock.ts";
import { createSharedTimer } from "../../util/clock.ts";
import { type BaseContext, createSlots, type RuntimeContext, type RuntimeLog } from "../context.ts";
import { runController } from "../controller/controller.ts";
import { leaveToPeople, type MakeSafe } from "../interruption.ts";
import { type Accepted, accept, type Prepare } from "./accept.ts";
import { createActiveRuns } from "./active-runs.ts";
import { createAdmission } from "./admission.ts";
import { cleanupController, defaultRetention, type Retention } from "./housekeeping.ts";
import { startIntake } from "./intake.ts";
import { createWorkerLease } from "./lease.ts";
import { type Office, officeOf, type PrecedenceTable, precedenceOf } from "./office.ts";
import { createOrphanScan } from "./orphan-scan.ts";
import { rebuildIndex } from "./run-index.ts";
import { createRunSignals } from "./signals.ts";
import { takeoverController, takeReleased, type WorkerParts } from "./takeover.ts";

export interface BaseOptions {
  readonly site: string;
  readonly store: EventStore;
  readonly clock: Clock;
  readonly functions: readonly FunctionSpec[];
  /** Default: no run takes a machine over from another. A table names, for each function, the functions that it takes over from. */
  readonly precedence?: Precedence | PrecedenceTable;
  /** Event types in addition to the built-in catalogue. */
  readonly events?: readonly EventDefinition[];
  /** Throws if an event must be refused, for example because its machine is unknown. */
  readonly check?: (definition: EventDefinition, data: unknown) => void;
  /**
   * Called for each accepted event that will start an acting run, before the event is stored. It may open connections that the run will
   * need. It must change nothing and must not throw. The run may never start, or start on another worker.
   */
  readonly prepare?: Prepare;
  /** Given to functions as the port `secrets`, and masked in what they store. Default none. */
  readonly secrets?: SiteSecrets;
}

export interface WorkerOptions {
  readonly ports: Readonly<Record<string, unknown>>;
  /** Creates the guards that are asked before every act. Called once, while the worker is created. */
  readonly guards: (sources: GuardSources & { readonly runtime: Office }) => readonly Guard[];
  /** Default: an interrupted run that has acted is left to a person. */
  readonly makeSafe?: MakeSafe;
  readonly planActs?: RuntimeContext["planActs"];
  readonly explainOutage?: RuntimeContext["explainOutage"];
  readonly notify?: RuntimeContext["notify"];
  readonly log?: RuntimeLog;
  /**
   * How many runs may work at the same time; default 32. Each of a site's functions has its own limit of this size. Operators' runs do not
   * count.
   */
  readonly slots?: number;
  readonly approvers?: string;
  /** Which kinds of plans need a second person's approval; default none. */
  readonly approvals?: Approvals;
  readonly leases?: LeaseTimes;
  /** The information about the worker's machines that is published in its lease. */
  readonly machines?: KnownMachines;
  /** Overrides the default times for which finished runs and dead letters are kept. */
  readonly keep?: Partial<Retention>;
  readonly replay?: boolean;
}

/** What a worker's guards may read: everything that the worker shares, except the guards themselves. */
export interface GuardSources {
  readonly runtime: Omit<RuntimeContext, "guards">;
  readonly runs: Runs;
}

/** The part of a worker that needs no ports. Ports that read the fleet picture or send events are built on this part. */
export interface WorkerBase {
  readonly runtime: BaseContext;
  /** Throws if `accept` would refuse an event because of its data, such as an unknown machine. */
  readonly check: BaseOptions["check"];
  accept(incoming: Incoming): Promise<Accepted>;
}

/** A worker starts runs for events, executes them, and takes over the runs of workers that died. */
export interface Worker extends WorkerBase {
  readonly runtime: RuntimeContext;
  /** @deprecated Use `runtime`. */
  readonly office: Office;
  readonly runs: Runs;
  start(): Promise<void>;
  /** Takes no new runs, waits for acts in progress, and releases all runs for other workers. */
  stop(): Promise<void>;
  /** Resolves when this worker executes no run. Parked runs do not count. */
  idle(): Promise<void>;
}

const silent: RuntimeLog = { fact: () => undefined, note: () => undefined };

/** How long uses of a budget are remembered: for the longest window, but at least a week, because the configuration may change. */
const longestWindow = (functions: readonly FunctionSpec[]): number => {
  const rates = functions.flatMap(({ budget, limit = {} }) =>
    [...Object.values(limit), budget?.perMachine ?? [], budget?.fleet ?? []].flat(),
  );
  return Math.max(7 * 86_400_000, ...rates.map((rate) => parseRate(rate).windowMs));
};

/** Creates the first part of a worker. `createWorkerOn` adds the rest. */
export function createWorkerBase(options: BaseOptions): WorkerBase {
  const { store, clock, site, functions, check, precedence = {}, prepare, secrets = createSecrets() } = options;
  const records = recordsIn(store, clock, longestWindow(functions));
  const localProblems = createLocalProblems(clock);
  const runtime: BaseContext = {
    site,
    store,
    clock,
    bus: createBus(store, eventsOf(functions, options.events), secrets),
    picture: createFleetPicture(store, clock),
    ...records,
    localProblems,
    attention: withLocalProblems(records.attention, localProblems, clock),
    specs: functions,
    check,
    secrets,
    precedence: typeof precedence === "function" ? precedence : precedenceOf(precedence),
  };
  return { runtime, check, accept: (incoming) => accept(runtime, incoming, { check, prepare, freshId: randomUUID }) };
}

/** Creates a worker in one step. Use this if the ports do not depend on the worker's base. */
export const createWorker = (options: BaseOptions & WorkerOptions): Worker => createWorkerOn(createWorkerBase(options), options);

/** Creates a worker on a base from `createWorkerBase`, without starting it. */
export function createWorkerOn(base: WorkerBase, options: WorkerOptions): Worker {
  const { store, clock, secrets } = base.runtime;
  const { log: output = silent, leases = leaseTimes } = options;
  const log: RuntimeLog = {
    fact: (run, fact) => output.fact(run, fact),
    note: (level, message, ...about) => output.note(level, secrets.mask(message), ...about),
  };
  const lease = createWorkerLease({ store, clock, times: leases, log, machines: options.machines });
  let restored: Restored | undefined;
  const shared: GuardSources["runtime"] = {
    ...base.runtime,
    ports: { secrets: secrets.port, ...options.ports },
    makeSafe: options.makeSafe ?? leaveToPeople,
    planActs: options.planActs,
    explainOutage: options.explainOutage,
    notify: options.notify,
    slots: createSlots(options.slots ?? 32),
    workTimer: createSharedTimer(clock, 5000),
    indexTimer: createSharedTimer(clock, 250),
    approvers: options.approvers ?? "operators",
    approvals: options.approvals ?? { wipes: "anybody", fleet: "anybody" },
    replay: options.replay ?? false,
    log,
    worker: lease.worker,
    restored: () => restored,
  };
  const runs = createRuns(store);
  const orphans = createOrphanScan(clock);
  const guards: Guard[] = [];
  const office = officeOf(shared, guards, orphans);
  guards.push(...options.guards({ runtime: office, runs }));
  const runtime: RuntimeContext = { ...shared, guards };
  const active = createActiveRuns(runtime, runs, orphans);
  const lost = () => {
    log.note("error", "this instance lost its lease because it stalled or could not reach the store, and has stopped working on its runs");
    active.drop();
  };
  const signals = createRunSignals(runtime, active, orphans);
  const halted = new AbortController();
  const admission = createAdmission(runtime, options.machines?.count ?? 0);
  const parts: WorkerParts = {
    runtime,
    runs,
    active,
    admission,
    signals,
    orphans,
    leased: lease.held,
    isOwn: lease.isOwn,
    halted: halted.signal,
  };
  let stops: Stop[] = [];
  let stopSignals: Stop | undefined;

  return {
    runtime,
    office,
    runs,
    async start() {
      restored = await readRestored(store);
      await lease.begin(lost);
      await runtime.settings.migrateHolds();
      const from = await runtime.bus.position();
      const deliver = (item: StoredEvent) => {
        signals.deliver(item);
        void takeReleased(parts, item);
      };
      stopSignals = await runtime.bus.follow(from, deliver);
      signals.deliversAfter(from);
      stops.push(await store.kv.watch("claims", (machine) => active.wake(decodeToken(machine))));
      // Also notices workers that start and die between two scans, because they leave runs too.
      stops.push(await store.kv.watch("leases", orphans.saw));
      await rebuildIndex(runtime, runs);
      const keep = { ...defaultRetention, ...options.keep };
      // `stop` does not wait for these controllers, because they may be waiting for the store.
      for (const controller of [takeoverController(parts, leases), cleanupController(runtime, runs, keep)])
        if (!halted.signal.aborted) halted.signal.addEventListener("abort", runController(runtime, controller));
      stops.push(await startIntake(parts));
    },
    async stop() {
      halted.abort();
      await Promise.all(stops.map((stop) => stop()));
      stops = [];
      // Signals are stopped only after the runs are released. A step such as a drain may continue for minutes, and a request with higher
      // priority must still reach its run.
      await active.release();
      await stopSignals?.();
      stopSignals = undefined;
      await lease.end();
      await runtime.picture.stop();
    },
    accept: base.accept,
    check: base.check,
    idle: active.idle,
  };
}
