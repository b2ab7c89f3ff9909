import type { NodeView } from "#adapters/cluster/port.ts";
import type { Storage } from "#adapters/storage/port.ts";
import { type ActIntent, type Clock, cached, createSlot, type Reservations, type Runs } from "#events";
import { isConfirmedCorrection, isHardOrder, mayStopWork, recovers, removes } from "../shared/rules/acts.ts";
import { isLongJobWait } from "../shared/rules/journals.ts";
import { type AnswerOrQuestion, allow, ask, type BuiltinGuard, wait } from "../shared/rules/verdict.ts";

/**
 * With replicated storage, allows one machine to be taken down at a time, and only while the storage is healthy, because a second machine
 * could have the last replica. A run reserves the only slot before it checks the storage, and keeps it until it ends, except while it
 * waits for Jobs. Recoveries, an operator's power-off and `--hard` do not wait. If another machine with storage goes down during a run and
 * the storage is unhealthy, continuing needs approval.
 */
export function storageGuard(options: {
  storage: Storage;
  /** Whether the site has set `maxUnavailable` for this machine. That limit then applies to storage that Lightsout cannot check. */
  hasOwnLimit: (machine: string) => boolean;
  node: (machine: string) => Promise<NodeView | undefined>;
  nodes: () => Promise<readonly NodeView[]>;
  reservations: Reservations;
  runs: Runs;
  clock: Clock;
}): BuiltinGuard {
  const { clock, node, storage } = options;
  const slot = createSlot("storage", { ...options, now: () => clock.now() });

  const skipsStorage = (intent: ActIntent) =>
    recovers(intent) || isHardOrder(intent) || (intent.function.aim === "off" && !removes(intent));
  const isExempt = async (intent: ActIntent): Promise<string | undefined> => {
    if (!mayStopWork(intent)) return "this action does not take a machine down";
    if (skipsStorage(intent)) return "this action does not wait for storage";
    const found = await node(intent.machine).catch((error: unknown) => {
      if (isConfirmedCorrection(intent)) return undefined;
      throw error;
    });
    return found?.ready === "true" ? undefined : "its Node is not Ready, so storage is not degraded any further";
  };

  const unhealthy = (machine: string, why: string) => wait(`the storage is not healthy, and may need ${machine}: ${why}`);
  // Cached, because a machine listing shows the storage's health for each machine.
  const shown = cached(clock, () => storage.health(undefined, { isFresh: false }));

  /** A machine that waits for its Jobs still serves its replicas, so other runs need not wait those hours. Its run retakes the slot later. */
  const takeSlot = async (run: string): Promise<string | undefined> => {
    const holder = await slot.take(run);
    const summary = holder === undefined ? undefined : await options.runs.unfinished(holder);
    if (summary?.status !== "waiting" || !isLongJobWait(summary.step)) return holder;
    await slot.giveBack(summary.run);
    return await slot.take(run);
  };

  /** Leaves out the Nodes without storage, provided that the run's own machine has storage, so that its drain explains the bad health. */
  const mayHoldStorage = async (names: string[], machine: string): Promise<string[]> => {
    if (names.length === 0) return names;
    const [own, holders] = await Promise.all([node(machine), storage.nodes().catch(() => undefined)]);
    return own && holders?.has(own.name) ? names.filter((name) => holders.has(name)) : names;
  };

  /** The run's own drain may be why the storage is unhealthy, so count only other Nodes that have gone down since the run began. */
  const afterDrain = async ({ machine, run }: ActIntent, why: string): Promise<AnswerOrQuestion> => {
    const began = Date.parse((await options.runs.get(run))?.startedAt ?? "");
    const down = (await options.nodes())
      .filter((other) => other.machine !== machine && other.ready !== "true" && Date.parse(other.readySince ?? "") >= began)
      .map(({ name }) => name)
      .toSorted();
    const gone = await mayHoldStorage(down, machine);
    if (gone.length === 0)
      return allow("no other storage machine has gone down since this run started, and no other run is taking one down");
    return { ...ask(`${gone.join(", ")} went down after this run started, and the storage may need ${machine}: ${why}`), about: gone };
  };

  return {
    name: "storage",
    withdrawsQuestions: true,
    reserves: true,
    concerns: (intent) => mayStopWork(intent) && !skipsStorage(intent),
    async preview(intent) {
      const exempt = await isExempt(intent);
      if (exempt !== undefined) return allow(exempt);
      const { healthy, why } = await shown();
      return healthy ? allow(why) : unhealthy(intent.machine, why);
    },
    // Always release the slot if a later guard objects: the quorum guard may make the run wait for a recovery that needs this slot.
    has: async () => false,
    giveBack: ({ run }) => slot.giveBack(run),
    async check(intent) {
      const exempt = await isExempt(intent);
      if (exempt !== undefined) return allow(exempt);
      const health = await storage.health(undefined, { isFresh: intent.first });
      if (health.none || (health.unchecked && options.hasOwnLimit(intent.machine))) return allow(health.why);
      const holder = await takeSlot(intent.run);
      if (holder !== undefined)
        return wait(`run ${holder} is taking another machine down, and storage tolerates only one at a time`, holder);
      if (!intent.first) return health.healthy ? allow(health.why) : afterDrain(intent, health.why);
      // Check again, because another run may have taken a machine down and ended since the first check.
      const { healthy, why } = await storage.health(undefined, { isFresh: false });
      if (healthy) return allow(why);
      // A run that has to wait does not keep the slot.
      await slot.giveBack(intent.run);
      return unhealthy(intent.machine, why);
    },
  };
}
