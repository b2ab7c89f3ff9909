import {
  type ControllerContext,
  createPause,
  forEachConcurrently,
  gpuFaultsDismissed,
  hardwareRecord,
  ifAnswered,
  isSameJson,
  onDeviceFailure,
  type RuntimeContext,
} from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { type MachineFacts, symptomsOf } from "../../../shared/fleet/status.ts";
import { readTalosHealth, runsOtherOs } from "../../../shared/probes/talos-health.ts";
import { otherAddresses } from "../../../shared/rules/addresses.ts";
import { lackOfGpus, type OsReading } from "../../../shared/rules/diagnosis/facts.ts";
import { isChronic, losesLink, withBoot } from "../../../shared/rules/diagnosis/history.ts";
import { isStarted, isTalosSick } from "../../../shared/rules/talos-health.ts";
import { examineBmc, examineOs } from "./examine.ts";
import { readLinkLog } from "./link-log.ts";
import type { Notes } from "./notes.ts";

/**
 * The pace of each queue: how long a machine must be down before it is queried (`afterMs`), how often it is queried from then on
 * (`everyMs`), and how many machines are queried at the same time (`atOnce`) and in one batch (`batch`).
 */
const osPace = { name: "Talos", afterMs: 30_000, everyMs: 60_000, atOnce: 32, batch: 256 };
const bmcPace = { name: "BMC", afterMs: 3 * 60_000, everyMs: 10 * 60_000, atOnce: 8, batch: 64 };
const linkPace = { name: "kernel log", afterMs: 0, everyMs: 10 * 60_000, atOnce: 8, batch: 64 };
/** Machines that serve are checked in one batch, because each batch needs a pass over the whole fleet. */
const screeningPace = { name: "screening", afterMs: 0, everyMs: 60_000, atOnce: 16, batch: Number.POSITIVE_INFINITY };

export interface ExaminationOptions {
  readonly runtime: RuntimeContext;
  readonly ports: Ports;
  readonly notes: Notes;
  /** Runs `work` so that all other requests to a BMC go first. */
  readonly withLowPriority: <Result>(work: () => Promise<Result>) => Promise<Result>;
  /** Called after machines have been queried, so that the controller processes their answers. */
  readonly onAnswers: () => void;
  readonly track: ControllerContext["track"];
  readonly signal: AbortSignal;
}

/** Why a machine should be queried. A new `occasion` is due at once. The same occasion is due again only if `repeats` is set. */
type Reason = { readonly occasion: string; readonly repeats: boolean } | undefined;

/**
 * Queries the machines that are not serving, in the background, and stores their answers. Also checks the machines that are serving for an
 * unhealthy Talos.
 */
