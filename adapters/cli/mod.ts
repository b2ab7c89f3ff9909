export { createCli } from "./cli.ts";
export { exitCodes, Failure } from "./failure.ts";
export { machineTable } from "./machine-table.ts";
export type {
  Check,
  CliHooks,
  DemoOptions,
  InitCluster,
  InitDisk,
  InitInstall,
  InitMachine,
  InitOptions,
  InitResult,
  SkippedDevice,
  Terminal,
} from "./shell.ts";
export { createPrinter } from "./terminal.ts";
export { paint, printable, shortened } from "./text.ts";
