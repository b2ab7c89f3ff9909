// The setup of docs/how-to/two-hosts.md loses a host during a network boot, and again during a recovery. Start it with run.ts.
import assert from "node:assert/strict";
import type { Question } from "#adapters/operator/port.ts";
import { run, say, until } from "#test/rack/programs.ts";
import { useRealIpxe } from "./firmware.ts";
import type { Host } from "./host.ts";
import { ip } from "./network.ts";
import { createSite } from "./site.ts";

assert.equal(process.pid, 1, "This script changes the network. Start it with: npm run test:two-hosts");
const { hosts, rack } = await createSite();
const consoles = useRealIpxe(rack, "worker-1");
const otherThan = (host: Host): Host => (host === hosts[0] ? hosts[1] : hosts[0]);
const secondsSince = (start: number): number => Math.round((performance.now() - start) / 1000);

const holderOfAddress = (): Promise<Host> =>
  until("exactly one host has the virtual IP", async () => {
    const [first, second] = await Promise.all(hosts.map((host) => host.hasVirtualIp()));
    return first === second ? undefined : hosts[first ? 0 : 1];
  });

/** Approves the request about a machine, and returns its run. */
async function approve(machine: string): Promise<string> {
  const find = async (): Promise<Question | undefined> =>
    (await hosts[0].call<{ questions: Question[] }>("/v1/questions")).questions.find((question) => question.machine === machine);
  const { digest, nonce, run: id, step } = await until(`a request about ${machine}`, find, 5);
  await hosts[0].call(`/v1/runs/${id}/decide`, { step, nonce, digest, approve: true });
  return id;
}

/** Kills a host, and checks that the other one finishes the run, with one power cycle in all. */
async function finishWithout(victim: Host, id: string, machine: string): Promise<void> {
  const survivor = otherThan(victim);
  await victim.die();
  const diedAt = performance.now();
  await until(`${survivor.name} serves`, async () => (await survivor.call("/readyz")) && survivor.hasVirtualIp(), 3);
  say(`${survivor.name} is ready and has the virtual IP after ${secondsSince(diedAt)} s`);
  const end = await until(`the run on ${machine} ends`, async () => {
    const { journal } = await survivor.call<{ journal: { is: string }[] }>(`/v1/runs/${id}`);
    return journal.find(({ is }) => is === "finished" || is === "parked");
  });
  assert.partialDeepStrictEqual(end, { is: "finished", status: "ok" });
  const { count, log } = rack.host(machine);
  // Talos restarts by itself after a wipe.
  const ownRestarts = log.filter(({ via, what }) => what === "reset" && via === "talos").length;
  assert.deepEqual(count, { off: 1, on: 1, reset: ownRestarts });
  const isSchedulable = (): boolean => {
    const { taints = [], unschedulable } = rack.kube.node(machine).spec;
    return rack.kube.ready(machine) && taints.length === 0 && !unschedulable;
  };
  await until(`${machine} is Ready, without a taint or a cordon`, isSchedulable, 1);
  say(`✔ ${machine} is in service ${secondsSince(diedAt)} s after the host died, with one power cycle`);
}

async function dieDuringBoot(): Promise<void> {
  say("Rebuilding worker-1. The host with the virtual IP will die while it sends the initramfs");
  await run("tc", "qdisc add dev tap0 root tbf rate 16mbit burst 64k latency 1s".split(" "));
  await hosts[0].call("/v1/events", { type: "rebuild-requested", data: { machine: "worker-1" } });
  const id = await approve("worker-1");
  await until("the download has begun", async () => JSON.parse(await ip("-json -stats link show tap0"))[0].stats64.tx.bytes > 500_000, 5);
  const victim = await holderOfAddress();
  await finishWithout(victim, id, "worker-1");
  assert.equal(consoles.length, 2, "one boot wipes, and one installs");
  assert.match(consoles[0] ?? "", /ipxe\.org\/[0-9a-f]{6}.*talos\.experimental\.wipe=system/s, "iPXE reports an error, and still boots");

  await victim.boot();
  assert.equal(await holderOfAddress(), otherThan(victim), "the address stays when the host returns");
}

async function dieDuringRecovery(): Promise<void> {
  say("worker-2 hangs. The host that powers it off will die before it can power it on");
  const machine = rack.host("worker-2");
  rack.kube.addPod({ name: "db-0", node: "worker-2", owner: "StatefulSet" });
  machine.faults.hang = true;
  const id = await approve("worker-2");
  await until("worker-2 is off", () => machine.power() === "off", 5);
  const owner = hosts.find((host) =>
    host
      .log()
      .split("\n")
      .some((line) => line.includes(id) && line.includes('"intent"')),
  );
  assert.ok(owner, "a host has logged the power-off");
  assert.equal(machine.count.on, 0);
  await finishWithout(owner, id, "worker-2");
  await until(
    "db-0 runs",
    () => rack.kube.pods().some(({ metadata, status }) => metadata.name === "db-0" && status.phase === "Running"),
    1,
  );
}

await Promise.all(hosts.map((host) => host.boot()));
say(`${(await holderOfAddress()).name} has the virtual IP`);
await dieDuringBoot();
await dieDuringRecovery();
// The lab and the servers end with this process.
process.exit(0);
