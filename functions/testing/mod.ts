/** The entry point for tests of users' own functions: `import { testRun, createFakeWorld } from "lightsout/testing"`. */
export {
  createFakeTime,
  createIncarnation,
  createScaledTime,
  type FakeClock,
  type FakeTime,
  type History,
  type HitOptions,
  type Incarnation,
  line,
  type Point,
  type Scenario,
  steadyClock,
  type TestRun,
} from "#events/testing/mod.ts";
export type { Written } from "./boot.ts";
export type { FakeConfigs } from "./configs.ts";
export type { FakeEtcd, FakeMember } from "./etcd.ts";
export { createFakeWorld, type FakeMachineOptions, type FakeWorld, type FakeWorldOptions } from "./fakes.ts";
export type { BmcFaults, FakeApi, FakeOutlet, FakePod, HostFaults } from "./faults.ts";
export type { FakeGpu, FakeGpus, GpuFailure } from "./gpus.ts";
export { type Did, type FakeMachine, type NodeMarks, nothingDone } from "./machine.ts";
export type { FakeDrills, FakePolicy, FakeSnapshots, FakeStorage } from "./memory-ports.ts";
export type { FakeNetboot } from "./netboot.ts";
export type { FakeCni, FakeKubeconfig } from "./new-cluster.ts";
export { crashEverywhere, type TestRunOptions, testRun } from "./runs.ts";
export type { Cure, FakeSickness, Sickness, SicknessKind, SicknessOptions } from "./sickness.ts";
export type { FakeDisk, FakeSlot, FakeSystem, TalosFaults } from "./system.ts";
export { createFakeUps, type FakeUps } from "./ups.ts";
export type { FakeWorkload, FakeWorkloads } from "./workloads.ts";
