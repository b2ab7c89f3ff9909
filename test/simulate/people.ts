import { rmSync, writeFileSync } from "node:fs";
import {
  approvalDecided,
  attestationEnded,
  drillRequested,
  freezeReleased,
  freezeRequested,
  holdReleased,
  holdRequested,
  nodeRetired,
  offAttested,
  powerCycle,
  powerOffRequested,
  powerOnRequested,
  type RunSummary,
  readJournal,
  rebuildRequested,
  recoveryRequested,
  rolloutRequested,
  runCancelRequested,
  runResumeRequested,
  trustChanged,
  upgradeRequested,
} from "#events";
import type { Happening, Kind } from "./happenings.ts";
import type { SeenRun } from "./observed.ts";
import { stopFile } from "./process.ts";
import type { Scene } from "./scene.ts";

/** An order about one machine. */
export const order = (
  weight: number,
  type: string,
  tell: string,
  data: (happening: Happening, scene: Scene) => object = () => ({}),
): Kind => ({
  weight,
  happen: (scene, happening) => scene.send(type, { machine: happening.machine, ...data(happening, scene) }),
  tell: ({ machine }) => tell.replace("%", machine),
});

/** A command about one unfinished run, chosen among those that `picks` accepts. */
const ofRun = (
  weight: number,
  tell: string,
  picks: (run: RunSummary) => boolean,
  send: (scene: Scene, run: RunSummary) => Promise<void> | void,
): Kind => ({
  weight,
  async happen(scene, { nth }) {
    const found = (await scene.unfinished()).filter(picks);
    const run = found[nth % Math.max(1, found.length)];
    if (run) await send(scene, run);
  },
  tell: () => tell,
});

/** Answers the open question of a run. */
export async function answer(
  { store, send, world }: Scene,
  { function: name, key, run, subject }: RunSummary,
  approve: boolean,
): Promise<void> {
  const asked = (await readJournal(store, subject)).entries.findLast((entry) => entry.is === "asked");
  if (asked?.is !== "asked" || (approve && heedsWarning(asked.ask, world))) return;
  const { digest, nonce, step } = asked;
  send(approvalDecided.type, { run, step, nonce, digest, approve, unprompted: false, ...(name === "hypervisor-lost" && { confirm: key }) });
}

/** A person who is warned that the control planes may be healthy checks their consoles, and approves no cut if one runs. */
export const heedsWarning = (question: string, world: Scene["world"]): boolean =>
  question.includes("may be healthy") && world.machines().some(({ host, up }) => host.isUnrouted && up());

/** Checks the machine of a parked run as a person would, to tell whether the act happened. */
export async function trueOutcome({ store, world }: Pick<Scene, "store" | "world">, { key, step = "", subject }: RunSummary) {
  const intent = (await readJournal(store, subject)).entries.findLast((entry) => entry.is === "intent" && entry.step === step);
  const verb = intent?.is === "intent" ? intent.verb : undefined;
  const wanted = { "force-off": "off", "power-off": "off", "os-shutdown": "off", "power-on": "on" }[verb as string];
  if (!world.ports.inventory.has(key)) return "abandon";
  const { outlets, power, up } = world.machine(key);
  const outlet = outlets.find(({ name }) => step.includes(name));
  const happened = outlet ? outlet.isOn() !== step.endsWith(" off") : wanted !== undefined && power() === wanted;
  // An act that needs the operating system cannot be retried while the machine is down.
  const canBeTried = outlet !== undefined || wanted !== undefined || step === "power on" || up();
  return happened ? "happened" : canBeTried ? "did-not-happen" : "abandon";
}

export async function reportOutcome(scene: Scene, parked: RunSummary): Promise<void> {
  const { key, run, step = "" } = parked;
  const word = await trueOutcome(scene, parked);
  const needsConfirmation = word === "abandon" && scene.world.ports.inventory.has(key);
  scene.send(runResumeRequested.type, { run, step, word, ...(needsConfirmation && { confirm: key }) });
}

