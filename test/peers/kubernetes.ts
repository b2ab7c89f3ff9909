import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { applyManifests } from "#adapters/cluster/kubernetes/apply.ts";
import { createKubeClient } from "#adapters/cluster/kubernetes/client.ts";
import type { ApiCall } from "#adapters/cluster/kubernetes/failures.ts";
import { textAt } from "#adapters/cluster/kubernetes/json.ts";
import { systemClock } from "#events";
import { kubeconfig } from "#test/lab/kube-api.ts";
import { createLabAuthority } from "#test/lab/kube-cert.ts";
import { memoryFolder } from "#test/memory-folder.ts";
import { freePort } from "./free-port.ts";
import { type StandIn, startKubelet } from "./kubelet.ts";
import { namedPeer, peer } from "./peer.ts";

const etcd = peer("etcd", "etcd-server");
const apiserver =
  namedPeer("KUBE_APISERVER") ??
  peer("kube-apiserver", "conda-forge: install kubernetes-server=1.34.3, and name its kube-apiserver in KUBE_APISERVER");

/** Whether the programs are installed. */
export const hasKubernetes = etcd !== undefined && apiserver !== undefined;

/** Sends one request. A PATCH is a merge patch. */
export type Call = (method: ApiCall["method"], path: string, body?: unknown) => Promise<unknown>;

/** A real control plane on loopback. */
export interface Kubernetes {
  /** Of the account in `deploy/kubernetes`, with the roles that were asked for. */
  readonly accountKubeconfig: string;
  /** The file with the login of an administrator. */
  readonly adminKubeconfig: string;
  /** As the kubelet of a Node. */
  callAs(node: string): Call;
  /** Kills the API server, and returns a function that starts it again. */
  killApi(): Promise<() => Promise<void>>;
  /** Ends the kubelets, and all controllers but those of claims. Nodes and pods then stay as a test writes them. */
  onlySchedule(): Promise<void>;
  /** As an administrator. */
  readonly call: Call;
  /** Applies objects as an administrator. */
  apply(...objects: readonly object[]): Promise<void>;
  close(): Promise<void>;
}

/**
 * Starts etcd, kube-apiserver, kube-scheduler and kube-controller-manager, and a stand-in kubelet for each machine.
 * @param options.roles files of `deploy/kubernetes`
 * @param options.lostAfter from a Node's last lease until it turns Unknown
 * @param options.gates further feature gates, such as `DRADeviceTaints`
 */
