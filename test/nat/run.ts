// Follows the installation guide's recipe for workers behind NAT, and upgrades one of them through the tunnel.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { SiteStatus } from "#adapters/operator/port.ts";
import { parseConfig } from "#config/load.ts";
import { compose } from "#config/wire/compose.ts";
import { createRack } from "#test/lab/rack.ts";
import { createTalosAuthority } from "#test/lab/talos-cert.ts";
import { createNetwork, expose, startTunnel } from "./network.ts";

// The story runs in new namespaces. So it cannot touch the host's network, and its processes and files end with it.
if (process.argv[2] !== "--inside" || process.pid !== 1) {
  const isolated = ["--net", "--pid", "--mount-proc", "--kill-child", process.execPath, import.meta.filename, "--inside"];
  process.exit(spawnSync("unshare", isolated, { stdio: "inherit" }).status ?? 1);
}
execFileSync("mount", ["-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run"]);

/** The addresses that the lab's Nodes report. */
const addresses: Readonly<Record<string, string>> = { "w-1": "10.0.0.11", "w-2": "10.0.0.12" };
createNetwork(Object.values(addresses));

const authority = createTalosAuthority();
const rack = await createRack({
  scale: 10,
  machines: Object.keys(addresses).map((name) => ({ name, bmc: "dell", model: "PowerEdge R740", bootMs: 15_000 })),
  authority: { ...authority, server: (name) => authority.server(name, addresses[name]) },
});
for (const [name, address] of Object.entries(addresses)) {
  const ports = rack.osAddress(name) ?? assert.fail(`the lab has no ${name}`);
  await Promise.all([expose(ports.talosPort, address, 50_000), expose(ports.kubeletPort, address, 10_250)]);
}

for (const name of ["kubeconfig", "talosconfig"] as const) writeFileSync(`/run/${name}`, rack[name], { mode: 0o600 });
const yaml = rack.yaml({
  store: "{ embedded: { path: ./store.db } }",
  listen: "127.0.0.1:0",
  moreOf: ({ name }) => ({ talos: { ...rack.declared(name), version: "v1.13.9" } }),
  more: { storage: "none", stopFile: "./STOP", cluster: { kubeconfig: "./kubeconfig" }, talos: { talosconfig: "./talosconfig" } },
});
const config = parseConfig(yaml, { file: "/run/lightsout.yaml", folder: "/run", env: rack.env });
const { url, worker } = await compose(config, { clock: rack.clock, drills: false, log: { fact: () => undefined, note: () => undefined } });

async function until<Found>(what: string, look: () => Promise<Found | undefined | false>): Promise<Found> {
  for (const end = performance.now() + 600_000; performance.now() < end; await sleep(1000)) {
    const found = await look();
    if (!found) continue;
    console.log(`ok: ${what}`);
    return found;
  }
  throw new Error(`Timed out: ${what}`);
}

async function unreachedMachines(): Promise<readonly string[]> {
  const { problems } = (await (await fetch(`${url}/v1/status`)).json()) as SiteStatus;
  return problems.find(({ id }) => id === "unprotected/out-of-reach")?.machines ?? [];
}

/** Sends an operator's request for w-1, and returns how its run has ended. */
async function request(type: string, data: object = {}): Promise<string> {
  const { runs } = await worker.accept({ type, data: { machine: "w-1", ...data }, origin: "operator", source: "story", actor: "operator" });
  return await until(`the run of ${type} has ended`, async () => {
    const run = await worker.runs.get(runs[0] ?? "");
    return ["finished", "parked", "asking"].includes(run?.status ?? "") && `${run?.outcome?.status ?? run?.status}: ${run?.reason}`;
  });
}

await until("both workers are reported as out of reach", async () => (await unreachedMachines()).length === 2);
const bootId = rack.host("w-1").bootId();
assert.match(await request("power-cycle"), /^ok/);
assert.notEqual(rack.host("w-1").bootId(), bootId);

startTunnel();
await until("the tunnel has cleared the problem", async () => (await unreachedMachines()).length === 0);
assert.match(await request("upgrade-requested", { version: "v1.14.0" }), /^ok/);
assert.equal(rack.talos("w-1").os.running().version, "v1.14.0");
assert.ok(rack.kube.ready("w-1"));
console.log("ok: w-1 was upgraded through the tunnel");
process.exit(0);
