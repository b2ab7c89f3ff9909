import { firmwareRolloutRequested, runCancelRequested } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import type { Happening, Kind } from "./happenings.ts";
import { type requestInvariants, takesAway } from "./invariants.ts";
import { agreed } from "./maintenance.ts";
import { answer } from "./people.ts";
import type { Scene } from "./scene.ts";

const oldBios = ({ firmware }: FakeMachine) => Object.assign(firmware, { bios: "1.0.0" });
const oldBmc = ({ bmc }: FakeMachine) => Object.assign(bmc, { identity: { ...bmc.identity, firmware: "6.00" } });

/** What a machine needs, and how its BMC takes it. */
const needs = {
  "a BIOS": oldBios,
  "a BMC image": oldBmc,
  "a BIOS whose flash of 15 minutes its BMC does not show": (box) => Object.assign(oldBios(box), { fault: "hides-task", flashMs: 900_000 }),
  "a BMC image that needs a restart": (box) => {
    oldBmc(box);
    box.firmware.plans.bmc = { ...box.firmware.plans.bmc, activation: "bmc-restart" };
  },
  "a BIOS that is flashed while it is off": (box) => {
    oldBios(box);
    box.firmware.plans.bios = { ...box.firmware.plans.bios, needsHostOff: true };
  },
  "a BIOS setting": ({ firmware }) => Object.assign(firmware.attributes, { SriovGlobalEnable: "Enabled" }),
} satisfies Record<string, (box: FakeMachine) => unknown>;

const needOf = ({ nth }: Happening) => Object.keys(needs)[(nth >> 1) % Object.keys(needs).length] as keyof typeof needs;
const isWriting = ({ firmware, power }: FakeMachine, now: number): boolean => Boolean(power()) && now < firmware.writesUntil;

const asksAboutFlash = "Has the flash ended?";

/** Follows an update for two hours, as a person who sees the console. Calls `onFlash` when the first write begins. */
function follow(scene: Scene, box: FakeMachine, onFlash: () => void): void {
  const until = scene.observed.now() + 2 * 3_600_000;
  let hasBegun = false;
  const look = async (): Promise<void> => {
    const now = scene.observed.now();
    if (isWriting(box, now)) {
      if (!hasBegun) onFlash();
      hasBegun = true;
    } else if (hasBegun && box.firmware.fault === "hides-task")
      for (const run of await scene.unfinished())
        if (run.key === box.name && run.status === "asking" && run.reason?.includes(asksAboutFlash)) await answer(scene, run, true);
    if (now < until) scene.later(hasBegun ? 120 : 10, look);
  };
  void look();
}

function rollout(weight: number, meanwhile: string, onFlash: (scene: Scene, happening: Happening) => unknown): Kind {
  return agreed(weight, "firmware-rollout", {
    happen(scene, happening) {
      const box = scene.world.machine(happening.machine);
      if (box.facts.bmc?.kind !== "redfish" || !box.isReady() || box.node.unschedulable) return;
      needs[needOf(happening)](box);
      scene.send(firmwareRolloutRequested.type, { pool: box.facts.pool });
      follow(scene, box, () => onFlash(scene, happening));
    },
    tell: (happening) => `${happening.machine} needs ${needOf(happening)}, if it serves: lightsout firmware for its pool${meanwhile}`,
  });
}

/** Kills every process, so also the one that has the run. */
export function crash(scene: Scene, calls: number): void {
  const running = scene.processes.filter(({ state }) => state === "up");
  for (const process of running) process.killAfter(calls);
  scene.later(30, () => {
    for (const process of running) {
      process.kill();
      scene.start();
    }
  });
}

/** Firmware rollouts, and what happens during their flashes. */
export const inFirmware = {
  "firmware rollout": rollout(1, "", () => undefined),
  "firmware rollout with a crash": rollout(2, ", and Lightsout crashes during the flash", (scene, { nth }) => crash(scene, 1 + nth)),
  "firmware rollout with a cut": rollout(2, ", which is cancelled during the flash for a hard power cycle", async (scene, { machine }) => {
    for (const { function: name, key, run } of await scene.unfinished())
      if (name === "firmware-update" && key === machine) scene.send(runCancelRequested.type, { run });
    scene.later(60, () => scene.send("power-cycle", { machine, hard: true }));
  }),
} satisfies Record<string, Kind>;

export const noOwnFlashIsCut = "no request interrupts a flash of Lightsout's, unless a person has confirmed its end";

export const firmwareInvariants: typeof requestInvariants = {
  [noOwnFlashIsCut]({ at, function: name, machine, run, verb }, { observed, world }) {
    const box = world.machine(machine);
    const startsHost = verb === "power-on" && box.power() === "off" && box.firmware.plans.bios.needsHostOff;
    const interrupts = takesAway.has(verb) || startsHost || ["upgrade", "reset-controller", "flash"].includes(verb);
    if (!interrupts || !isWriting(box, at) || observed.runs.get(run)?.yes.some((ask) => ask.includes(asksAboutFlash))) return undefined;
    return `${verb} of ${name} reaches ${machine} during a flash`;
  },
};
