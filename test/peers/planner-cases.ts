import { createDice } from "#test/fuzz/mutate.ts";
import { deviceClass, driver, gpu, resourceClaim, resourceSlice } from "#test/lab/kube-devices.ts";

/** An object of the API. All are in the namespace `default`, if they have one. */
export type Manifest = {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly [key: string]: unknown };
  readonly spec?: object;
  readonly [key: string]: unknown;
};

/** A cluster in which `pods` are created while some machines sleep. The files in `PLANNER_CASES` have this form. */
export interface Case {
  readonly awake?: readonly Manifest[];
  readonly asleep: readonly Manifest[];
  readonly objects?: readonly Manifest[];
  readonly pods: readonly Manifest[];
  /** The machines that should wake, if that is known. */
  readonly right?: { readonly wakes: readonly string[] };
  /** The scheduler that the test plays: it binds all pods, one to a Node with GPUs, or none. */
  readonly standIn?: "volcano" | "kai";
  readonly slow?: boolean;
}

const [host, zone, gpus] = ["kubernetes.io/hostname", "topology.kubernetes.io/zone", "nvidia.com/gpu"];
const required = "requiredDuringSchedulingIgnoredDuringExecution";

export const node = (name: string, cpu: number, labels: object = {}, more: object = {}, taints: object[] = []): Manifest => ({
  kind: "Node",
  metadata: { name, labels: { [host]: name, ...labels } },
  spec: { taints },
  status: { allocatable: { cpu: `${cpu}`, memory: `${4 * cpu}Gi`, pods: "110", ...more }, conditions: [{ type: "Ready", status: "True" }] },
});

type Wish = {
  readonly cpu?: number;
  readonly gpu?: number;
  readonly port?: object;
  readonly owner?: string;
  readonly [key: string]: unknown;
};

export function pods(app: string, length: number, { cpu = 1, gpu: count, owner = "ReplicaSet", port, ...spec }: Wish = {}): Manifest[] {
  const requests = { cpu: `${cpu}`, ...(count && { [gpus]: `${count}` }) };
  const ports = port ? [{ containerPort: 80, ...port }] : [];
  const ownerReferences = [{ apiVersion: "apps/v1", kind: owner, name: app, uid: app, controller: true }];
  return Array.from({ length }, (_, at) => ({
    kind: "Pod",
    metadata: { name: `${app}-${at}`, namespace: "default", labels: { app }, ownerReferences },
    spec: { containers: [{ name: "main", image: "main", ports, resources: { requests, limits: requests } }], ...spec },
  }));
}

const term = (app: string, topologyKey: string) => ({ labelSelector: { matchLabels: { app } }, topologyKey });
const apart = (app: string, key = host, more = {}) => ({
  affinity: { podAntiAffinity: { [required]: [{ ...term(app, key), ...more }] } },
});
export const near = (app: string, key = host) => ({ affinity: { podAffinity: { [required]: [term(app, key)] } } });
/** As JobSet writes it. */
function exclusive(app: string) {
  const matchExpressions = [
    { key: "app", operator: "Exists" },
    { key: "app", operator: "NotIn", values: [app] },
  ];
  return { affinity: { ...near(app).affinity, ...apart(app, host, { labelSelector: { matchExpressions } }).affinity } };
}
const spread = (app: string, key: string, more: object = {}) => ({
  topologySpreadConstraints: [{ ...term(app, key), maxSkew: 1, whenUnsatisfiable: "DoNotSchedule", ...more }],
});
export const mounts = (claimName: string) => ({ volumes: [{ name: "data", persistentVolumeClaim: { claimName } }] });
export const claims = (resourceClaimName: string) => ({ resourceClaims: [{ name: "gpu", resourceClaimName }] });

export const storageClass = (provisioner: string, more: object = {}): Manifest => ({
  kind: "StorageClass",
  metadata: { name: "fast" },
  provisioner,
  volumeBindingMode: "WaitForFirstConsumer",
  ...more,
});
const sized = { accessModes: ["ReadWriteOnce"], storageClassName: "fast" };
export const volumeClaim = (name: string, more: object = {}): Manifest => ({
  kind: "PersistentVolumeClaim",
  metadata: { name, namespace: "default" },
  spec: { ...sized, resources: { requests: { storage: "10Gi" } }, ...more },
});
function disk(on: string, storage: string): Manifest {
  const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: host, operator: "In", values: [on] }] }] } };
  const spec = { ...sized, capacity: { storage }, local: { path: "/var/mnt/data" }, nodeAffinity };
  return { kind: "PersistentVolume", metadata: { name: `disk-${on}` }, spec, status: { phase: "Available" } };
}
const capacity = (on: string, amount: string): Manifest => ({
  kind: "CSIStorageCapacity",
  metadata: { name: on, namespace: "default" },
  storageClassName: "fast",
  capacity: amount,
  nodeTopology: { matchLabels: { [host]: on } },
});

