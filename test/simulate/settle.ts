import { rmSync } from "node:fs";
import {
  createAttention,
  createLedger,
  createSettings,
  etcdRestoreRequested,
  freezeReleased,
  holdReleased,
  powerCycle,
  powerOnRequested,
  rebuildRequested,
  runCancelRequested,
} from "#events";
import { createClaims } from "#events/claims.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { clearEtcd, controlPlanesIn, declareSystemDisk, firstSnapshot } from "./maintenance.ts";
import { answer, sayWhatHappened } from "./people.ts";
import { stopFile } from "./process.ts";
import type { Scene } from "./scene.ts";
import type { Story } from "./story.ts";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;

/**
 * Everything that was broken is repaired, and somebody sensible goes through what Lightsout shows, with its commands alone, until every machine
 * serves. Answers what cannot be ended so, or what is left over after a quiet time.
 *
 * @param pass lets time pass; false when the history is over
 */
export async function settle(scene: Scene, story: Story, pass: (ms: number) => Promise<boolean>): Promise<string | undefined> {
  const { say, world } = scene;
  repair(scene);
  story.tell("!", "everything that was broken is repaired, and somebody goes through what is left");
  if (!scene.processes.some(({ state }) => state === "up")) scene.start();
  if (!(await pass(minuteMs))) return undefined;
  say(freezeReleased.type, {});
  for (const { name } of world.machines()) say(holdReleased.type, { scope: "machine", name });

  let left: readonly string[] = [];
  for (let tenMinutes = 0; tenMinutes < 6 * 12; tenMinutes += 1) {
    if (!(await pass(10 * minuteMs))) return undefined;
    left = await standing(scene);
    if (left.length === 0) break;
    await answerWhatIsAsked(scene, tenMinutes);
  }
  if (left.length > 0) return `after half a day of people's best efforts: ${left.join("; ")}`;
  if (!(await pass(2 * hourMs))) return undefined;
  const after = await standing(scene);
  return after.length === 0 ? undefined : `after two quiet hours: ${after.join("; ")}`;
}

function repair({ observed, processes, world }: Scene): void {
  rmSync(stopFile, { force: true });
  observed.stopped = undefined;
  for (const process of processes) process.thaw();
  world.api.reachable = true;
  for (const { bmc, host, isolate, system } of world.machines()) {
    isolate(false);
    host.neverBoots = false;
    system.faults.silent = false;
    Object.assign(bmc, { silent: false, answerMs: 0, latencyMs: 2000, losesAnswers: false, ignores: 0 });
  }
}

async function answerWhatIsAsked(scene: Scene, tenMinutes: number): Promise<void> {
  const { clock, later, say, store, world } = scene;
  const runs = await scene.unfinished();
  for (const run of runs) {
    if (run.status === "asking") await answer(scene, run, true);
    if (run.status === "parked") await sayWhatHappened(scene, run);
  }
  if (await createSettings(store).freeze()) say(freezeReleased.type, {});
  for (const { machine, quarantine } of await createLedger(store).all()) {
    if (quarantine) say(holdReleased.type, { scope: "machine", name: machine });
  }
  const listed = await createAttention(store, clock).all();
  // What the list names with kubectl is typed as it stands there.
  for (const { commands, machines } of listed) {
    for (const { node } of world.machines().filter((machine) => machines.includes(machine.name) && machine.up())) {
      if (commands.some((command) => command.startsWith("kubectl uncordon")))
        Object.assign(node, { unschedulable: false, cordonedBy: undefined });
      if (commands.some((command) => command.startsWith("kubectl taint"))) node.taintedAt = undefined;
    }
  }
  const advised = listed.flatMap(({ commands }) => commands);
  if (await reinstall(scene, advised)) return;
  // Whoever is not back in an hour is switched on, or started anew by hand, one after the other.
  if (tenMinutes % 6 !== 5) return;
  for (const { commands, id } of listed) {
    const [, action, machine = ""] = /^lightsout power (on|cycle) (\S+)$/.exec(commands[0] ?? "") ?? [];
    if (id.startsWith("left/") && action && world.machine(machine).up())
      say(action === "on" ? powerOnRequested.type : powerCycle.type, { machine });
  }
  const still = world.machines().filter(({ node, up }) => !up() || node.unschedulable || !node.exists);
  for (const { facts, press, up } of still) {
    if (facts.bmc || up()) continue;
    press("off");
    press("on", 3000);
  }
  const off = still.filter(({ facts, power }) => facts.bmc && power() === "off");
  for (const { name } of off) say(powerOnRequested.type, { machine: name });
  const next = still[Math.floor(tenMinutes / 6) % Math.max(1, still.length)];
  if (off.length > 0 || !next) return;
  for (const { run } of runs.filter(({ key }) => key === next.name)) say(runCancelRequested.type, { run });
  later(5, () => {
    // One that serves under a cordon of ours needs no new start.
    if (next.up() && next.node.exists) say(powerOnRequested.type, { machine: next.name });
    // Who cuts a control plane with etcd down names it again.
    else say(powerCycle.type, { machine: next.name, ...(next.up() ? {} : { hard: true, confirm: next.name }) });
  });
}

