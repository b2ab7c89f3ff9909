import { type Clock, type Controller, forEachConcurrently, type Round, type RuntimeContext } from "#events";
import type { MachineLabels } from "./labels.ts";
import type { Matcher, Silences } from "./port.ts";

const lookMs = 10_000;
/** Two renewals can fail before a silence ends. */
const renewMs = 3 * 60_000;
/** The list of silences is long, so it is read at most this often. */
const listMs = 60_000;
/** Prometheus needs a scrape and an evaluation to resolve the alerts of a machine that is back. Until then they would be sent. */
const resolveMs = 2 * 60_000;
const atOnce = 8;

interface Options {
  readonly silences: Silences;
  readonly machines: MachineLabels;
  /** The machines to silence, each with the reason. */
  readonly away: () => Promise<ReadonlyMap<string, string>>;
}

const keyOf = (matchers: readonly Matcher[]) =>
  JSON.stringify(matchers.map(({ isEqual, isRegex, name, value }) => [name, isEqual, isRegex, value]).toSorted());

/** Sends the requests, and throws the first failure when none is under way any more. After a few failures it leaves out the rest. */
async function sendAll(requests: readonly (() => Promise<void>)[]): Promise<void> {
  const failures: unknown[] = [];
  await forEachConcurrently(requests, atOnce, async (send) => {
    if (failures.length < atOnce) await send().catch((error: unknown) => failures.push(error));
  });
  if (failures.length > 0) throw failures[0];
}

/**
 * Returns a function that brings this site's silences in line with the machines that are away. It stores nothing: it recognises a silence
 * by its matchers, and first reads what Alertmanager has, also after every failure.
 */
export function createSilencer({ away, machines, silences }: Options, clock: Pick<Clock, "mono">): (signal: AbortSignal) => Promise<void> {
  /** The machines that have silences, and when each was last away. */
  const silenced = new Map<string, { readonly why: string; readonly at: number }>();
  const startedAt = clock.mono();
  let listedAt = Number.NEGATIVE_INFINITY;

  const wantedFor = (machine: string) =>
    machines
      .silencesOf(machine)
      .map((matchers) => ({ matchers, comment: `${machine} is in planned downtime: ${silenced.get(machine)?.why}` }));

  const renewAll = async (signal: AbortSignal) => {
    // Of two equal silences, every worker keeps the same one.
    const listed = (await silences.list(signal)).toSorted((one, other) => (one.id < other.id ? -1 : 1));
    const spare = Map.groupBy(listed, ({ matchers }) => keyOf(matchers));
    const puts = [...silenced.keys()].flatMap(wantedFor).map(({ comment, matchers }) => {
      const known = spare.get(keyOf(matchers))?.shift();
      return () => silences.put(known ?? { matchers }, comment, signal);
    });
    // What an earlier worker has left may belong to a machine that has only just come back.
    const over = clock.mono() - startedAt < resolveMs ? [] : [...spare.values()].flat();
    await sendAll([...over.map((one) => () => silences.expire(one.id, signal)), ...puts]);
  };

  return async (signal) => {
    const current = await away();
    const now = clock.mono();
    const added = [...current.keys()].filter((machine) => !silenced.has(machine));
    for (const [machine, why] of current) silenced.set(machine, { why, at: now });
    const back = [...silenced].filter(([, { at }]) => now - at >= resolveMs);
    try {
      if (now - listedAt >= (back.length > 0 ? listMs : renewMs)) {
        for (const [machine] of back) silenced.delete(machine);
        listedAt = now;
        await renewAll(signal);
      } else await sendAll(added.flatMap(wantedFor).map((one) => () => silences.put({ matchers: one.matchers }, one.comment, signal)));
    } catch (error) {
      listedAt = Number.NEGATIVE_INFINITY;
      throw error;
    }
  };
}

/**
 * Keeps the silences on one worker, beside the runs, so that no act waits for Alertmanager. Stopping
 * leaves the silences to the next worker; without one they run out.
 */
export function silencesController({ clock }: Pick<RuntimeContext, "clock">, options: Options): Controller {
  let update: ReturnType<typeof createSilencer> | undefined;
  return {
    name: "silences",
    task: "maintain silences in Alertmanager",
    listedAs: { kind: "alertmanager" },
    runsOn: "leader",
    everyMs: lookMs,
    retryMs: listMs,
    lead: () => () => {
      update = undefined;
    },
    reconcile({ signal }: Round): Promise<void> {
      update ??= createSilencer(options, clock);
      return update(signal);
    },
  };
}
