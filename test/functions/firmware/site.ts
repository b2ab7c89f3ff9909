import { loadFunctions } from "#config/wire/functions.ts";
import { compareFirmware } from "#functions/firmware/probes/read.ts";
import { validateChange } from "#functions/firmware/steps/change.ts";
import { createFlashes } from "#functions/shared/records/firmware.ts";
import { digestOf } from "#functions/shared/rules/firmware/change.ts";
import type { FakeWorld } from "#functions/testing/mod.ts";
import { startRig } from "../rig.ts";

export const machine = "w-01";
export const minutes = 60_000;
export const model = "PowerEdge R740";
export const bios = { version: "2.0.0", image: { file: "/images/bios.exe", sha256: "b".repeat(64) } };
export const bmc = { version: "7.10", image: { file: "/images/bmc.exe", sha256: "c".repeat(64) } };
export const settings = { SriovGlobalEnable: "Enabled", AcPwrRcvryUserDelay: "120" };
const functions = await loadFunctions(undefined);

/** Gives every machine the model, an old BMC version, and the two images. */
export function equip(world: FakeWorld): FakeWorld {
  for (const box of world.machines()) {
    box.bmc.identity = { ...box.bmc.identity, model, firmware: "6.00" };
    for (const { image, version } of [bios, bmc]) box.firmware.images.set(image.sha256, version);
  }
  return world;
}

/** Stands for a rollout in which the present change was approved. */
export function approvedChildRuns(world: FakeWorld) {
  const [{ name: machine }] = world.machines();
  const { signal } = new AbortController();
  const change = compareFirmware(machine, world.ports, signal).then((reading) => validateChange(machine, reading, world.ports, signal));
  return { agreed: async () => ({ order: [{ machine, digest: digestOf(await change) }] }) };
}

/** Workers that declare this firmware, with all functions and guards. */
export async function startFirmwareSite(declared: object, { names = [machine], facts = {}, ...options } = {}) {
  const firmware = [declared].flat().map((entry) => ({ model, ...entry }));
  const rig = await startRig({ machines: names.map((name) => ({ name, firmware, ...facts })), functions, ...options });
  const box = equip(rig.world).machine(machine);
  const end = async (run: string) => {
    await rig.ended(run);
    return (await rig.journal(run)).at(-1);
  };
  const child = async () => (await rig.runsOf(machine)).findLast((run) => run.function === "firmware-update");
  /** Requests a rollout, and waits for its question or its end. */
  const plan = async (data = {}) => {
    const run = await rig.say("firmware-rollout-requested", data);
    await rig.until("it has planned", async () => ["asking", "finished"].includes((await rig.summary(run))?.status));
    const journal = await rig.journal(run);
    const made = journal.find(({ is, step }) => is === "done" && step === "whose firmware differs");
    return { run, ask: journal.find(({ is }) => is === "asked")?.ask, reason: journal.at(-1).reason, ...made?.result };
  };
  /** Approves a rollout, and returns the run of the first machine. */
  const begin = async (data = {}): Promise<string> => {
    await rig.answer((await plan(data)).run, true);
    await rig.until("the update begins", child);
    return (await child()).run;
  };
  return {
    rig,
    box,
    firmware,
    plan,
    begin,
    end,
    update: async (data = {}) => end(await begin(data)),
    sent: (verb: string) => box.writes.filter((write) => write.verb === verb).length,
    serves: () => box.isReady() && !box.node.unschedulable,
    record: () => createFlashes(rig.runtime.store, () => rig.clock.now()).of(machine),
  };
}
