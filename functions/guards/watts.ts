import {
  type ActIntent,
  type ActVerb,
  bucketCopy,
  cached,
  createRecords,
  filterAsync,
  lastAct,
  oneAtATime,
  type PowerSeen,
  powerRecord,
  type RuntimeContext,
  switchesOff,
  switchesOn,
  timeoutOn,
  type Watts,
  wattsKey,
} from "#events";
import type { Ports } from "../shared/define/define.ts";
import { isPreflight, wakesFirst } from "../shared/rules/acts.ts";
import { type Answer, allow, type BuiltinGuard, wait } from "../shared/rules/verdict.ts";
import { createWattsTally, peakWatts, type WattsLimits } from "../shared/rules/watts.ts";

/** A machine's reserved part of the power cap. A machine with a share counts as on, regardless of its last observed power state. */
interface Share {
  readonly machine: string;
  readonly run: string;
  /** The machine was powered off by a run that will power it on again. */
  readonly returns?: true;
}

/** All shares are in one record, so that one compare-and-set covers both limits. */
const key = "watts-shares.now";
/** After this time, the fleet picture of every Lightsout instance shows that a machine is on, even if a notification was lost. */
const knownMs = 3_600_000;
const askMs = 10_000;

const cuts = (verb: ActVerb) => switchesOff(verb) || verb === "os-reset";
/** A BMC that has reported a false Off proves nothing about the machine's draw. */
const mayDraw = (seen: PowerSeen | undefined): boolean => seen?.state !== "off" || seen.disproved !== undefined;
const answer = (veto: string | undefined): Answer =>
  veto === undefined ? allow("within the power cap") : wait(`${veto}. Power off another machine, or raise the limit`);

/**
 * With a limit in `watts:`, a power-on waits unless the peak draw of all running machines stays within the limit. A machine that is
 * power-cycled or recovered keeps its share, and is always powered on again.
 */
