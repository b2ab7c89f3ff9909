import { services } from "#adapters/chat/services.ts";
import { clusterIfReadable } from "#adapters/cluster/kubernetes/kubeconfig.ts";
import type { Resolver } from "#adapters/dns/port.ts";
import { createResolver } from "#adapters/dns/resolver.ts";
import { outletPort } from "#adapters/power/mains/drivers.ts";
import { hostOf } from "#adapters/url-host.ts";
import { present, systemClock } from "#events";
import type { Endpoint, Role } from "#functions/monitoring/dependencies/rules/find.ts";
import { notifyLists } from "../schema/people.ts";
import type { Config } from "../schema/schema.ts";

/** Only the host and the port, because the rest of a URL may be a secret. An invalid URL is reported where it is used. */
function endpointAt(role: Role, text: string | undefined): Endpoint[] {
  const url = URL.parse(text ?? "");
  return url?.hostname ? [{ role, host: hostOf(url).toLowerCase(), port: Number(url.port) || undefined }] : [];
}

function chatsOf({ notify, people }: Config): Endpoint[] {
  const { urgent } = notifyLists(people, notify);
  return Object.entries(people).flatMap(([name, { addresses }]) =>
    Object.entries(services).flatMap(([kind, service]) => {
      const url = addresses[kind] === undefined ? undefined : service.url(addresses[kind], notify.accounts[kind]);
      return endpointAt("chat", url).map((endpoint) => ({ ...endpoint, isUrgent: urgent.includes(name) }));
    }),
  );
}

/** Behind a proxy, this host may not know the server's name. */
function apiOf({ cluster }: Config): Endpoint[] {
  const api = cluster && clusterIfReadable(present({ file: cluster.kubeconfig, context: cluster.context }));
  return api && !api["proxy-url"] ? endpointAt("api", api.server) : [];
}

/** The servers that a configuration needs in an emergency. Those of single machines come last. */
export function endpointsOf(config: Config): Endpoint[] {
  const { http, machines, netboot, notify, snapshots, store, ups = {} } = config;
  return [
    ...apiOf(config),
    ...chatsOf(config),
    ...endpointAt("heartbeat", notify.heartbeat?.reveal()),
    ...(store.kind === "nats" ? store.servers.flatMap((server) => endpointAt("store", server)) : []),
    ...endpointAt("snapshots", snapshots && "s3" in snapshots.to ? snapshots.to.s3.endpoint : undefined),
    ...Object.values(ups).map(({ port, server }): Endpoint => ({ role: "ups", host: server, port })),
    ...endpointAt("boot-images", netboot?.source),
    ...endpointAt("sign-on", http.signOn?.issuer),
    ...machines.flatMap(({ bmc, mains = [], name: machine }): Endpoint[] => [
      ...mains.flatMap((outlet): Endpoint[] =>
        outlet.address === undefined ? [] : [{ role: "outlet", host: outlet.address, port: outletPort(outlet), machine }],
      ),
      ...(bmc ? [{ role: "bmc", host: bmc.address, port: bmc.port, machine } as const] : []),
    ]),
  ];
}

/** A resolver that asks no DNS server, so that only IP addresses are compared. */
export const noResolver = (): Resolver => createResolver({ clock: systemClock, lookup: async () => [], servers: async () => [] });
