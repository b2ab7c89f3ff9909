import type { Cluster } from "#adapters/cluster/port.ts";
import {
  bucketCopy,
  createRuns,
  isSameJson,
  type LedgerEntry,
  machineToken,
  milliseconds,
  outcomeOfRun,
  powerRecord,
  type RuntimeContext,
  recordChanges,
  resyncMs,
  type SiteController,
  switchedOffBy,
  withRest,
} from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { nodeChanges } from "../../../shared/fleet/node-changes.ts";
import { nodesSeen } from "../../../shared/fleet/nodes-seen.ts";
import { readFacts } from "../../../shared/fleet/read-facts.ts";
import { type MachineFacts, shouldServe } from "../../../shared/fleet/status.ts";
import { bootTimeout } from "../../../shared/probes/lost.ts";
import { blackoutRecord } from "../../../shared/records/blackout.ts";
import { type Blackout, isInBlackout, nextBlackout, seemsDark, type Witness } from "../../../shared/rules/blackout.ts";
import { blackoutProblem, openColdStarts } from "./problems.ts";

const everyMs = 10_000;

const serves = ({ cluster, node, power }: MachineFacts): boolean =>
  node ? node.ready === "true" : cluster !== "silent" && power?.state === "on" && !power.silent;

function isExpected(facts: MachineFacts): boolean {
  const { cluster, entry, hold, node, power, run } = facts;
  if (!shouldServe(facts) || hold || entry.quarantine || entry.oldEtcd) return false;
  if (power?.state !== "off") return true;
  const isOurs = run?.switched?.to === "off" || switchedOffBy(entry, Date.parse(power.since ?? "")) !== undefined;
  // A new machine has never been on, and has no Node. While the API is down, it is unknown which machines have a Node.
  const isNew = power.was === undefined && !node && cluster !== "silent";
  return !isOurs && !isNew;
}

/** Tracks a power failure of the whole site, from the stored readings of the BMCs, and reports it as one problem. */
export function blackoutController(runtime: RuntimeContext, ports: Ports, observed: Pick<Cluster, "watch">): SiteController {
  const { clock, picture, store } = runtime;

  /** A cheap first test that usually rules out a blackout, without reading all facts of the fleet. */
  const areMostDark = async (): Promise<boolean> => {
    const [seen, ledger] = await Promise.all([bucketCopy(picture, "seen"), picture.records<LedgerEntry>("ledger")]);
    let dark = 0;
    let on = 0;
    for (const power of powerRecord.allIn(seen)) {
      if (!ports.inventory.has(power.machine)) continue;
      if (!seemsDark(power)) on += 1;
      else if (ledger.get(machineToken(power.machine))?.value.want !== "off") dark += 1;
    }
    return dark >= 2 && dark > on;
  };

  const hasRunToItsEnd = async (run: string | undefined): Promise<boolean> => {
    const summary = run === undefined ? undefined : await createRuns(store).get(run);
    const status = summary && outcomeOfRun(summary)?.status;
    return status === "ok" || status === "failed";
  };

  const read = async (before: Blackout | undefined): Promise<{ blackout: Blackout | undefined; fleet: readonly MachineFacts[] }> => {
    if (!before && !(await areMostDark())) return { blackout: undefined, fleet: [] };
    const nodes = ports.cluster.index?.()?.byMachine ?? nodesSeen(ports.cluster);
    const fleet = ports.inventory.machines().map(await readFacts({ runtime, ports }, { nodes }));
    const witnesses = fleet
      .filter(({ machine }) => machine.bmc ?? machine.mains)
      .map(
        (facts): Witness => ({
          power: facts.power,
          isExpected: isExpected(facts),
          serves: serves(facts),
          bootMs: milliseconds(bootTimeout(facts.machine.name, ports)),
        }),
      );
    const working = before?.confirmed && (await openColdStarts(picture)).find(({ status }) => status !== "asking");
    const known = working ? { ...before, coldStart: working.run } : before;
    return { blackout: nextBlackout(known, witnesses, clock.now(), await hasRunToItsEnd(known?.coldStart)), fleet };
  };

  const inputs = [recordChanges(picture, { seen: powerRecord.isKey, ledger: true, settings: true }), nodeChanges(observed)];
  return withRest(
    { clock, inputs },
    {
      name: "blackout",
      task: "detect a power failure of the site",
      runsOn: "leader",
      source: "blackout",
      isDerived: true,
      everyMs,
      async reconcile(): Promise<number> {
        const before = await blackoutRecord.inPicture(picture);
        const { blackout } = await read(before);
        if (!isSameJson(blackout ?? null, before ?? null)) await blackoutRecord.change(store, () => blackout ?? null);
        return blackout ? everyMs : resyncMs;
      },
      // Recompute the blackout here. The stored record may be one round behind, and meanwhile its symptoms would be listed as separate
      // problems.
      async problems() {
        const { blackout, fleet } = await read(await blackoutRecord.inPicture(picture));
        if (!blackout?.confirmed) return [];
        const down = fleet.filter((facts) => shouldServe(facts) && !serves(facts) && isInBlackout(blackout, facts.power, clock.now()));
        return down.length === 0 ? [] : [await blackoutProblem(blackout, { down, expected: down.filter(isExpected) }, runtime, ports)];
      },
    },
  );
}
