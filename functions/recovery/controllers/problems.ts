import { cordonedByUs, hasEvictionCordon, isForgotten, type NodeView, type Picture } from "#adapters/cluster/port.ts";
import {
  type Advice,
  createSeenHealthy,
  filterAsync,
  forgetMarks,
  groupByPlace,
  type LedgerEntry,
  lightsout,
  manualStep,
  offSince,
  type Place,
  type Problem,
  type ProblemKind,
  type ProblemSource,
  patienceMs,
  program,
  type RuntimeContext,
  type Verb,
} from "#events";
import { clusterDown } from "./cluster-down.ts";

/** The picture may be slightly out of date, so a mark counts as removed only after it has been missing for this long. */
const missingMs = 60_000;

/**
 * Deletes cordons and taints from the ledger that a run of ours left behind and that an operator has since removed, for example with
 * `kubectl uncordon`.
 */
function createMarkCleanup(
  runtime: Pick<RuntimeContext, "claims" | "clock" | "ledger" | "picture" | "site">,
  placeOf: (machine: string) => Place | undefined,
): (nodes: readonly NodeView[]) => Promise<void> {
  const { clock, picture, site } = runtime;
  let checkedAt = Number.NEGATIVE_INFINITY;
  let missingSince: ReadonlyMap<string, number> = new Map();
  return async (nodes) => {
    const now = clock.mono();
    if (now - checkedAt < missingMs) return;
    checkedAt = now;
    const missing = new Map<string, number>();
    let nodeOf: ReadonlyMap<string | undefined, NodeView> | undefined;
    for (const { value } of [...(await picture.records<LedgerEntry>("ledger")).values()]) {
      const { left, machine, want } = value;
      // The Node of a machine that is not in the inventory is unknown.
      if (!left || !placeOf(machine)) continue;
      nodeOf ??= new Map(nodes.map((node) => [node.machine, node]));
      const node = nodeOf.get(machine);
      // The Node of a sleeping machine is restored with its cordon.
      if (!node && want === "off") continue;
      const present = { cordon: node && cordonedByUs(node, site) !== undefined, "out-of-service-taint": node?.outOfService };
      const gone = (["cordon", "out-of-service-taint"] as const).filter((kind) => {
        if (present[kind] || !left.obligations.some((mark) => mark.kind === kind)) return false;
        const mark = `${left.run} ${kind}`;
        missing.set(mark, missingSince.get(mark) ?? now);
        return now - (missing.get(mark) ?? now) >= missingMs;
      });
      if (gone.length > 0) await forgetMarks(runtime, machine, gone, left.run);
    }
    missingSince = missing;
  };
}

/** Machines that are meant to serve and that no recovery will bring back by itself. */
interface Overlooked {
  /** Machines that were once healthy and whose Node somebody has deleted, so Lightsout cannot detect their failure. */
  readonly deleted: readonly { readonly machine: string }[];
  /** Machines that were lost before Lightsout ever saw them healthy. */
  readonly neverServed: readonly { readonly machine: string }[];
}

function findOverlooked(
  { claims, clock, incidents, ledger, specs, store }: RuntimeContext,
  placeOf: (machine: string) => Place | undefined,
) {
  let served: Set<string> | undefined;
  return async ({ nodes }: Picture): Promise<Overlooked> => {
    served ??= new Set((await createSeenHealthy(store, clock).all()).keys());
    let present = 0;
    const unreachable: string[] = [];
    for (const { machine, ready } of nodes) {
      if (machine === undefined) continue;
      if (ready === "true") served.add(machine);
      if (ready === "true" || served.has(machine)) present += 1;
      else if (ready === "unknown" && placeOf(machine)) unreachable.push(machine);
    }
    if (present === served.size && unreachable.length === 0) return { deleted: [], neverServed: [] };
    const there = new Set(nodes.map(({ machine }) => machine));
    const isUnattended = async (machine: string) => {
      const [entry, holder, incident] = await Promise.all([ledger.of(machine), claims.holder(machine), incidents.of(machine)]);
      // A run without an `aim` only maintains records in the cluster, such as certificates, and does not repair the machine.
      const isHeld = specs.some(({ aim, id }) => id === holder?.function && aim !== undefined);
      return entry.want !== "off" && entry.quarantine === undefined && !isHeld && incident?.state !== "open";
    };
    const gone = [...served].filter((machine) => !there.has(machine) && placeOf(machine));
    const [deleted, neverServed] = await Promise.all([
      filterAsync(gone, isUnattended),
      // A machine that is off, or only seems off, is already reported by another problem.
      filterAsync(unreachable, async (machine) => !(await offSince(store, machine)) && (await isUnattended(machine))),
    ]);
    return { deleted: deleted.map((machine) => ({ machine })), neverServed: neverServed.map((machine) => ({ machine })) };
  };
}

