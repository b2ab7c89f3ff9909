import { recoveriesRequested, recoveryRequested } from "#events";
import { fieldsOf } from "../../shared/rules/journals.ts";

/** The machines of a request for recoveries; empty for any other event. */
export function machinesToRecover(type: string | undefined, data: unknown): string[] {
  if (![recoveryRequested, recoveriesRequested].some((request) => request.type === type)) return [];
  const { machine, machines } = fieldsOf(data);
  return [machine, machines].flat().filter((name) => typeof name === "string");
}
