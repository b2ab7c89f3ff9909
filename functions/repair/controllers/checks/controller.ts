import type { Check } from "#adapters/checks/port.ts";
import { keepsGpuPodsOff } from "#adapters/cluster/port.ts";
import { activeSettings, bucketCopy, isSameJson, type Problem, type RuntimeContext, type SiteController, settingsOf } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { nodesSeen } from "../../../shared/fleet/nodes-seen.ts";
import { readFacts } from "../../../shared/fleet/read-facts.ts";
import { type MachineFacts, shouldServe } from "../../../shared/fleet/status.ts";
import { checksRecord, type MachineChecks } from "../../../shared/records/checks.ts";
import { dueAt } from "../../../shared/rules/checks.ts";
import { maintenanceMarks } from "../../../shared/rules/maintenance.ts";
import { isWorkload, nextDue, pollCheck, startCheck, stopCheck } from "./idle.ts";
import { checkProblems } from "./problems.ts";

/** The shortest time between two passes over all machines. */
const passMs = 5 * 60_000;
const machinesPerRound = 200;
const atOnce = 8;

/** Runs checks on idle machines, and reports the stored results of checks. It never cordons, drains or wakes. Absent without checks. */
export function checksController(runtime: RuntimeContext, ports: Ports): SiteController | undefined {
  const { clock, picture, site, store } = runtime;
  const { cluster, inventory } = ports;
  const { checks: api } = cluster;
  if (!api || !inventory.machines().some(({ checks }) => checks?.length)) return undefined;
  const checksOf = (machine: string): readonly Check[] => (inventory.has(machine) && inventory.machine(machine).checks) || [];
  // Load tests on all idle machines at once could overload a circuit.
  const maxRunning = Math.max(2, Math.floor(inventory.machines().length / 20));
  const waiting = new Set<string>();
  const running = new Set<string>();
  /** The machines whose records may contain a problem. */
  const suspects = new Set<string>();
  let nextPassAt: number | undefined;

  const beginPass = async (): Promise<void> => {
    for (const record of checksRecord.allIn(await bucketCopy(picture, "seen"))) {
      const { machine } = record;
      suspects.add(machine);
      if (record.running) running.add(machine);
      else if (!inventory.has(machine)) await checksRecord.change(store, machine, () => null);
    }
    for (const { checks, name } of inventory.machines()) if (dueAt("idle", checks).length > 0) waiting.add(name);
    nextPassAt = clock.mono() + passMs;
  };

  /** Starts, polls or stops a check of the machine, and returns the new record. `bootId` is set only if the machine may be checked now. */
  const advance = async (record: MachineChecks, bootId: string | undefined, signal: AbortSignal): Promise<MachineChecks> => {
    const { machine, running: current } = record;
    const context = { api, now: clock.now(), signal };
    const checks = dueAt("idle", checksOf(machine));
    const check = current ? checks.find(({ name }) => name === current.name) : nextDue(checks, record, context.now);
    const isBusy = async (): Promise<boolean> => (await cluster.pods(machine, signal)).some((pod) => isWorkload(pod, checks));
    if (!check || bootId === undefined || (current && current.bootId !== bootId) || (await isBusy()))
      return await stopCheck(record, context);
    return await (current ? pollCheck(record, current, check, context) : startCheck(record, check, bootId, context));
  };

  const visit = async (machine: string, bootId: string | undefined, signal: AbortSignal): Promise<void> => {
    const stored = await checksRecord.inPicture(picture, machine);
    const record = stored ?? { machine, results: [] };
    const next = await advance(record, bootId, signal);
    if (!isSameJson(record, next))
      await checksRecord.change(store, machine, (now) => (now === undefined || isSameJson(now, record) ? next : undefined));
    if (next.running) running.add(machine);
    else running.delete(machine);
  };

  return {
    name: "checks",
    task: "run checks on idle machines",
    runsOn: "leader",
    source: "checks",
    everyMs: 30_000,
    lead() {
      nextPassAt = undefined;
      return picture.onChange((bucket, key) => bucket === "seen" && checksRecord.isKey(key) && suspects.add(checksRecord.machineOf(key)));
    },
    async reconcile({ each, signal }): Promise<number | undefined> {
      if (nextPassAt === undefined || clock.mono() >= nextPassAt) await beginPass();
      if (waiting.size + running.size === 0) return (nextPassAt ?? 0) - clock.mono();
      const nodes = cluster.index?.()?.byMachine ?? nodesSeen(cluster);
      if (!nodes) return undefined;
      const factsOf = await readFacts({ runtime, ports }, { nodes });
      const settings = await picture.records<unknown>("settings");
      const { freeze } = activeSettings(settings, clock.now(), clock);
      const bootIfAvailable = (name: string): string | undefined => {
        if (freeze || !inventory.has(name)) return undefined;
        const facts = factsOf(inventory.machine(name));
        const trust = settingsOf(facts.machine, settings).trust ?? facts.machine.trust;
        return trust !== "observe" && isAvailable(facts, site) ? facts.node?.bootID : undefined;
      };
      await each([...running], atOnce, (machine) => visit(machine, bootIfAvailable(machine), signal));
      await each([...waiting.values().take(machinesPerRound)], 1, async (machine) => {
        if (running.size >= maxRunning) return;
        // If the visit throws, the machine stays due, so that the controller keeps failing until that is reported.
        waiting.delete(machine);
        waiting.add(machine);
        await visit(machine, bootIfAvailable(machine), signal);
        waiting.delete(machine);
      });
      return undefined;
    },
    async problems(): Promise<Problem[] | undefined> {
      if (nextPassAt === undefined) return undefined;
      const stored = await bucketCopy(picture, "seen");
      const affected: MachineChecks[] = [];
      for (const machine of suspects) {
        const record = checksRecord.in(stored, machine);
        const results = record?.results.filter(
          ({ is, name }) => is !== "passed" && checksOf(record.machine).some((one) => one.name === name),
        );
        if (record && results?.length) affected.push({ ...record, results });
        else suspects.delete(machine);
      }
      return checkProblems(affected);
    },
  };
}

/** Whether the machine is in service, and no operator or run is working on it. */
function isAvailable(facts: MachineFacts, site: string): boolean {
  const { entry, hold, node, run } = facts;
  if (node?.ready !== "true" || node.unschedulable || keepsGpuPodsOff(node) || maintenanceMarks(node, site).length > 0) return false;
  return shouldServe(facts) && !hold && !run && !entry.quarantine;
}