/**
 * Reports when the cluster's API does not answer, which machines have lost their Node, and which Ready Nodes are still cordoned by a run of
 * ours or tainted out of service. Uses only the pictures given to `saw`, and sends no requests to the cluster. Also deletes marks from the
 * ledger that are no longer in the cluster.
 */
export function findInCluster({
  runtime,
  placeOf,
}: {
  readonly runtime: RuntimeContext;
  readonly placeOf: (machine: string) => Place | undefined;
}): {
  saw(picture: Picture): void;
  readonly find: ProblemSource;
} {
  let last: Picture | undefined;
  const forgetMissing = createMarkCleanup(runtime, placeOf);
  const findCordoned = async () => {
    await forgetMissing(last?.nodes ?? []);
    const marked = (last?.nodes ?? [])
      .filter((node) => node.cordonedBy !== undefined && !hasEvictionCordon(node, runtime.site))
      .flatMap((node) => {
        const run = cordonedByUs(node, runtime.site);
        return run !== undefined && node.machine !== undefined && node.ready === "true"
          ? [{ machine: node.machine, node: node.name, run }]
          : [];
      });
    const forgotten = await filterAsync(marked, async ({ machine }) => {
      const [holder, entry] = await Promise.all([runtime.claims.holder(machine), runtime.ledger.of(machine)]);
      return isForgotten(entry, holder);
    });
    return groupByPlace("cordon", "rack", forgotten, placeOf).map(({ first: { node, run }, who, ...found }): Problem => {
      const what = `${who} Ready, but cordoned by a run that has ended`;
      return {
        ...found,
        severity: "normal",
        what,
        why: `Run ${run}`,
        commands: [program("kubectl", "uncordon", node), lightsout("show", run)],
        afterMs: patienceMs,
      };
    });
  };
  /** Finds Ready Nodes with the out-of-service taint, whoever set it: Kubernetes evicts every pod from them. */
  const findTainted = async () => {
    const tainted = (last?.nodes ?? [])
      .filter(({ outOfService }) => outOfService)
      .flatMap(({ machine, name, ready }) => (ready === "true" && machine !== undefined ? [{ machine, node: name }] : []));
    const forgotten = await filterAsync(tainted, async ({ machine }) => {
      const [holder, { left }] = await Promise.all([runtime.claims.holder(machine), runtime.ledger.of(machine)]);
      return !holder && !left?.obligations.some(({ kind }) => kind === "out-of-service-taint");
    });
    return groupByPlace("taint", "rack", forgotten, placeOf).map(
      ({ first: { node }, who, ...found }): Problem => ({
        ...found,
        severity: "normal",
        what: `${who} Ready, but cannot run pods: tainted out of service`,
        commands: [program("kubectl", "taint", "node", node, "node.kubernetes.io/out-of-service-")],
        afterMs: patienceMs,
      }),
    );
  };
  const overlooked = findOverlooked(runtime, placeOf);
  const adviceFor = (machine: string, remedy: Verb): Advice => {
    const { bmc, mains } = placeOf(machine) ?? {};
    const retire = lightsout("retire", machine);
    if (!bmc && !mains) return manualStep("power-cycle", `Power-cycle ${machine} manually`, machine, retire);
    return { commands: [lightsout(remedy, machine), lightsout("why", machine), retire] };
  };
  const findOverlookedNow = async (picture: Picture) => {
    const { deleted, neverServed } = await overlooked(picture);
    const report = (kind: ProblemKind, machines: typeof deleted, what: string, remedy: Verb) =>
      groupByPlace(kind, "rack", machines, placeOf).map(
        ({ first: { machine }, who, ...found }): Problem => ({
          ...found,
          severity: "normal",
          what: `${who} ${what}`,
          ...adviceFor(machine, remedy),
          afterMs: patienceMs,
        }),
      );
    return [
      ...report("node", deleted, "no longer monitored: the Node was deleted from Kubernetes", "power cycle"),
      ...report(
        "before",
        neverServed,
        "not responding, and will not be recovered automatically: Lightsout never saw the Node healthy",
        "recover",
      ),
    ];
  };
  return {
    saw(picture) {
      last = picture;
    },
    async find() {
      if (!last) return undefined;
      if (last.reachable) return [...(await findCordoned()), ...(await findTainted()), ...(await findOverlookedNow(last))];
      return [await clusterDown(runtime, placeOf)];
    },
  };
}
