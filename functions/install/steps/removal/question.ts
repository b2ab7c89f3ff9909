import {
  type ActVerb,
  isDecidedByPerson,
  listed,
  type Needless,
  neverNeedless,
  present,
  RefusedError,
  resolvedIf,
  type Step,
  switchesOff,
} from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { agreedTo, type Question } from "../../../shared/steps/agreed.ts";
import type { Premise } from "../../../shared/steps/premise.ts";
import { onlyIf } from "../../../shared/steps/steps.ts";
import { identityOf } from "../disks.ts";
import { isRunning, type RemovalFacts, type RemovalRequest, readActivity, readDisks, readRemoval, readStorage } from "./facts.ts";

const stateTexts: Readonly<Record<RemovalFacts["state"], string>> = {
  serving: "It will be drained and shut down",
  answering: "Its kubelet is not reporting, so it will be shut down without a drain",
  dead: "It does not respond, so it will be forced off without a drain",
  off: "It is already off",
};

/** Asks for approval, also for a disposable machine, and returns the approved facts. */
export async function agreeToRemoval(request: RemovalRequest, step: Step, ports: Ports): Promise<RemovalFacts> {
  const read = (signal: AbortSignal): Promise<RemovalFacts> => readRemoval(request, ports, signal);
  const isDataSafe = resolvedIf(async (signal) => atRiskIn(await read(signal)).length === 0);
  const question: Question<RemovalFacts> = {
    steps: { read: "check the machine", ask: "remove it" },
    read,
    ask: (facts, name) => ask(facts, name, isDataSafe, step),
    covers,
  };
  const found = await step.read(question.steps.read, question.read, { says: ({ state }) => state });
  if (!step.self.isPlan) return await agreedTo(question, step, found);
  await question.ask(found, question.steps.ask);
  return found;
}

const atRiskIn = ({ storage }: Pick<RemovalFacts, "storage">): string[] => storage.flatMap(({ atRisk }) => atRisk);
const addsNothing = (shown: readonly string[], now: readonly string[]): boolean => new Set(now).isSubsetOf(new Set(shown));

const covers = (shown: RemovalFacts, now: RemovalFacts): boolean =>
  now.identity === shown.identity &&
  now.node === shown.node &&
  (now.state === shown.state || now.state === "off") &&
  now.disks?.wiped === shown.disks?.wiped &&
  (now.member === null || (now.member.id === shown.member?.id && now.votersLeft === shown.votersLeft)) &&
  (now.noRoom === null || shown.noRoom !== null) &&
  addsNothing(shown.localData, now.localData) &&
  addsNothing(atRiskIn(shown), atRiskIn(now));

async function ask(facts: RemovalFacts, name: string, isDataSafe: Needless, step: Step): Promise<{ readonly by: string }> {
  const { disks, identity, localData, machine, member, node, noRoom, pods, state, storage, votersLeft } = facts;
  const shownDisks = disks ? { wiped: disks.wiped, kept: disks.kept ?? [] } : undefined;
  const plan = { machine, identity, node, state, pods, ...present({ member: member ?? undefined, disks: shownDisks }) };
  const common = { within: "24h", needless: neverNeedless, kinds: ["wipes"] } as const;
  const { risks, others = [] } = Object.groupBy(storage, ({ atRisk }) => (atRisk.length > 0 ? "risks" : "others"));
  // Data loss gets a separate approval request, so that no operator approves it out of habit.
  if (risks) {
    const ask = `Removing ${machine} may lose data. ${risks.map(({ what }) => what).join(". ")}. Give up the data on ${machine}?`;
    const question = { ...common, ask, plan: { ...plan, atRisk: atRiskIn(facts) }, needless: isDataSafe, backsOff: true };
    const answer = await step.approve(`${name}: give up its data`, question);
    if (!isDecidedByPerson({ who: answer.by })) return answer;
  }
  // The disks of a machine that is down cannot be read, and an earlier removal may have wiped them.
  const notWiped = isRunning(facts)
    ? "Its disks are not wiped, and keep the cluster's credentials"
    : "Its disks are not wiped by this run. Erase them before you dispose of the machine, unless that was already done";
  const sentences = [
    `${stateTexts[state]}, and its Node ${node} will be deleted`,
    disks ? `This wipes ${disks.wiped}` : notWiped,
    disks?.kept?.length && `Not wiped: ${disks.kept.join("; ")}`,
    member && `Its etcd member ${member.id} will be removed, which leaves ${votersLeft} voters`,
    votersLeft === 2 && "Two voters tolerate no failure",
    ...others.map(({ what }) => what),
    pods.length > 0 && `Pods on it: ${listed(pods)}`,
    localData.length > 0 && `These lose their local data: ${listed(localData)}`,
    noRoom && `Its pods do not fit on the other Nodes: ${noRoom}`,
  ];
  return await step.approve(name, { ...common, ask: `Remove ${machine} from the cluster? ${sentences.filter(Boolean).join(". ")}.`, plan });
}

/** Refuses an action if the approved facts have changed. Guards and the drain may delay an action for hours. */
export function whileAgreed(facts: RemovalFacts, step: Step, ports: Ports): Premise {
  const { disks, machine, state } = facts;
  const changed = (what: string): RefusedError =>
    new RefusedError(`${what} since the removal of ${machine} was approved`, { hint: "Check the machine, then repeat the removal" });
  const check = async (verb: ActVerb, signal: AbortSignal): Promise<void> => {
    const declared = ports.inventory.machine(machine);
    if (identityOf(declared) !== facts.identity || declared.node !== facts.node) throw changed("Its entry in the inventory has changed");
    // After a shutdown, the remaining outlets must be switched whatever the cluster says.
    if (verb === "mains-off" && (isRunning(facts) || step.left("no-mains"))) return;
    if (!switchesOff(verb) && !["cordon", "etcd-remove-member", "os-reset"].includes(verb)) return;
    const storage = await readStorage(facts, ports, signal);
    if (!addsNothing(atRiskIn(facts), atRiskIn({ storage }))) throw changed("More data has become dependent on the machine");
    // A power-off action is checked only while the machine is on, so reaching this check means that a machine that was off has started.
    const hasStarted = state === "off" ? switchesOff(verb) : state === "dead" && (await readActivity(machine, ports, signal));
    if (hasStarted) throw changed("It has started again");
    if (disks && verb === "os-reset" && (await readDisks(machine, ports, signal)).wiped !== disks.wiped)
      throw changed("Its system disk has changed");
  };
  return { eachAct: (act) => onlyIf((signal) => check(act.verb, signal), act) };
}
