import { gzipSync } from "node:zlib";
import { parseXml } from "@rgrove/parse-xml";
import { readCsr } from "#adapters/cluster/kubernetes/csr.ts";
import { podRead } from "#adapters/cluster/kubernetes/pods.ts";
import { loadOf } from "#adapters/cluster/kubernetes/scheduling/read-once.ts";
import { nodeView } from "#adapters/cluster/kubernetes/view.ts";
import { readLines } from "#adapters/cluster/kubernetes/watch.ts";
import { importNightwatch } from "#adapters/inventory/mod.ts";
import { parseDocuments } from "#adapters/machineconfig/documents.ts";
import { importTalhelper } from "#adapters/machineconfig/mod.ts";
import { readSums } from "#adapters/netboot/assets.ts";
import { readEvent } from "#adapters/os/talos/events.ts";
import { unpackKubeconfig } from "#adapters/os/talos/kubeconfig.ts";
import { parseSpec } from "#adapters/os/talos/spec.ts";
import { isTag } from "#adapters/os/talos/versions.ts";
import { readEnvelope } from "#adapters/power/amt/xml.ts";
import { digestParameters } from "#adapters/power/digest.ts";
import { getUserName, parseCipherSuites } from "#adapters/power/ipmi/commands/app.ts";
import { fruFields } from "#adapters/power/ipmi/commands/fru.ts";
import { decodePacket } from "#adapters/power/ipmi/packet.ts";
import type { Client } from "#adapters/power/redfish/client.ts";
import { resetTypes, type Service } from "#adapters/power/redfish/discovery.ts";
import { etagVariants } from "#adapters/power/redfish/etag.ts";
import { readLog } from "#adapters/power/redfish/log.ts";
import { dell } from "#adapters/power/redfish/vendors.ts";
import { cephHealth, longhornHealth } from "#adapters/storage/storage.ts";
import { readMachinesCsv } from "#config/schema/machines-csv.ts";
import { isPlaceholderSerial, isPlaceholderUuid, sameSerial, sameUuid, systemClock } from "#events";
import { readKernelLine } from "#functions/gpus/controllers/kernel-log.ts";
import { spareCapacity } from "#functions/scaling/rules/placement.ts";
import { createRecipe, growth, type Meter, type Read } from "./growth.ts";
import type { Dice } from "./mutate.ts";
import { bodies, readBody } from "./redfish.ts";
import { pick } from "./sample.ts";

/** A parser of input from devices, clusters or files. */
export interface Reader {
  readonly name: string;
  /** Whether a list or a nesting may stand in place of a text. */
  readonly lists: boolean;
  /** One position of a hostile value in the parser's input. */
  readonly prepare: (dice: Dice) => Read;
}

type Json = Readonly<Record<string, unknown>>;

/** Of texts alone. */
const text = (name: string, read: (hostile: string) => unknown): Reader => ({
  name,
  lists: false,
  prepare: () => (hostile) => read(String(hostile)),
});

/** Of JSON, in which something hostile stands at any place. */
const json = (name: string, seeds: readonly Json[], read: (value: Json) => unknown): Reader => ({
  name,
  lists: true,
  prepare(dice) {
    const put = placeIn(pick(seeds, dice), dice);
    return (hostile) => read(put(hostile) as Json);
  },
});

/** Picks a random place in the value. Returns a function that copies the value with something else in that place. */
function placeIn(value: unknown, dice: Dice): (hostile: unknown) => unknown {
  if (typeof value !== "object" || value === null || Object.keys(value).length === 0 || dice(12) === 0) return (hostile) => hostile;
  const key = pick(Object.keys(value), dice);
  const put = placeIn((value as Json)[key], dice);
  if (Array.isArray(value)) return (hostile) => value.with(Number(key), put(hostile));
  return (hostile) => ({ ...value, [key]: put(hostile) });
}