/**
 * Restores an etcd that has lost its majority for good. Otherwise rebuilds the machines that the list names, or whose console shows that
 * they have no system. Returns true while etcd is being restored.
 */
async function reinstall({ say, unfinished, world }: Scene, commands: readonly string[]): Promise<boolean> {
  const { configs, etcd } = world;
  const runs = await unfinished();
  const starts = ({ system }: FakeMachine) => !system.unbootable && system.configuration !== undefined;
  const voters = etcd.members.filter(({ learner }) => !learner);
  if (voters.filter(({ lost, machine }) => !lost && starts(world.machine(machine))).length * 2 <= voters.length) {
    for (const machine of controlPlanesIn(world)) {
      clearEtcd(world, machine);
      if (!machine.up()) machine.press("off");
      if (starts(machine)) machine.press("on", 3000);
    }
    const machine = controlPlanesIn(world).find(starts)?.name;
    for (const { function: name, key, run } of runs)
      if (key.startsWith("cp-") && name !== "etcd-bootstrap") say(runCancelRequested.type, { run, confirm: key });
    if (!runs.some((run) => run.function === "etcd-restore")) say(etcdRestoreRequested.type, { machine, snapshot: firstSnapshot });
    return true;
  }
  // talosctl etcd remove-member
  if (etcd.quorate()) etcd.members = etcd.members.filter(({ lost }) => !lost);
  for (const machine of world.machines()) {
    const { facts, name, system } = machine;
    declareSystemDisk(world, machine);
    configs.declare(name, { kubernetes: "v1.36.7" });
    // Somebody installs a machine without a BMC by hand.
    if (!facts.bmc) system.unbootable = false;
    const isWanted = !starts(machine) || commands.includes(`lightsout rebuild ${name}`);
    if (!isWanted || runs.some((run) => run.key === name && run.function === "rebuild")) continue;
    const confirmed = `lightsout power on ${name} --confirm ${name}`;
    if (starts(machine) && !etcd.replaced.has(name) && commands.includes(confirmed))
      say(powerOnRequested.type, { machine: name, confirm: name });
    else say(rebuildRequested.type, { machine: name });
  }
  return false;
}

/** What is not as on a quiet day, in words. */
async function standing({ observed, store, unfinished, world }: Scene): Promise<readonly string[]> {
  const claims = createClaims(store);
  const left: string[] = [];
  for (const { key, function: name, reason, status } of await unfinished()) left.push(`${name} of ${key} is ${status} (${reason})`);
  for (const { machine, left: marks, quarantine } of await createLedger(store).all()) {
    if (quarantine) left.push(`${machine} is quarantined (${quarantine.reason})`);
    if (marks) left.push(`${machine} bears ${marks.obligations.map(({ kind }) => kind).join(", ")}`);
  }
  for (const { name, node, power, up } of world.machines()) {
    if (world.etcd.replaced.has(name)) left.push(`${name} has the data of an etcd that was replaced`);
    if (!up()) left.push(`${name} does not serve, its power is ${power()}`);
    if (node.taintedAt !== undefined) left.push(`${name} is tainted out of service`);
    if (node.unschedulable && !observed.cordoned.has(name)) left.push(`${name} is cordoned by ${node.cordonedBy ?? "nobody"}`);
    if (await claims.holder(name)) left.push(`${name} is held`);
  }
  return left;
}
