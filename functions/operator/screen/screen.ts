import { type DownCard, redactDifferences, type ScreenApi } from "#adapters/operator/port.ts";
import { cached, dayMs, LightsoutError, type RunSummary, type RuntimeContext, readJournal, type SiteSecrets } from "#events";
import { nodesSeen } from "../../shared/fleet/nodes-seen.ts";
import { traitsById } from "../../shared/rules/traits.ts";
import { listGpus } from "../gpus.ts";
import { readShownFacts } from "../shown-facts.ts";
import { createBoard, type ScreenSources, withUndo } from "./board.ts";
import { createDownCards } from "./down.ts";
import { detailsOf, linesOf } from "./run.ts";
import { stepsToCome } from "./steps-to-come.ts";
import { machineHistory } from "./uptime.ts";

/** Keeps a board until a record changes. Nodes and the STOP file are not records, so it is kept for five seconds at most. */
function untilChanged({ clock, picture }: Pick<RuntimeContext, "clock" | "picture">, read: ScreenApi["board"]): ScreenApi["board"] {
  let kept: ScreenApi["board"] | undefined;
  picture.onChange(() => {
    kept = undefined;
  });
  return () => {
    kept ??= cached(clock, read, 5000);
    return kept();
  };
}

/** Creates the API that the dashboard reads. It does no work until it is called. */
export function createScreen(sources: ScreenSources): ScreenApi & Pick<SiteSecrets, "mask"> {
  const { operator, ports, runs, runtime } = sources;
  const { clock, site, store } = runtime;
  const traitsOf = traitsById(runtime.specs);
  const readDownCards = createDownCards(sources);
  const board = untilChanged(runtime, createBoard(sources, readDownCards));
  /** The board has cards only for the first few machines. */
  const downCardOf = async (name: string): Promise<DownCard | undefined> => {
    const { attention, down, machines } = await board();
    const listed = down.find(({ machine }) => machine === name);
    if (listed || !machines.find(({ id }) => id === name)?.down) return listed;
    const factsOf = await readShownFacts(sources, { nodes: nodesSeen(ports.cluster) });
    const [card] = await readDownCards([factsOf(ports.inventory.machine(name))], attention);
    return card;
  };
  return {
    mask: runtime.secrets.mask,
    now: () => Math.round(clock.now()),
    board,
    async machine(name) {
      ports.inventory.machine(name);
      const found: RunSummary[] = [];
      for await (const run of runs.newest(name)) if (found.push(run) === 20) break;
      const recent = found.filter(({ status, updatedAt }) => status !== "finished" || Date.parse(updatedAt) > clock.now() - dayMs);
      const journals = await Promise.all(recent.map(async ({ subject }) => (await readJournal(store, subject)).entries));
      const { gpus } = await listGpus(runtime, ports, { names: [name] });
      return {
        ...(await machineHistory(name, journals, runtime, ports)),
        gpus,
        down: await downCardOf(name),
        runs: withUndo(await linesOf(found, operator, traitsOf), await ports.capacity.fleet(), traitsOf),
      };
    },
    async run(id) {
      const found = await operator.run(id);
      if (!found) throw new LightsoutError("LO_UNKNOWN_RUN", `No run has the id "${id}"`, { hint: "Old runs are removed from the store" });
      const { journal, summary } = found;
      const rollout = await operator.rollout?.(summary);
      const story = {
        ...detailsOf(summary, journal, site, traitsOf),
        ...(rollout && { rollout }),
        cause: (await operator.story?.(summary))?.cause.text,
      };
      if (!story.open) return { ...story, toCome: [] };
      const { hypervisors, members } = await ports.capacity.fleet();
      return {
        ...story,
        toCome: stepsToCome(summary.function, journal, members.get(summary.key) ?? hypervisors?.get(summary.key), sources),
      };
    },
    async findRuns(words) {
      const wanted = words.toLowerCase().split(/\s+/);
      const found: RunSummary[] = [];
      let left = 2000;
      for await (const run of runs.newest()) {
        if (run.status !== "finished") continue;
        // Search the redacted text. Otherwise a viewer could confirm a guess of a hidden value by searching for it.
        const text = `${run.run} ${run.function} ${run.key} ${redactDifferences(run.reason, "viewer")}`.toLowerCase();
        if (wanted.every((word) => text.includes(word))) found.push(run);
        left -= 1;
        if (left === 0 || found.length === 100) break;
      }
      return linesOf(found, operator, traitsOf);
    },
  };
}