const entry = { "@odata.id": "/redfish/v1/Logs/1", Id: "1", Created: "2026-01-01T00:00:00Z", Message: "Power lost", Severity: "OK" };
const logs: readonly Json[] = [
  { Members: [entry, { ...entry, Id: "2" }], "Members@odata.nextLink": "/next" },
  { Members: [{ "@odata.id": "/redfish/v1/Logs/1" }] },
];

/** The log of a BMC that answers everything with this one body. */
async function readLogOf(body: Json): Promise<unknown> {
  const get = async (path: string) => ({
    body:
      path === "/logs"
        ? { Members: [{ "@odata.id": "/logs/Sel" }] }
        : path === "/logs/Sel"
          ? { Entries: { "@odata.id": "/entries" } }
          : body,
  });
  const service = { logs: ["/logs"], others: [], quirks: dell } as unknown as Service;
  return await readLog("m1", { machine: "m1", get } as unknown as Client, service, 8);
}

const node = {
  metadata: { name: "w1", labels: { pool: "gpu" }, annotations: { "lightsout.dev/hold": "x" }, managedFields: [{ manager: "x" }] },
  spec: { unschedulable: false, taints: [{ key: "gpu", value: "x", effect: "NoSchedule" }] },
  status: {
    conditions: [
      { type: "Ready", status: "True" },
      { type: "SysLogsXIDError", status: "True", message: "ErrorCode:79 PCI:0000:3b:00 x" },
    ],
    addresses: [{ type: "InternalIP", address: "10.0.0.1" }],
    allocatable: { cpu: "4", memory: "8Gi", pods: "10" },
    nodeInfo: { systemUUID: "4C4C4544-0042", bootID: "b-1", osImage: "Talos (v1.13.9)" },
  },
};
const term = { matchExpressions: [{ key: "pool", operator: "In", values: ["gpu"] }] };
const pod = {
  metadata: { name: "p", namespace: "n", annotations: { a: "b" }, ownerReferences: [{ kind: "ReplicaSet", name: "w", controller: true }] },
  spec: {
    nodeName: "own",
    nodeSelector: { pool: "gpu" },
    affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [term] } } },
    tolerations: [{ key: "gpu", operator: "Exists" }],
    volumes: [{ name: "v", persistentVolumeClaim: { claimName: "c" } }],
    containers: [{ resources: { requests: { cpu: "1", memory: "1Gi" } } }],
  },
  status: { phase: "Running" },
};
/** This pod fits on no node, so every node is tried. */
const stranger = { ...pod, spec: { ...pod.spec, nodeSelector: { pool: "other" } } };
const nodes = Array.from({ length: 50 }, (_, index) => ({ ...node, metadata: { ...node.metadata, name: `w${index}` } }));
const roomFor = (pods: readonly unknown[]) => spareCapacity(loadOf([...nodes, { metadata: { name: "own" } }], pods), "own");
const readObjects = (one: Json) => async () => (Array.isArray(one.items) ? one.items : [one]);
const volume = {
  metadata: { name: "v" },
  status: { state: "attached", robustness: "x", rebuildStatus: { a: { isRebuilding: true } }, replicaModeMap: {} },
};
const ceph = {
  metadata: { name: "c" },
  status: { ceph: { health: "HEALTH_WARN", details: { a: {} }, lastChecked: "2026-01-01T00:00:00Z" } },
};
const uuid = "4c4c4544-0043-3010-8052-b4c04f564231";

const kernelLines = [
  "NVRM: Xid (PCI:0000:3b:00): 154, pid=1, name=a, GPU recovery action changed from 0x0 (None) to 0x2 (Node Reboot Required)",
  "NVRM: The NVIDIA GPU 0000:3b:00.0\\x0aNVRM: (PCI ID: 10de:26b5) has fallen off the bus",
  "nvidia-nvswitch0: SXid (PCI:0000:05:00.0): 20034, Fatal, Link 30",
].map((message) => `kern: warning: [2026-01-01T00:00:00.000001Z]: ${message}`);