export function wattsGuard(
  limits: WattsLimits,
  runtime: Pick<RuntimeContext, "claims" | "clock" | "ledger" | "picture" | "store">,
  ports: Pick<Ports, "inventory" | "power">,
): BuiltinGuard {
  const { claims, clock, ledger, picture } = runtime;
  const { inventory, power } = ports;
  const records = () => createRecords<readonly Share[]>(runtime.store.kv, "capacity");
  const stored = async () => (await records().get(key))?.value ?? [];
  const isInUse = async ({ machine, run }: Share) => (await claims.holder(machine))?.run === run;

  /** Serializes the writes of this Lightsout instance. Otherwise hundreds of runs would conflict and force each other to retry. */
  const inTurn = oneAtATime();
  const change = (next: (shares: readonly Share[]) => readonly Share[] | undefined) =>
    inTurn(() => records().change(key, (shares = []) => next(shares)));
  const including = (shares: readonly Share[], share: Share) => [...shares.filter(({ machine }) => machine !== share.machine), share];
  const endReturn = (matches: (share: Share) => boolean) =>
    change((shares) => {
      const found = shares.find((share) => share.returns && matches(share));
      return found && including(shares, { machine: found.machine, run: found.run });
    });

  /** Returns a function that adds up the draw of the machines that have a share or were not seen to be off, leaving out `except`. */
  const readTallies = async (except?: string) => {
    const [seen, drawn] = await Promise.all([bucketCopy(picture, "seen"), picture.records<Watts>("capacity")]);
    return (shares: readonly Share[]) => {
      const reserved = new Set(shares.map((share) => share.machine));
      const machines = inventory.machines().map(({ name, pool, rack, watts }) => {
        const isOn = name !== except && (reserved.has(name) || mayDraw(powerRecord.in(seen, name)));
        return { name, pool, rack, isOn, most: peakWatts(watts, drawn.get(wattsKey(name))?.value.most) };
      });
      return createWattsTally(limits, machines);
    };
  };
  const readPreview = async (except?: string) => {
    const shares = await filterAsync(await stored(), async (share) => share.returns ?? isInUse(share));
    return { reserved: new Set(shares.map(({ machine }) => machine)), tally: (await readTallies(except))(shares) };
  };
  /** Cached, because a machine listing asks about every machine and must not add up the whole fleet for each. */
  const readPreviewOfList = cached(clock, readPreview, askMs);

  const isNeedless = async (share: Share, seen: PowerSeen | undefined): Promise<boolean> => {
    if (!inventory.has(share.machine)) return true;
    if (seen?.state === undefined || seen.silent) return false;
    if (share.returns && (await ledger.of(share.machine)).want !== "off") return false;
    if (seen.state === "on") return clock.now() - Date.parse(seen.since ?? "") > knownMs && !(await isInUse(share));
    // The fleet picture may be older than the power-on, so read the BMC, but only after the run has ended.
    if (await isInUse(share)) return false;
    const { state, seems = state } = await power.of(share.machine).state(timeoutOn(clock, askMs));
    return seems === "off";
  };
  const dropNeedless = cached(
    clock,
    async () => {
      const seen = await bucketCopy(picture, "seen");
      const found = await filterAsync(await stored(), (share) => isNeedless(share, powerRecord.in(seen, share.machine)).catch(() => false));
      const runOf = new Map(found.map(({ machine, run }) => [machine, run]));
      if (found.length > 0) await change((shares) => shares.filter(({ machine, run }) => runOf.get(machine) !== run));
    },
    askMs,
  );

  /**
   * Whether the BMC confirms that the machine is on. The steps before an action are judged without reading the BMC, and somebody may have
   * powered the machine on.
   */
  const isOn = async (machine: string): Promise<boolean> => {
    if ((await powerRecord.inPicture(picture, machine))?.state !== "on") return false;
    const status = await power
      .of(machine)
      .state(timeoutOn(clock, askMs))
      .catch(() => undefined);
    return status?.state === "on";
  };

  const reserve = async ({ machine, observed, run }: ActIntent): Promise<string | undefined> => {
    const tallyOf = await readTallies(machine);
    let veto: string | undefined;
    await change((shares) => {
      const own = shares.find((share) => share.machine === machine);
      // Somebody may have powered on another machine since this run got its share, so check again. Ignore the shares that were taken later,
      // because otherwise two runs could wait for each other.
      const place = own?.run === run ? shares.indexOf(own) : shares.length;
      veto =
        own?.returns || observed.is === "done"
          ? undefined
          : tallyOf(shares.filter(({ returns }, at) => returns ?? at < place)).vetoOf(machine);
      return veto === undefined && own?.run !== run ? including(shares, { ...own, machine, run }) : undefined;
    });
    return veto;
  };

  return {
    name: "watts",
    reserves: true,
    async preview(intent) {
      const { function: spec, machine, observed, verb } = intent;
      const cycles = spec.acts.some(cuts) && !wakesFirst({ function: spec });
      if (!switchesOn(verb) || observed.is === "done" || cycles) return allow("it needs no additional power");
      const { reserved, tally } = await (isPreflight(intent) ? readPreviewOfList() : readPreview(machine));
      return answer(reserved.has(machine) ? undefined : tally.vetoOf(machine));
    },
    async check(intent) {
      const { function: spec, machine, observed, run, verb } = intent;
      if (switchesOn(verb)) {
        await dropNeedless();
        const veto = await reserve(intent);
        return veto !== undefined && (await isOn(machine)) ? allow("it is already on") : answer(veto);
      }
      if (spec.aim === "off") await endReturn((share) => share.machine === machine);
      else if (cuts(verb) && observed.is !== "done") await change((shares) => including(shares, { machine, run, returns: true }));
      return allow("it needs no additional power");
    },
    async ended({ run }, entries) {
      const last = lastAct(entries, (verb) => cuts(verb) || switchesOn(verb));
      // A run that has left the machine off leaves its share to the next run.
      if (!last || switchesOn(last.verb)) await endReturn((share) => share.run === run);
    },
  };
}
