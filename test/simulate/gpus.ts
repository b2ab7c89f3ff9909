import { keepsGpuPodsOff, noGpuPods } from "#adapters/cluster/port.ts";
import { type AttentionEntry, type Fact, gpuReleaseRequested, gpuRepairRequested, powerCycle, type RunName } from "#events";
import type { Ports } from "#functions/shared/define/define.ts";
import type { FakeMachine, FakeWorld, GpuFailure } from "#functions/testing/mod.ts";
import type { Kind } from "./happenings.ts";
import { type Site, takesAway, useBudget } from "./invariants.ts";
import type { Sent } from "./observed.ts";
import type { Scene } from "./scene.ts";
import { ago } from "./story.ts";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const rebootLabel = "nke.nvidia.com/reboot";
/** The label's value names the boot, so that the simulated people can tell whether a restart has fulfilled the request. */
const askedIn = (box: FakeMachine): string => `asked-in-${box.kernel()}`;

/** What a site with sick GPUs adds to each machine that has GPUs, and to lightsout.yaml. */
export const gpuFaultsYaml = "gpuFaults: { upTo: cold-cycle, wait: 20m, soak: 5m }";
export const nvsentinelYaml = "nvsentinel: { reboots: true }\n";

/** A GPU that has failed. */
export interface GpuFailed {
  readonly machine: string;
  readonly at: number;
  /** The boot in which it failed. */
  readonly boot: string;
  readonly card: number;
  readonly isDriver: boolean;
}

function fail({ observed }: Scene, box: FakeMachine, failure: GpuFailure, isDriver = false): void {
  if (box.facts.gpus === 0 || !box.up() || box.gpus.onBus().length < box.facts.gpus) return;
  observed.gpuFailures.push({ machine: box.name, at: observed.now(), boot: box.kernel(), card: failure.gpu ?? 0, isDriver });
  box.gpus.fail(failure);
}

const failures: readonly GpuFailure[] = [
  { xid: 79 },
  { xid: 79, asks: 2 },
  { xid: 119, curedBy: "reboot" },
  { xid: 48, curedBy: "reboot", asks: 1 },
  { xid: 119 },
  { xid: 79, curedBy: "never" },
  { xid: 119, curedBy: "never" },
  { xid: 54, curedBy: "never" },
];
const withoutXid: readonly GpuFailure[] = [
  { shows: "taint" },
  { shows: "taint", curedBy: "never" },
  { shows: "init", curedBy: "reboot" },
  { shows: "init" },
  { shows: "init", curedBy: "never" },
];

/** One of these failures hits a GPU while a job runs on its machine. */
function besideJob(among: readonly GpuFailure[]): Omit<Kind, "weight"> {
  const failureOf = (nth: number): GpuFailure => among[nth % among.length] ?? {};
  return {
    happen(scene, { lasts, machine, nth }) {
      const box = scene.world.machine(machine);
      const job = { name: `train-${nth}`, owner: `Job/train-${machine}`, risk: "gpu" } as const;
      if (box.facts.gpus === 0 || !box.up()) return;
      box.pods.push(job);
      scene.later(lasts, () => {
        box.pods = box.pods.filter((pod) => pod !== job);
      });
      fail(scene, box, { ...failureOf(nth), gpu: (nth >> 3) % box.facts.gpus });
    },
    tell: ({ machine, nth }) => `a GPU of ${machine} fails beside a job: ${JSON.stringify(failureOf(nth))}`,
  };
}

/** What GPUs, their driver and NVSentinel do. */
export const inGpus = {
  "a GPU fails": {
    weight: 12,
    ...besideJob(failures),
  },
  "a GPU fails without an Xid": { weight: 0, ...besideJob(withoutXid) },
  "a pod crashes with its GPU": {
    weight: 0,
    happen({ later, world }, { machine, nth }) {
      const box = world.machine(machine);
      if (box.gpus.failed() === 0 || !box.isReady() || box.node.unschedulable) return;
      const name = `tune-${nth}`;
      box.pods.push({
        name,
        owner: `StatefulSet/${name}`,
        risk: "gpu",
        notReady: true,
        ...(nth % 5 === 0 && { irreplaceable: "local-volume" }),
      });
      later(1800, () => {
        box.pods = box.pods.filter((pod) => pod.name !== name);
      });
    },
    tell: ({ machine }) => `a pod crashes in place for half an hour, if ${machine} has a broken GPU`,
  },
  "a GPU keeps failing": {
    weight: 2,
    happen(scene, { machine }) {
      const failAgain = () => {
        if (!scene.isRepaired) fail(scene, scene.world.machine(machine), {});
      };
      for (const hours of [0, 1, 7]) scene.later(hours * 3600, failAgain);
    },
    tell: ({ machine }) => `a GPU of ${machine} falls off the bus now, in one hour and in seven`,
  },
  "a bad driver": {
    weight: 1,
    happen(scene) {
      for (const box of scene.world.machines()) fail(scene, box, { xid: 119, curedBy: "reboot" }, true);
    },
    tell: () => "the driver fails on all machines at once",
  },
  "NVSentinel insists": {
    weight: 2,
    happen({ later, world }, { machine }) {
      const box = world.machine(machine);
      if (box.facts.gpus > 0)
        for (const times of [0, 1, 2, 3]) later(times * 900, () => Object.assign(box.node.labels, { [rebootLabel]: askedIn(box) }));
    },
    tell: ({ machine }) => `NVSentinel asks for a reboot of ${machine}, four times in an hour`,
  },
  "repair its GPUs": {
    weight: 2,
    happen: ({ send }, { machine }) => send(gpuRepairRequested.type, { machine }),
    tell: ({ machine }) => `somebody orders a repair of the GPUs of ${machine}`,
  },
} satisfies Record<string, Kind>;

