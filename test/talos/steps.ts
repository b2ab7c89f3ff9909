import { deepEqual, equal, match, notEqual, ok } from "node:assert/strict";
import { hash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { exitCodes } from "#adapters/cli/failure.ts";
import type { RunSummary } from "#events";
import type { SimNode } from "#test/lab/kube-objects.ts";
import { until } from "#test/rack/programs.ts";
import type { Cli } from "./cli.ts";
import type { Cluster } from "./cluster.ts";
import type { Options, StepName } from "./options.ts";

/** What a step works with. */
export interface Site {
  readonly options: Options;
  readonly folder: string;
  readonly cli: Cli;
  readonly cluster: Cluster;
  /** The names of all machines in `lightsout.yaml`, and that of the worker. */
  readonly machines: readonly string[];
  readonly machine: string;
  /** The worker's Node as it was at the start. */
  readonly worker: SimNode;
  readonly hangKubelet: (() => Promise<unknown>) | undefined;
  /** Writes one of the worker's two patches, with these keys under `machine`. */
  patch(name: "good" | "bad", machine: object): void;
}

const isReady = ({ status }: SimNode): boolean => status.conditions.some((one) => one.type === "Ready" && one.status === "True");

function untilNode({ cluster, options, worker }: Site, what: string, fits: (node: SimNode) => boolean): Promise<SimNode> {
  const find = async () => (await cluster.nodes()).find((node) => node.metadata.name === worker.metadata.name && fits(node));
  return until(`the Node ${what}`, find, options.minutes);
}

/** Checks that the worker is in service, and has not rebooted since it had this boot id. */
async function requireServing(site: Site, bootId = site.worker.status.nodeInfo.bootID): Promise<void> {
  const { cluster, worker } = site;
  const node = await untilNode(site, "is Ready", isReady);
  ok(!node.spec.unschedulable, "The Node is still cordoned");
  equal(await cluster.bootId(worker), bootId, "The worker has rebooted");
  equal((await cluster.resource<{ stage: string }>(worker, "MachineStatuses", "machine")).stage, "running");
}

/** Runs `config apply`, approves its plan, and returns all runs that have begun meanwhile. */
async function applyConfig({ cli, machine }: Site, exitCode: number): Promise<RunSummary[]> {
  const before = new Set((await cli.runs()).map(({ run }) => run));
  const asked = await cli.run(["config", "apply", machine, "--wait"], exitCodes.person.code);
  const id = /lightsout approve (\w+)/.exec(asked)?.[1];
  ok(id, `config apply did not ask for approval:\n${asked}`);
  await cli.run(["approve", id, "--yes"]);
  await cli.run(["show", id, "--follow"], exitCode);
  return (await cli.runs()).filter(({ run }) => !before.has(run));
}

async function diff({ cli, machines }: Site): Promise<string> {
  for (const machine of machines) deepEqual(JSON.parse(await cli.run(["config", "diff", machine, "--json"])).differences, []);
  return "no machine differs from its saved configuration";
}

async function apply(site: Site): Promise<string> {
  const { cli, cluster, machine, worker } = site;
  // New values, so that the suite can run again on the same cluster.
  const label = `example.com/test-${Date.now()}`;
  const value = String(5000 + (Date.now() % 50_000));
  site.patch("good", { nodeLabels: { [label]: "" } });
  ok((await cli.run(["config", "diff", machine], exitCodes.failed.code)).includes(label), "config diff does not show the empty label");
  site.patch("good", { nodeLabels: { [label]: "" }, sysctls: { "net.core.somaxconn": value } });
  await applyConfig(site, exitCodes.ok.code);

  await untilNode(site, "has the label", ({ metadata }) => metadata.labels?.[label] === "");
  const { current } = await cluster.resource<{ current: string }>(worker, "KernelParamStatuses", "proc.sys.net.core.somaxconn");
  equal(String(current).trim(), value);
  ok((await cluster.configuration(worker, "persistent")).includes(label), "The new configuration is not on the disk");
  await requireServing(site);
  await cli.run(["config", "diff", machine]);
  return "an empty label and a sysctl are in effect and stored, without a reboot";
}

async function badApply(site: Site): Promise<string> {
  const { cli, cluster, machine, worker } = site;
  site.patch("bad", { kubelet: { extraArgs: { "max-pod": "200" } } });
  const runs = await applyConfig(site, exitCodes.failed.code);
  site.patch("bad", {});

  const applied = runs.find((run) => run.function === "config-apply");
  equal(applied?.outcome?.code, "rolled-back", `The run ended as: ${applied?.reason}`);
  match(applied.reason, /unknown flag: --max-pod/);
  const recoveries = runs.filter((run) => ["node-lost", "repair", "power-cycle"].includes(run.function));
  deepEqual(recoveries, []);
  ok(!/\bmax-pod\b/.test(await cluster.configuration(worker)), "The worker still runs the bad configuration");
  await requireServing(site);
  await cli.run(["config", "diff", machine]);
  return "a misspelt kubelet flag was rolled back with Talos's reason, and started no recovery";
}

/** Talos's API cannot stop the kubelet: only extensions have APIStopAllowed (v1.13.9, internal/app/machined/pkg/system/services). */
async function repair(site: Site): Promise<string> {
  const { cli, hangKubelet, machine } = site;
  if (hangKubelet) {
    await hangKubelet();
    await untilNode(site, "is not Ready", (node) => !isReady(node));
    const isDiagnosed = async (): Promise<boolean> => (await cli.run(["why", machine, "--json"])).includes('"kubelet-down"');
    await until("Lightsout diagnoses the kubelet", isDiagnosed, site.options.minutes);
  }
  match(await cli.run(["repair", machine, "--wait"]), hangKubelet ? /repaired by/ : /nothing is wrong/);
  await requireServing(site);
  return hangKubelet
    ? "a hung kubelet was restarted, without a reboot"
    : "a healthy worker was left alone. A restart was NOT tested: add --hang-kubelet";
}

async function snapshot({ cli, folder }: Site): Promise<string> {
  await cli.run(["snapshot", "--wait"]);
  const entries = readdirSync(join(folder, "snapshots"), { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile()).map(({ name, parentPath }) => readFileSync(join(parentPath, name)));
  // etcd sends a bbolt database, followed by its SHA-256.
  const bboltMagic = "edda0ced";
  const bytes = files.find((file) => file.toString("hex", 16, 20) === bboltMagic);
  ok(bytes, "No file in the snapshot folder is a bbolt database");
  equal(hash("sha256", bytes.subarray(0, -32)), bytes.subarray(-32).toString("hex"));
  return `an etcd database of ${bytes.length} bytes has the right checksum`;
}

async function upgrade(site: Site): Promise<string> {
  const { cli, cluster, machine, options, worker } = site;
  const from = await cluster.version(worker);
  // The exit code is another one if the run asks or parks.
  await cli.run(["upgrade", machine, "--to", options.to, "--wait"]);
  equal(await cluster.version(worker), options.to);
  const bootId = await cluster.bootId(worker);
  notEqual(bootId, worker.status.nodeInfo.bootID, "The worker has not rebooted");
  await untilNode(site, "reports the new boot", ({ status }) => status.nodeInfo.bootID === bootId);
  await requireServing(site, bootId);
  return `${machine} went from ${from} to ${options.to} unattended`;
}

/** Each step throws, or returns what it has verified. */
export const steps: Readonly<Record<StepName, (site: Site) => Promise<string>>> = {
  diff,
  apply,
  "bad-apply": badApply,
  repair,
  snapshot,
  upgrade,
};
