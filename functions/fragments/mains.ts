import type { Outlet } from "#adapters/power/mains/port.ts";
import {
  type Act,
  type ActOutcome,
  type Approval,
  DeniedError,
  explain,
  milliseconds,
  RefusedError,
  type Step,
  TerminalError,
  withTimeout,
} from "#events";
import type { Ports } from "../define.ts";
import { askBmc, outletIds, requireOutlets, unprovenNow, whatAnswersOn } from "../probes/mains.ts";
import { cutQuestion } from "../rules/journals.ts";
import { concernsOf, isCutByOutlets } from "../rules/mains.ts";
import { leasesOf, onlyItWentSilent, servingNodes } from "./other-nodes.ts";
import { restoreMains, switchOutletsOff } from "./outlets.ts";
import { type Adapt, onlyIf } from "./steps.ts";

/** The ports that are needed to switch outlets off. */
export type Cutting = Pick<Ports, "inventory" | "power" | "mains" | "drills" | "os" | "cluster" | "restrictions">;

/** A power supply keeps a BMC alive for many seconds, and Intel AMT needs half a minute without mains. */
const bmcDrainedMs = 30_000;
/** The meter of an outlet that is off shows less than this. */
const leakWatts = 1;
const clusterMs = 5000;

/**
 * Asks a person whether the machine's outlets may be switched off. The question names the outlets and any doubts about them, so the guard
 * `mains` does not ask again. Returns the plugs and PDUs that were agreed to.
 */
export async function agreeToCut(machine: string, ask: string, step: Step, ports: Cutting, more: Partial<Approval> = {}) {
  const { concerns, outlets, staysOff } = await step.read("what is known of its outlets", async (signal) => {
    const [drill, outlets] = await Promise.all([ports.drills.of(machine), outletIds(machine, ports, signal)]);
    const staysOff = drill?.outlets !== undefined && !drill.startsWithMains;
    return { outlets, concerns: concernsOf(ports.inventory.machine(machine), drill, outlets), staysOff };
  });
  const notes = [...concerns, ...(staysOff ? ["it does not start by itself when mains return"] : [])];
  const text = `${ask} This switches ${Object.keys(outlets).join(" and ")} off${notes.length === 0 ? "" : `. Note that ${notes.join("; ")}`}`;
  const plan = { machine, outlets, settles: { mains: concerns } };
  return { outlets, ...(await step.approve(cutQuestion, { ask: text, plan, within: "24h", ...more })) };
}

/** The state of the machine when its mains are cut. */
export interface HowToCut {
  /** It was shut down, so the cut interrupts nothing. If something on it answers by then, the run ends and cuts nothing. */
  readonly isDown?: boolean;
  /** Applies to the act that switches the first outlet off. */
  readonly first?: Adapt;
}

/** What a cut has shown. */
export interface Cut extends ActOutcome {
  /** The machine's drill has proven the outlets, and nothing that was seen contradicts it. Only then may its storage be taken from it. */
  readonly isProof: boolean;
  /** Its BMC answers without mains: it has a supply of its own, or the machine has one more than is configured. */
  readonly bmcAnswers?: boolean;
  /** The cluster answered immediately before the cut, and not after it. */
  readonly lostCluster?: boolean;
}

/**
 * Cuts all outlets of a machine, waits until it has lost its charge, and checks that this machine, and no other, has lost its power. If an
 * outlet fails, a guard refuses or a check does not hold, the outlets are switched on again and the run ends. Otherwise they stay off until
 * `restoreMains`, and the mark `no-mains` says so.
 */
export async function cutMains(machine: string, step: Step, ports: Cutting, { first, isDown }: HowToCut = {}): Promise<Cut> {
  const isBmcSilent = async (signal: AbortSignal) => {
    await requireOutlets(machine, ports, signal);
    return !isCutByOutlets(ports.inventory.machine(machine)) && typeof (await askBmc(machine, ports, signal)) === "string";
  };
  const isRevival = await step.read("see that its outlets answer, and whether its BMC is silent", isBmcSilent, {
    attempts: 8,
    timeout: "1m",
  });
  // A guard may delay the cut for hours, so this is read immediately before it. It stays `null` on a worker that takes the run over after
  // the cut.
  let seen: BeforeCut | null = null;
  const adapt = (act: Act, isFirst: boolean): Act => {
    const cut = isDown ? whileDown(machine, act, ports) : act;
    if (!isFirst) return cut;
    const before: Act["observe"] = async (signal) => {
      seen = await lookBeforeCut(machine, ports, signal);
      return await (cut.before ?? cut.observe)(signal);
    };
    return first ? first({ ...cut, before }) : { ...cut, before };
  };
  const outcome = await switchOutletsOff(machine, step, ports, adapt).catch(async (error: unknown) => {
    if (error instanceof RefusedError || error instanceof DeniedError) await restoreMains(machine, step, ports, { as: "back on" });
    throw error;
  });
  if (outcome.result === "already") return { ...outcome, isProof: false };
  if (outcome.result === "left-undone") {
    await restoreMains(machine, step, ports, { as: "back on" });
    throw new TerminalError(`${machine} has kept its mains: ${outcome.seen}`, { hint: "`lightsout doctor` checks its outlets" });
  }
  const checked = await checkCut(machine, seen, step, ports);
  if (isRevival) await step.run("note the revival", () => ports.restrictions.setRevival(machine, step.self.run));
  return { ...outcome, ...checked };
}

