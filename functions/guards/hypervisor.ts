import { hypervisorsIn, type Inventory } from "#adapters/inventory/port.ts";
import { type ActIntent, type ActVerb, type Clock, ifAnswered, listed, needlessCode, switchesOff, switchesOn, timeoutOn } from "#events";
import { readHostLoss } from "../recovery/probes/host-loss.ts";
import type { Ports } from "../shared/define/define.ts";
import { controlPlanesOf } from "../shared/probes/etcd-picture.ts";
import { type GuestsSeen, guestsOfUndeclared, hostAnswers, lastGuests, readGuests, whyOwnHost } from "../shared/probes/guests.ts";
import { judgeLastReading } from "../shared/probes/judged-loss.ts";
import { whatAnswersOn } from "../shared/probes/mains.ts";
import { byOperator, disrupts, isNameConfirmed, isPreflight, isShedding, recovers } from "../shared/rules/acts.ts";
import { hasMajority } from "../shared/rules/etcd.ts";
import { recoversHypervisor } from "../shared/rules/hypervisor.ts";
import { type Answer, type AnswerOrQuestion, allow, ask, type BuiltinGuard, refuse, wait } from "../shared/rules/verdict.ts";
import { isVm } from "../shared/rules/ways.ts";

/** In `atGate`, the last check before a request is sent, every guard must answer within a second. */
const gateMs = 700;
const readMs = 60_000;

const startsVms = "start its VMs";

const isPowerAct = (verb: ActVerb): boolean => switchesOff(verb) || switchesOn(verb) || verb === "reset" || verb === "reset-controller";

/** Whether the action takes the guests down. A cut that has begun is completed at the remaining outlets. */
export const stopsGuests = (intent: ActIntent): boolean => disrupts(intent) && !(intent.verb === "mains-off" && intent.hasCut);

const beginsRecovery = (intent: ActIntent): boolean => recoversHypervisor(intent) && intent.first && switchesOff(intent.verb);

/**
 * Only with Proxmox. Allows only power actions on a hypervisor, and never switches off the host that Lightsout runs on. While a
 * guest shows life, or a running host may have guests that Lightsout cannot see, an operator must confirm the host's name. The recovery of
 * a hypervisor waits while the host boots or flashes, and always asks for approval. That one request includes the questions of the other
 * guards, and a start of the host voids it. A host that is declared without `role: hypervisor` needs its name only if its running VMs hold
 * etcd's quorum.
 */
