import type { Config } from "#config/schema/schema.ts";
import { checkRequested, upgradeRequested } from "#events";
import { passingChecks } from "#functions/testing/checks.ts";
import type { FakeWorld } from "#functions/testing/mod.ts";
import { database, load } from "#test/functions/repair/checks/checks.ts";
import type { Kind } from "./happenings.ts";
import type { periodicInvariants, requestInvariants } from "./invariants.ts";
import { answer } from "./people.ts";
import type { Scene } from "./scene.ts";

const minutes = 60;
const version = "v1.14.0";

/** The same site, whose ordinary workers have a condition and a Job. */
export const withChecks = (config: Config): Config => ({
  ...config,
  machines: config.machines.map((machine) => (machine.pool === "general" ? { ...machine, checks: [database, load] } : machine)),
});

/** Since when the condition has been false for each machine. */
const falseSince = new WeakMap<FakeWorld, Map<string, number>>();

const serves = ({ world }: Scene, machine: string) => world.machine(machine).facts.pool === "general" && world.machine(machine).isReady();

/** What keeps an upgrade from its proof. */
export const againstProof = {
  "the reboot of its upgrade hangs": {
    weight: 1,
    happen(scene, { machine, nth }) {
      if (!serves(scene, machine)) return;
      scene.observed.failed(machine);
      scene.world.machine(machine).sickness.begin(nth % 2 ? "hangs-in-kexec" : "hangs-at-shutdown");
      scene.send(upgradeRequested.type, { machine, version });
      scene.later(20 * minutes, async () => {
        const run = (await scene.unfinished()).find(({ key, step }) => key === machine && step?.endsWith("agree to a power cycle"));
        if (run) await answer(scene, run, nth % 8 < 6);
      });
    },
    tell: ({ machine, nth }) =>
      `if ${machine} serves: it is upgraded, and hangs in ${nth % 2 ? "kexec" : "an unmount"}. If asked, somebody says ${nth % 8 < 6 ? "yes" : "no"}`,
  },
  "a check fails": {
    weight: 1,
    happen(scene, { lasts, machine, nth }) {
      const { later, observed, send, world } = scene;
      if (!serves(scene, machine)) return;
      world.api.checks ??= passingChecks();
      const { failing } = world.api.checks;
      const key = `${(nth % 2 ? load : database).name} ${machine}`;
      const since = falseSince.get(world) ?? new Map<string, number>();
      falseSince.set(world, since);
      if (!failing.has(key)) since.set(key, observed.now());
      failing.set(key, "it is broken");
      later(5, () =>
        send(...(nth % 8 < 6 ? ([upgradeRequested.type, { machine, version }] as const) : ([checkRequested.type, { machine }] as const))),
      );
      later(lasts, () => void failing.delete(key));
      // Whoever has mended it follows the advice.
      later(lasts + 5 * minutes, () => nth % 2 && send(checkRequested.type, { machine }));
    },
    tell: ({ lasts, machine, nth }) =>
      `if ${machine} serves: for ${lasts} s its ${nth % 2 ? "Job" : "condition"} fails, and it is ${nth % 8 < 6 ? "upgraded" : "checked"}`,
  },
} satisfies Record<string, Kind>;

export const proofInvariants: typeof requestInvariants = {
  "an upgrade cuts the power once, and only with consent"(sent, { observed, world }) {
    const { machine, offs, run, verb } = sent;
    if (!["upgrade", "config-apply"].includes(sent.function) || verb !== "force-off") return undefined;
    if (observed.sent.some((one) => one.run === run && one.verb === verb && one.offs < offs))
      return `${machine} is cut twice by one upgrade`;
    const named = [...observed.runs].some(([id, { function: name, yes }]) => {
      const words = id === run ? "Power-cycle it once" : name.endsWith("rollout") ? "is power-cycled once" : undefined;
      return words !== undefined && yes.some((question) => question.includes(words));
    });
    return named || world.machine(machine).facts.repair === "power-cycle" ? undefined : `${machine} is cut, and nobody has consented`;
  },

  "nothing is installed while a condition has been false since before the order"({ machine, run, verb }, { observed, world }) {
    const key = `${database.name} ${machine}`;
    const since = world.api.checks?.failing.has(key) ? falseSince.get(world)?.get(key) : undefined;
    const isIgnored = verb === "upgrade" && since !== undefined && since < (observed.runs.get(run)?.asked ?? 0);
    return isIgnored ? `${machine} is upgraded although its check ${database.name} fails` : undefined;
  },
};

export const jobInvariants: typeof periodicInvariants = {
  "the Job of a check is created once"(_, __, { observed, world }) {
    const allowed = (job: string) => 1 + (observed.runs.get(job.split(" ")[1] ?? "")?.interruptions ?? 0);
    const twice = [...Map.groupBy(world.api.checks?.jobs ?? [], ({ name }) => name)].find(
      ([job, all]) => all.length > 1 && !observed.except("job-after-upgrade", all.length <= allowed(job)),
    );
    return twice && `${twice[0]} was created ${twice[1].length} times`;
  },
};
