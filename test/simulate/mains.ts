import { powerCycle, powerOffRequested, reviveRequested } from "#events";
import type { FakeMachine, FakeOutlet, FakeWorld } from "#functions/testing/mod.ts";
import { hasDeadRuntime } from "#functions/testing/symptoms.ts";
import type { Shown } from "./attention.ts";
import { forAWhile, forDuration } from "./faults.ts";
import type { Kind } from "./happenings.ts";
import type { Site } from "./invariants.ts";
import type { Sent } from "./observed.ts";
import { fed } from "./outlets.ts";
import { answer, order } from "./people.ts";
import type { Scene } from "./scene.ts";
import { ago } from "./story.ts";

const minuteMs = 60_000;
/** The machine that a misplaced cord feeds. */
const neighbour = "worker-7";

/** A temporary fault of the last outlet of a machine. */
const ofOutlet = (weight: number, what: string, set: (outlet: FakeOutlet, on: boolean, machine: string) => void): Kind =>
  forAWhile(weight, what, ({ world }, machine, on) => {
    const outlet = world.machine(machine).outlets.at(-1);
    if (outlet) set(outlet, on, machine);
  });

/** Says yes to whatever the machine's runs ask, a few times in the next hour. */
function agreeSoon(scene: Scene, machine: string): void {
  const agree = async () => {
    for (const run of await scene.unfinished()) if (run.status === "asking" && run.key === machine) await answer(scene, run, true);
  };
  for (const minutes of [1, 8, 20, 60]) scene.later(minutes * 60, agree);
}

/** Calls `then` once, as soon as `isMet` holds in the next half hour. */
function when(scene: Scene, isMet: () => unknown, then: () => void, looks = 900): void {
  if (isMet()) then();
  else if (looks > 0) scene.later(2, () => when(scene, isMet, then, looks - 1));
}

/**
 * What happens to machines with outlets. A cord that moves after a drill can fool every check, so only undrilled machines have wrong cords.
 */
