import type { SequenceEnd, SystemInformation, TalosReceipt } from "#adapters/os/port.ts";
import { type ActVerb, admit, DeviceError, type DeviceErrorCode, type Effect, type Permit } from "#events";
import type { Surroundings } from "./boot.ts";
import type { FakeMachine } from "./machine.ts";
import { addressesOf, hasMoved } from "./symptoms.ts";
import { roleAllows } from "./talos-roles.ts";

interface ActHow {
  /** The mode in which Talos must be. Default `running`. */
  readonly from?: "running" | "maintenance";
  /** The machine that the action affects, if that is not the machine being called. The permit must be for the affected machine. */
  readonly about?: string;
}

/** What the parts of a fake Talos port share. */
export interface TalosContext {
  readonly machine: FakeMachine;
  /** The address to call, if it is not the machine's usual one. */
  readonly at?: string | undefined;
  readonly around: Surroundings;
  readonly sleep: (ms: number, signal?: AbortSignal) => Promise<void>;
  /** All machines, for the list of discovered members. */
  readonly machines: () => readonly FakeMachine[];
  /** The Talos roles in Lightsout's client certificate. */
  readonly roles: () => readonly string[];
  /** Reads from the machine. Throws like the real port if the machine does not answer. */
  read<T>(operation: string, work: () => T, from?: "running" | "maintenance"): Promise<T>;
  /**
   * Performs an action: checks the permit and the identity of the machine, calls the permit's `gate`, does the work, and returns the
   * response unless a fault loses it.
   */
  act<T>(permit: Permit, verb: ActVerb, work: () => T, how?: ActHow): Promise<T>;
  /** In which mode the machine answers at the called address; `undefined` if it does not answer there. */
  answers(): ReturnType<FakeMachine["answers"]>;
  /** The identity that the machine reports. */
  who(): SystemInformation;
  /** How the acknowledged sequence of this actor ends. */
  endOf(actor: string): SequenceEnd | undefined;
  fail(operation: string, code: DeviceErrorCode, effect: Effect, why: string): DeviceError;
  /** Acknowledges a sequence and starts it. */
  begin(
    sequence: "rebooting" | "shutting-down" | "resetting" | "upgrading",
    ending: "kexec" | "firmware" | "off",
    before?: () => void,
  ): TalosReceipt;
}

/** Passes calls to the Talos API of one fake machine, and applies the machine's faults to them. */
export function createTalosContext(
  options: Pick<TalosContext, "machine" | "at" | "around" | "sleep" | "machines" | "roles">,
): TalosContext {
  const { at, machine } = options;
  const { name, facts, system } = machine;
  const { faults } = system;
  const ends = new Map<string, SequenceEnd>();
  const fail: TalosContext["fail"] = (operation, code, effect, why) => new DeviceError(code, { target: name, operation, effect }, why);

  /**
   * Whether the Talos API is listening. In every boot, a worker machine first needs a certificate from a control plane. If the fake world
   * has no control planes, they are assumed to run elsewhere.
   */
  const listens = () => {
    const from = machine.listensFrom();
    if (options.around.timeline.now() < from) return false;
    if (faults.closedWhileInstalling && system.stage === "installing") return false;
    if (facts.role === "control-plane" || from === Number.NEGATIVE_INFINITY) return true;
    const controlPlanes = options.machines().filter((one) => one.facts.role === "control-plane");
    return controlPlanes.length === 0 || controlPlanes.some((one) => one.lastUp() >= from);
  };
  const answers = () => {
    const found = machine.answers();
    if (machine.host.isUnrouted || (found === "running" && !listens())) return undefined;
    if (found === "maintenance") return system.passingAddress === at ? found : undefined;
    return (at === undefined ? !hasMoved(machine) : addressesOf(machine).includes(at)) ? found : undefined;
  };
  const reach = (operation: string, from: "running" | "maintenance") => {
    const found = answers();
    if (found === undefined || faults.silent) throw fail(operation, "LO_TALOS_UNREACHABLE", "none", "no answer in 5s");
    if (faults.wrongDate) throw fail(operation, "LO_TALOS_CERTIFICATE", "none", "its certificate has a wrong date");
    if (faults.foreign) throw fail(operation, "LO_TALOS_CERTIFICATE", "none", "its certificate is of another cluster");
    if (found !== from)
      throw fail(operation, "LO_TALOS_CERTIFICATE", "none", from === "running" ? "it is in maintenance" : "it has a configuration");
  };
  const authorize = (operation: string, isAct: boolean): void => {
    const call = { operation, isAct, version: system.running?.version ?? "" };
    if (!options.roles().some((role) => roleAllows(role, call))) throw fail(operation, "LO_TALOS_AUTH", "none", "not authorized");
  };
  const who = (): SystemInformation => ({
    ...(facts.uuid === undefined ? {} : { uuid: facts.uuid }),
    ...(facts.serial === undefined ? {} : { serial: facts.serial }),
    manufacturer: "Fake",
    ...faults.identity,
  });
  return {
    ...options,
    answers,
    fail,
    who,
    endOf: (actor) => ends.get(actor),
    async read(operation, work, from = "running") {
      reach(operation, from);
      if (from === "running") authorize(operation, false);
      return work();
    },
    async act(permit, verb, work, { from = "running", about = name } = {}) {
      admit(permit, about, verb);
      reach(verb, from);
      if (faults.unreachable-- > 0) throw fail(verb, "LO_TALOS_UNREACHABLE", "none", "connection refused");
      const { uuid, serial } = who();
      if ((facts.uuid !== undefined && uuid !== facts.uuid) || (facts.serial !== undefined && serial !== facts.serial))
        throw fail(verb, "LO_TALOS_IDENTITY", "none", `it says it is ${uuid ?? serial}`);
      await permit.gate();
      if (from === "running") authorize(verb, true);
      options.around.reached({ machine: about, verb, run: permit.run });
      const answer = work();
      if (faults.losesAnswers) throw fail(verb, "LO_TALOS_UNREACHABLE", "unknown", "the connection ended before the answer");
      return answer;
    },
    begin(sequence, ending, before) {
      const actor = `${name}-actor-${ends.size + 1}`;
      const isTakenOver = sequence === "rebooting" && faults.rebootsTakenOver;
      const end: SequenceEnd = isTakenOver
        ? { end: "canceled", seen: "reboot: canceled: context canceled" }
        : { end: "done", seen: `${sequence}: its sequence ran to its end` };
      ends.set(actor, faults.sequences ?? end);
      if (!faults.sequences) {
        system.stage = sequence;
        machine.goDown(isTakenOver ? "kexec" : ending, before);
      }
      return { did: "sent", answer: `${sequence} acknowledged, actor ${actor}`, actor };
    },
  };
}
