import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Document, parseDocument } from "yaml";
import type { InitOptions, InitResult } from "#adapters/cli/mod.ts";
import { readText } from "#adapters/files/read.ts";
import { writeLabImage } from "#test/lab/firmware-image.ts";
import type { RackMachine } from "#test/lab/rack.ts";
import type { RedfishBmc } from "#test/lab/redfish-bmc.ts";
import { init } from "../init/init.ts";
import type { Lab } from "./lab.ts";
import { followAndApprove, person } from "./ordered.ts";

/** The result of `lightsout demo lifecycle`. */
export interface LifecycleResult {
  readonly ok: boolean;
  readonly story: "lifecycle";
  readonly machine: string;
  /** The story ends with the first job that fails. */
  readonly jobs: readonly JobResult[];
}

interface JobResult {
  readonly job: string;
  readonly ok: boolean;
  readonly status: string;
  readonly reason: string;
  readonly after: Seen;
}

/** The state of the simulated machine and its Node. */
interface Seen {
  readonly power: string;
  readonly node: "in service" | "out of service" | "absent";
  readonly bios: string;
  readonly sriov: unknown;
}

type Say = (line: string) => void;

interface Job {
  readonly job: string;
  /** Changes lightsout.yaml. */
  readonly prepare?: (lab: Lab, say: Say) => Promise<void>;
  readonly command: string;
  readonly event: { readonly type: string; readonly data: Readonly<Record<string, unknown>> };
  readonly isDone: (seen: Seen) => boolean;
}

const machine = "worker-02";
const sibling = "worker-01";
const model = "PowerEdge R740";
const version = "2.22.2";

const machines: readonly RackMachine[] = [
  { name: "cp-01", bmc: "hpe", model: "ProLiant DL380 Gen10", role: "control-plane" },
  { name: sibling, bmc: "dell", model, bootMs: 45_000 },
  { name: machine, bmc: "dell", model, bootMs: 45_000, state: "blank" },
];

/** Options of `startLab`: a small cluster, and a blank server that Lightsout does not know. */
export const lifecycleRack = { machines, unlisted: [machine] };

/** Where `init` adds the machine to lightsout.yaml. */
const entry = ["machines", machines.length - 1];

const firmware = { command: `firmware ${machine}`, event: { type: "firmware-rollout-requested", data: { machines: [machine] } } };

const jobs: readonly Job[] = [
  {
    job: "add",
    prepare: addToInventory,
    command: `install ${machine}`,
    event: { type: "install-requested", data: { machine } },
    isDone: ({ node }) => node === "in service",
  },
  { job: "bios-setting", prepare: declareSetting, ...firmware, isDone: ({ node, sriov }) => node === "in service" && sriov === "Enabled" },
  { job: "firmware", prepare: declareBios, ...firmware, isDone: ({ bios, node }) => node === "in service" && bios === version },
  {
    job: "remove",
    command: `remove ${machine} --wipe`,
    event: { type: "removal-requested", data: { machine, wipe: true } },
    isDone: ({ node, power }) => node === "absent" && power === "off",
  },
];

/** Adds a blank machine, changes a BIOS setting, updates its BIOS and removes it. Every question is approved. */
export async function playLifecycle(lab: Lab, say: Say): Promise<LifecycleResult> {
  const results: JobResult[] = [];
  for (const { command, event, isDone, job, prepare } of jobs) {
    await prepare?.(lab, say);
    say(`$ lightsout ${command}`);
    const { runs } = await lab.lightsout.worker.accept({ ...event, ...person });
    const last = (await followAndApprove(runs[0] ?? "", lab)).entries.at(-1);
    const { reason = "", status } = last?.is === "finished" ? last : { status: "unfinished" };
    const after = await look(lab);
    const ok = status === "ok" && isDone(after);
    results.push({ job, ok, status, reason, after });
    if (!ok) break;
  }
  return { ok: results.every(({ ok }) => ok), story: "lifecycle", machine, jobs: results };
}

export function lifecycleLine({ jobs: results, ok }: LifecycleResult): string {
  if (!ok) return `lifecycle: not as expected: ${JSON.stringify(results.at(-1))}`;
  return `lifecycle: done. ${machine} joined the cluster, got SR-IOV and BIOS ${version}, and was wiped, powered off and removed`;
}

const bmcOf = ({ rack }: Lab): RedfishBmc => rack.bmcs.get(machine) as RedfishBmc;

async function addToInventory(lab: Lab, say: Say): Promise<void> {
  const { env, osAddress } = lab.rack;
  const add = (flags: Partial<InitOptions>): Promise<InitResult> =>
    init({ addresses: [], out: lab.file, add: true, name: machine, legacy: false, terminal: undefined, say, ...flags }, env, { osAddress });
  const { port } = bmcOf(lab);
  const address = "10.0.0.13";
  say("A new server is in the rack. It is off, and its disk is empty");
  say(`$ lightsout init --add 127.0.0.1 --port ${port} --like ${sibling} --name ${machine} --address ${address}`);
  const { install } = await add({ addresses: ["127.0.0.1"], port, kind: "redfish", like: sibling, address });
  const [disk] = install?.disks ?? [];
  if (disk) {
    say(`Its BMC lists one disk: ${disk.description}`);
    say(`$ lightsout init --add --name ${machine} --disk ${disk.id}`);
    await add({ disk: disk.id });
  }
  await lab.reload();
}

async function declareSetting(lab: Lab, say: Say): Promise<void> {
  say(`lightsout.yaml now declares the BIOS setting SriovGlobalEnable: Enabled for ${machine}`);
  await edit(lab, (document) => document.setIn([...entry, "firmware"], { model, settings: { SriovGlobalEnable: "Enabled" } }));
}

async function declareBios(lab: Lab, say: Say): Promise<void> {
  const { sha256 } = await writeLabImage(join(dirname(lab.file), "bios.bin"), { component: "bios", version, model });
  say(`lightsout.yaml now declares BIOS ${version} for ${machine}, with its image and checksum`);
  await edit(lab, (document) => document.setIn([...entry, "firmware", "bios"], { version, image: "./bios.bin", sha256 }));
}

async function edit(lab: Lab, change: (document: Document) => void): Promise<void> {
  const document = parseDocument(await readText(lab.file, "configuration"));
  change(document);
  writeFileSync(lab.file, String(document));
  await lab.reload();
}

async function look(lab: Lab): Promise<Seen> {
  const host = lab.rack.host(machine);
  const node = await lab.lightsout.ports.cluster.node(machine);
  const service = node?.ready === "true" && !node.unschedulable ? "in service" : "out of service";
  return { power: host.power(), node: node ? service : "absent", bios: host.bios, sriov: bmcOf(lab).firmware.attributes.SriovGlobalEnable };
}