const otherVersion = ({ world }: Scene, machine: string) =>
  world.machine(machine).system.running?.version === "v1.13.9" ? "v1.14.0" : "v1.13.9";

const holdOf = ({ machine }: Happening) => ({ scope: "machine", name: machine });

/** What people do, sensible or not. */
export const byPeople = {
  off: order(2, powerOffRequested.type, "lightsout power off %"),
  "off --hard": order(2, powerOffRequested.type, "lightsout power off % --hard", () => ({ hard: true })),
  "off --fence": order(0, powerOffRequested.type, "lightsout power off % --fence", () => ({ hard: true, fence: true })),
  on: order(4, powerOnRequested.type, "lightsout power on %"),
  cycle: order(3, powerCycle.type, "lightsout power cycle %"),
  "cycle --hard": order(3, powerCycle.type, "lightsout power cycle % --hard", () => ({ hard: true })),
  drill: order(1, drillRequested.type, "lightsout drill %"),
  upgrade: order(1, upgradeRequested.type, "lightsout upgrade % to the next version", ({ machine }, scene) => ({
    version: otherVersion(scene, machine),
  })),
  rollout: {
    weight: 1,
    larger: true,
    happen: (scene, { machine }) => scene.send(rolloutRequested.type, { pool: "general", version: otherVersion(scene, machine) }),
    tell: () => "lightsout rollout general to the next version",
  },
  recover: { ...order(3, recoveryRequested.type, "lightsout recover %"), larger: true },
  rebuild: { ...order(1, rebuildRequested.type, "lightsout rebuild %"), larger: true },
  "cycles from outside": {
    weight: 1,
    happen(scene, { machine, nth }) {
      for (let more = 0; more <= nth % 4; more += 1) {
        scene.later(more * 7, () => scene.send(powerCycle.type, { machine }));
      }
    },
    tell: ({ machine, nth }) => `a program with a token asks ${1 + (nth % 4)} times to power-cycle ${machine}`,
  },
  hold: {
    weight: 4,
    happen(scene, happening) {
      scene.send(holdRequested.type, { ...holdOf(happening), reason: "I am at it" });
      scene.later(happening.lasts, () => scene.send(holdReleased.type, holdOf(happening)));
    },
    tell: ({ machine, lasts }) => `lightsout hold ${machine}, and release after ${lasts} s`,
  },
  "hold, released twice": {
    weight: 1,
    happen(scene, happening) {
      const hold = () => scene.send(holdRequested.type, { ...holdOf(happening), reason: "I am at it" });
      const release = (id: string) => scene.send(holdReleased.type, holdOf(happening), { id });
      const first = `release-${happening.at}`;
      hold();
      scene.later(60, () => release(first));
      scene.later(120, hold);
      // The response to the first release was lost, so its sender retries.
      scene.later(180, () => release(first));
      scene.later(180 + happening.lasts, () => release(`${first}-last`));
    },
    tell: ({ machine, lasts }) =>
      `lightsout hold ${machine}, release and hold again; the release arrives a second time; release after ${180 + lasts} s`,
  },
  release: {
    weight: 3,
    happen: (scene, happening) => scene.send(holdReleased.type, holdOf(happening)),
    tell: ({ machine }) => `lightsout release ${machine}`,
  },
  freeze: {
    weight: 3,
    happen(scene, { lasts }) {
      scene.send(freezeRequested.type, { reason: "wait" });
      scene.later(lasts, () => scene.send(freezeReleased.type, {}));
    },
    tell: ({ lasts }) => `lightsout freeze, and unfreeze after ${lasts} s`,
  },
  "the STOP file": {
    weight: 2,
    larger: true,
    happen({ later, observed }, { lasts }) {
      writeFileSync(stopFile, "");
      observed.stopped ??= observed.now();
      later(lasts, () => {
        rmSync(stopFile, { force: true });
        observed.stopped = undefined;
      });
    },
    tell: ({ lasts }) => `somebody writes the STOP file, and removes it after ${lasts} s`,
  },
  "tries everything again": {
    weight: 2,
    larger: true,
    happen(scene, { lasts }) {
      scene.retriesRequests = true;
      scene.later(lasts, () => {
        scene.retriesRequests = false;
      });
    },
    tell: ({ lasts }) => `for ${lasts} s every request of people arrives three times, with the same id`,
  },
  cancel: ofRun(
    4,
    "lightsout cancel, of a run that is under way",
    () => true,
    ({ send }, { run }) => send(runCancelRequested.type, { run }),
  ),
  approve: ofRun(
    4,
    "somebody says yes to a question",
    ({ status }) => status === "asking",
    (scene, run) => answer(scene, run, true),
  ),
  refuse: ofRun(
    1,
    "somebody says no to a question",
    ({ status }) => status === "asking",
    (scene, run) => answer(scene, run, false),
  ),
  "looks after a parked run": ofRun(
    4,
    "somebody says what became of a parked run's act",
    ({ status }) => status === "parked",
    reportOutcome,
  ),
  "abandons a parked run": ofRun(
    1,
    "somebody abandons a parked run",
    ({ status }) => status === "parked",
    ({ send }, { run, step }) => send(runResumeRequested.type, { run, step, word: "abandon" }),
  ),
  retire: order(1, nodeRetired.type, "lightsout retire %"),
  trust: {
    weight: 1,
    happen: (scene, { machine, nth }) =>
      scene.send(trustChanged.type, { scope: "machine", name: machine, trust: nth % 2 ? "auto" : "ask" }),
    tell: ({ machine, nth }) => `lightsout trust ${machine} ${nth % 2 ? "auto" : "ask"}`,
  },
  attest: {
    weight: 1,
    happen(scene, { machine, lasts }) {
      scene.observed.failed(machine);
      scene.world.machine(machine).press("off");
      const until = new Date(scene.clock.now() + 3_600_000 + lasts * 1000).toISOString();
      scene.send(offAttested.type, { machine, reason: "I have its plug in my hand", until });
    },
    tell: ({ machine }) => `somebody pulls the plug of ${machine}: lightsout attest ${machine} off`,
  },
  cordon: {
    weight: 2,
    happen({ world, observed, later }, { machine, lasts }) {
      const { node } = world.machine(machine);
      // kubectl does not change an existing cordon, so the cordon keeps its owner.
      if (!node.exists || node.unschedulable) return;
      node.unschedulable = true;
      observed.cordoned.add(machine);
      later(lasts, () => {
        if (!observed.cordoned.delete(machine)) return;
        Object.assign(node, { unschedulable: false, cordonedBy: undefined });
      });
    },
    tell: ({ machine, lasts }) => `kubectl cordon ${machine}, and uncordon after ${lasts} s`,
  },
  "deletes its Node": {
    weight: 1,
    happen({ observed, world: { api, machine: find } }, { machine }) {
      const { node, up } = find(machine);
      // People delete only the Nodes of dead machines.
      if (up() || !api.reachable) return;
      Object.assign(node, { exists: false, unschedulable: false, cordonedBy: undefined, taintedAt: undefined });
      observed.cordoned.delete(machine);
    },
    tell: ({ machine }) => `kubectl delete node ${machine}, if it is dead`,
  },
  "presses its button": {
    weight: 2,
    happen({ world, observed, send }, { machine }) {
      const box = world.machine(machine);
      if (box.power() === "on") observed.failed(machine);
      // Without a BMC, nothing shows a start before the machine has booted. So the word of a person must hold while a recovery relies on it.
      const recovers = (run: SeenRun) => run.machine === machine && ["node-lost", "recover"].includes(run.function) && !run.ended;
      if (box.power() === "off" && observed.attested.has(machine) && observed.runs.values().some(recovers))
        send(attestationEnded.type, { machine, reason: "I switch it on" });
      box.press(box.power() === "on" ? "off" : "on");
    },
    tell: ({ machine }) => `somebody presses the power button of ${machine}`,
  },
} satisfies Record<string, Kind>;
