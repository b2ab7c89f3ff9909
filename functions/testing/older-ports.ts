// A site's test may pass handwritten ports that were made for an earlier release. Such ports lack newer members that the runbooks require.

import { type FunctionSpec, UnsupportedError } from "#events";
import type { PublicPorts } from "../shared/define/define.ts";
import { whyPodsStay } from "./evictions.ts";

const nothing = async (): Promise<undefined> => undefined;

/** Adds the missing members to a port. A complete port is returned unchanged, because a test may replace its methods later. */
function withMissing(port: object | undefined, members: object): object {
  const missing = Object.entries(members).filter(([name]) => Reflect.get(port ?? {}, name) === undefined);
  return port && missing.length === 0 ? port : Object.assign(Object.create(port ?? null), Object.fromEntries(missing));
}

function completeTalos(talos: PublicPorts["talos"]): object {
  const of = (machine: string, at?: string): object => {
    const unsupported = (): Promise<never> => Promise.reject(new UnsupportedError(machine, "this reading", "the test's port lacks it"));
    return withMissing(talos.of(machine, at), { bootMarker: unsupported, uptimeMs: unsupported, services: unsupported });
  };
  return Object.assign(Object.create(talos), { of });
}

function complete(ports: Partial<PublicPorts>): never {
  const { evictions, history, restrictions, talos } = ports;
  return {
    ...ports,
    evictions: evictions && withMissing(evictions, { whyPodsStay }),
    history: history && withMissing(history, { eventAgo: nothing, life: nothing, noteLife: nothing, apiOutageDuringLoss: nothing }),
    restrictions: withMissing(restrictions, {
      trials: { of: nothing },
      recordCheck: nothing,
      quarantineForCheck: nothing,
      outForRepair: nothing,
    }),
    talos: talos && completeTalos(talos),
  } as never;
}

/** The same runbook, with an empty answer for each newer member that its ports lack. */
export function acceptingOlderPorts(runbook: FunctionSpec): FunctionSpec {
  const { handler, notes } = runbook;
  return {
    ...runbook,
    notes: notes && { ...notes, read: (machine, ports, signal) => notes.read(machine, complete(ports), signal) },
    handler: (context) => handler({ ...context, ports: complete(context.ports) }),
  };
}
