import {
  type ActIntent,
  askGuards,
  controlPlaneLost,
  type FunctionSpec,
  healthyRecord,
  isEndedByPerson,
  isFinished,
  outcomeOfRun,
  possibleBoot,
  previews,
  quorumLost,
  type Runs,
  type RuntimeContext,
  readJournal,
  runIdOf,
  stableId,
  type Verdict,
  worstVerdict,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { whyBooting } from "../../shared/probes/judged-loss.ts";
import { type ApiOutage, lastNodeRecord, type MemberState } from "../../shared/records/control-plane.ts";
import { restoresQuorum } from "../../shared/rules/acts.ts";
import { isCutByOutlets } from "../../shared/rules/mains.ts";
import { approvalItems, childStepOf } from "../../shared/rules/quorum-loss.ts";
import { wakesOnly } from "../../shared/rules/ways.ts";
import { pendingHostStart } from "../probes/host-start.ts";

/** How long to wait after an unsuccessful proposal before making the next one. A proposal is a `quorum-lost` event. */
const retryMs = 5 * 60_000;

/** Why a silent machine gets no new proposal. */
type Note = Pick<MemberState, "awaits" | "isBooting" | "recoveredBy"> & { readonly note: string };

const recovering = (run: string): Note => ({ note: `run ${run} is recovering it`, recoveredBy: run });
const asking = (run: string): Note => ({ note: `its power cycle needs your approval: lightsout approve ${run}`, awaits: "approval" });

/** Replaces the member's note, and clears the fields that belonged to the previous note. */
const withNote = (state: MemberState, note: Note | string): MemberState => ({
  ...state,
  awaits: undefined,
  isBooting: undefined,
  recoveredBy: undefined,
  ...(typeof note === "string" ? { note } : note),
});

type Proposed = { machine: string; bootId: string | null; daemonSets: string[]; questions: string[]; covers: string[] };

/** The action with which `control-plane-lost` would begin. */
const firstAct = (machine: string, spec: FunctionSpec, source: string): ActIntent => ({
  ...{ run: "next", function: spec, step: "next", machine, verb: "force-off", first: true, planned: true },
  event: {
    ...{ specversion: "1.0", id: "next", source, type: controlPlaneLost.type, subject: machine },
    ...{ datacontenttype: "application/json", lsversion: controlPlaneLost.version, data: { machine, bootId: null } },
  },
  approved: new Map(),
  observed: { is: "not-done", seen: "not checked" },
});

/**
 * Returns a function that starts one `quorum-lost` run for all silent control planes whose power cycle the guards would allow, together
 * with the guards' approval requests. For every other silent machine it records the reason, and proposes the machine later, for example
 * when a hold ends or a budget is free again.
 */
export function createProposer(runtime: RuntimeContext, runs: Runs, ports: Ports): (outage: ApiOutage) => Promise<ApiOutage> {
  const { bus, clock, site, specs, store } = runtime;
  const source = `lightsout/${site}/control-plane`;
  const parent = specs.find(({ on, own }) => on === quorumLost && own !== "added");
  const child = specs.find((spec) => restoresQuorum({ function: spec }));

  /** Returns why the machine's last proposal, or the start of its host, rules out a new proposal. */
  const noteOfProposal = async (machine: string, { proposal }: MemberState): Promise<Note | string | undefined> => {
    const hostStart = await pendingHostStart(machine, ports, runs, store);
    if (hostStart && clock.now() < hostStart.until) return recovering(hostStart.run);
    if (!proposal) return undefined;
    const summary = await runs.get(proposal.run, "cluster");
    const end = (await ports.childRuns.ended(proposal.run, childStepOf(machine), controlPlaneLost)) ?? (summary && outcomeOfRun(summary));
    if (summary?.status === "asking") return asking(proposal.run);
    if (end?.status === "parked" || (summary && !end)) return recovering(proposal.run);
    if (end && isEndedByPerson({ ...end, status: end.status })) return `an operator stopped its recovery (run ${proposal.run})`;
    return Math.abs(clock.now() - proposal.at) < retryMs ? `run ${proposal.run} has not recovered it` : undefined;
  };

  /** The note for a machine while it, or another silent control plane, is in its grace period. */
  const noteOfWait = async (machine: string, state: MemberState): Promise<Note> => {
    const [booting, last] = await Promise.all([whyBooting(machine, ports), noteOfProposal(machine, state)]);
    const open = typeof last === "object" ? last : undefined;
    const note = open ?? { note: "Lightsout is waiting for the grace period", awaits: "grace" };
    return booting === undefined ? note : { ...note, note: booting, isBooting: true };
  };

  /** A BMC that keeps missing calls restarts its machine's grace period each time, which must not prolong the outage of the cluster. */
  const delaysOthers = async (machine: string, { hasLasted }: MemberState): Promise<boolean> => {
    if (hasLasted) return false;
    const life = await ports.history.life(machine);
    if (!life?.streaks?.guessed || life.streaks.guessed.count === 1) return true;
    return possibleBoot(life, life.graceMs, ports.history.moment())?.sign !== "bmc";
  };

  /** The run that has claimed the machine and would not yield it to the recovery, such as an upgrade that is rebooting the machine. */
  const keeperOf = async ({ event, function: { id }, machine }: ActIntent): Promise<string | undefined> => {
    const holder = await runtime.claims.holder(machine);
    const { entries } = holder ? await readJournal(store, holder.subject) : { entries: [] };
    const [started] = entries;
    if (!holder || started?.is !== "started" || isFinished(entries)) return undefined;
    const yields = runtime.precedence({ function: id, event, entries: [] }, { function: holder.function, event: started.event, entries });
    return yields ? undefined : holder.run;
  };

  /** Returns the guards' approval requests for the machine's power cycle, or the reason why it will not be power-cycled. */
  const judge = async (machine: string, state: MemberState, spec: FunctionSpec): Promise<Verdict[] | Note | string> => {
    if (!state.hasLasted) return await noteOfWait(machine, state);
    const facts = ports.inventory.machine(machine);
    if (!isCutByOutlets(facts) && (!facts.bmc || wakesOnly(facts))) return "Lightsout cannot cut its power, so power-cycle it manually";
    const note = await noteOfProposal(machine, state);
    if (note !== undefined) return note;
    const intent = firstAct(machine, spec, source);
    const keeper = await keeperOf(intent);
    if (keeper !== undefined) return `run ${keeper} is working on it`;
    const verdicts = await askGuards(previews(runtime.guards), intent);
    const worst = worstVerdict(verdicts);
    return worst && worst.says !== "ask" ? `not power-cycled: ${worst.reason}` : verdicts.filter(({ says }) => says === "ask");
  };

  return async (outage) => {
    if (!parent || !child) return outage;
    const members = { ...outage.members };
    const silent: { readonly machine: string; readonly state: MemberState }[] = [];
    for (const [machine, state] of Object.entries(members)) {
      // A machine that was never seen healthy, as in a new cluster, has not failed.
      if (state.is !== "answering" && (await healthyRecord.get(store, machine))) silent.push({ machine, state });
    }
    // Wait until every grace period has ended, so that one approval request names all machines that failed together.
    const delays = await Promise.all(silent.map(({ machine, state }) => delaysOthers(machine, state)));
    if (delays.includes(true)) {
      for (const { machine, state } of silent) members[machine] = withNote(state, await noteOfWait(machine, state));
      return { ...outage, members };
    }
    const machines: Proposed[] = [];
    // One after the other, slow BMCs would keep the controller from its next reading for so long that the grace periods restart.
    const judged = await Promise.all(silent.map(async (one) => ({ ...one, asked: await judge(one.machine, one.state, child) })));
    for (const { asked, machine, state } of judged) {
      if (!Array.isArray(asked)) {
        members[machine] = withNote(state, asked);
        continue;
      }
      const { bootId = null, daemonSets = [] } = (await lastNodeRecord.get(store, machine)) ?? {};
      const covers = asked.flatMap((verdict) => approvalItems(verdict.guard, verdict));
      machines.push({ machine, bootId, daemonSets: [...daemonSets], questions: asked.map(({ reason }) => reason), covers });
    }
    if (machines.length === 0) return { ...outage, members };

    // The id is stable, so a crash before the outage record is written does not start a second run.
    const id = stableId("quorum-lost", outage.since, outage.proposals);
    await bus.publish(quorumLost, { machines }, { id, source });
    const proposal = { run: runIdOf(site, parent.id, source, id), at: clock.now() };
    const note = (machines.some(({ questions }) => questions.length > 0) ? asking : recovering)(proposal.run);
    for (const { machine, state } of silent.filter((one) => machines.some(({ machine }) => machine === one.machine)))
      members[machine] = withNote({ ...state, proposal }, note);
    return { ...outage, members, proposals: outage.proposals + 1 };
  };
}
