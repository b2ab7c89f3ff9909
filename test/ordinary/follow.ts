// What an obedient and truthful operator does with advice, in the tables and in the simulation. Nothing here reads a sentence.
import { createRuns, type ManualCode, type Suggestion } from "#events";
import { cannotBeCut } from "#functions/shared/rules/ways.ts";
import { trueOutcome } from "#test/simulate/people.ts";
import type { Scene } from "#test/simulate/scene.ts";
import type { Hardware } from "./hardware.ts";

export type SuggestedCommand = Extract<Suggestion, { is: "command" }>;

/** What the operator can see and touch. */
export interface Workplace extends Pick<Scene, "clock" | "store" | "world"> {
  /** For a VM whose host is silent, this is the host's hardware. */
  hardwareOf(machine: string): Hardware;
  /** Is called for each piece of manual work that changes a machine. */
  onWork(machine: string, work: string): void;
  type(command: SuggestedCommand): Promise<void>;
}

/** Returns whether the commands after the manual step apply now. */
type ManualWork = (hardware: Hardware, workplace: Workplace) => boolean | Promise<boolean>;

export const manualStepOf = (advice: readonly Suggestion[] = []) => advice.find((one) => one.is === "manual");

const unplug: ManualWork = ({ box, isDead, isPluggedIn, setCord }, { onWork }) => {
  if (!isDead()) return false;
  if (isPluggedIn()) onWork(box.name, "unplugs");
  setCord(false);
  return true;
};

/** Starts a dead machine and watches its boot, which outdates the commands. A power button that does nothing counts as no work. */
const start: ManualWork = async ({ box, isDead, setCord }, { clock, onWork }) => {
  if (!isDead()) return false;
  const work = box.power() === "on" ? "resets" : "powers on";
  box.press("off");
  setCord(true);
  box.press("on");
  if (box.power() === "off") return false;
  onWork(box.name, work);
  await clock.sleep(box.host.bootMs + 10_000);
  return false;
};

/** The console of a machine that has failed to boot shows that another restart is useless. */
const check: ManualWork = (hardware, workplace) => !hardware.hasFailedBoot() && start(hardware, workplace);

/** Any other manual step needs more than a cord or a button, so the operator stops there. */
const manualWork: Partial<Record<ManualCode, ManualWork>> = {
  unplug,
  "plug-in": start,
  "power-on": start,
  "power-cycle": start,
  "check-machine": check,
};

/**
 * Does what the approval request for a wake asks, because Wake-on-LAN starts only a machine that is off: a hung machine is powered off.
 * Returns whether the request is still to be approved.
 */
export async function prepareWake(machine: string, workplace: Workplace): Promise<boolean> {
  const { box, isDead, isPluggedIn } = workplace.hardwareOf(machine);
  if (!cannotBeCut(box.facts)) return true;
  if (box.power() === "on" && isDead()) {
    workplace.onWork(machine, "powers off");
    box.press("off");
  }
  return isPluggedIn();
}

async function reportOutcome(commands: readonly SuggestedCommand[], workplace: Workplace): Promise<void> {
  const run = commands.find(({ action }) => action?.verb === "resume")?.action?.target;
  const paused = (await createRuns(workplace.store).open()).find((one) => one.run === run);
  if (!paused) return;
  const word = await trueOutcome(workplace, paused);
  const offered = commands.find(({ action }) => action?.verb === "resume" && action.args?.[0] === word);
  const action = { verb: "resume", target: run, args: [word] };
  await workplace.type(offered ?? { is: "command", text: `lightsout resume ${run} ${word}`, action });
}

/** Commands are alternatives, so the first that changes something is the last to be typed. Only a release prepares the next command. */
async function typeInOrder(commands: readonly SuggestedCommand[], { type }: Workplace): Promise<void> {
  for (const [index, command] of commands.entries()) {
    await type(command);
    const isPreparation = command.action?.verb === "release" && commands[index + 1]?.action?.verb.startsWith("power ");
    if (!command.readOnly && !isPreparation) return;
  }
}

/** Does the manual step, if there is one, and then follows the first two commands. */
export async function follow(advice: readonly Suggestion[], workplace: Workplace): Promise<void> {
  const manual = manualStepOf(advice);
  const offered = advice.filter((one) => one.is === "command");
  const commands = offered.slice(0, 2);
  if (!manual) return typeInOrder(commands, workplace);
  if (manual.code === "check-outcome") return reportOutcome(offered, workplace);
  const isDone = manual.machine && (await manualWork[manual.code]?.(workplace.hardwareOf(manual.machine), workplace));
  if (isDone) await typeInOrder(commands, workplace);
}