export function createExaminations(options: ExaminationOptions) {
  const { notes, onAnswers, ports, runtime, signal, track, withLowPriority } = options;
  const { bus, clock, picture } = runtime;

  const queue = (
    pace: typeof osPace,
    reasonOf: (facts: MachineFacts) => Reason,
    examine: (facts: MachineFacts) => Promise<void>,
    afterBatch?: () => void,
  ) => {
    const asked = new Map<string, { readonly occasion: string; readonly at: number; readonly hasFailed?: true }>();
    let batch: Promise<void> | undefined;
    const isDue = (facts: MachineFacts) => {
      const reason = reasonOf(facts);
      const last = asked.get(facts.machine.name);
      if (reason && last?.hasFailed) return clock.mono() - last.at >= osPace.everyMs;
      return reason && (last?.occasion !== reason.occasion || (reason.repeats && clock.mono() - last.at >= pace.everyMs));
    };
    const ask = async (facts: MachineFacts) => {
      asked.set(facts.machine.name, { occasion: reasonOf(facts)?.occasion ?? "", at: clock.mono() });
      const { name } = facts.machine;
      const isDone = await track(`${pace.name} of ${name}`, () => examine(facts).then(() => true));
      // If the answer could not be stored, query the machine again soon, even if this queue would not repeat the query for a long time.
      if (!isDone) asked.set(name, { occasion: reasonOf(facts)?.occasion ?? "", at: clock.mono(), hasFailed: true });
    };
    const askedAt = ({ machine }: MachineFacts) => asked.get(machine.name)?.at ?? Number.MIN_SAFE_INTEGER;
    let concerned: readonly MachineFacts[] = [];
    return {
      /** Starts the next batch. Without `all`, the facts of the last call are reused with the current time. */
      begin(all?: readonly MachineFacts[]) {
        concerned = all?.filter(reasonOf) ?? concerned.map((facts) => ({ ...facts, now: clock.now() }));
        const due = batch ? [] : concerned.filter(isDue).toSorted((one, other) => askedAt(one) - askedAt(other));
        if (due.length === 0) return;
        // A small batch keeps its facts fresh, and a machine that has just failed does not wait long for the next batch.
        batch = forEachConcurrently(due.slice(0, pace.batch), pace.atOnce, ask, signal).finally(() => {
          batch = undefined;
          afterBatch?.();
        });
      },
    };
  };

  const askOs = async (facts: MachineFacts): Promise<void> => {
    const { health, machine } = facts;
    const { bootId, os } = await examineOs(machine, ports, clock.now(), signal, facts.node);
    const isUnasked = bootId !== undefined && (await notes.isUnasked(facts, bootId));
    const lacksGpus = lackOfGpus(symptomsOf(facts)) !== undefined || health?.draGpus !== undefined;
    const draGpus = lacksGpus ? await ports.cluster.draGpus(machine.name, signal).catch(onDeviceFailure(0)) : 0;
    const dismissals = lacksGpus ? await bus.since(gpuFaultsDismissed, machine.name, 0) : [];
    if (signal.aborted) return;
    const isDismissed = dismissals.some(({ received }) => received >= (health?.trouble?.downSince ?? Number.POSITIVE_INFINITY));
    if (isDismissed) await ports.baselines.forgetGpus(machine.name);
    await notes.changeStored(machine.name, (stored) => {
      // Discard the answers if they belong to an outage or a boot that has ended in the meantime.
      if (health && (stored.trouble?.downSince !== health.trouble?.downSince || stored.boots?.at !== health.boots?.at)) return stored;
      const record = bootId ? withBoot(stored, bootId, clock.now(), isUnasked) : stored;
      return {
        ...record,
        os: keepingTime(record.os, keepingMisconfiguration(record.os, os)),
        ...(draGpus > 0 && { draGpus }),
      };
    });
  };

  const askBmc = async ({ health, machine: { name }, now, power }: MachineFacts): Promise<void> => {
    const stored = await hardwareRecord.inPicture(picture, name);
    const known = { last: stored?.from === power?.bmc?.from ? stored : undefined, since: health?.trouble?.since ?? now, now };
    const reading = await withLowPriority(() => examineBmc(name, ports, known, signal));
    if (signal.aborted) return;
    await notes.changeStored(name, (record) =>
      record.trouble ? { ...record, trouble: { ...record.trouble, bmc: keepingTime(record.trouble.bmc, reading) } } : record,
    );
  };

  const askLinks = async ({ machine: { name }, now }: MachineFacts): Promise<void> => {
    const lines = await ifAnswered(() => readLinkLog(ports.talos.of(name), signal), signal);
    if (!lines || signal.aborted) return;
    await notes.changeStored(name, (record) =>
      record.trouble
        ? { ...record, trouble: { ...record.trouble, linkLog: keepingTime(record.trouble.linkLog, { at: now, lines }) } }
        : record,
    );
  };

  /** The last boot in which the Talos of each machine was seen running. */
  const finishedBoots = new Map<string, string | undefined>();
  const screen = async (facts: MachineFacts): Promise<void> => {
    const { name, role } = facts.machine;
    const health = await ifAnswered(() => readTalosHealth(ports.talos.of(name), role, signal), signal);
    if (health?.status.stage === "running") finishedBoots.set(name, facts.node?.bootID);
    if (!isTalosSick(health)) return;
    await askOs(facts);
    onAnswers();
  };
  const reasonForWorker = (facts: MachineFacts): Reason =>
    facts.machine.role === "worker" && finishedBoots.get(facts.machine.name) !== facts.node?.bootID ? reasonToScreen(facts) : undefined;

  const queues = [
    queue(osPace, reasonForOs, askOs, onAnswers),
    queue(bmcPace, reasonForBmc, askBmc, onAnswers),
    queue(linkPace, reasonForLinks, askLinks),
    queue(screeningPace, reasonForWorker, screen),
    // Control planes have their own queue: etcd can fail at any time, and its members must not wait behind thousands of worker machines.
    queue(screeningPace, (facts) => (facts.machine.role === "control-plane" ? reasonToScreen(facts) : undefined), screen),
  ];

  return {
    /** Starts to query the machines that are due. A queue whose previous batch is still running starts nothing. */
    async begin(all: readonly MachineFacts[]): Promise<void> {
      const pause = createPause(clock);
      for (const one of queues) {
        one.begin(all);
        await pause();
      }
    },
    /** Like `begin`, for a fleet that has not changed since the last call of `begin`. */
    repeat(): void {
      for (const one of queues) one.begin();
    },
  };
}