export const atOutlets = {
  "its BMC dies": {
    weight: 4,
    happen: ({ world }, { machine, nth }) => void Object.assign(world.machine(machine).bmc, { silent: true, broken: nth % 4 === 0 }),
    tell: ({ machine, nth }) => `the BMC of ${machine} is silent ${nth % 4 === 0 ? "for good" : "until its mains are cut"}`,
  },
  "hangs with its BMC, agreed": {
    weight: 4,
    happen(scene, { machine }) {
      const box = scene.world.machine(machine);
      if (box.power() === "on") scene.observed.failed(machine);
      box.hang();
      box.bmc.silent = true;
      agreeSoon(scene, machine);
    },
    tell: ({ machine }) => `${machine} hangs and its BMC is silent; somebody says yes to what is asked`,
  },
  "revive, agreed": {
    weight: 6,
    happen(scene, { machine }) {
      scene.world.machine(machine).bmc.silent = true;
      scene.send(reviveRequested.type, { machine });
      agreeSoon(scene, machine);
    },
    tell: ({ machine }) => `the BMC of ${machine} is silent: lightsout revive ${machine}, and yes`,
  },
  "revive, and a restart helps": {
    // Only for written histories, so that those of the seeds stay as they are.
    weight: 0,
    happen(scene, { machine }) {
      scene.world.machine(machine).bmc.hung = true;
      scene.send(reviveRequested.type, { machine });
    },
    tell: ({ machine }) => `the BMC of ${machine} hangs, but takes a restart: lightsout revive ${machine}`,
  },
  "revive, and the API is away": {
    weight: 2,
    happen(scene, { lasts, machine }) {
      const { api } = scene.world;
      scene.world.machine(machine).bmc.silent = true;
      scene.send(reviveRequested.type, { machine });
      agreeSoon(scene, machine);
      scene.later(50, () => void Object.assign(api, { reachable: false }));
      scene.later(70 + (lasts % 120), () => void Object.assign(api, { reachable: true }));
    },
    tell: ({ machine }) => `lightsout revive ${machine}, and yes while the cluster's API is away`,
  },
  "hangs, and readings of its outlet are lost": {
    weight: 2,
    happen(scene, { machine }) {
      const box = scene.world.machine(machine);
      const [outlet] = box.outlets;
      if (box.power() === "on") scene.observed.failed(machine);
      box.hang();
      agreeSoon(scene, machine);
      if (!outlet) return;
      const loseReadings = () => {
        scene.later(3, () => void Object.assign(outlet, { silent: true }));
        scene.later(20, () => void Object.assign(outlet, { silent: false }));
      };
      when(scene, () => !outlet.isOn(), loseReadings);
    },
    tell: ({ machine }) => `${machine} hangs; its outlet misses the readings after a cut`,
  },
  "hangs beside idle outlets, with a slow BMC": {
    weight: 2,
    happen(scene, { lasts, machine }) {
      const box = scene.world.machine(machine);
      if (fed[machine]?.drilled !== false || !box.facts.bmc || isCut(box)) return;
      // It keeps its power, because a machine without a cord in any outlet has mains.
      for (const outlet of box.outlets) Object.assign(outlet, { feeds: undefined }).press("off");
      scene.observed.failed(machine);
      box.bmc.answerMs = 2000;
      box.hang();
      agreeSoon(scene, machine);
      scene.later(lasts, () => {
        box.bmc.answerMs = 0;
        for (const outlet of box.outlets) Object.assign(outlet, { feeds: machine }).press("on");
      });
    },
    tell: (happening) => `${happening.machine} may hang with a slow BMC, and with its cords elsewhere ${forDuration(happening)}`,
  },
  "power cycle with a loose LED": {
    weight: 2,
    happen({ later, send, world }, { machine }) {
      const { bmc, facts, host } = world.machine(machine);
      if (!facts.bmc || facts.mains || facts.role !== "worker" || bmc.looseLed) return;
      const { bootMs } = host;
      // It boots for longer than a press takes to settle.
      host.bootMs = 200_000;
      bmc.looseLed = true;
      send(powerCycle.type, { machine, hard: true });
      later(300, () => {
        host.bootMs = bootMs;
        bmc.looseLed = false;
      });
    },
    tell: ({ machine }) =>
      `${machine} may have a button that toggles and a dark LED for 5 minutes: lightsout power cycle ${machine} --hard`,
  },
  "hangs with a loose LED, off --hard": {
    weight: 2,
    happen({ later, observed, send, world }, { machine }) {
      const box = world.machine(machine);
      const { bmc, facts } = box;
      if (!facts.bmc || facts.mains || facts.role !== "worker" || bmc.looseLed || !box.up()) return;
      observed.failed(machine);
      bmc.looseLed = true;
      box.hang();
      send(powerOffRequested.type, { machine, hard: true });
      later(300, () => void Object.assign(bmc, { looseLed: false }));
    },
    tell: ({ machine }) => `${machine} may hang with a dark LED for 5 minutes: lightsout power off ${machine} --hard`,
  },
  "its off grows old": ofOutlet(3, "has an outlet that reports nothing while it is off", (outlet, on) => {
    outlet.oldOff = on && !outlet.isOn();
  }),
  "its meter is shared": ofOutlet(1, "has an outlet on a strip with one meter", (outlet, on) => {
    // Without a meter, nothing shows that a relay is welded.
    outlet.hasMeter = !on || outlet.welded;
  }),
  revive: order(1, reviveRequested.type, "lightsout revive %"),
  "its outlet is silent": ofOutlet(2, "has an outlet that does not answer", (outlet, silent) => Object.assign(outlet, { silent })),
  "its outlet loses answers": ofOutlet(2, "has an outlet whose answers are lost", (outlet, on) => {
    outlet.losesAnswers = on;
  }),
  "its outlet does not obey": ofOutlet(1, "has an outlet that accepts requests and does nothing", (outlet, on) => {
    outlet.ignores = on ? 100 : 0;
  }),
  "its relay is welded": ofOutlet(1, "has an outlet whose relay does not open", (outlet, on) => {
    // A relay can weld only while it is closed.
    outlet.welded = on && outlet.isOn() && outlet.hasMeter;
  }),
  "its plug is replaced": ofOutlet(1, "has another device at the address of its outlet", (outlet, on) => {
    outlet.deviceId = on ? "another" : `id of ${outlet.name}`;
  }),
  "its cord is misplaced": ofOutlet(2, `may have an outlet that feeds ${neighbour}`, (outlet, on, machine) => {
    if (fed[machine]?.drilled === false && outlet.isOn()) outlet.feeds = on ? neighbour : machine;
  }),
  "its outlets go off": {
    weight: 2,
    happen({ later, observed, world }, { lasts, machine }) {
      const press = (to: "on" | "off") => {
        for (const outlet of world.machine(machine).outlets) {
          observed.failed(outlet.feeds ?? machine);
          outlet.press(to);
        }
      };
      press("off");
      later(lasts, () => press("on"));
    },
    tell: (happening) => `somebody switches the outlets of ${happening.machine} off ${forDuration(happening)}`,
  },
} satisfies Record<string, Kind>;