const inZone = (name: string, cpu: number, value: string) => node(name, cpu, { [zone]: value });
const [s, m, l] = [inZone("s", 4, "a"), inZone("m", 8, "a"), inZone("l", 16, "b")];
const w = inZone("w", 4, "a");
/** The sleepers are s and m in the zone a, and l in the zone b, unless `more` has others. */
const wakes = (right: string, waiting: Manifest[], more: Partial<Case> = {}): Case => ({
  asleep: [s, m, l],
  pods: waiting,
  right: { wakes: right.split(" ").filter(Boolean) },
  ...more,
});
const beside = (wish: Wish = {}) => ({ awake: [w], objects: pods("db", 1, { nodeName: "w", ...wish }) });
const daemon = (on: string, wish: Wish = {}) => ({ objects: pods("agent", 1, { cpu: 0, nodeName: on, owner: "DaemonSet", ...wish }) });
const port = (hostPort: number, more: object = {}) => ({ port: { hostPort, ...more } });
const byHand = storageClass("kubernetes.io/no-provisioner");
const fabric = { driver, allNodes: true, pool: { name: "fabric", generation: 1, resourceSliceCount: 1 }, devices: [gpu("far")] };
const tolerating = { name: "gpu", exactly: { deviceClassName: "gpu", tolerations: [{ key: "reserved", operator: "Exists" }] } };