async function checkCut(machine: string, before: BeforeCut | null, step: Step, ports: Cutting) {
  const { draws, hadCluster, renewals } = await step.read("note the leases of the others", async (signal) => {
    // A Node stays Ready for some seconds without its machine, so a late look may still find one that has lost its mains.
    const others = before?.others ?? (await servingNodes(machine, ports, signal).catch(() => null));
    const renewals = others && (await leasesOf(others, ports, signal).catch(() => null));
    return { draws: before?.draws ?? false, hadCluster: others !== null, renewals };
  });
  const facts = ports.inventory.machine(machine);
  const offMs = Math.max(milliseconds(facts.offFor), isCutByOutlets(facts) ? 0 : bmcDrainedMs);
  await step.sleep("let it be without mains", `${offMs / 1000}s`);
  const look = (signal: AbortSignal) => lookWithoutMains(machine, ports, signal);
  const wouldProve = step.self.isPlan && (await unprovenNow(machine, ports)) === undefined;
  const planned = { doubt: null, mayLag: false, bmcAnswers: false, isProven: wouldProve };
  const found = await step.read("see that it has no power", look, { planned, timeout: "1m" });
  const agrees = (signal: AbortSignal) => look(signal).then((now) => now.doubt === null && now);
  const late = found.mayLag ? await step.until("its outlets confirm it", agrees, { every: "20s", within: "1m" }) : undefined;
  const { bmcAnswers, doubt, isProven } = late || found;
  const disprove = async () => {
    await step.run("forget what its drill has shown of its outlets", () => ports.drills.forgetOutlets(machine));
    await restoreMains(machine, step, ports, { as: "back on" });
  };
  if (doubt !== null) {
    await disprove();
    throw new TerminalError(`The outlets of ${machine} were switched off, but ${doubt}`, {
      hint: `They are on again. Compare its cords with mains: in lightsout.yaml, then: lightsout drill ${machine}`,
    });
  }
  const isAlone = renewals !== null && (await onlyItWentSilent(machine, renewals, step, ports, disprove));
  return { bmcAnswers, isProof: isProven && draws && isAlone, lostCluster: hadCluster && !isAlone };
}

/** `draws` is false if no meter shows a load, which suggests that the cord has been moved. `others` is null without a cluster. */
type BeforeCut = { readonly draws: boolean; readonly others: readonly string[] | null };

async function lookBeforeCut(machine: string, ports: Cutting, signal: AbortSignal): Promise<BeforeCut> {
  // A cluster that is down must not use up the time of the act.
  const soon = withTimeout(signal, clusterMs);
  const [others, ...watts] = await Promise.all([
    servingNodes(machine, ports, soon).catch(() => null),
    ...ports.mains.outlets(machine).map((outlet) => outlet.watts(signal).catch(() => 0)),
  ]);
  return { others, draws: others !== null && watts.some((one) => one === undefined || one >= leakWatts) };
}

/** The cut of a machine that was shut down. It ends its run if something on the machine answers. */
export function whileDown(machine: string, act: Act, ports: Pick<Ports, "inventory" | "os">): Act {
  const before: Act["observe"] = async (signal) => ({ ...(await (act.before ?? act.observe)(signal)), isDown: true });
  return onlyIf((signal) => requireSilent(machine, ports, signal), { ...act, before });
}

async function requireSilent(machine: string, ports: Pick<Ports, "inventory" | "os">, signal: AbortSignal): Promise<void> {
  const life = await whatAnswersOn(machine, ports, signal);
  if (life !== undefined) throw new RefusedError(`${machine} has started meanwhile (its ${life} answers), so it keeps its mains`);
}

/** `doubt` is the evidence that the machine still has power. `mayLag`: it comes only from an outlet, whose readings may be delayed. */
async function lookWithoutMains(machine: string, ports: Cutting, signal: AbortSignal) {
  let isSure = true;
  const ofOutlet = async (outlet: Outlet) => {
    const [{ raw, seems, state }, watts = 0] = await Promise.all([outlet.state(signal), outlet.watts(signal)]);
    isSure &&= !seems;
    if ((seems ?? state) !== "off") return `${outlet.name} is no longer off (${raw})`;
    return watts < leakWatts ? undefined : `${outlet.name} still delivers ${watts} W: its relay is stuck`;
  };
  const [unproven, life, bmc, ...outlets] = await Promise.all([
    unprovenNow(machine, ports, signal),
    whatAnswersOn(machine, ports, signal),
    isCutByOutlets(ports.inventory.machine(machine)) ? "no BMC" : askBmc(machine, ports, signal),
    ...ports.mains.outlets(machine).map((outlet) => ofOutlet(outlet).catch(explain)),
  ]);
  const elsewhere = "it has another power supply, or they feed another machine";
  const ofMachine = [
    life && `its ${life} still answers: ${elsewhere}`,
    typeof bmc !== "string" && bmc.state === "on" && `its BMC reads ${bmc.raw}: ${elsewhere}`,
  ].find((one) => typeof one === "string");
  const doubt = outlets.find((one) => one !== undefined) ?? ofMachine ?? null;
  return {
    doubt,
    mayLag: doubt !== null && ofMachine === undefined,
    bmcAnswers: typeof bmc !== "string",
    isProven: unproven === undefined && isSure,
  };
}