export const onlyCrashedPodsLeave = "only crashed and replaceable pods are evicted from a faulty GPU's machine";

/** The same ports, but the eviction of a GPU pod from a working machine with a broken GPU is judged by what the pod really is. */
export function judgingGpuEvictions(ports: Ports, world: FakeWorld, wrong: (invariant: string, what: string) => void): Ports {
  const evict: Ports["cluster"]["evict"] = async (machine, pod, signal) => {
    const box = world.machine(machine);
    const real = box.pods.find(({ evicted, name }) => name === pod.name && !evicted);
    const why = await ports.cluster.evict(machine, pod, signal);
    const isJudged = why === undefined && box.isReady() && keepsGpuPodsOff(box.node) && real?.risk === "gpu";
    if (isJudged && (!real.notReady || real.irreplaceable)) wrong(onlyCrashedPodsLeave, `${pod.name} was evicted from ${machine}`);
    return why;
  };
  return { ...ports, cluster: { ...ports.cluster, evict } };
}

const repairs = ["gpu-repair", "gpu-repair-now"];

const failuresOf = (machine: string, { observed }: Site) => observed.gpuFailures.filter((one) => one.machine === machine);

/** Invariants that are checked when a request reaches a machine. */
export const gpuInvariants: Readonly<Record<string, (sent: Sent, site: Site) => string | undefined>> = {
  "no way to restart is tried twice for one fault of a GPU"(sent, site) {
    if (!repairs.includes(sent.function) || !takesAway.has(sent.verb)) return undefined;
    const { except, runs, sent: all } = site.observed;
    const failedAt = failuresOf(sent.machine, site).at(-1)?.at ?? 0;
    const wasKnown = (at: number) =>
      [...runs.values()].some(
        (run) => repairs.includes(run.function) && run.machine === sent.machine && run.asked >= failedAt && run.asked < at,
      );
    const isAsStrong = ({ function: name, verb }: Sent) =>
      verb === "power-on" ? [...repairs, "node-lost"].includes(name) : verb === "os-reboot" && sent.verb === verb && repairs.includes(name);
    const earlier = all.find((one) => {
      if (one.machine !== sent.machine || one.at < failedAt || one.boot >= sent.boot || !isAsStrong(one)) return false;
      return !except("late-gpu-fault", one.at < failedAt + 5 * minuteMs || !wasKnown(one.at));
    });
    return earlier && `${sent.verb} reaches ${sent.machine}, which got ${earlier.verb} for the same fault ${ago(sent.at - earlier.at)} ago`;
  },

  "a card that fails again within a day gets no second power cycle unasked"(sent, site) {
    const { runs, sent: all } = site.observed;
    const failures = failuresOf(sent.machine, site);
    const isOneCard = failures.every(({ card }) => card === failures[0]?.card);
    if (sent.function !== "gpu-repair" || !takesAway.has(sent.verb) || runs.get(sent.run)?.agreed || !isOneCard) return undefined;
    const cycles = all.filter((one) => one.machine === sent.machine && one.verb === "power-on" && repairs.includes(one.function));
    const earlier = cycles.find(({ at, run }) => run !== sent.run && sent.at - at < 23 * hourMs);
    return earlier && `${sent.verb} reaches ${sent.machine}, which was power-cycled for the same card ${ago(sent.at - earlier.at)} ago`;
  },

  "a bad driver restarts one machine at most"(sent, { observed, world }) {
    if (sent.function !== "gpu-repair" || !takesAway.has(sent.verb)) return undefined;
    const sick = observed.gpuFailures.filter(({ boot, isDriver, machine }) => isDriver && world.machine(machine).kernel() === boot);
    const own = sick.find(({ machine }) => machine === sent.machine);
    const together = sick.filter(({ at }) => at === own?.at);
    const before = observed.sent.find(
      (one) => one.function === sent.function && takesAway.has(one.verb) && one.machine !== sent.machine && one.at > (own?.at ?? 0),
    );
    return before && together.length >= 4
      ? `${sent.machine} is restarted after ${before.machine}, while ${together.length} machines have the driver's fault`
      : undefined;
  },

  "recoveries, repairs and NVSentinel share the budget of a machine"(sent, { observed }) {
    const uses = (one: Sent) => useBudget.includes(one.function) && takesAway.has(one.verb) && one.machine === sent.machine;
    if (!uses(sent)) return undefined;
    // A run counts from its first restart.
    const firsts = [...Map.groupBy(observed.sent.filter(uses), ({ run }) => run).values()].flatMap((its) => its.slice(0, 1));
    const lately = firsts.filter(({ at }) => at > sent.at - 6 * hourMs + 15 * minuteMs);
    return lately.length > 2 ? `${sent.machine} is restarted by ${lately.length} runs in 6 hours: 2 are allowed` : undefined;
  },
};