/** Puts every cord back, mends every outlet, and lets BMCs answer. */
export function repairOutlets(world: FakeWorld): void {
  for (const { bmc, name, outlets } of world.machines()) {
    Object.assign(bmc, { broken: false, looseLed: false });
    for (const outlet of outlets) {
      if (outlet.feeds !== name) outlet.press("on");
      Object.assign(outlet, { feeds: name, silent: false, losesAnswers: false, ignores: 0, welded: false, oldOff: false, hasMeter: true });
      outlet.deviceId = `id of ${outlet.name}`;
    }
  }
}

const isCut = ({ outlets }: FakeMachine) => outlets.some((outlet) => !outlet.isOn());

/** Creates the invariants of a site with outlets. */
export function createMainsJudge({ observed, world }: Site) {
  /** The run that has taken the mains from each BMC that is silent for good. */
  const tried = new Map<string, string>();
  const meantOffAt = new Map<string, number>();
  const listedAt = new Map<string, number>();
  const yesOf = ({ run }: Sent) => observed.runs.get(run)?.yes ?? [];

  const ofRequests: Readonly<Record<string, (sent: Sent) => string | undefined>> = {
    "outlets go off without a yes only if a drill has proven them and no BMC is there"(sent) {
      const { machine, verb } = sent;
      if (verb !== "mains-off" || yesOf(sent).length > 0) return undefined;
      const { facts, outlets } = world.machine(machine);
      if (facts.bmc) return `an outlet of ${machine}, which has a BMC, is switched off and nobody agreed`;
      const wasDrilledSince = [...observed.runs.values()].some((run) => run.machine === machine && run.function === "drill" && run.ok);
      const isReplaced = !wasDrilledSince && outlets.some(({ deviceId }) => deviceId === "another");
      return (fed[machine]?.drilled || wasDrilledSince) && !isReplaced
        ? undefined
        : `an unproven outlet of ${machine} is switched off and nobody agreed`;
    },

    "a machine that runs is shut down before its mains are cut"(sent) {
      const { machine, run, verb } = sent;
      if (verb !== "mains-off" || !world.machine(machine).up() || observed.runs.get(run)?.hard) return undefined;
      // A machine whose pods cannot end is fenced.
      const box = world.machine(machine);
      if (
        observed.except(
          "no-clean-shutdown",
          /^(repair|node-lost|recover)/.test(sent.function) && (!box.reports() || !box.node.exists || hasDeadRuntime(box)),
        )
      )
        return undefined;
      return yesOf(sent).some((yes) => /Turn its outlets off anyway\?|forced off once at its outlets/.test(yes))
        ? undefined
        : `${machine} loses its mains while it runs`;
    },

    "a revival shuts down no machine that takes pods"({ function: name, machine, run, served, verb }) {
      const takesPods = served && !world.machine(machine).node.unschedulable && !observed.runs.get(run)?.acts.has("cordon");
      return name === "revive" && verb === "os-shutdown" && takesPods ? `${machine} is shut down without a drain` : undefined;
    },

    "a BMC is restarted once in a run, and never behind a taint"({ at, machine, run, verb }) {
      if (verb !== "reset-controller") return undefined;
      if (world.machine(machine).node.taintedAt !== undefined) return `the BMC of ${machine} is restarted while its Node is tainted`;
      const isRepeated = observed.sent.some((one) => one.run === run && one.verb === verb && one.at < at);
      return isRepeated ? `the BMC of ${machine} is restarted twice` : undefined;
    },

    "no run presses the button of a machine that it has started"(sent) {
      const { bmc, power } = world.machine(sent.machine);
      if (sent.verb !== "power-on" || !bmc.looseLed || power() !== "on") return undefined;
      const first = observed.sent.find(({ run, verb }) => run === sent.run && verb === "power-on");
      return first && first.at < sent.at && first.offs === sent.offs ? `a second press switches ${sent.machine} off` : undefined;
    },

    "mains are cut once for one silence of a BMC"({ machine, run, verb }) {
      const { bmc, bmcRuns, facts } = world.machine(machine);
      if (!facts.bmc || !bmc.silent || !bmc.broken) return void tried.delete(machine);
      if (verb === "mains-on" && !bmcRuns() && !tried.has(machine)) tried.set(machine, run);
      const earlier = tried.get(machine);
      return verb === "mains-off" && earlier !== undefined && earlier !== run
        ? `the mains of ${machine} are cut again for the same silence`
        : undefined;
    },
  };

  const periodic: Readonly<Record<string, (shown: Shown) => string | undefined>> = {
    "a hard off behind a dark LED says that nothing proves it"() {
      for (const { acts, asked, function: name, hard, machine, ok, reason = "" } of observed.runs.values()) {
        if (name !== "power-off" || !hard || !ok || acts.has("force-off") || reason.includes("this is not confirmed")) continue;
        const { bmc, power } = world.machine(machine);
        // Only the order that came with the hang: after an earlier one, the machine may have been switched on again.
        const isSince = observed.now() - asked < 5 * minuteMs && Math.abs(asked - (observed.lastFaultAt.get(machine) ?? 0)) < 5000;
        if (bmc.looseLed && power() === "on" && isSince) return `${machine} still runs, and its hard off has ended as a plain ok`;
      }
      return undefined;
    },

    "an outlet that we switched off is on again, or a person is told"({ attendedSince, attention, ledger }) {
      for (const box of world.machines().filter(isCut)) {
        const last = observed.sent.findLast(({ machine, verb }) => machine === box.name && verb.startsWith("mains-"));
        if (!last || (observed.lastFaultAt.get(box.name) ?? 0) > last.at) continue;
        // A machine that has only outlets is off by them. Its time counts from when it was last meant to be off.
        if (!box.facts.bmc && ledger.get(box.name)?.want === "off") meantOffAt.set(box.name, observed.now());
        if (attention.some(({ machines }) => machines.includes(box.name))) listedAt.set(box.name, observed.now());
        if (observed.now() - Math.max(last.at, attendedSince, meantOffAt.get(box.name) ?? 0) < 25 * minuteMs) continue;
        // When a question gives way to a wait, the entry of that wait takes some minutes.
        if (observed.now() - (listedAt.get(box.name) ?? 0) > 10 * minuteMs)
          return `an outlet of ${box.name} has been off for ${ago(observed.now() - last.at)}, and nobody is told`;
      }
      return undefined;
    },
  };

  return {
    ofRequests,
    periodic,
    /** A cut that hits another machine counts as a fault of that machine. */
    reached({ machine, verb }: Sent): void {
      for (const { feeds } of verb === "mains-off" ? world.machine(machine).outlets : [])
        if (feeds && feeds !== machine) observed.failed(feeds);
    },
    /** Notes which silences have ended. */
    look(): void {
      for (const machine of tried.keys()) if (!world.machine(machine).bmc.silent) tried.delete(machine);
    },
  };
}

export type MainsJudge = ReturnType<typeof createMainsJudge>;
