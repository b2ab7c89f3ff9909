import type { NodeView } from "#adapters/cluster/port.ts";
import type { Activity } from "#adapters/power/port.ts";
import {
  type ActIntent,
  type ActVerb,
  commandText,
  type Entry,
  firmwareUpdateRequested,
  type GuardSources,
  hasActed,
  ifAnswered,
  ignoreDeviceFailure,
  isEventOf,
  lightsout,
  powerOffRequested,
  powerRecord,
  retryIfMissed,
  switchesOff,
  timeoutOn,
  withDeadline,
} from "#events";
import type { Ports } from "../shared/define/define.ts";
import { createFlashes } from "../shared/records/firmware.ts";
import {
  byOperator,
  isHardOrder,
  isPreflight,
  isShedding,
  preparesStop,
  recovers,
  revives,
  stopsOrRestarts,
} from "../shared/rules/acts.ts";
import {
  afterNode,
  afterReading,
  type FlashRecord,
  flashOf,
  flashText,
  longestFlashMs,
  pendingUpdateOf,
} from "../shared/rules/firmware/flash.ts";
import { changesFirmware, leftForNextBoot } from "../shared/rules/firmware/journal.ts";
import { type Answer, type AnswerOrQuestion, allow, ask, type BuiltinGuard, held, wait } from "../shared/rules/verdict.ts";

/** Acts after which the firmware may apply a staged update. */
const startsBoot: readonly ActVerb[] = ["power-on", "mains-on", "reset", "os-reboot", "os-reset", "rollback"];
/** These actions need the BMC anyway, so they wait for its activity reading without a deadline. A BMC is often slow during a flash. */
const throughBmc: readonly ActVerb[] = ["power-off", "force-off", "reset", "reset-controller", "flash", "set-bios"];
/** Other actions have a deadline only in a plan, on battery, and if the BMC did not respond to its last poll. */
const timeoutsMs = { plan: 30_000, battery: 5000, silent: 1000 };
/** In `atGate`, the last check before a request is sent, every guard must answer within a second. */
const gateMs = 500;

const confirmedIn = ({ data }: { readonly data?: unknown }): string | undefined =>
  (data as { interruptFlash?: string } | undefined)?.interruptFlash;

/** Whether the action can interrupt a flash. Uploading a second image or changing BIOS settings can do so too. */
const interrupts = (verb: ActVerb): boolean => stopsOrRestarts(verb) || changesFirmware(verb);

/** Whether the action starts a flash: it uploads an image, or restarts a BMC to activate its new image. */
const startsFlash = ({ function: { acts }, verb }: ActIntent): boolean =>
  verb === "flash" || (verb === "reset-controller" && acts.includes("flash"));

const concerns = (intent: ActIntent): boolean =>
  intent.observed.is !== "done" && (interrupts(intent.verb) || (intent.first && preparesStop(intent)));

/**
 * Whether the action leads to a boot that no operator requested. A requested recovery counts too, because the operator expects only a
 * restart from it, not a firmware update.
 */
const bootsUnasked = (intent: ActIntent): boolean =>
  intent.observed.is !== "done" &&
  (recovers(intent) || byOperator(intent) === undefined) &&
  !intent.function.acts.includes("flash") &&
  (startsBoot.includes(intent.verb) || (switchesOff(intent.verb) && intent.function.aim === "on"));

/**
 * Blocks shutdowns, resets, power-offs and BMC restarts during a firmware flash, or during the boot that applies a staged update. An
 * operator's request is refused unless `--interrupt-flash` names the flash. Other runs wait. A BMC that cannot report updates blocks only
 * while a flash that Lightsout started or saw is unfinished. An automatic restart that would apply a cancelled update needs approval.
 */
