import type { SimPod } from "./kube-objects.ts";
import { hostPaths, isRunning, type Operator, type OperatorWorld, setBudget } from "./kube-operator.ts";

const namespace = "rook-ceph";
const [osd, mon] = ["rook-ceph-osd", "rook-ceph-mon"];
const tolerations = [{ key: "node-role.kubernetes.io/control-plane", operator: "Exists" }];
const logs = { "rook-ceph-log": "/var/lib/rook/rook-ceph/log", "rook-ceph-crash": "/var/lib/rook/rook-ceph/crash" };
/** From the return of the last OSD until all placement groups are clean. */
const recoveryMs = 10_000;

/**
 * Rook's Ceph with an OSD and a monitor on each of these Nodes, and the host as its failure domain. The budgets follow
 * pkg/operator/ceph/disruption/clusterdisruption/osd.go, and the crash collector and exporter pkg/operator/ceph/cluster/nodedaemon.
 */
export function createRook(world: OperatorWorld, hosts: readonly string[]): Operator {
  const { clock, nodes, pods, store } = world;
  let isInstalled = false;
  let isHealthy = false;
  /** The host whose OSD went down first, and when an OSD was last seen down. */
  let draining: { readonly host: string; readonly at: number } | undefined;

  const deploy = (app: string, host: string, id: string, more: { labels?: object; paths?: object } = {}) =>
    pods.add({
      name: `${app}-${id}`,
      namespace,
      labels: { app, ceph_daemon_id: id, ...more.labels },
      nodeSelector: { "kubernetes.io/hostname": host },
      tolerations,
      volumes: hostPaths({ ...logs, ...more.paths }),
    });

  const moveBudgets = () => {
    const budget = (name: string, maxUnavailable: number, matchLabels: Record<string, string>, isWanted: boolean) =>
      setBudget(store, { name, namespace }, isWanted ? { maxUnavailable, selector: { matchLabels } } : undefined);
    budget(osd, 1, { app: osd }, !draining);
    budget(`${mon}-pdb`, 1, { app: mon }, hosts.length > 2);
    for (const host of hosts)
      budget(`${osd}-host-${host}`, 0, { "topology-location-host": host }, draining !== undefined && draining.host !== host);
  };

  const cluster = () => {
    // Rook and Lightsout compare this with the real time of day, also in the lab.
    const ceph = { health: isHealthy ? "HEALTH_OK" : "HEALTH_WARN", lastChecked: new Date().toISOString() };
    return { metadata: { name: namespace, namespace }, status: { ceph: isHealthy ? ceph : { ...ceph, details: { PG_DEGRADED: {} } } } };
  };

  return {
    lists: { "/apis/ceph.rook.io/v1/cephclusters": () => (isInstalled ? [cluster()] : []) },
    reconcile() {
      const own = (store.list("pods") as SimPod[]).filter(({ metadata }) => metadata.namespace === namespace);
      const byPlace = Map.groupBy(own, ({ metadata, spec }) => `${metadata.labels?.app} ${spec.nodeSelector?.["kubernetes.io/hostname"]}`);
      const podsOf = (app: string, host: string) => byPlace.get(`${app} ${host}`) ?? [];
      for (const [at, host] of hosts.entries()) {
        const lacks = (app: string) => podsOf(app, host).length === 0 && nodes.ready(host);
        if (lacks(osd)) deploy(osd, host, String(at), { labels: { "topology-location-host": host }, paths: { devices: "/dev" } });
        const id = String.fromCharCode(97 + at);
        if (lacks(mon)) deploy(mon, host, id, { paths: { "ceph-daemon-data": `/var/lib/rook/mon-${id}/data` } });
        const hasDaemon = [osd, mon].some((app) => podsOf(app, host).some(({ spec }) => spec.nodeName));
        for (const app of ["rook-ceph-crashcollector", "rook-ceph-exporter"]) {
          if (hasDaemon && lacks(app)) deploy(app, host, host);
          if (!hasDaemon) for (const { metadata } of podsOf(app, host)) store.remove("pods", metadata.name, namespace);
        }
      }
      const isUp = (app: string, host: string) => podsOf(app, host).some((pod) => isRunning(world, pod));
      const down = hosts.find((host) => !isUp(osd, host));
      isInstalled ||= down === undefined;
      if (!isInstalled) return;
      if (down !== undefined) draining = { host: draining && !isUp(osd, draining.host) ? draining.host : down, at: clock.mono() };
      else if (draining && clock.mono() - draining.at >= recoveryMs) draining = undefined;
      isHealthy = !draining && hosts.every((host) => isUp(mon, host));
      moveBudgets();
    },
  };
}
