export { createCli } from "./cli.ts";
export { exitCodes, Failure } from "./failure.ts";
export { rackLines } from "./rack-table.ts";
export type { Check, CliHooks, DemoAsked, InitAsked, InitLeft, InitMachine, InitMade, Terminal } from "./shell.ts";
export { createPrinter } from "./terminal.ts";
export { paint, printable, shortened } from "./text.ts";
