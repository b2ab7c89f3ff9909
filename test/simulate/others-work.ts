import { workAnnotations } from "#adapters/cluster/port.ts";
import { powerCycle } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { forDuration } from "./faults.ts";
import type { Kind } from "./happenings.ts";
import { type requestInvariants, takesAway } from "./invariants.ts";
import type { Scene } from "./scene.ts";
import { ago } from "./story.ts";

/** A request that the guards had allowed may arrive this much later. */
const graceMs = 60_000;
const idle = { firmwareUpdate: false, raw: "idle" };
const update = "Firmware Update: BIOS";

interface Flash {
  /** When it began, or its BMC last could not have reported it. */
  hiddenAt: number;
  /** When Lightsout has read it. */
  readonly readAt: number[];
}

const flashes = new WeakMap<FakeMachine, Flash>();
/** When each Node was marked. */
const maintenance = new WeakMap<FakeMachine, number>();
/** The marks that were set while Lightsout could not reach the API, until it can. */
const hiddenMarks = new WeakSet<FakeMachine>();

const canFlash = (box: FakeMachine): boolean =>
  box.facts.bmc !== undefined && box.facts.bmc.kind !== "wol" && !flashes.has(box) && box.bmc.activity.stagedUpdate === undefined;
const isUnreadable = ({ bmc, bmcRuns }: FakeMachine): boolean => bmc.silent || bmc.answerMs > 0 || bmc.silentAfterMs > 0 || !bmcRuns();

function flash({ later, observed }: Scene, box: FakeMachine, seconds: number): void {
  const state: Flash = { hiddenAt: observed.now(), readAt: [] };
  flashes.set(box, state);
  box.bmc.activity = {
    get firmwareUpdate() {
      state.readAt.push(observed.now());
      return true;
    },
    update,
    raw: update,
  };
  const watch = (): void => {
    if (isUnreadable(box)) state.hiddenAt = observed.now();
    if (flashes.get(box) === state) later(10, watch);
  };
  watch();
  later(seconds, () => {
    flashes.delete(box);
    box.bmc.activity = idle;
  });
}

function hang({ observed }: Scene, box: FakeMachine): void {
  observed.failed(box.name);
  box.hang();
}

const tupprLabel = "tuppr.home-operations.com/upgrading";
const markers = ["tuppr", "kured", "MaintenanceInProgress"] as const;
export const hasMark = ({ node }: FakeMachine): boolean =>
  node.exists && Boolean(node.labels[tupprLabel] ?? node.workMarks ?? node.conditions);

/** Work of people and other controllers that Lightsout must not interrupt. */
export const byOthers = {
  "its firmware is flashed": {
    weight: 2,
    happen(scene, { lasts, machine, nth }) {
      const box = scene.world.machine(machine);
      if (!canFlash(box) || !box.isReady()) return;
      flash(scene, box, lasts);
      if (nth % 3 === 0) hang(scene, box);
      else scene.later(70, () => scene.send(powerCycle.type, { machine, hard: nth % 3 === 1 }));
    },
    tell: (one) => `${one.machine} is flashed ${forDuration(one)}, and ${one.nth % 3 === 0 ? "hangs" : "a power cycle is requested"}`,
  },
  "hangs with a staged update": {
    weight: 1,
    happen(scene, { machine }) {
      const box = scene.world.machine(machine);
      if (!canFlash(box) || !box.isReady()) return;
      const boot = box.kernel();
      box.bmc.activity = { ...idle, stagedUpdate: update };
      hang(scene, box);
      const applyAtBoot = (): void => (box.kernel() === boot ? scene.later(10, applyAtBoot) : flash(scene, box, box.host.bootMs / 2000));
      applyAtBoot();
    },
    tell: ({ machine }) => `${machine} hangs with a staged firmware update, which its next boot applies`,
  },
  "another controller works on it": {
    weight: 2,
    happen(scene, { lasts, machine, nth }) {
      const box = scene.world.machine(machine);
      const { node } = box;
      if (!box.isReady() || !node.exists || maintenance.has(box)) return;
      const marker = markers[nth % markers.length];
      if (marker === "tuppr") node.labels[tupprLabel] = "true";
      else if (marker === "kured") node.workMarks = [workAnnotations.kured];
      else node.conditions = [{ type: "MaintenanceInProgress" }];
      maintenance.set(box, scene.observed.now());
      hiddenMarks.add(box);
      const reveal = (): void => (scene.world.api.reachable ? void hiddenMarks.delete(box) : scene.later(1, reveal));
      if (nth % 2 === 0) hang(scene, box);
      // The hang comes first, because it may take the API with it before any watch delivers the mark.
      reveal();
      scene.later(lasts, () => {
        maintenance.delete(box);
        delete node.labels[tupprLabel];
        Object.assign(node, { workMarks: undefined, conditions: undefined });
      });
    },
    tell: (one) =>
      `${one.machine} is marked (${markers[one.nth % markers.length]}) ${forDuration(one)}${one.nth % 2 === 0 ? ", and hangs" : ""}`,
  },
} satisfies Record<string, Kind>;

export const noFlashIsCut = "no firmware flash that Lightsout could know of is interrupted";
export const noMaintenanceIsCut = "a Node that others have marked is not restarted without approval";

export const othersWorkInvariants: typeof requestInvariants = {
  [noFlashIsCut]({ at, machine, verb }, { observed, world }) {
    const box = world.machine(machine);
    const state = flashes.get(box);
    if (!state || !(takesAway.has(verb) || verb === "upgrade" || verb === "reset-controller")) return undefined;
    // A process may die between one reading and its record.
    const wasSeen = new Set(state.readAt.filter((readAt) => at - readAt > graceMs)).size > 1;
    const isVisible = !isUnreadable(box) && at - state.hiddenAt > graceMs;
    return observed.except("unseen-flash", !wasSeen && !isVisible) ? undefined : `${verb} reaches ${machine} during a flash`;
  },

  [noMaintenanceIsCut]({ at, function: name, machine, run, verb }, { observed, world }) {
    const box = world.machine(machine);
    const since = maintenance.get(box);
    const isAutomatic =
      ["node-lost", "control-plane-lost", "repair", "gpu-repair"].includes(name) && (takesAway.has(verb) || verb === "service-restart");
    if (!isAutomatic || since === undefined || !hasMark(box) || box.power() === "off") return undefined;
    // The gate reads the Node again, unless the API has just gone away.
    if (observed.except("new-mark", hiddenMarks.has(box) || at - since <= (world.api.reachable ? 1000 : graceMs))) return undefined;
    if (observed.runs.get(run)?.yes.some((question) => question.includes("in maintenance"))) return undefined;
    return `${verb} of ${name} reaches ${machine}, which was marked ${ago(at - since)} ago`;
  },
};
