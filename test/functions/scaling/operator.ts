import { isBuiltin } from "#config/wire/functions.ts";
import { createOperatorApi, type OperatorOptions } from "#functions/operator/operator.ts";
import { createScreen } from "#functions/operator/screen/screen.ts";
import { createFakeOperator } from "#test/adapters/http/operator.ts";
import type { Rig } from "../rig.ts";

/** The operator's API over a site, without the parts that need a configuration. */
export function operatorOf({ guardsOver, ports, worker }: Rig) {
  const options: Partial<OperatorOptions> = {
    ...{ worker, ports, ingress: "test", version: "0", drills: false, stopFile: () => undefined, pinOf: async () => undefined },
    limits: ports.policy.storm,
    clusterHealth: () => ({ ok: true, detail: "" }),
    configs: createFakeOperator().configs,
    guardsOver,
  };
  return createOperatorApi(options as OperatorOptions);
}

/** What the dashboard reads of a site. */
export function screenOf(rig: Rig) {
  const { ports, runtime, worker } = rig;
  const clusterHealth = () => ({ ok: true, detail: "" });
  return createScreen({
    runtime,
    ports,
    clusterHealth,
    isBuiltin,
    runs: worker.runs,
    operator: operatorOf(rig),
    scheduled: () => [],
    operations: {},
  });
}

/** Keeps the fake time from jumping while `work` waits for real sockets. */
export async function inNoTime<Result>({ clock }: Rig, work: Promise<Result>): Promise<Result> {
  let done = false;
  void Promise.allSettled([work]).then(() => {
    done = true;
  });
  while (!done) await clock.sleep(2 ** -10);
  return work;
}
