import {
  type Act,
  type ActOutcome,
  type BuiltinApproval,
  DeniedError,
  type Json,
  milliseconds,
  onDeviceFailure,
  RefusedError,
  type Step,
  TerminalError,
} from "#events";
import type { PublicPorts } from "../define/define.ts";
import { type BeforeCut, lookBeforeCut, lookWithoutMains, servingNodes } from "../probes/cut.ts";
import { askBmc, outletIds, outletStates, requireOutlets, unprovenNow } from "../probes/mains.ts";
import { afterCut, cutQuestion } from "../rules/journals.ts";
import { concernsOf, isCutByOutlets } from "../rules/mains.ts";
import { leasesOf, onlyItWentSilent } from "./other-nodes.ts";
import { type HowToCut, restoreMains, switchOutletsOff } from "./outlets.ts";
import { approveUnder, type PremiseOption } from "./premise.ts";
import type { Adapt } from "./steps.ts";

// Turning outlets off has three layers: `cutMains` coordinates and verifies it, outlets.ts switches the outlets, and probes/ only reads.

/** The ports that are needed to switch outlets off. */
export type PowerCutPorts = Pick<PublicPorts, "inventory" | "power" | "mains" | "drills" | "os" | "cluster" | "restrictions">;

/** A power supply keeps a BMC running for many seconds after the outlets are off, and Intel AMT needs half a minute without power. */
const bmcDrainedMs = 30_000;

/** Further fields of the approval request. `plan` is merged into the plan that lists the outlets. */
type MoreOfQuestion = Pick<BuiltinApproval, "needless" | "doneWhenOvertaken"> & { readonly plan?: Readonly<Record<string, Json>> };

/**
 * Asks an operator whether the machine's outlets may be turned off. The approval request names the outlets and any concerns about them, so
 * the guard `mains` does not ask again. Returns the plugs and PDUs that were approved.
 */
export async function agreeToCut(
  machine: string,
  ask: string,
  step: Step,
  ports: PowerCutPorts,
  { premise, ...more }: MoreOfQuestion & PremiseOption,
) {
  const { concerns, outlets, staysOff } = await step.read("what is known of its outlets", async (signal) => {
    const [drill, outlets] = await Promise.all([ports.drills.of(machine), outletIds(machine, ports, signal)]);
    const staysOff = drill?.outlets !== undefined && !drill.startsWithMains;
    return { outlets, concerns: concernsOf(ports.inventory.machine(machine), drill, outlets), staysOff };
  });
  const notes = [...concerns, ...(staysOff ? ["it does not start automatically when power is restored"] : [])];
  const text = `${ask} This turns off ${Object.keys(outlets).join(" and ")}${notes.length === 0 ? "" : `. Note that ${notes.join("; ")}`}`;
  const plan = { ...more.plan, machine, outlets, settles: { mains: concerns } };
  return { outlets, ...(await approveUnder(premise, step, cutQuestion, { ask: text, within: "24h", ...more, plan })) };
}

/** What was observed when a machine's outlets were turned off. */
export interface Cut extends ActOutcome {
  /**
   * True if a drill has verified the outlets, their meters or the BMC confirm the power loss, and nothing contradicts it. Only then may the
   * machine's storage be released: a machine that has lost its network, and whose cable is in another outlet, is just as unresponsive.
   */
  readonly isProof: boolean;
  /** The BMC responds while the outlets are off: it has its own power supply, or the machine has a supply that is not configured. */
  readonly bmcAnswers?: boolean;
  /** The cluster responded immediately before the outlets were turned off, but not afterwards. */
  readonly lostCluster?: boolean;
}

/**
 * Turns off all outlets of a machine, waits until it has lost its charge, and checks that this machine, and no other, has lost power. If an
 * outlet fails, a guard refuses or a check fails, the outlets are turned on again and the run ends. Otherwise they stay off until
 * `restoreMains`, which the pending cleanup `no-mains` records.
 */
