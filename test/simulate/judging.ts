import { type AttentionEntry, createAttention, createIncidents, createLedger, createSettings, type EventStore } from "#events";
import type { FakeClock, FakeWorld } from "#functions/testing/mod.ts";
import type { Hypervisors } from "#test/functions/hypervisors/mod.ts";
import { createVersionJudge } from "./agreed.ts";
import { allClearIsTrue } from "./all-clear.ts";
import { askedAbout, createListJudge, isQuietRepair, runsIn, type Shown } from "./attention.ts";
import type { CapacityJudge } from "./capacity.ts";
import { createCauseJudge, namesItsCause } from "./causes.ts";
import type { Happening } from "./happenings.ts";
import { isHandled, periodicInvariants } from "./invariants.ts";
import type { MainsJudge } from "./mains.ts";
import { failedTogether } from "./mass-failures.ts";
import type { MessageJudge, StoredEvent } from "./messages.ts";
import type { Down, Observed } from "./observed.ts";
import type { Operator } from "./operator.ts";
import type { PredictionJudge } from "./predictions.ts";
import type { Process } from "./process.ts";
import { jobInvariants } from "./proof.ts";
import { createOnSiteJudge, nothingFiresInRepair } from "./repairs-on-site.ts";
import { createSystemJudge, keepsItsSystem } from "./systems.ts";
import { createWaitJudge } from "./waiting.ts";
import { createWorkloadJudge, stuckWorkloadsAreListed } from "./workloads.ts";

const judgeMs = 60_000;
const outageListedMs = 6 * 60_000;
/** Only every fifth check reads the store. That is enough, because the time limits of the invariants are longer. */
const checksPerStoreRead = 5;

interface Judging {
  readonly happenings: readonly Happening[];
  readonly capacity: CapacityJudge | undefined;
  readonly mains: MainsJudge | undefined;
  readonly messages: MessageJudge | undefined;
  readonly operator: Operator | undefined;
  readonly predictions: PredictionJudge | undefined;
  readonly judgeAllClear: (() => Promise<string | undefined>) | undefined;
  readonly judgeMassFailures: ((canSee: boolean) => Promise<string | undefined>) | undefined;
  readonly clock: FakeClock;
  readonly store: EventStore;
  readonly world: FakeWorld;
  readonly hypervisors: Hypervisors;
  readonly observed: Observed;
  readonly processes: readonly Process[];
  readonly over: AbortSignal;
  readonly wrong: (invariant: string, what: string | undefined) => void;
}

function groupOf({ id, kind }: AttentionEntry): "drift" | "workloads" | "other" {
  if (kind === "workload-stuck") return "workloads";
  return /^(drift|firmware-drift|repeat-offender|shared-outages)(\/|$)/.test(id) ? "drift" : "other";
}

