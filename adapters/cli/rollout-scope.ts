import { listed } from "#plain";
import { Failure } from "./failure.ts";
import { readMachine } from "./scope.ts";

/** Requires exactly one of: machines, `--pool` and `--all`. Returns the named machines, and the scope in words. */
export function readRolloutScope(
  verb: string,
  names: readonly string[],
  { all, pool }: { readonly all: boolean | undefined; readonly pool: string | undefined },
): { readonly machines: string[] | undefined; readonly what: string } {
  if ([names[0], pool, all].filter((one) => one !== undefined).length !== 1)
    throw new Failure("usage", `Specify what to ${verb}`, { hint: "Use exactly one of: machine names, --pool <pool> or --all" });
  const machines = names.length > 0 ? names.map(readMachine) : undefined;
  return { machines, what: machines ? listed(machines) : pool === undefined ? "all machines" : `the pool ${pool}` };
}
