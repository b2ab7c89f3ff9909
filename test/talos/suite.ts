import { deepEqual, equal, ok } from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { parse, stringify } from "yaml";
import type { SimNode } from "#test/lab/kube-objects.ts";
import { createCli, isolated, type Programs, realPrograms } from "./cli.ts";
import { openCluster, verifyCluster } from "./cluster.ts";
import type { Options } from "./options.ts";
import { type Site, steps } from "./steps.ts";

/** How the lab differs from a real cluster: its machines listen on loopback ports, and its clock runs fast. */
export interface Lab {
  readonly programs: Programs;
  endpointOf(node: SimNode): string;
  hangKubelet(node: string): Promise<unknown>;
}

/** Verifies the cluster, and runs `init` and the chosen steps in an empty folder. Throws at the first failure. */
export async function runSuite(options: Options, folder: string, say: (line: string) => void, lab?: Lab): Promise<void> {
  const { bmcs, hangKubelet: program, minutes } = options;
  const programs = lab?.programs ?? realPrograms;
  const env = { ...programs.env, ...(bmcs && { BMC_PASSWORD: readFileSync(bmcs.passwordFile, "utf8").trim() }) };
  const cli = createCli(folder, { ...programs, env }, minutes);
  const cluster = openCluster(options, lab?.endpointOf);
  const hang = program
    ? (node: string) => promisify(execFile)(program, [node], { env: isolated(folder), timeout: minutes * 60_000 })
    : lab?.hangKubelet;
  const patch: Site["patch"] = (name, machine) => writeFileSync(join(folder, `${name}.yaml`), stringify({ machine }), { mode: 0o600 });
  try {
    const worker = await verifyCluster(cluster, options);
    const parts = { options, folder, cli, cluster, worker, patch, hangKubelet: hang && (() => hang(worker.metadata.name)) };
    const site: Site = { ...parts, ...(await init(parts)) };
    say(`ok init: found ${site.machines.join(", ")}, and saved their configurations`);
    await cli.serve();
    for (const name of options.steps) {
      const verified = await steps[name](site).catch((cause: Error) => {
        throw new Error(`${name}: ${cause.message}`, { cause });
      });
      say(`ok ${name}: ${verified}`);
    }
  } finally {
    await cli.stop();
    await cluster.close();
  }
}

interface Written {
  readonly machines: Record<string, { node?: string; bmc?: unknown; talos: { config: string; patches?: string[] } }>;
}

/** Runs `init --cluster`, checks its file, and adds what the steps need. */
async function init(site: Omit<Site, "machine" | "machines">): Promise<Pick<Site, "machine" | "machines">> {
  const { cli, cluster, folder, patch, worker } = site;
  const { bmcs, kubeconfig, talosconfig } = site.options;
  const bmcArgs = bmcs ? [...bmcs.addresses, "--user", bmcs.user, "--password-env", "BMC_PASSWORD"] : [];
  await cli.init(["--cluster", "--kubeconfig", kubeconfig, "--talosconfig", talosconfig, ...bmcArgs]);

  const file = join(folder, "lightsout.yaml");
  const written: Written = parse(readFileSync(file, "utf8"));
  const machines = Object.entries(written.machines).map(([name, keys]) => ({ ...keys, name }));
  const byNode = new Map(machines.map((machine) => [machine.node ?? machine.name, machine]));
  // This also keeps out a BMC whose machine is not in the cluster.
  deepEqual(new Set(byNode.keys()), new Set((await cluster.nodes()).map(({ metadata }) => metadata.name)));
  equal(machines.filter(({ bmc }) => bmc).length, bmcs?.addresses.length ?? 0, "init has not matched every BMC to a Node");
  const machine = byNode.get(worker.metadata.name);
  ok(machine?.talos?.config, "init has not saved the worker's configuration");
  ok(
    readFileSync(join(folder, machine.talos.config), "utf8") === (await cluster.configuration(worker)),
    "init saved another configuration",
  );

  patch("good", {});
  patch("bad", {});
  machine.talos.patches = ["./good.yaml", "./bad.yaml"];
  writeFileSync(file, stringify({ ...written, trust: "ask", http: { listen: "127.0.0.1:0" }, snapshots: { to: "./snapshots" } }));
  return { machine: machine.name, machines: machines.map(({ name }) => name) };
}
