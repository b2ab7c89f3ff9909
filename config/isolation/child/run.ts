// Runs a handler in the child, and turns each mistake that would end or block a process into a failure of its run.
import type { Inventory } from "#adapters/inventory/port.ts";
import { type Duration, isDuration, isObject, LightsoutError, milliseconds } from "#events";
import { siteLocationOf, withFrame } from "#events/runtime/run/faults.ts";
import { watchMissing } from "#events/runtime/run/unlisted-ports.ts";
import { portNames } from "#functions/shared/define/define.ts";
import type { ChildApi, RunRequest } from "../protocol.ts";
import { withKeptMachines } from "./inventory.ts";
import type { Owner, Owners } from "./owners.ts";
import { withJsonResults } from "./results.ts";

/** How many calls of ports may be open at once, at least. Without a limit, a loop that awaits nothing would flood a BMC. */
export const minOpenCalls = 1000;

/** The longest `timeout` among the arguments of a step. */
const timeoutOf = (args: readonly unknown[]): number =>
  Math.max(0, ...args.map((arg) => (isObject(arg) && isDuration(arg.timeout as string) ? milliseconds(arg.timeout as Duration) : 0)));

interface WatchedSteps {
  readonly step: object;
  /** The step that has not ended yet. */
  open(): { readonly call: string; readonly name: string; readonly at: string | undefined } | undefined;
}

/** Notes where each step is called, because errors of ports and of `fetch` have no frame in the site's code. */
function watchSteps(remote: object, owner: Owner, owners: Owners): WatchedSteps {
  const open = new Set<NonNullable<ReturnType<WatchedSteps["open"]>>>();
  const watch =
    (call: string, method: (...args: unknown[]) => unknown) =>
    (...args: unknown[]): unknown => {
      const name = String(args[0]);
      if (!owner.fail) throw new LightsoutError("LO_RUN_ENDED", `step "${name}" was called after its run had ended. Await every step`);
      const at = siteLocationOf(new Error(), owner.file) ?? owner.at;
      const result = method(...args);
      if (!(result instanceof Promise)) return result;
      const entry = { call, name, at };
      open.add(entry);
      owners.update(Object.assign(owner, { at, allowedMs: timeoutOf(args) }));
      return result.finally(() => {
        open.delete(entry);
        if (owner.allowedMs) owners.update(Object.assign(owner, { allowedMs: 0 }));
      });
    };
  const members = Object.entries(remote).map(([key, member]) => [key, typeof member === "function" ? watch(key, member) : member]);
  return { step: Object.fromEntries(members), open: () => open.values().next().value };
}

export async function runEntry(
  { abandoned, context: fetchContext, file, inventoryId, machineCount, missedPort, run }: RunRequest,
  entry: (context: never) => unknown,
  owners: Owners,
): ReturnType<ChildApi["run"]> {
  const { promise: failed, reject: fail } = Promise.withResolvers<never>();
  const calls = { open: 0, max: Math.max(minOpenCalls, 4 * machineCount) };
  const owner: Owner = { file, run, calls, resources: [] };
  owner.fail = (error) => {
    owner.isStopped = true;
    fail(error);
  };
  const abandon = (): void => owner.fail?.(abandoned.reason);
  abandoned.addEventListener("abort", abandon);

  const context = owners.within(owner, fetchContext);
  const steps = watchSteps(withJsonResults(context.step), owner, owners);
  const { inventory } = context.ports as { readonly inventory?: Inventory };
  const listed = { ...context.ports, ...(inventory && { inventory: withKeptMachines(inventory, inventoryId) }) };
  const ports = watchMissing(listed, (name) => portNames.includes(name) && missedPort(name));
  const work = async (): Promise<unknown> => {
    const value = await entry({ ...context, step: steps.step, ports } as never);
    const open = steps.open();
    if (open) {
      const error = new Error(`step "${open.name}" was not awaited. Add await before step.${open.call}`);
      throw withFrame(Object.assign(error, { stack: "" }), open.at);
    }
    await owners.linger(owner);
    return value;
  };
  try {
    return { value: await Promise.race([owners.within(owner, work), failed]) };
  } catch (error) {
    owner.isStopped = true;
    return { error, at: siteLocationOf(error, file) ?? owner.at };
  } finally {
    abandoned.removeEventListener("abort", abandon);
    Object.assign(owner, { fail: undefined, resources: undefined });
  }
}
