import { nameToConfirm } from "../runs/named-approval.ts";
import { type Action, lightsout } from "./command.ts";

/** The command that approves the request of a run. */
export const approvalCommand = (run: string, step: string | undefined, machine: string): Action =>
  nameToConfirm(step, machine) ? lightsout("approve", run, "--confirm", machine) : lightsout("approve", run);