/** Returns a function that judges the end of each repair. */
export function createRepairJudge(wrong: (invariant: string, what: string | undefined) => void) {
  const repaired: string[] = [];
  return ({ function: name, key: machine, run }: RunName, fact: Fact, site: Site): void => {
    if (!repairs.includes(name) || fact.is !== "finished" || !fact.reason?.startsWith("repaired")) return;
    const { observed, world } = site;
    const box = world.machine(machine);
    const began = observed.runs.get(run)?.asked ?? 0;
    if (box.gpus.failed() > 0 && failuresOf(machine, site).every(({ at }) => at <= began))
      wrong("no repair is proven while a GPU is broken", `${machine} counts as repaired, and has a broken GPU`);
    const gpu = `${/GPU \S+\d/.exec(fact.reason)?.[0]} of ${machine}`;
    // Faults that other machines had at about the same time are not held against a card.
    const isAlone = failuresOf(machine, site).every((own) =>
      observed.gpuFailures.every((other) => other.machine === machine || Math.abs(other.at - own.at) > 12 * hourMs),
    );
    if (
      name === "gpu-repair" &&
      repaired.push(gpu) &&
      repaired.filter((one) => one === gpu).length >= 3 &&
      !observed.except("shared-gpu-fault", !isAlone)
    )
      wrong("a GPU that fails three times is set aside", `${gpu} is repaired for the third time`);
  };
}

/** Makes every GPU healthy, as a technician would. */
export function mendGpus({ gpus }: FakeMachine): void {
  if (gpus.failed() === 0) return;
  gpus.cards.splice(0, gpus.cards.length, ...gpus.cards.map((card) => ({ ...card })));
  gpus.started("kexec");
}

/** Does what the attention list suggests for GPUs. Whoever has refused a reboot, or a repair behind which one waits, withdraws NVSentinel's request. */
export function followGpuAdvice({ observed, send, world }: Scene, listed: readonly AttentionEntry[]): void {
  const requests = [...observed.runs.values()].filter((run) => run.function === "reboot-request" || repairs.includes(run.function));
  for (const run of new Map(requests.map((one) => [`${one.machine} ${one.function}`, one])).values()) {
    const box = world.machine(run.machine);
    const isRefused = run.function === "reboot-request" || box.node.labels[rebootLabel] === askedIn(box);
    if (isRefused && run.cancelled !== undefined && run.ended !== undefined) delete box.node.labels[rebootLabel];
  }
  for (const { commands, id, machines } of listed) {
    const suggests = (command: string) => commands.some((one) => one.startsWith(`lightsout ${command} `));
    const isHeld = id.startsWith("held/");
    for (const machine of machines.filter((name) => world.machine(name).facts.gpuFaults)) {
      if (suggests("gpus repair")) send(gpuRepairRequested.type, { machine });
      else if (suggests("gpus release")) send(gpuReleaseRequested.type, { machine });
      else if (isHeld && suggests("power cycle") && world.machine(machine).node.labels[rebootLabel]) send(powerCycle.type, { machine });
    }
  }
}

/** What is left on a machine that serves, after all its GPUs were mended. */
export const gpuLeftovers = ({ name, node, up }: FakeMachine): string[] =>
  up()
    ? [...(keepsGpuPodsOff(node) ? [noGpuPods] : []), ...(node.labels[rebootLabel] ? [rebootLabel] : [])].map(
        (label) => `${name} has the label ${label}`,
      )
    : [];
