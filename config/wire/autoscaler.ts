import { type Servers, serveGroups } from "#adapters/autoscaler/serve.ts";
import type { Listeners } from "#adapters/http/mod.ts";
import type { OperatorApi } from "#adapters/operator/port.ts";
import { submitEvent } from "#adapters/operator/submit.ts";
import { type Controller, RefusedError, type RuntimeContext, runController, type Stop, systemClock } from "#events";
import { startNodeGroups } from "#functions/scaling/autoscaler/node-groups.ts";
import type { Ports } from "#functions/shared/define/define.ts";
import type { AutoscalerConfig } from "../schema/autoscaler.ts";
import { readMutualTls } from "./autoscaler-tls.ts";
import { ingressName } from "./ingress.ts";

/** Configurations that share their listeners share these too, so a reload closes no connection. */
const shared = new WeakMap<Listeners, Servers>();

/** Serves cluster-autoscaler, which has the role of an operator. */
export async function serveAutoscaler(
  config: AutoscalerConfig,
  parts: { runtime: RuntimeContext; ports: Ports; operator: OperatorApi; listeners: Listeners; started: (stop: Stop) => void },
): Promise<void> {
  const { listeners, operator, ports, runtime, started } = parts;
  const { tls } = config;
  const sender = { origin: "operator", actor: "cluster-autoscaler", ingress: ingressName("grpc") } as const;
  const groups = startNodeGroups(runtime, ports, (event) =>
    submitEvent(operator, { ...event, ...sender }, (role, what) => {
      if (role === "admin") throw new RefusedError(`${what} is not allowed for cluster-autoscaler`);
    }),
  );
  started(groups.close);
  const servers: Servers = shared.get(listeners) ?? new Map();
  shared.set(listeners, servers);
  const served = await serveGroups(groups, { ...config, tls: tls && (await readMutualTls(tls)) }, servers);
  started(served.close);
  if (!tls) return;
  const renewal: Controller = {
    name: "autoscaler-certificates",
    task: "reload the certificates for cluster-autoscaler",
    runsOn: "all",
    everyMs: 60_000,
    isJittered: true,
    reconcile: async () => served.renew(await readMutualTls(tls)),
  };
  started(runController({ ...runtime, clock: systemClock }, renewal));
}