/** Returns the earlier reading if the new reading differs only in its time, so that the record is not written again. */
const keepingTime = <Reading extends { readonly at: number }>(before: Reading | undefined, now: Reading): Reading =>
  before && isSameJson(before, { ...now, at: before.at }) ? before : now;

/**
 * Carries a known misconfiguration over into an inconclusive reading. A reboot or a failed request does not show that the configuration was
 * corrected.
 */
function keepingMisconfiguration(before: OsReading | undefined, now: OsReading): OsReading {
  const { lastChange, misconfiguration } = before ?? {};
  const isConclusive = !now.isPartial && isStarted(now);
  return isConclusive || !misconfiguration ? now : { misconfiguration, ...(lastChange && { lastChange }), ...now };
}

const downFor = ({ health, now }: MachineFacts): number => now - (health?.trouble?.downSince ?? now);

/**
 * A machine that is down is queried repeatedly. A machine whose Node is Ready is also queried once if the Node reports an unexpected
 * address, or if a run has quarantined the machine.
 */
function reasonForOs(facts: MachineFacts): Reason {
  const { entry, health, machine, node } = facts;
  if (downFor(facts) >= osPace.afterMs) return { occasion: `${health?.trouble?.downSince} ${node?.bootID} ${node?.ready}`, repeats: true };
  const doubt = node?.ready === "true" && machine.address !== undefined && (entry.quarantine?.since ?? otherAddresses(machine, node));
  return doubt ? { occasion: `${node.bootID} ${node.addresses} ${doubt}`, repeats: false } : undefined;
}

function reasonForBmc(facts: MachineFacts): Reason {
  const { health, machine, now, power } = facts;
  if (!health?.trouble || !machine.bmc || power?.silent || (downFor(facts) < bmcPace.afterMs && !isChronic(health, now))) return undefined;
  return { occasion: `${health?.trouble?.since} ${health?.trouble?.bootedAt}`, repeats: true };
}

/** The kernel log of a machine that keeps losing its link can be read only between two outages, while the Node is Ready. */
function reasonForLinks({ hasTalos, health, node, now }: MachineFacts): Reason {
  if (!health?.silences || !hasTalos || node?.ready !== "true" || !losesLink(health, now)) return undefined;
  return { occasion: `${health.silences.at(-1)}`, repeats: health.trouble?.linkLog === undefined };
}

/** A Ready Node does not show whether Talos has finished its boot, or whether etcd runs. */
function reasonToScreen({ hasTalos, health, node }: MachineFacts): Reason {
  const seemsWell = node?.ready === "true" && health?.trouble?.downSince === undefined;
  return hasTalos && seemsWell && !runsOtherOs(node) ? { occasion: node.bootID, repeats: true } : undefined;
}