/** Those whose name begins with "alpha" need feature gates. */
export const cases: Readonly<Record<string, Case>> = {
  "different host ports share a machine": wakes("s", [...pods("a", 1, port(80)), ...pods("b", 1, port(81))]),
  "one host port needs two machines": wakes("s m", [...pods("a", 1, port(80)), ...pods("b", 1, { cpu: 2, ...port(80) })]),
  "one host port serves two addresses and two protocols": wakes("s", [
    ...pods("a", 1, port(80, { hostIP: "10.0.0.1" })),
    ...pods("b", 1, port(80, { hostIP: "10.0.0.2" })),
    ...pods("c", 1, port(80, { protocol: "UDP" })),
  ]),
  "a DaemonSet holds the port on a sleeper": wakes("m", pods("a", 1, port(80)), daemon("s", port(80))),
  "a pod holds the port on an awake Node": wakes("s", pods("a", 1, port(80)), beside(port(80))),
  "a pod avoids the zone of another": wakes("l", pods("a", 1, apart("db", zone)), beside()),
  "a pod that runs avoids the one that waits": wakes("l", pods("a", 1), beside(apart("a", zone))),
  "an anti-affinity holds for its namespaces alone": wakes(
    "s",
    pods("a", 1, { cpu: 4, ...apart("db", zone, { namespaces: ["x"] }) }),
    beside(),
  ),
  "replicas that avoid each other get one machine in each zone": wakes("s l", pods("a", 3, apart("a", zone))),
  "jobs that each want a Node to themselves": wakes("s m", [...pods("a", 2, exclusive("a")), ...pods("b", 2, exclusive("b"))]),
  "a pod that needs a full Node wakes nothing": wakes("", pods("a", 1, near("db")), beside({ cpu: 4 })),
  "a pod follows another into its zone": wakes("l", pods("a", 1, near("db", zone)), {
    ...beside({ cpu: 4 }),
    awake: [inZone("w", 4, "b")],
  }),
  "a pod follows one that waits too": wakes("l", [...pods("a", 1, near("b")), ...pods("b", 1, { cpu: 12 })]),
  "a pod follows a DaemonSet that only a sleeper has": wakes("m", pods("a", 1, near("agent")), daemon("m")),
  "pods that stay together get the zone with room for all": wakes("b1 b2", pods("a", 2, { cpu: 4, ...near("a", zone) }), {
    asleep: [inZone("a1", 4, "a"), inZone("b1", 4, "b"), inZone("b2", 4, "b")],
  }),
  "a full Node counts for the spread over Nodes": wakes("s m", pods("a", 2, spread("a", host)), beside({ cpu: 4 })),
  "a spread over one Node needs no second": wakes("s", pods("a", 3, spread("a", host))),
  "a spread over zones fills the awake Node in turns": wakes("b1", pods("a", 8, spread("a", zone)), {
    awake: [w, inZone("full", 0.5, "b")],
    asleep: [s, inZone("b1", 4, "b"), inZone("b2", 4, "b")],
  }),
  "minDomains wakes a second zone": wakes("s l", pods("a", 4, spread("a", zone, { minDomains: 2 }))),
  "a missing claim wakes nothing": wakes("", pods("a", 1, mounts("typo"))),
  "an unbound claim that does not wait for its pod wakes nothing": wakes("", pods("a", 1, mounts("c")), {
    objects: [storageClass("csi.test", { volumeBindingMode: "Immediate" }), volumeClaim("c")],
  }),
  "a free disk must be large enough": wakes("m", pods("a", 1, mounts("c")), {
    objects: [byHand, disk("s", "1Gi"), disk("m", "20Gi"), volumeClaim("c")],
  }),
  "a free disk serves one claim": wakes("m l", [...pods("a", 1, mounts("c")), ...pods("b", 1, mounts("d"))], {
    objects: [byHand, disk("m", "20Gi"), disk("l", "20Gi"), volumeClaim("c"), volumeClaim("d")],
  }),
  "a class makes volumes in one zone": wakes("l", pods("a", 1, mounts("c")), {
    objects: [
      storageClass("csi.test", { allowedTopologies: [{ matchLabelExpressions: [{ key: zone, values: ["b"] }] }] }),
      volumeClaim("c"),
    ],
  }),
  "a driver has too little capacity on a machine": wakes("m", pods("a", 1, mounts("c")), {
    objects: [
      { kind: "CSIDriver", metadata: { name: "csi.test" }, spec: { storageCapacity: true } },
      storageClass("csi.test"),
      capacity("s", "1Gi"),
      capacity("m", "1Ti"),
      volumeClaim("c"),
    ],
  }),
  "pods that share a claim get one machine with room for all": wakes("m", pods("a", 3, { cpu: 2, ...claims("c") }), {
    objects: [deviceClass(), resourceSlice("s", [gpu("a")]), resourceSlice("m", [gpu("a")]), resourceClaim("c", "true")],
  }),
  "a device for all Nodes serves one claim": wakes(
    "s",
    [...pods("a", 1, { cpu: 4, ...claims("c") }), ...pods("b", 1, { cpu: 4, ...claims("d") })],
    {
      objects: [
        deviceClass(),
        { kind: "ResourceSlice", metadata: { name: "fabric" }, spec: fabric },
        resourceClaim("c", "true"),
        resourceClaim("d", "true"),
      ],
    },
  ),
  "alpha: only a request with a toleration gets a tainted device": wakes(
    "m",
    [...pods("a", 1, claims("c")), ...pods("b", 1, { cpu: 8, ...claims("d") })],
    {
      objects: [
        deviceClass(),
        ...["m", "l"].map((name) => resourceSlice(name, [{ ...gpu("a"), taints: [{ key: "reserved", effect: "NoSchedule" }] }])),
        { ...resourceClaim("c", "true"), spec: { devices: { requests: [tolerating] } } },
        resourceClaim("d", "true"),
      ],
    },
  ),
};

/** A few Nodes in up to three zones, and up to three workloads that may depend on each other and on a pod that runs. */
export function randomCase(seed: number): Case {
  const dice = createDice(seed);
  const pick = <One>(...among: One[]) => among[dice(among.length)] as One;
  const taint = { key: "dedicated", value: "batch", effect: "NoSchedule" };
  const nodes = (prefix: string, length: number) =>
    Array.from({ length }, (_, at) =>
      node(
        `${prefix}${at}`,
        pick(4, 8, 16),
        { [zone]: pick("a", "b", "c") },
        { [gpus]: pick("0", "0", "1", "4") },
        pick([], [], [], [taint]),
      ),
    );
  const [awake, asleep] = [nodes("w", 1 + dice(2)), nodes("s", 3 + dice(3))];
  const running = pods("db", 1, { cpu: pick(1, 4), nodeName: "w0", ...pick({}, port(80), apart("a")) });
  const waiting = ["a", "b", "c"].slice(dice(3)).flatMap((app) => {
    const key = pick(host, zone);
    const tie = pick<Wish>({}, {}, port(80), apart(app, key), apart("db", key), near("db", zone), near(app, zone), spread(app, key));
    const place = pick<Wish>({}, {}, { tolerations: [taint] }, { nodeSelector: { [zone]: pick("a", "b") } });
    return pods(app, 1 + dice(3), { cpu: pick(1, 2, 4, 6), gpu: pick(0, 0, 0, 1, 2), ...tie, ...place });
  });
  return { awake, asleep, objects: running, pods: waiting };
}