/** Every parser of what comes from outside, as it is reached. */
export const readers: readonly Reader[] = [
  json("a Redfish resource", bodies, (body) => readBody(body, bodies[0] ?? {})),
  json("a Redfish log", logs, readLogOf),
  text("an ETag", (hostile) => etagVariants(hostile)),
  text("reset types", (hostile) => resetTypes([hostile])),
  text("an identity", (hostile) => [
    isPlaceholderUuid(hostile),
    sameUuid(uuid, hostile),
    isPlaceholderSerial(hostile),
    sameSerial(hostile, `${hostile} `),
  ]),
  text("an answer of AMT", (hostile) => readEnvelope(`<a:Envelope><a:Body><h:a>${hostile}</h:a></a:Body></a:Envelope>`, parseXml)),
  text("a digest challenge", (hostile) => digestParameters(`Digest ${hostile}`)),
  text("IPMI data", (hostile) => {
    const bytes = Buffer.from(hostile, "latin1");
    decodePacket(bytes);
    getUserName(1).parse(bytes);
    parseCipherSuites(bytes);
    for (const kind of ["chassis", "board", "product"] as const) fruFields(kind, bytes);
  }),
  json("a Node", [node], (value) => nodeView(value, value, () => undefined)),
  text("a line of the kernel", (hostile) =>
    kernelLines.flatMap((line) => [0, 15, 45, 60, 75, 90, 120].map((at) => readKernelLine(line.slice(0, at) + hostile + line.slice(at)))),
  ),
  json("a Pod", [pod], (value) => podRead(value, new Set(["n/c"]))),
  json("room for a Pod", [pod], (value) => roomFor([value])),
  text("room for many Pods", (hostile) =>
    roomFor(Array.from({ length: hostile.length / 16 }, (_, at) => ({ ...stranger, metadata: { ...pod.metadata, name: `p${at}` } }))),
  ),
  text("a certificate request", (hostile) => {
    readCsr(hostile);
    readCsr(Buffer.from(hostile).toString("base64"));
  }),
  text("a watch, byte by byte", async (hostile) => {
    async function* bytes() {
      for (const byte of Buffer.from(hostile)) yield Buffer.from([byte]);
    }
    for await (const line of readLines(bytes())) line.length;
  }),
  text("a CSV file of machines", (hostile) =>
    [`name,macs\n${hostile}`, `name,${hostile}\na,b`].map((csv) => readMachinesCsv("m.csv", Buffer.from(csv))),
  ),
  json("Ceph's health", [ceph], (value) => cephHealth(readObjects(value), systemClock)),
  json("Longhorn's health", [volume], (value) => longhornHealth(readObjects(value), systemClock)),
  text("a Talos resource", parseSpec),
  text("a Talos version and event", (hostile) => [
    isTag(hostile),
    readEvent({ id: "", actorId: "", data: { typeUrl: hostile, value: new Uint8Array() } as never }),
  ]),
  text("an archive with a kubeconfig", (hostile) => unpackKubeconfig(gzipSync(hostile, { level: 1 }))),
  text("a machine configuration", parseDocuments),
  text("checksums of a mirror", readSums),
  text("Nightwatch's nodes", (hostile) => importNightwatch(hostile, "nodes.yml")),
  text("talhelper's machines", importTalhelper),
];

/** One of the parsers with something hostile of one kind. Throws where its time grows faster than what it reads. */
export async function fuzzTime(dice: Dice, reader: Reader = pick(readers, dice), meter?: Meter): Promise<void> {
  const read = reader.prepare(dice);
  const recipe = createRecipe(dice, reader.lists);
  const grown = await growth(read, recipe, meter);
  if (!grown) return;
  const { inPiecesMs, ms, size } = grown;
  const seen = `${ms.toFixed(1)} ms for ${size}, and ${inPiecesMs.toFixed(1)} ms for as much in pieces`;
  throw new Error(`${reader.name} takes too long for ${recipe.name}: ${seen}`);
}