export async function startKubernetes(
  machines: readonly StandIn[],
  options: { roles?: readonly string[]; lostAfter?: string; gates?: readonly string[] } = {},
): Promise<Kubernetes> {
  const { gates = [], lostAfter = "50s", roles = ["rbac.yaml", "rbac-scale.yaml"] } = options;
  const folder = memoryFolder("lightsout-kubernetes-");
  const closers: (() => unknown)[] = [() => rmSync(folder, { recursive: true, force: true })];
  const close = async () => {
    for (const one of closers.splice(0).reverse()) await one();
  };
  const file = (name: string, text: string) => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  let ended: string | undefined;
  const start = (program: string, flags: Record<string, string | number | boolean>) => {
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    const child = spawn(program, args, { stdio: ["ignore", "ignore", "pipe"], env: { ETCD_UNSUPPORTED_ARCH: process.arch } });
    let log = "";
    child.stderr.on("data", (chunk) => {
      log = `${log}${chunk}`.slice(-2000);
    });
    const gone = once(child, "close")
      .catch(String)
      .then((how) => {
        if (!child.killed) ended ??= `${program} has ended (${how}): ${log}`;
      });
    const kill = () => child.kill("SIGKILL") && gone;
    closers.push(kill);
    return kill;
  };
  const until = async (work: () => Promise<unknown>) => {
    for (let tries = 0; ; tries += 1) {
      try {
        return await work();
      } catch (error) {
        if (ended || tries === 600) throw new Error(ended ?? "the control plane did not start", { cause: error });
        await pause(200);
      }
    }
  };

  const { ca, caKey, cert, key } = createLabAuthority("kube-apiserver");
  const [store, members, port] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`, await freePort()];
  const secret = randomUUID();
  const configFor = (token: string) => kubeconfig(`https://127.0.0.1:${port}`, ca, token);
  const login = (token: string) => {
    const client = createKubeClient({ kubeconfig: { text: configFor(token) }, clock: systemClock, timeoutMs: 30_000 });
    closers.push(client.close);
    const call: Call = (method, path, body) => client.call({ method, path, body, target: path, operation: method });
    return { call, apply: async (text: string) => void (await applyManifests(client, systemClock, text)) };
  };
  try {
    start(etcd ?? "", {
      "data-dir": join(folder, "etcd"),
      "unsafe-no-fsync": true,
      "listen-client-urls": store,
      "advertise-client-urls": store,
      "listen-peer-urls": members,
    });
    const keyFile = file("key.pem", key);
    const kubelets = machines.map(({ host: { name } }) => `${secret}${name},system:node:${name},${name},system:nodes`);
    // The first is on by default from Kubernetes 1.36.
    const features = { "feature-gates": ["MutatingAdmissionPolicy", ...gates].map((gate) => `${gate}=true`).join() };
    const apiFlags = {
      "etcd-servers": store,
      "bind-address": "127.0.0.1",
      "advertise-address": "127.0.0.1",
      "secure-port": port,
      "tls-cert-file": file("cert.pem", cert),
      "tls-private-key-file": keyFile,
      "token-auth-file": file("tokens.csv", [`${secret},admin,admin,system:masters`, ...kubelets].join("\n")),
      "service-account-issuer": "https://kubernetes.default.svc",
      "service-account-key-file": join(folder, "cert.pem"),
      "service-account-signing-key-file": keyFile,
      "service-cluster-ip-range": "10.96.0.0/16",
      "authorization-mode": "Node,RBAC",
      "enable-admission-plugins": "NodeRestriction",
      "endpoint-reconciler-type": "none",
      ...features,
      "runtime-config": "admissionregistration.k8s.io/v1beta1=true,resource.k8s.io/v1alpha3=true",
    };
    let kill = start(apiserver ?? "", apiFlags);
    const { apply, call } = login(secret);
    const answers = () => until(() => call("GET", "/api/v1/namespaces/kube-node-lease"));
    await answers();
    const common = {
      ...features,
      kubeconfig: file("kubeconfig", configFor(secret)),
      "secure-port": 0,
      "leader-elect": false,
      "kube-api-qps": 200,
    };
    const programs = dirname(apiserver ?? "");
    const scheduler = {
      apiVersion: "kubescheduler.config.k8s.io/v1",
      kind: "KubeSchedulerConfiguration",
      clientConnection: { kubeconfig: common.kubeconfig, qps: 200, burst: 400 },
      leaderElection: { leaderElect: false },
      podMaxBackoffSeconds: 1,
      profiles: [{ schedulerName: "default-scheduler" }, { schedulerName: "second-scheduler" }],
    };
    start(join(programs, "kube-scheduler"), { ...features, "secure-port": 0, config: file("scheduler.json", JSON.stringify(scheduler)) });
    let killControllers = start(join(programs, "kube-controller-manager"), {
      ...common,
      // A Node without a status turns Unknown after a second instead of a minute.
      "node-startup-grace-period": "1s",
      "node-monitor-period": "1s",
      "node-monitor-grace-period": lostAfter,
      "cluster-signing-cert-file": file("ca.pem", ca),
      "cluster-signing-key-file": file("ca-key.pem", caKey),
      "allocate-node-cidrs": true,
      "cluster-cidr": "10.244.0.0/16",
      "flex-volume-plugin-dir": join(folder, "plugins"),
    });
    // The controller manager creates this account, and no pod is admitted before.
    await until(() => call("GET", "/api/v1/namespaces/default/serviceaccounts/default"));
    for (const name of roles) await apply(readFileSync(new URL(`../../deploy/kubernetes/${name}`, import.meta.url), "utf8"));
    const token = roles.length > 0 && (await call("POST", "/api/v1/namespaces/kube-system/serviceaccounts/lightsout/token", { spec: {} }));
    const callAs = (node: string) => login(`${secret}${node}`).call;
    const running = machines.map((machine) => startKubelet(callAs(machine.host.name), machine));
    const stopKubelets = () => Promise.all(running.splice(0).map((stop) => stop()));
    closers.push(stopKubelets);
    return {
      accountKubeconfig: configFor(textAt(token, "status", "token")),
      adminKubeconfig: common.kubeconfig,
      call,
      callAs,
      async killApi() {
        await kill();
        return async () => {
          kill = start(apiserver ?? "", apiFlags);
          await answers();
        };
      },
      async onlySchedule() {
        await Promise.all([stopKubelets(), killControllers()]);
        killControllers = start(join(programs, "kube-controller-manager"), {
          ...common,
          controllers: "persistentvolume-binder-controller,resourceclaim-controller,ephemeral-volume-controller",
          "pvclaimbinder-sync-period": "1s",
          "flex-volume-plugin-dir": join(folder, "plugins"),
        });
      },
      apply: (...objects) => apply(objects.map((one) => JSON.stringify(one)).join("\n---\n")),
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}
