import type { Cluster } from "#adapters/cluster/port.ts";
import { admit, type Clock, DeviceError } from "#events";
import { componentsOf, fakeKubernetes, lineOf } from "./configs.ts";
import type { FakeApi } from "./faults.ts";
import type { FakeMachine } from "./machine.ts";
import { crashOf } from "./static-pods.ts";

/** How long a component of Kubernetes takes to run with a new configuration. */
const rolloutMs = 5000;

/** The part of the fake cluster port for labels, taints, certificates, versions and manifests. */
export function createFakeCertificates(options: {
  api: FakeApi;
  machines: readonly FakeMachine[];
  of: (name: string, operation: string) => FakeMachine;
  clock: Clock;
}): Pick<Cluster, "settle" | "writersOf" | "load" | "servingRequests" | "approveServing" | "apply" | "version" | "components"> {
  const { api, machines, of, clock } = options;
  const anywhere = (operation: string) => of(machines[0]?.name ?? "", operation);

  return {
    writersOf: async () => ["another-controller"],
    async settle(name, { labels, taints }) {
      const { node, did } = of(name, "settle");
      if (!node.exists)
        throw new DeviceError("LO_CLUSTER_REFUSED", { target: name, operation: "settle", effect: "none" }, "there is no such Node");
      const changed = [
        ...Object.entries(labels).flatMap(([key, value]) => (node.labels[key] === value ? [] : [`label ${key}=${value}`])),
        ...Object.entries(taints).flatMap(([key, value]) => (node.taints[key] === value ? [] : [`taint ${key}=${value}`])),
      ];
      if (changed.length > 0) did.settle += 1;
      Object.assign(node.labels, labels);
      Object.assign(node.taints, taints);
      return changed;
    },
    async load() {
      anywhere("read room");
      return api.load;
    },
    async servingRequests() {
      anywhere("read requests");
      return [...api.requests];
    },
    async approveServing(request, permit) {
      admit(permit, permit.machine, "approve-serving");
      const { did } = of(permit.machine, "approve");
      await permit.gate();
      const now = api.requests.find(({ uid, resourceVersion }) => uid === request.uid && resourceVersion === request.resourceVersion);
      if (!now) return "gone";
      did.approve += 1;
      api.requests = api.requests.filter((one) => one !== now);
      api.approved.push(now.name);
      return "approved";
    },
    async apply(manifests) {
      anywhere("apply");
      api.applied.push(manifests);
      api.hasCni = true;
      return ["DaemonSet kube-system/cni"];
    },
    async version() {
      anywhere("read version");
      const told = machines
        .filter((machine) => machine.facts.role === "control-plane" && machine.up())
        .map(({ system }) => lineOf(system.configuration, "kube-apiserver") ?? fakeKubernetes);
      return told.toSorted((a, b) => a.localeCompare(b, "en", { numeric: true }))[0] ?? fakeKubernetes;
    },
    async components(name) {
      const machine = of(name, "read components");
      const { facts, system } = machine;
      const rolled = machine.up() && clock.mono() >= system.configuredAt + rolloutMs;
      return componentsOf(facts.role).flatMap((component) => {
        const version = lineOf(system.configuration, component);
        return version === undefined ? [] : [{ component, version, ready: rolled && crashOf(system, component) === undefined }];
      });
    },
  };
}