export function hypervisorGuard(ports: Ports, clock: Clock, otherQuestions: (intent: ActIntent) => Promise<string[]>): BuiltinGuard {
  const { inventory } = ports;
  const isHost = ({ machine }: ActIntent): boolean => inventory.machine(machine).hypervisor !== undefined;

  const mayStopUndeclared = (intent: ActIntent): boolean =>
    !ports.cluster.absent &&
    !isPreflight(intent) &&
    stopsGuests(intent) &&
    !isShedding(intent) &&
    !isNameConfirmed(intent) &&
    !isVm(inventory.machine(intent.machine));

  const judgeUndeclared = async (intent: ActIntent): Promise<Answer> => {
    const { machine } = intent;
    const guests = mayStopUndeclared(intent) ? await guestsOfUndeclared(machine, ports, timeoutOn(clock, readMs)) : [];
    if (!takesQuorum(guests, inventory)) return allow("not a hypervisor");
    const risk = `it has the name or address of the Proxmox host of ${listed(guests)}, so etcd would lose its quorum`;
    return refuse(`${risk}. Set role: hypervisor for it. To do it anyway: --confirm ${machine}`);
  };

  const silentPeers = async (machine: string, signal: AbortSignal): Promise<string[]> => {
    const peers = hypervisorsIn(inventory).filter(({ name }) => name !== machine);
    const answers = await Promise.all(peers.map(({ name }) => ifAnswered(() => hostAnswers(name, ports, signal))));
    return peers.flatMap(({ name }, index) => (answers[index] ? [] : name));
  };

  const judgeRecovery = async (intent: ActIntent, seen: GuestsSeen): Promise<AnswerOrQuestion> => {
    const { approved, machine, observed, planned } = intent;
    const isOff = observed.is === "done";
    const found = await readHostLoss(machine, { isFresh: approved.size > 0 && !planned, isReadOnly: planned }, ports);
    if (found.is === "wait" || found.is === "alive" || (found.is === "silent" && !isOff)) return wait(found.why);
    const signal = timeoutOn(clock, readMs);
    // A refusal would end the run before it has started the VMs.
    if (seen.isHostAlive && (await hostAnswers(machine, ports, signal))) return wait("it has just responded");
    if (seen.isHostAlive || seen.living.length > 0)
      return {
        ...refuse(`${listed(seen.isHostAlive ? [machine] : seen.living)} showed life: there is nothing to recover`),
        code: needlessCode,
      };
    const start = isOff ? undefined : (await ports.history.life(machine))?.streaks?.proven;
    const doubt = found.doubt ?? (start && `it was started again (noticed at ${new Date(start.at).toISOString()})`);
    const doubts = doubt === undefined ? [] : [`Check it first: ${doubt}`];
    const guests = [...seen.machines.map(({ name }) => name), ...seen.others];
    const [peers, questions] = await Promise.all([silentPeers(machine, signal), otherQuestions(intent)]);
    const sentences = [
      isOff ? "It is off, and somebody may be working on it" : "It is silent, and would be forced off",
      ...doubts,
      guests.length > 0 && `Its guests: ${listed(guests)}`,
      !isOff && "It may also carry guests that Lightsout cannot see, such as a router or a NAS, and they would lose power too",
      peers.length > 0 && `Check the network first, because other hypervisors are silent too: ${listed(peers)}`,
      ...questions,
    ];
    const about = [
      isOff ? "power on" : "force off",
      startsVms,
      ...seen.machines.map(({ name }) => `guest ${name}`),
      ...doubts,
      ...questions,
    ];
    return { ...ask(sentences.filter(Boolean).join(". ")), about };
  };

  return {
    name: "hypervisor",
    withdrawsQuestions: true,
    concerns: (intent) => isHost(intent) || mayStopUndeclared(intent),
    interrupts(intent) {
      if (!beginsRecovery(intent)) return undefined;
      return async (signal) => ["wait", "alive"].includes((await readHostLoss(intent.machine, { signal }, ports)).is);
    },
    async check(intent) {
      const { machine, observed, verb } = intent;
      if (!isHost(intent)) return await judgeUndeclared(intent);
      if (!isPowerAct(verb)) return refuse("it is a hypervisor, so Lightsout only switches its power");
      if (!beginsRecovery(intent) && !stopsGuests(intent)) return allow("this action stops no guest");
      if (beginsRecovery(intent) && observed.code === "restarted")
        return { ...ask("It responds again, so only its VMs would be started"), about: [startsVms] };
      const seen = isPreflight(intent) ? undefined : await readGuests(machine, ports, timeoutOn(clock, readMs));
      const own = whyOwnHost(inventory.machine(machine), seen?.machines ?? (await lastGuests(machine, ports)));
      if (own !== undefined) return refuse(`${own}, so Lightsout could not power it on again. Switch it manually`);
      if (!seen) return ask(recovers(intent) ? "a hypervisor is recovered only with approval" : "running guests need --confirm");
      return recoversHypervisor(intent) ? await judgeRecovery(intent, seen) : judgeRequest(intent, seen, inventory);
    },
    /** Probes again, because a login to the BMC may take many seconds. A running machine responds at once. */
    async atGate(intent) {
      if (!isHost(intent) || !stopsGuests(intent) || isNameConfirmed(intent)) return allow("no guest needs to be checked");
      if (recoversHypervisor(intent)) {
        const found = await judgeLastReading(intent.machine, {}, ports);
        if (found?.is !== "lost") return wait(found?.why ?? "it must be read again");
      }
      const soon = timeoutOn(clock, gateMs);
      const guests = (await lastGuests(intent.machine, ports)).map(({ name }) => name);
      const probes: (() => Promise<unknown>)[] = guests.map((name) => () => whatAnswersOn(name, ports, soon));
      if (recoversHypervisor(intent)) probes.push(() => hostAnswers(intent.machine, ports, soon));
      const answers = await Promise.all(probes.map((probe) => ifAnswered(probe, soon)));
      return answers.some(Boolean) ? wait("it or one of its guests has just responded") : allow("no guest responds");
    },
  };
}

/** Whether etcd loses its quorum if these guests stop. */
function takesQuorum(guests: readonly string[], inventory: Inventory): boolean {
  if (guests.length === 0) return false;
  const voters = controlPlanesOf({ inventory });
  const stopped = voters.filter((name) => guests.includes(name)).length;
  return stopped > 0 && !hasMajority(voters.length - stopped, voters.length);
}

function judgeRequest(intent: ActIntent, { blindSpot, isHostAlive, living }: GuestsSeen, inventory: Inventory): Answer {
  if (isNameConfirmed(intent)) return allow(`${byOperator(intent)} confirmed the hypervisor's name`);
  const anyway = `To do it anyway: --confirm ${intent.machine}`;
  if (intent.verb === "power-off" && !isHostAlive && living.length === 0)
    return refuse(`it does not respond, and may ignore a shutdown. ${anyway}. To force it off, add --hard`);
  if (living.length > 0) {
    const sentences = [
      `these guests are running, and would stop without a drain: ${listed(living)}`,
      takesQuorum(living, inventory) && "That would take etcd's quorum",
      blindSpot !== undefined && `There may be more guests, because ${blindSpot}`,
      "Power them off or migrate them first",
      anyway,
    ];
    return refuse(sentences.filter(Boolean).join(". "));
  }
  if (blindSpot === undefined) return allow("all its guests are stopped");
  if (!isHostAlive && byOperator(intent) !== undefined)
    return allow("it is silent with all its known guests, and an operator requested it");
  return refuse(`it may run guests that Lightsout cannot see, because ${blindSpot}. ${anyway}`);
}
