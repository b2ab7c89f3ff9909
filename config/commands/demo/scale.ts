import { humanDuration } from "#events";
import type { Rack, RackMachine } from "#test/lab/rack.ts";
import { type Lab, labSpeed } from "./lab.ts";

/** The result of `lightsout demo scale`. Milliseconds are in the lab's time. */
export interface ScaleResult {
  readonly ok: boolean;
  readonly story: "scale";
  /** The machine that ran the pod. */
  readonly machine: string;
  /** Why Lightsout chose it. */
  readonly why: string;
  readonly proof: {
    /** One entry for each time that a machine was switched on. */
    readonly switchedOn: readonly string[];
    readonly quarantined: readonly string[];
    readonly bootIdChanged: boolean;
    /** The machines that are off and have no Node in the end. */
    readonly asleep: readonly string[];
  };
  /** What the three BMCs report together. */
  readonly watts: Readonly<Record<"idle" | "asleep" | "working" | "after", number>>;
  /** From the first power on until a machine had booted and offered its GPUs. */
  readonly hardwareMs: number;
  /** The rest of the time from the new pod until its Node was uncordoned. */
  readonly wasteMs: number;
}

const sleepers: readonly RackMachine[] = [
  { name: "gpu-01", bmc: "supermicro", model: "SYS-741GE-TNRT", gpus: 4, bootMs: 120_000 },
  { name: "gpu-02", bmc: "ipmi", model: "AS-4124GS-TNR", gpus: 2, bootMs: 90_000 },
  { name: "gpu-03", bmc: "dell", model: "PowerEdge R740", gpus: 1, bootMs: 150_000 },
];
const names = sleepers.map(({ name }) => name);
const controlPlane: RackMachine = { name: "cp-01", bmc: "hpe", model: "ProLiant DL380 Gen10", role: "control-plane" };

/** Options of `startLab`: a control plane, and a pool of three different GPU machines that may all sleep. */
export const scalingRack = { machines: [controlPlane, ...sleepers], more: { pools: { gpu: { scale: { min: 0 } } } } };

/** The speed of the lab's clock while everybody only waits. */
const waitingSpeed = 100;
/** Its speed while Lightsout decides. A fast clock would multiply the time that Lightsout takes. */
const decidingSpeed = 2;
const patienceMs = 30 * 60_000;

/** Waits until `find` returns something. Throws after half an hour of the lab's time. */
export async function until<Found>({ clock }: Pick<Rack, "clock">, what: string, find: () => Found, everyMs = 200) {
  for (const end = clock.mono() + patienceMs; clock.mono() < end; await clock.sleep(everyMs)) {
    const found = await find();
    if (found) return found;
  }
  throw new Error(`this did not happen in ${humanDuration(patienceMs)} of lab time: ${what}`);
}

/** Whether the machine's Node is Ready with all GPUs. */
export const hasBooted = ({ host, kube }: Rack, name: string): boolean =>
  kube.ready(name) && Number(kube.node(name).status.allocatable["nvidia.com/gpu"] ?? 0) === host(name).gpus;

const sleeps = ({ host, kube }: Rack, name: string) => host(name).power() === "off" && !kube.object("nodes", name);

/** Passes the time quickly until the first of these empty machines is about to sleep. */
export async function skipIdleTime({ clock, lightsout }: Lab, machines: readonly string[]): Promise<void> {
  const isDue = async (name: string) => {
    const { entry, learned } = await lightsout.ports.capacity.of(name);
    return entry.asleep || (learned.sleepsAt ?? Number.POSITIVE_INFINITY) < clock.now() + 10_000;
  };
  clock.speed(waitingSpeed);
  await until({ clock }, "a machine is idle", async () => (await Promise.all(machines.map(isDue))).includes(true), 5000);
  clock.speed(labSpeed);
}

