import type { EventStore, RunSummary } from "#events";
import type { FakeClock, FakeWorld } from "#functions/testing/mod.ts";
import type { Hypervisors } from "#test/functions/hypervisors/mod.ts";
import type { SlowDevices } from "#test/functions/slow-devices.ts";
import type { Hardware } from "#test/ordinary/hardware.ts";
import type { Observed } from "./observed.ts";
import type { OnCall } from "./on-call.ts";
import type { Process } from "./process.ts";

/** The parts of the simulation that happenings can read and change. */
export interface Scene {
  readonly world: FakeWorld;
  readonly hypervisors: Hypervisors;
  readonly bmcs: SlowDevices;
  /** The cord and the console of a machine. Only operators who follow advice use them. */
  hardwareOf(machine: string): Hardware;
  readonly store: EventStore;
  readonly clock: FakeClock;
  readonly observed: Observed;
  readonly onCall: OnCall | undefined;
  /** All processes that were started, including dead ones. */
  readonly processes: readonly Process[];
  /** Starts another process, with a clock of its own. */
  start(): void;
  /** Changes the configuration and makes this process reload it. */
  reload(process: Process): void;
  /** How often `reload` was called. */
  reloads: number;
  /** Runs `work` after a delay, unless the history has ended by then. */
  later(seconds: number, work: () => void): void;
  /** Whether work that was given to `later` is still to come. */
  isPending(): boolean;
  /** Runs that work now. */
  runPending(): void;
  /** How often Lightsout was upgraded. Each time, the processes that start later have a new revision of every function. */
  upgrades: number;
  /** While true, every request is sent three times, as if its responses were lost. */
  retriesRequests: boolean;
  /** True once everything was repaired at the end of the history. No happening may cause a fault afterwards, and the operator leaves. */
  isRepaired: boolean;
  /** Sends an event through the operator API of a running process. */
  send(type: string, data: object, how?: { readonly id?: string; readonly external?: boolean }): void;
  /** Unfinished runs, the oldest first. */
  unfinished(): Promise<readonly RunSummary[]>;
}
