import { explain, humanDuration, type LocalProblem, lightsout, type RuntimeContext, type SiteController, withinOr } from "#events";

const timeoutMs = 20_000;

/** Reports a store that cannot write or is running out of space. It writes nothing itself. */
export function storeController(
  { clock, localProblems, store }: Pick<RuntimeContext, "clock" | "localProblems" | "store">,
  host: string,
): SiteController {
  let current: readonly LocalProblem[] = [];
  localProblems.report("store", () => current);
  const common = { subject: host, machines: [], commands: [lightsout("doctor")] };

  const cannotWrite = (why: string, hands = "Check the store's disk or its NATS servers"): LocalProblem[] => {
    const what = `Lightsout on ${host} cannot write to its store, so it cannot recover machines or record new problems`;
    return [{ ...common, kind: "store", severity: "urgent", blocking: true, what, why, hands }];
  };

  async function check(): Promise<LocalProblem[]> {
    const health = await store.health();
    // A failure to read the free space is ignored, because `health` has already shown whether the store answers.
    const space = store.space && (await withinOr(clock, timeoutMs / 4, store.space(), undefined).catch(() => undefined));
    if (space?.is === "full") return cannotWrite(space.detail, space.fix);
    if (!health.ok) return cannotWrite(health.detail);
    if (space?.is !== "low") return [];
    const what = `Lightsout's store on ${host} is running out of space. When it is full, machines cannot be recovered`;
    return [{ ...common, kind: "store-space", severity: "normal", what, why: space.detail, hands: space.fix }];
  }

  return {
    name: "store-health",
    task: "check its store",
    runsOn: "all",
    // The runs that a stopping instance waits for still need the store.
    outlivesWorker: true,
    everyMs: 30_000,
    async reconcile(): Promise<void> {
      const checked = check().catch((error: unknown) => cannotWrite(explain(error)));
      current =
        (await withinOr(clock, timeoutMs, checked, undefined)) ??
        cannotWrite(`The store did not answer within ${humanDuration(timeoutMs)}`);
    },
  };
}