/** Checks the world every minute, and what Lightsout shows every five minutes. */
export async function keepJudging(judging: Judging): Promise<void> {
  const { capacity, clock, happenings, mains, messages, observed, operator, over, processes, store, world, wrong } = judging;
  const [allRuns, ledger, incidents, settings] = [runsIn(store), createLedger(store), createIncidents(store), createSettings(store)];
  const attention = createAttention(store, clock);
  const judgeList = createListJudge();
  const judgeVersions = createVersionJudge();
  const judgeSystems = createSystemJudge();
  let attendedSince = 0;
  const judgeWaits = createWaitJudge(happenings, { world, observed });
  const causes = operator && createCauseJudge({ world, observed });
  const workloadJudge = createWorkloadJudge({ world, observed });
  const onSite = createOnSiteJudge({ world, observed });
  let workers = "";
  let apiSeenAt = 0;
  const down = new Map<string, Down>();
  const foundOff = new Map<string, { readonly id: string; readonly at: number; readonly starts: number }>();
  const unfollow = await store.log.follow("events", ">", 0, ({ data }) => {
    messages?.event(data as unknown as StoredEvent);
    const { id, type, subject } = data as { id: string; type: string; subject: string };
    // A worker that takes over from a dead one may publish its last event again. The same id starts no second run.
    if (type !== "machine-found-off" || foundOff.get(subject)?.id === id) return;
    const [before, starts] = [foundOff.get(subject), world.machine(subject).did.on];
    // Each new lie of a BMC is news.
    const newestCause = Math.max(observed.lastFaultAt.get(subject) ?? 0, observed.liedAt.get(subject) ?? 0);
    if (before?.starts === starts && before.at > newestCause) wrong("news is told once", `${subject} is told to be off a second time`);
    foundOff.set(subject, { id, at: clock.mono(), starts });
  });
  for (let look = 0; !over.aborted; look += 1) {
    await clock.sleep(judgeMs, over).catch(() => undefined);
    const now = clock.mono();
    const unattended = !processes.some(({ state }) => state === "up");
    if (unattended) attendedSince = now;
    const isSeen = world.api.reachable && !unattended;
    const wasApiDown = now - apiSeenAt > 1.5 * judgeMs;
    if (world.api.reachable) apiSeenAt = now;
    // A control plane must be reported even without the API, once that outage is. Grace periods restart when the API returns.
    const isHidden = (role: string): boolean =>
      role === "worker" ? !world.api.reachable : world.api.reachable ? wasApiDown : now - apiSeenAt < outageListedMs;
    const workersBefore = workers;
    workers = processes.map(({ state, worker }) => `${worker.runtime.worker()} ${state}`).join();
    const isFrozen = processes.some(({ state }) => state === "frozen");
    const isDisturbed = workers !== workersBefore || isFrozen;
    const isCalm = !unattended && !observed.except("instance-failover", isDisturbed);
    capacity?.look(isCalm);
    mains?.look();
    causes?.look(isCalm && isSeen);
    operator?.look(isCalm && isSeen);
    messages?.look(isCalm, processes.filter(({ state }) => state === "dead").length);
    const asked = isCalm && world.api.reachable ? processes.find(({ state }) => state === "up") : undefined;
    if (capacity) wrong("no pod waits for a sleeper without a true reason", await judgeWaits(asked?.whyPod));
    for (const { facts, lastUp, name, up } of world.machines()) {
      const known = down.get(name);
      // The machine may have been up briefly since the last check. That counts only if Lightsout could see it.
      if (known && isSeen && (up() || lastUp() > Math.max(known.since, known.unseenAt))) down.delete(name);
      if (up()) {
        if (known && down.has(name)) down.set(name, { ...known, unseenAt: now });
        continue;
      }
      const before = down.get(name) ?? { machine: name, since: now, excusedAt: now, unseenAt: now, listedAt: 0, handledAt: 0 };
      const forbidden =
        observed.frozen !== undefined ||
        observed.stopped !== undefined ||
        observed.holds.has(name) ||
        observed.pool.sleeps(name) ||
        observed.pool.isShed(name) ||
        observed.retired.has(name) ||
        observed.endedBy.has(name) ||
        observed.wanted.get(name)?.is === "off";
      const isExcused = observed.except("excluded", forbidden) || observed.except("not-running", unattended);
      down.set(name, {
        ...before,
        excusedAt: isExcused ? now : before.excusedAt,
        unseenAt: unattended || observed.except("api-down", isHidden(facts.role)) ? now : before.unseenAt,
      });
    }
    wrong(keepsItsSystem, judgeSystems({ world, observed }));
    if (judging.predictions) await judging.predictions.look();
    if (judging.judgeAllClear) wrong(allClearIsTrue, await judging.judgeAllClear());
    if (judging.judgeMassFailures) wrong(failedTogether, await judging.judgeMassFailures(isSeen && !isFrozen));
    wrong(nothingFiresInRepair, onSite.look(isCalm && isSeen));
    await workloadJudge.look(isCalm && isSeen);
    if (look % checksPerStoreRead !== 0) continue;
    const { drift = [], other = [], workloads = [] } = Object.groupBy(await attention.all(), groupOf);
    const repairs = world.machines().filter((box) => isQuietRepair(box, now - (down.get(box.name)?.since ?? now), { observed }));
    const shown: Shown = {
      quietRepairs: new Set(repairs.map(({ name }) => name)),
      runs: await allRuns(),
      ledger: new Map((await ledger.all()).map((entry) => [entry.machine, entry])),
      incidents: new Map((await incidents.all()).map((incident) => [incident.machine, incident])),
      holds: new Set((await settings.holds(clock.now())).map(({ name }) => name)),
      freeze: await settings.freeze(),
      attention: other,
      drift,
      workloads,
      begunAt: clock.now() - now,
      attendedSince,
    };
    for (const [machine, one] of down) {
      const isListed = askedAbout(machine, shown, one.since) !== undefined;
      down.set(machine, { ...one, listedAt: isListed ? now : one.listedAt, handledAt: isHandled(machine, shown) ? now : one.handledAt });
    }
    for (const [name, judge] of Object.entries({ ...capacity?.periodic, ...mains?.periodic })) wrong(name, judge(shown));
    messages?.read(shown);
    wrong(namesItsCause, causes?.read(shown));
    onSite.read(shown);
    operator?.read(shown);
    wrong(stuckWorkloadsAreListed, workloadJudge.read(workloads));
    wrong("no version goes backwards", judgeVersions({ world, observed }));
    wrong(
      "what needs a person is on the list, and nothing stays there",
      judgeList(shown, { hypervisors: judging.hypervisors, world, observed }),
    );
    for (const [name, judge] of Object.entries({ ...periodicInvariants, ...jobInvariants }))
      wrong(name, judge(shown, [...down.values()], { world, observed }));
  }
  await unfollow();
}
