import type { NodeView } from "#adapters/cluster/port.ts";
import type { Inventory, Machine } from "#adapters/inventory/port.ts";
import type { BmcIdentity, Powers } from "#adapters/power/port.ts";
import {
  type ActIntent,
  type ActVerb,
  DeviceError,
  ifAnswered,
  isEventOf,
  LightsoutError,
  rebuildRequested,
  switchesOff,
  UnsupportedError,
  verdictOfError,
} from "#events";
import {
  disrupts,
  isNonDisruptive,
  isShedding,
  removes,
  restartsBmcOnRequest,
  returnsLate,
  revives,
  worksWithoutCluster,
} from "../shared/rules/acts.ts";
import { judgeIdentity, judgeNode, twinsIn } from "../shared/rules/identity.ts";
import { hasBmcThatCuts } from "../shared/rules/ladder.ts";
import { isCutByOutlets } from "../shared/rules/mains.ts";
import { type AnswerOrQuestion, allow, ask, type BuiltinGuard, refuse } from "../shared/rules/verdict.ts";
import { wakesOnly } from "../shared/rules/ways.ts";

/**
 * Acts that do not use the BMC, and so must not wait for a BMC that is silent or missing. The API that they use checks the machine's
 * identity itself.
 */
const besideBmc: readonly ActVerb[] = ["cordon", "configure", "bootstrap", "upgrade", "os-reboot", "service-restart"];

const throughTalos: readonly ActVerb[] = ["etcd-remove-member", "os-reset"];

/** More actions that need no BMC if the machine has outlets, which can show that it is off. */
const besideBmcWithOutlets: readonly ActVerb[] = ["os-shutdown", "taint-out-of-service", "delete-node"];

/**
 * Acts that take down whichever machine the BMC is wired to. If the BMC cannot identify that machine, a drill must have confirmed the
 * wiring.
 */
const buttons: readonly ActVerb[] = ["power-off", "force-off", "reset"];

/** Whether the action works without the BMC, which may have no power or may itself be the reason for the action. */
function needsNoBmc(machine: Machine, intent: ActIntent): boolean {
  const { observed, verb } = intent;
  // Without a BMC, a rebuild identifies the machine through Talos before each of these acts.
  if (isEventOf(rebuildRequested, intent.event) && !hasBmcThatCuts(machine) && throughTalos.includes(verb)) return true;
  // Unlike a rebuild, a removal needs no BMC after the machine has left etcd.
  if (removes(intent) && verb === "etcd-remove-member" && isCutByOutlets(machine)) return true;
  if (isCutByOutlets(machine)) return !["os-reset", "etcd-remove-member", "boot-once"].includes(verb);
  return machine.mains !== undefined && (verb.startsWith("mains-") || (switchesOff(verb) && observed.is === "done"));
}

/**
 * Whether the action may proceed although the BMC does not respond: it does not use the BMC, or an operator has attested that the machine
 * is off.
 */
async function passesSilence(
  intent: ActIntent,
  hasOutlets: boolean,
  { attested, power }: { power: Powers; attested: (machine: string) => Promise<boolean> },
): Promise<boolean> {
  const { machine, observed, planned, verb } = intent;
  if (observed.isNeedless) return true;
  if (hasOutlets && besideBmcWithOutlets.includes(verb)) return true;
  // When a revival is only planned, the BMC has not been revived yet and cannot respond.
  if (planned && revives(intent)) return true;
  // A wake asks the guards about `power-on` before it has turned the outlets on, so the BMC has no power yet.
  if (hasOutlets && verb === "power-on" && (await power.of(machine).state()).state === "off") return true;
  if (isShedding(intent) && verb === "os-shutdown") return true;
  return besideBmc.includes(verb) || isNonDisruptive(intent) || (await attested(machine)) || (await isOffWithHost(machine, power));
}

/** A VM inherits Off only if it had the right identity when it was last read. */
async function isOffWithHost(machine: string, power: Powers): Promise<boolean> {
  const status = await ifAnswered(() => power.of(machine).placement && power.of(machine).state());
  return status?.inheritedFrom !== undefined;
}