export function firmwareGuard(
  { cluster, inventory, power }: Pick<Ports, "cluster" | "inventory" | "power">,
  { clock, store }: Pick<GuardSources["runtime"], "clock" | "store">,
): BuiltinGuard {
  const flashes = createFlashes(store, () => clock.now());
  const nodeOf = (machine: string): Promise<NodeView | undefined> =>
    cluster.node(machine, timeoutOn(clock, gateMs)).catch(ignoreDeviceFailure);

  /** Reads the BMC's activity, which the power port also records. Returns `undefined` if the BMC does not respond in time. */
  const read = async (intent: ActIntent): Promise<Activity | undefined> => {
    const { machine, verb } = intent;
    if (!inventory.machine(machine).bmc) return undefined;
    const isSilent = (await powerRecord.get(store, machine))?.silent;
    // A plan judges many acts in one request, which must not wait for a silent BMC each time.
    if (isSilent && intent.planned) return undefined;
    const haste = isSilent ? "silent" : isShedding(intent) ? "battery" : intent.planned && "plan";
    const read = (signal?: AbortSignal) => power.of(machine, "bmc-only").activity(signal);
    // Without a reading the action goes ahead, so neither a slow answer nor one missed call may hide a flash.
    if (!haste) return ifAnswered(() => retryIfMissed(read, clock, () => true));
    return ifAnswered(() => (throughBmc.includes(verb) ? read() : withDeadline(clock, timeoutsMs[haste], read)));
  };

  const recordOf = async (machine: string, activity?: Activity): Promise<FlashRecord> => {
    const stored = await flashes.of(machine);
    const record = stored.boot || stored.abandoned ? afterNode(stored, await nodeOf(machine), clock.now()) : stored;
    return activity ? afterReading(record, activity, clock.now()) : record;
  };

  /**
   * Records the boot that applies an update. This happens before the request is sent, so that a crash cannot leave the boot unprotected.
   */
  const protectBoot = async ({ machine, run, step }: ActIntent, name: string): Promise<void> => {
    const bootId = (await nodeOf(machine))?.bootID;
    await flashes.startBoot(machine, { name, run, step, ...(bootId && { bootId }) });
  };

  /** Removes the record of a flash that never started. `atGate` records a flash even if the image is then held back or rejected. */
  const forgetUnsent = async (machine: string, run: string, entries: readonly Entry[]): Promise<void> => {
    const { running } = await flashes.of(machine);
    if (!hasActed(entries.filter((entry) => "step" in entry && entry.step === running?.name))) await flashes.finish(machine, run);
  };

  /**
   * Records what an update run leaves behind. A flash whose end nobody has confirmed stays protected for the usual time, counted from now.
   */
  const noteLeftovers = async (machine: string, run: string, entries: readonly Entry[]): Promise<void> => {
    const name = leftForNextBoot(entries);
    const bootId = name && (await nodeOf(machine))?.bootID;
    await flashes.change(machine, ({ abandoned, running, ...record }) => ({
      ...record,
      running: running?.run === run && running.isAsked ? { name: running.name, run, since: clock.now() } : running,
      abandoned: name === undefined ? abandoned : { name, ...(bootId && { bootId }) },
    }));
  };

  return {
    name: "firmware",
    withdrawsQuestions: true,
    concerns: (intent) => concerns(intent) || bootsUnasked(intent),
    async check(intent) {
      const { machine, observed, planned, verb } = intent;
      // An update may have been staged while the machine was off.
      if (verb === "power-on" && observed.is !== "done" && !planned && !intent.hasCut) await read(intent);
      if (!concerns(intent)) {
        const isStart = verb === "power-on" && observed.is !== "done";
        const record = isStart || bootsUnasked(intent) ? await recordOf(machine) : undefined;
        if (!record?.abandoned) return allow("this action cannot interrupt a flash");
        // Some BMCs flash a BIOS only while the machine is off.
        const mayBeWriting = record.running !== undefined && record.staged === undefined;
        return askIfAbandoned(intent, record, mayBeWriting ? judge(intent, record) : allow(`"${record.abandoned.name}" is only staged`));
      }
      // Use the stored record where a new reading is not needed. Machine listings read no device, the plan of a revival has just waited for
      // the BMC, and in a recovery the guard `lost` has just read the BMC.
      const usesRecord =
        isPreflight(intent) || (planned && revives(intent)) || (recovers(intent) && (verb === "cordon" || switchesOff(verb)));
      const record = await recordOf(machine, usesRecord ? undefined : await read(intent));
      // The machine is probably just hung, so its recovery asks at once. The power cut still waits.
      const asksFirst = record.boot?.isPresumed && !record.running && recovers(intent) && verb === "cordon";
      if (asksFirst && record.abandoned) return askAbout(record.abandoned.name);
      return askIfAbandoned(intent, record, judge(intent, record));
    },
    async atGate(intent) {
      const { machine, verb } = intent;
      if (!interrupts(verb) && !startsBoot.includes(verb)) return allow("this action cannot interrupt a flash");
      const record = await recordOf(machine);
      const answer = interrupts(verb) ? judge(intent, record) : allow("this action cannot interrupt a flash");
      const applied = pendingUpdateOf(record);
      if (answer.says === "allow" && startsBoot.includes(verb) && applied !== undefined) await protectBoot(intent, applied);
      if (answer.says === "allow" && startsFlash(intent)) await flashes.start(machine, { name: intent.step, run: intent.run });
      return answer;
    },
    async delaysBoot(machine) {
      const record = await flashes.of(machine);
      return record.boot && clock.now() - record.boot.since < longestFlashMs ? flashText(record) : undefined;
    },
    /** Forgets a flash that a person has interrupted. Otherwise a BMC that stays silent would block its machine for ever. */
    async ended({ machine, run }, entries) {
      const [start] = entries;
      if (start?.is === "started" && isEventOf(firmwareUpdateRequested, start.event)) {
        await forgetUnsent(machine, run, entries);
        await noteLeftovers(machine, run, entries);
      }
      const name = start?.is === "started" ? confirmedIn(start.event) : undefined;
      const stop = name && entries.find((entry) => entry.is === "intent" && stopsOrRestarts(entry.verb));
      if (!stop || !entries.some((entry) => entry.is === "outcome" && entry.result === "done" && entry.at >= stop.at)) return;
      await flashes.change(machine, (record) => {
        const flash = flashOf(record);
        return flash && flash.name === name && flash.since <= stop.at ? { ...record, running: undefined, boot: undefined } : record;
      });
    },
  };
}