export async function cutMains(
  machine: string,
  step: Step,
  ports: PowerCutPorts,
  { first = (act) => act, ...how }: HowToCut = {},
): Promise<Cut> {
  const turnBackOn = () => restoreMains(machine, step, ports, { as: "back on", premise: how.premise });
  const isBmcSilent = async (signal: AbortSignal) => {
    await requireOutlets(machine, ports, signal);
    return !isCutByOutlets(ports.inventory.machine(machine)) && typeof (await askBmc(machine, ports, signal)) === "string";
  };
  const isRevival = await step.read("see that its outlets answer, and whether its BMC is silent", isBmcSilent, {
    attempts: 8,
  });
  // A guard may delay the action for hours, so this is read immediately before the outlets are turned off. It stays `null` on a Lightsout
  // instance that takes the run over after that.
  let seen: BeforeCut | null = null;
  const looking = (act: Act): Act => ({
    ...act,
    async before(signal) {
      seen = await lookBeforeCut(machine, ports, signal);
      return await (act.before ?? act.observe)(signal);
    },
  });
  const noting = isRevival && { each: notingRevival(machine, step, ports) };
  const outcome = await switchOutletsOff(machine, step, ports, { ...how, ...noting, first: (act) => first(looking(act)) }).catch(
    async (error: unknown) => {
      if (error instanceof RefusedError || error instanceof DeniedError) await turnBackOn();
      throw error;
    },
  );
  if (outcome.result === "already") return { ...outcome, isProof: false };
  if (outcome.result === "left-undone") {
    if (isRevival) await withdrawRevivalIfPowered(machine, step, ports);
    await turnBackOn();
    const what = outcome.isUnconfirmed ? "may have lost power, and its outlets are on again" : "was not disconnected from power";
    throw new TerminalError(`${machine} ${what}: ${outcome.seen}`, {
      hint: "Run `lightsout doctor` to check its outlets",
    });
  }
  const checked = await checkCut(machine, seen, isRevival, turnBackOn, step, ports);
  if (isRevival) await step.run("note the revival", () => ports.restrictions.setRevival(machine, step.self.run));
  return { ...outcome, ...checked };
}

/**
 * Records a revival (a power cycle at the outlets to restart an unresponsive BMC) before the last outlet is turned off, so that no later
 * run repeats it, however this run ends.
 */
const notingRevival =
  (machine: string, step: Step, ports: PowerCutPorts): Adapt =>
  (act) => {
    let isLast = true;
    return {
      ...act,
      async before(signal) {
        const [now, outlets] = await Promise.all([(act.before ?? act.observe)(signal), outletStates(machine, ports, signal)]);
        isLast = outlets.filter(({ state }) => state === "on").length <= 1;
        return now;
      },
      async perform(permit) {
        if (isLast) await ports.restrictions.setRevival(machine, step.self.run);
        return await act.perform(permit);
      },
    };
  };

/**
 * Removes the record of the revival if the machine has evidently kept its power: an outlet is still on or delivers power, or the machine
 * responds.
 */
async function withdrawRevivalIfPowered(machine: string, step: Step, ports: PowerCutPorts): Promise<void> {
  const withdraw = async (signal: AbortSignal): Promise<void> => {
    if ((await lookWithoutMains(machine, ports, signal)).hasPower) await ports.restrictions.setRevival(machine, undefined);
  };
  await step.run("check whether the revival counts", withdraw);
}

async function checkCut(
  machine: string,
  before: BeforeCut | null,
  isRevival: boolean,
  turnBackOn: () => Promise<unknown>,
  step: Step,
  ports: PowerCutPorts,
) {
  const { draws, hadCluster, renewals } = await step.read(afterCut, async (signal) => {
    // A Node stays Ready for some seconds after its machine has lost power, so even a late reading may still list a Node that was hit.
    const others = before?.others ?? (await servingNodes(machine, ports, signal).catch(onDeviceFailure(null)));
    const renewals = others && (await leasesOf(others, ports, signal).catch(onDeviceFailure(null)));
    const hadLoad = before?.draws ?? false;
    return { hadLoad, draws: hadLoad && before?.others !== null, hadCluster: others !== null, renewals };
  });
  const facts = ports.inventory.machine(machine);
  const offMs = Math.max(milliseconds(facts.offFor), isCutByOutlets(facts) ? 0 : bmcDrainedMs);
  await step.sleep("let it be without mains", `${offMs / 1000}s`);
  const look = (signal: AbortSignal) => lookWithoutMains(machine, ports, signal);
  const wouldProve = step.self.isPlan && (await unprovenNow(machine, ports)) === undefined;
  const planned = { doubt: null, hasPower: false, mayLag: false, bmcAnswers: false, isProven: wouldProve };
  const found = await step.read("see that it has no power", look, { planned });
  const agrees = (signal: AbortSignal) => look(signal).then((now) => now.doubt === null && now);
  const late = found.mayLag ? await step.until("its outlets confirm it", agrees, { every: "20s", within: "1m" }) : undefined;
  const { bmcAnswers, doubt, isProven } = late || found;
  const disprove = async () => {
    await step.run("forget what its drill has shown of its outlets", () => ports.drills.forgetOutlets(machine));
    await turnBackOn();
  };
  if (doubt !== null) {
    if (isRevival) await withdrawRevivalIfPowered(machine, step, ports);
    await disprove();
    throw new TerminalError(`The outlets of ${machine} were turned off, but ${doubt}`, {
      hint: `They are on again. Check that its power cables match mains: in lightsout.yaml, then: lightsout drill ${machine}`,
    });
  }
  const isAlone = renewals !== null && (await onlyItWentSilent(machine, renewals, step, ports, disprove));
  // The power loss is confirmed if the meters showed a load before, or if a BMC that responded before has stopped responding.
  const isConfirmed = draws || (!isRevival && !isCutByOutlets(facts) && !bmcAnswers);
  return { bmcAnswers, isProof: isProven && isConfirmed && isAlone, lostCluster: hadCluster && !isAlone };
}
