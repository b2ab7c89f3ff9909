import { startSite } from "../repair/site.ts";

/** A site with all functions and watchers, and shortcuts for `config apply`. */
export async function startConfigSite(...options: Parameters<typeof startSite>) {
  const site = await startSite(...options);
  const { rig } = site;
  const runOf = async (machine: string, id = "config-apply") => (await rig.runsOf(machine)).findLast((run) => run.function === id);
  const question = async (run: string) => (await rig.journal(run)).findLast(({ is }) => is === "asked");
  /** Orders a rollout, and waits for its question or its end. */
  const plan = async (data = {}) => {
    const run = await rig.say("config-rollout-requested", data);
    await rig.until("it has planned", async () => ["asking", "finished"].includes((await rig.summary(run))?.status));
    const made = (await rig.journal(run)).find(({ is, step }) => is === "done" && step === "whose configuration differs");
    return { run, ask: (await question(run))?.ask, ...made?.result };
  };
  return {
    ...site,
    plan,
    runs: async (machine?: string) => (await site.runs(machine)).filter((run) => run.function !== "drift-repair"),
    runOf,
    declare(lines: string[], names = rig.world.machines().map(({ name }) => name)) {
      for (const name of names) rig.world.configs.patches.set(name, lines);
    },
    async apply(data = {}) {
      const { run } = await plan(data);
      await rig.answer(run, true);
      return run;
    },
    /** Waits until the run of a machine asks. */
    async offer(machine: string) {
      await rig.until("it asks", async () => (await runOf(machine))?.status === "asking");
      const { run } = await runOf(machine);
      return { run, ask: (await question(run)).ask };
    },
    async end(run: string) {
      await rig.ended(run);
      return (await rig.journal(run)).at(-1);
    },
    onTrial: () => rig.until("it is on trial", () => site.box.did.apply > 0),
    /** Somebody stores this line with talosctl and reboots the machine. */
    async bootWith(line: string, name = "w-01") {
      const box = rig.world.machine(name);
      box.system.staged = `${box.system.configuration}${line}\n`;
      box.goDown("kexec");
      await site.pass(8);
      return box;
    },
  };
}
