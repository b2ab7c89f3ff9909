import type { ActVerb, CloudEvent, FunctionSpec, FunctionStep, IfInterrupted, Json, Step } from "#events";
import { defaultBudget } from "../rules/budget.ts";
import type { RunbookId } from "../rules/descriptions.ts";
import { type ActingTraits, defaultTraits, type FunctionWithTraits, type NonActingTraits } from "../rules/traits.ts";
import { askingOnce } from "./ask-once.ts";
import { type defineFunction, type FunctionOptions, type Ports, portNames, specOf, type UnfinishedRunbook } from "./define.ts";
import { portsFor, portsForRequest } from "./hypervisor-ports.ts";

/** A runbook does not compile without its safety traits. */
type ActsAndTraits =
  | { readonly acts: readonly ActVerb[]; readonly traits: ActingTraits }
  | { readonly acts?: never; readonly traits: NonActingTraits };

type Use = keyof Ports;
const uses = portNames.filter((name) => name !== "secrets") as Use[];

type Handler<Data> = (context: {
  event: CloudEvent<Data>;
  step: Omit<FunctionStep, "approve"> & Step;
  ports: Ports;
}) => ReturnType<Parameters<typeof defineFunction>[1]>;

type RunbookOptions<Data> = Omit<FunctionOptions<Data, Use>, "id" | "replaces" | "acts" | "limit" | "uses" | "ifInterrupted" | "notes"> &
  ActsAndTraits & {
    readonly id: RunbookId;
    readonly ifInterrupted?: IfInterrupted<UnfinishedRunbook>;
    readonly notes?: { readonly step: string; readonly read: (machine: string, ports: Ports, signal: AbortSignal) => Promise<Json> };
    /** Every restart counts against the site's `guards.budget`. By default, only restarts that no operator has requested count. */
    readonly usesSiteBudget?: true;
  };

/** Declares a built-in function: `defineFunction` with traits and all ports. */
export function defineRunbook<Data>(options: RunbookOptions<Data>, handler: Handler<Data>): FunctionSpec {
  const { id, ifInterrupted, traits, usesSiteBudget } = options;
  const run: typeof handler = async (context) => {
    const ports = portsForRequest(context.event.data, traits, context.ports);
    return await handler({ ...context, ports: context.step.self.isPlan ? askingOnce(ports) : ports });
  };
  const finish = traits.acceptsHypervisor && ifInterrupted?.finish;
  const finishing = finish && {
    ...ifInterrupted,
    finish: (open: UnfinishedRunbook) => finish({ ...open, ports: portsFor(open.machine, open.ports) }),
  };
  // `withBudgets` replaces the default with the configured budget.
  const declared = { ...options, uses, ...(finishing && { ifInterrupted: finishing }), ...(usesSiteBudget && { limit: defaultBudget }) };
  // `specOf` promises only the public ports. `createSiteWorker` passes the full `Ports`, which the compiler checks there.
  const spec = specOf<Data, Use>(declared as FunctionOptions<Data, Use>, run as never);
  const runbook: FunctionWithTraits = {
    ...spec,
    countsSleeps: true,
    hasBackstop: true,
    traits: { ...defaultTraits, ...traits, runbook: id },
  };
  return runbook;
}
