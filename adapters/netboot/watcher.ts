import {
  bootRefused,
  type Controller,
  explain,
  isEventOf,
  type Round,
  type Runs,
  type RuntimeContext,
  runFinished,
  stableId,
} from "#events";
import type { Arms } from "./port.ts";

/** A client that was refused to boot as an armed machine, and why. */
export interface RefusedBoot {
  readonly machine: string;
  readonly run: string;
  readonly address: string;
  readonly why: string;
}

/** Publishes that a client was refused to boot as an armed machine. */
export async function publishBootRefused(
  { bus, log, site }: Pick<RuntimeContext, "bus" | "log" | "site">,
  refused: RefusedBoot,
): Promise<void> {
  const { address, machine, run, why } = refused;
  const id = stableId("boot refused", run, machine, address, why);
  await bus.publish(bootRefused, { machine, run, address, why }, { id, source: `lightsout/${site}/netboot` }).catch((error) => {
    log.note("error", `${machine}: could not publish that the boot of ${address} was refused: ${explain(error)}`);
  });
}

/**
 * Disarms every machine whose run has ended, however it ended. Reacts to the event that a run has finished. Also checks all arms at the
 * start and at intervals, because the worker that should publish the event may have died.
 */
export function armsController(options: {
  arms: Pick<Arms, "all" | "disarm">;
  runtime: Pick<RuntimeContext, "bus">;
  runs: Pick<Runs, "get">;
  /** Default 5 minutes. */
  everyMs?: number;
}): Controller {
  const { arms, runtime, runs, everyMs = 300_000 } = options;
  const { bus } = runtime;
  const disarm = (machine: string, run: string): Promise<unknown> => arms.disarm(machine, { run, why: "its run has ended" });
  return {
    name: "netboot",
    task: "disable network boot after its run has ended",
    runsOn: "all",
    everyMs,
    watch: async ({ track }) =>
      bus.follow(await bus.position(), ({ event }) => {
        if (!isEventOf(runFinished, event)) return;
        const { machine, run } = event.data as { machine?: string; run: string };
        if (machine !== undefined) void track("event", () => disarm(machine, run));
      }),
    async reconcile({ each }: Round): Promise<void> {
      const armed = (await arms.all()).filter(({ state }) => state === "armed");
      await each(armed, 1, async ({ machine, run }) => {
        // A run without an index entry ended long ago: every run that can arm a machine gets its entry before it begins.
        const status = (await runs.get(run))?.status ?? "finished";
        if (status === "finished") await disarm(machine, run);
      });
    },
  };
}