/** Waits until Lightsout has put these empty machines to sleep by itself. */
export async function untilAsleep(lab: Lab, machines: readonly string[]): Promise<void> {
  await skipIdleTime(lab, machines);
  const areAsleep = async () => machines.every((name) => sleeps(lab.rack, name)) && (await lab.lightsout.worker.runs.open()).length === 0;
  await until(lab, `${machines.join(", ")} asleep`, areAsleep, 1000);
}

/** Creates a pod and later deletes it. Nobody gives Lightsout an order. */
export async function playScale(lab: Lab, { say, bootFails }: { say(line: string): void; bootFails: boolean }): Promise<ScaleResult> {
  const { clock, rack, lightsout } = lab;
  const { capacity, power } = lightsout.ports;
  const sayWatts = async (what: string) => {
    const readings = await Promise.all(names.map((name) => power.of(name).powerReading()));
    const watts = readings.reduce<number>((sum, one) => sum + (one ?? 0), 0);
    say(`${what}. The pool draws ${watts} W`);
    return watts;
  };
  const bootIds = names.map((name) => rack.host(name).bootId());
  const idle = await sayWatts("gpu-01, gpu-02 and gpu-03 have 4, 2 and 1 GPUs, and no work for ten minutes");
  await untilAsleep(lab, names);
  const asleep = await sayWatts("All three are asleep");
  await clock.sleep(30_000);

  if (bootFails) rack.host("gpu-02").loader = async () => false;
  say(`The pod default/train needs 2 GPUs, and is pending${bootFails ? ". gpu-02 will find no disk to boot from" : ""}`);
  clock.speed(decidingSpeed);
  const began = clock.mono();
  rack.kube.addPod({ name: "train", owner: "Job", requests: { cpu: "16", memory: "64Gi", "nvidia.com/gpu": "2" } });
  const switchedOn = () => names.flatMap((name) => Array<string>(rack.host(name).count.on).fill(name));
  const nextWake = async (before?: string) => {
    const machine = await until(lab, "a machine wakes", () => switchedOn().find((name) => name !== before));
    const why = (await capacity.of(machine)).planned?.why ?? "";
    say(`${machine} wakes: ${why}`);
    return { machine, why, at: clock.mono() };
  };
  const first = await nextWake();
  clock.speed(labSpeed);
  if (bootFails) {
    clock.speed(waitingSpeed);
    await clock.sleep(280_000);
    clock.speed(labSpeed);
  }
  const { machine, why } = bootFails ? await nextWake(first.machine) : first;
  await until(lab, `${machine} has booted`, () => hasBooted(rack, machine));
  clock.speed(decidingSpeed);
  const hardwareMs = Math.round(clock.mono() - first.at);
  await until(lab, `${machine} is uncordoned`, () => !rack.kube.node(machine).spec.unschedulable);
  const wasteMs = Math.round(clock.mono() - began - hardwareMs);
  clock.speed(labSpeed);
  await until(lab, `the pod runs on ${machine}`, () => rack.host(machine).draw.isBusy());
  const bootIdChanged = !bootIds.includes(rack.kube.node(machine).status.nodeInfo.bootID ?? "");
  const working = await sayWatts(`The pod runs on ${machine}`);
  await clock.sleep(20_000);

  rack.kube.remove("pods", "train", "default");
  await sayWatts(`The pod has ended, and ${machine} has no work for ten minutes`);
  await untilAsleep(lab, [machine]);
  const after = await sayWatts(`${machine} is asleep again`);
  const { members } = await capacity.fleet();
  const proof = {
    switchedOn: switchedOn(),
    quarantined: names.filter((name) => members.get(name)?.entry.quarantine),
    bootIdChanged,
    asleep: names.filter((name) => sleeps(rack, name)),
  };
  const [on, failed] = bootFails ? ["gpu-01,gpu-02", "gpu-02"] : ["gpu-02", ""];
  const ok = bootIdChanged && proof.switchedOn.join() === on && proof.quarantined.join() === failed;
  return { ok, story: "scale", machine, why, proof, watts: { idle, asleep, working, after }, hardwareMs, wasteMs };
}