function askIfAbandoned(intent: ActIntent, { abandoned }: FlashRecord, otherwise: Answer): AnswerOrQuestion {
  return otherwise.says === "allow" && abandoned && bootsUnasked(intent) ? askAbout(abandoned.name) : otherwise;
}

function askAbout(update: string): AnswerOrQuestion {
  const reason = `"${update}" was stopped before it was applied, and the next boot may apply it. The machine would then return to service without a check of its firmware and BIOS settings`;
  return { ...ask(reason), about: [update] };
}

function judge(intent: ActIntent, record: FlashRecord): Answer {
  const { boot, running, staged } = record;
  const flash = flashOf(record);
  const isOwnBoot = !running && boot?.run === intent.run && boot.step === intent.step;
  const isOwnAct = running?.run === intent.run && running.name === intent.step;
  if (!flash || isOwnBoot || isOwnAct)
    return allow(staged === undefined ? "no known firmware flash is in progress" : `"${staged}" is only staged`);
  const person = byOperator(intent);
  if (person !== undefined && confirmedIn(intent.event) === flash.name) return allow(`${person} confirmed interrupting "${flash.name}"`);
  const reason = `${flashText(record)}. Interrupting it can destroy the board. If it is stuck: ${overrideFor(intent, flash.name)}`;
  return person === undefined || recovers(intent) ? wait(reason) : held(intent, reason);
}

function overrideFor(intent: ActIntent, name: string): string {
  const isRevival = revives(intent) || (recovers(intent) && intent.verb === "mains-off");
  const verb = isRevival ? "revive" : intent.function.on === powerOffRequested || isShedding(intent) ? "power off" : "power cycle";
  const hard = isHardOrder(intent) || recovers(intent) ? ["--hard"] : [];
  return commandText(lightsout(verb, intent.machine, ...hard, "--interrupt-flash", name));
}