/**
 * The identity that the BMC reports, or the error if it does not respond. The error is returned instead of thrown, because a machine
 * listing may get thousands of them and throwing is slow.
 */
async function askBmc(identity: (machine: string) => Promise<BmcIdentity>, machine: string): Promise<BmcIdentity | LightsoutError> {
  try {
    return await identity(machine);
  } catch (error) {
    if (error instanceof DeviceError || error instanceof UnsupportedError) return error;
    throw error;
  }
}

/** The UUIDs of the BMC, the Node and the inventory must match. Asks for approval if the Node cannot be matched to the machine. */
export function identityGuard(options: {
  inventory: Inventory;
  power: Powers;
  identity: (machine: string) => Promise<BmcIdentity>;
  node: (machine: string) => Promise<NodeView | undefined>;
  /** Whether a person has attested that the machine is off. */
  attested: (machine: string) => Promise<boolean>;
  /** Why the machine has no valid drill; `undefined` if it has one. */
  undrilled: (machine: string) => Promise<string | undefined>;
  /** The identity that the machine's BMC reported when it last answered. */
  lastReported: (machine: string) => Promise<BmcIdentity | undefined>;
}): BuiltinGuard {
  /**
   * Checks the identity without the BMC, as when outlets are used because the BMC does not respond. If the inventory has only a serial, the
   * BMC's last response ties the Node to that serial.
   */
  const withoutBmc = async (machine: Machine, node: NodeView | undefined): Promise<AnswerOrQuestion> => {
    const last = node && machine.mains && machine.uuid === undefined ? await options.lastReported(machine.name) : undefined;
    const verdict = last && judgeIdentity(machine, last, node);
    return verdict?.says === "allow" ? allow(`${verdict.reason}, according to the BMC's last response`) : judgeNode(machine, node);
  };
  return {
    name: "identity",
    withdrawsQuestions: true,
    async check(intent) {
      const machine = options.inventory.machine(intent.machine);
      const twin = twinsIn(options.inventory.machines()).get(machine.name);
      if (twin !== undefined) return refuse(`${twin} has the same uuid in the inventory, so the two machines cannot be told apart`);
      // A hung BMC reports no identity. For a BMC restart, the driver checks the identity over the connection that sends the restart.
      const reply = needsNoBmc(machine, intent) || restartsBmcOnRequest(intent) ? undefined : await askBmc(options.identity, machine.name);
      const isSilent = reply instanceof LightsoutError;
      if (isSilent && !(await passesSilence(intent, machine.mains !== undefined, options))) return verdictOfError("identity", reply);
      const bmc = isSilent ? undefined : reply;
      // A power-on, and a forced power-off that an operator requests, must work while the cluster is down. In that case it is enough that
      // the BMC and the inventory agree.
      const node = await options.node(intent.machine).catch((error: unknown) => {
        if (!disrupts(intent) || worksWithoutCluster(intent)) return undefined;
        throw error;
      });
      // The restored Node of a sleeping machine has no report from a kubelet yet, so there is nothing to compare.
      const isBlank = node?.bootID === "" && node.systemUUID === "";
      const reported = isBlank ? undefined : node;
      const answer = settled(bmc ? judgeIdentity(machine, bmc, reported) : await withoutBmc(machine, reported), intent);
      const isBlind = bmc?.configured !== undefined && !wakesOnly(machine) && buttons.includes(intent.verb) && disrupts(intent);
      const undrilled = isBlind && answer.says !== "refuse" ? await options.undrilled(machine.name) : undefined;
      if (undrilled === undefined) return answer;
      const doubt = `its BMC cannot tell whether ${bmc?.configured} is ${machine.name}, and ${undrilled}`;
      return ask(answer.says === "ask" ? `${answer.reason}. Also, ${doubt}` : doubt);
    },
  };
}

/**
 * Allows an action that does not interrupt the machine, such as a power-on, even if the Node cannot be matched to the machine. A late
 * return still needs the match.
 */
const settled = (answer: AnswerOrQuestion, intent: ActIntent): AnswerOrQuestion =>
  answer.says === "ask" && !disrupts(intent) && !returnsLate(intent) ? allow(answer.reason) : answer;
